package mcp

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/admin/kafkaops"
)

// make scale-kafka has an agent decommission a broker of a real Kafka.
func TestKafkaToolsAreOnOnlyForAServerThatHasACluster(t *testing.T) {
	t.Parallel()
	if newTestServer(t, nil).offers(kafkaStatusName) {
		t.Error("they are on without a cluster")
	}
	cluster := kfake.MustCluster(kfake.NumBrokers(1))
	defer cluster.Close()
	c, _ := overPipes(t, newTestServer(t, func(c *Config) { c.KafkaBrokers = cluster.ListenAddrs() }), revisions[1])
	if body := c.ok(kafkaStatusName, nil); body["state"] != kafkaops.Idle {
		t.Errorf("the status is %v", body)
	}
	if body := c.ok("kafka_cancel", nil); body["status"] != statusPlanned {
		t.Errorf("a cancel without a plan gives %v", body)
	}
}

// addQuorum has kfake answer DescribeQuorum, with a voter that is no broker.
func addQuorum(t *testing.T, cluster *kfake.Cluster) {
	client, err := kgo.NewClient(kgo.SeedBrokers(cluster.ListenAddrs()...))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	versions, err := kmsg.NewPtrApiVersionsRequest().RequestWith(t.Context(), client)
	if err != nil {
		t.Fatal(err)
	}
	cluster.Control(func(request kmsg.Request) (kmsg.Response, error, bool) {
		cluster.KeepControl()
		switch response := request.ResponseKind().(type) {
		case *kmsg.ApiVersionsResponse:
			response.ApiKeys = append([]kmsg.ApiVersionsResponseApiKey{{ApiKey: kmsg.DescribeQuorum.Int16()}}, versions.ApiKeys...)
			return response, nil, true
		case *kmsg.DescribeQuorumResponse:
			response.Topics = []kmsg.DescribeQuorumResponseTopic{{Partitions: []kmsg.DescribeQuorumResponseTopicPartition{
				{CurrentVoters: []kmsg.DescribeQuorumResponseTopicPartitionReplicaState{{ReplicaID: 9}}},
			}}}
			return response, nil, true
		}
		return nil, nil, false
	})
}

func TestABrokerThatHasGotReplicasSinceItWasEmptiedIsNoLongerSafeToRemove(t *testing.T) {
	t.Parallel()
	cluster := kfake.MustCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "late"))
	defer cluster.Close()
	addQuorum(t, cluster)
	s := newTestServer(t, func(c *Config) { c.KafkaBrokers = cluster.ListenAddrs() })
	job := &kafkaJob{ended: make(chan struct{}), outcome: kafkaOutcome{SafeToRemove: new(true), Running: []int32{0}}}
	close(job.ended)
	s.kafkaJob.Store(job)
	c, _ := overPipes(t, s, revisions[1])
	body := c.ok(kafkaStatusName, nil)
	if outcome, _ := body["outcome"].(map[string]any); outcome["safe_to_remove"] != false ||
		!strings.Contains(fmt.Sprint(body["summary"]), "no longer safe to remove: it holds a replica of late-0") {
		t.Errorf("the status is %v", body)
	}
}

package broker

import (
	"net/http"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
)

func TestHealthFindsReplicasOnOneMachine(t *testing.T) {
	t.Parallel()
	c := (&testCluster{t: t}).form(3, map[string]string{"machine": "a"})
	isFound := func() bool { return slices.Contains(findingsOf(c, client.Options{}), "REPLICAS_SHARE_MACHINE") }
	eventually(t, "all brokers share a machine", isFound)

	moved := c.nodes[2]
	moved.stop(t)
	moved.config.Machine = "b"
	moved.start(t)
	moved.ready(t)
	if isFound() {
		t.Error("found without a partition that fits on one machine")
	}
	c.mustCreate(&adminv1.CreateTopicRequest{Name: "/default/pairs", Partitions: 6, ReplicationFactor: 2})
	eventually(t, "some pair of replicas shares a machine", isFound)
}

func TestClientsBootstrapFromAReadyBrokerWithoutAQuorum(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 3)
	topic, survivor := c.topics(1)[0], c.nodes[0]
	isReady := func(query string) bool {
		response, err := http.Get("http://" + survivor.config.AdminAddr + "/readyz" + query)
		return err == nil && response.Body.Close() == nil && response.StatusCode == http.StatusOK
	}
	c.killAllBut(survivor)
	eventually(t, "only the lease is missing", func() bool { return !isReady("") && isReady("?exclude=quorum") })
	kafka, err := kgo.NewClient(kgo.SeedBrokers(survivor.config.BrokerAddr))
	if err != nil {
		t.Fatal(err)
	}
	defer kafka.Close()
	if topics, err := kadm.NewClient(kafka).ListTopics(c.context()); err != nil || !topics.Has(topic) {
		t.Errorf("a new client got %v, %v", topics, err)
	}

	survivor.kill()
	survivor.start(t)
	if isReady("?exclude=quorum") {
		t.Error("a broker that has restarted, and has opened no log, is ready")
	}
}

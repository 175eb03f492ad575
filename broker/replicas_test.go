package broker

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
)

// replicas are those of the first partition of a topic.
func (c *testCluster) replicas(topic string) []int32 {
	c.t.Helper()
	r, err := c.admin.Topics.DescribeTopic(c.context(), &adminv1.DescribeTopicRequest{Name: topic})
	if err != nil {
		c.t.Fatal(err)
	}
	return r.GetTopic().GetPartitions()[0].GetReplicas()
}

// nodeOf is the index of the node with an id.
func (c *testCluster) nodeOf(id int32) int {
	for _, n := range c.nodes {
		if n.broker == nil {
			continue
		}
		if member := n.broker.Image().Nodes[model.NodeID(id)]; member != nil {
			return slices.IndexFunc(c.nodes, func(other *testNode) bool { return other.config.BrokerAddr == member.Endpoints.Kafka })
		}
	}
	return -1
}

// Replicas come and go, by an operator and by a Kafka client, and every record stays.
func TestReplicasChangeWhileATopicIsUsed(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 3)
	topic := c.topics(1)[0]
	producer := c.client(kgo.DefaultProduceTopic(topic))
	written := 0
	write := func() {
		t.Helper()
		if err := producer.ProduceSync(c.context(), &kgo.Record{Value: []byte(fmt.Sprint(written))}).FirstErr(); err != nil {
			t.Fatal(err)
		}
		written++
	}
	resize := func(replicas int32) {
		t.Helper()
		write()
		var r *adminv1.SetReplicationResponse
		eventually(t, "no other move is under way", func() (accepted bool) {
			var err error
			r, err = c.admin.Topics.SetReplication(c.context(), &adminv1.SetReplicationRequest{Name: topic, ReplicationFactor: replicas})
			return err == nil
		})
		write()
		c.wait(r.GetOperation())
		if got := c.replicas(topic); len(got) != int(replicas) {
			t.Errorf("the replicas are %v, expected %d", got, replicas)
		}
	}
	resize(2)
	if _, err := c.admin.Topics.SetReplication(c.context(), &adminv1.SetReplicationRequest{Name: topic, ReplicationFactor: 1}); err == nil {
		t.Error("the topic got fewer replicas than min.insync.replicas")
	}
	has := c.replicas(topic)
	third := 6 - has[0] - has[1]
	admin := kadm.NewClient(c.client())
	var request kadm.AlterPartitionAssignmentsReq
	request.Assign(topic, 0, []int32{third, has[0]})
	if r, err := admin.AlterPartitionAssignments(c.context(), request); err != nil || r.Error() != nil {
		t.Fatal(err, r.Error())
	}
	write()
	eventually(t, "the client's replicas are in place", func() bool { now := c.replicas(topic); return len(now) == 2 && now[0] == third })
	resize(3)
	if got := c.read(topic, written); len(got) != written {
		t.Errorf("%d records were read, %d were written", len(got), written)
	}
}

// The only copy with the newest records is gone. The partition waits for it, until somebody accepts
// that they are lost.
func TestLostLeaderIsReplacedOnRequest(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 3)
	topic := c.topics(1)[0]
	if _, err := c.admin.Topics.AlterTopic(c.context(), &adminv1.AlterTopicRequest{Name: topic, Config: map[string]string{"min.insync.replicas": "1"}}); err != nil {
		t.Fatal(err)
	}
	r, err := c.admin.Topics.SetReplication(c.context(), &adminv1.SetReplicationRequest{Name: topic, ReplicationFactor: 2})
	if err != nil {
		t.Fatal(err)
	}
	c.wait(r.GetOperation())
	leader := c.leader(topic)
	var follower int
	var followerID int32
	for _, id := range c.replicas(topic) {
		if i := c.nodeOf(id); i != leader {
			follower, followerID = i, id
		}
	}
	producer := c.client(kgo.DefaultProduceTopic(topic))
	write := func(value string) error {
		return producer.ProduceSync(c.context(), &kgo.Record{Value: []byte(value)}).FirstErr()
	}
	if err := write("both have it"); err != nil {
		t.Fatal(err)
	}
	c.nodes[follower].stop(t)
	if err := write("only the leader has it"); err != nil {
		t.Fatal(err)
	}
	c.nodes[leader].stop(t)
	c.nodes[follower].start(t)
	c.nodes[follower].ready(t)
	recover := &adminv1.RecoverTopicRequest{Name: topic}
	if _, err := c.admin.Topics.RecoverTopic(c.context(), recover); err == nil {
		t.Error("records were given up although nobody accepted that")
	}
	recover.DryRun = true
	eventually(t, "the copy that is left is found", func() bool {
		r, err := c.admin.Topics.RecoverTopic(c.context(), recover)
		return err == nil && len(r.GetPartitions()) == 1 && r.GetPartitions()[0].GetLeader() == followerID && r.GetPartitions()[0].GetLogEndOffset().GetValue() == 1
	})
	// A node that still sees the old leader answers that no election is needed.
	c.awaitImages("the partition has no leader", func(im *metadata.Image) bool {
		return im.TopicByKafkaName(topic).Partitions[0].Leader == model.NoNode
	})
	admin := kadm.NewClient(c.client())
	elected, err := admin.ElectLeaders(c.context(), kadm.ElectLiveReplica, kadm.TopicsSet{topic: {0: {}}})
	if err != nil || elected[topic][0].Err != nil && !errors.Is(elected[topic][0].Err, kerr.ElectionNotNeeded) {
		t.Fatal(err, elected)
	}
	eventually(t, "it leads", func() bool { return c.leader(topic) == follower })
	c.nodes[leader].start(t)
	c.nodes[leader].ready(t)
	eventually(t, "the partition is written to again", func() bool { return write("new") == nil })
	if got := c.committedValues(topic, 2); len(got) != 2 || got[0] != "both have it" || got[1] != "new" {
		t.Errorf("the topic holds %q", got)
	}
}

package broker

import (
	"slices"
	"testing"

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

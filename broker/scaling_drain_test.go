package broker

import (
	"fmt"
	"testing"

	"github.com/ister-mq/ister/admin/adminv1"
)

// No other broker can take the lead of a partition with one replica. It leaves with a later stage.
func TestDrainDoesNotWaitForPartitionsWithOneReplica(t *testing.T) {
	t.Parallel()
	c := tierCluster{testCluster: newTestCluster(t, 2)}
	for _, replicas := range []string{"1", "2"} {
		c.mustRun("topics", "create", "with-"+replicas, "--partitions", "4", "--replication-factor", replicas)
	}
	id := c.nodes[1].id()
	c.mustRun("brokers", "cordon", "--broker-id", fmt.Sprint(id))
	c.mustRun("cluster", "scale-in", "drain", "--node-id", fmt.Sprint(id), "--wait", "--timeout", "20s")
	left, err := c.admin.Scaling.GetScaleIn(c.context(), &adminv1.GetScaleInRequest{NodeId: id})
	if err != nil || left.GetLeaders() != 2 {
		t.Errorf("the broker leads %d partitions (%v), expected the 2 that only it has", left.GetLeaders(), err)
	}
}

package dataplane

import (
	"slices"
	"testing"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
)

// Nodes 2 and 3 are fenced, but only 3 is dead. Node 4 is dead and not fenced: a firewall may refuse in its name, and
// clients need it to find the rest of the cluster.
func TestNodeWithoutALeaseKnowsWhichFencedNodesAreGone(t *testing.T) {
	c := newCluster(t, 4, nil)
	m := c.nodes[0]
	c.must(&metadata.FenceNode{ID: 2, Epoch: c.nodes[1].epoch})
	c.crash(c.nodes[2], 1)
	c.stop(c.nodes[3])
	m.lease.Store(false)
	eventually(t, "node 3 alone is gone", func() bool { return slices.Equal(m.plane.View().Gone, []model.NodeID{3}) })
	m.lease.Store(true)
	eventually(t, "the controller's word counts again", func() bool { return len(m.plane.View().Gone) == 0 })
}

func TestProducerIDsDoNotRunOutWithoutAController(t *testing.T) {
	c := newCluster(t, 2, nil)
	c.nodes[0].unheard.Store(true) // its lease has yet to run out
	c.nodes[1].lease.Store(false)
	seen := map[model.ProducerID]bool{}
	for range 3 * producerBlock {
		for _, m := range c.nodes {
			id, err := m.plane.AllocateProducerID(t.Context())
			if err != nil || id < 0 || seen[id] {
				t.Fatalf("id %d: %v, seen before: %v", id, err, seen[id])
			}
			seen[id] = true
		}
	}
}

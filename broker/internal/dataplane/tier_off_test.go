package dataplane

import (
	"fmt"
	"testing"

	"github.com/ister-mq/ister/broker/internal/dataapi"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
)

// dropLocal frees a replica's disk of the records before an offset, as its local retention would.
func (m *testNode) dropLocal(t *testing.T, id model.Partition, before model.Offset) {
	t.Helper()
	l := m.plane.local(id)
	eventually(t, "the replica has dropped its oldest records", func() bool {
		l.own()
		defer l.mu.Unlock()
		return l.replica.DropLocal(before) == nil && l.log.LogStart() == before
	})
}

// switchTieringOff keeps the purge pending. With the short grace of these tests it could end before the replicas agree.
func (c *cluster) switchTieringOff(store *watchedStore, id model.Partition) {
	c.t.Helper()
	store.failsListings.Store(true)
	c.must(&metadata.AlterTopic{ID: id.Topic, Set: map[string]string{
		metadata.KeyRemoteStorage: "false", "remote.log.delete.on.disable": "true",
	}})
}

// The partition is idle when tiering is switched off, so no follower has a reason of its own to ask again.
func TestReplicasGetOneLogStartOnceTieringIsOff(t *testing.T) {
	t.Parallel()
	const start = 2
	// Node 1 leads. Without a write after the drop, it tells its start while the followers still keep their own.
	for _, dropping := range [][]model.NodeID{{1}, {2}, {1, 2}, {2, 3}} {
		for _, isWrittenAfter := range []bool{false, true} {
			t.Run(fmt.Sprintf("dropped on %v, written after: %v", dropping, isWrittenAfter), func(t *testing.T) {
				t.Parallel()
				c, store, id := newTieredCluster(t, 1, 2, 3)
				c.storeChunks(id, 3)
				for _, node := range dropping {
					c.nodes[node-1].dropLocal(t, id, start)
				}
				if isWrittenAfter {
					if err := c.leader(id).produce(id, dataapi.AcksAll, chunkOf(3)).Err; err != nil {
						t.Fatal(err)
					}
				}
				c.switchTieringOff(store, id)
				for _, m := range c.nodes {
					eventually(t, fmt.Sprintf("the log of node %d starts at %d", m.id, start), func() bool {
						return m.plane.LogOf(id).LogStart() == start
					})
				}
			})
		}
	}
}

func TestEligibleReplicaThatMissedTheEndOfTieringLeadsWithTheSameStart(t *testing.T) {
	t.Parallel()
	c, store, id := newTieredCluster(t, 1, 2)
	c.must(&metadata.AlterTopic{ID: id.Topic, Set: map[string]string{metadata.KeyMinISR: "2"}})
	c.storeChunks(id, 3)
	leader, away := c.nodes[0], c.nodes[1]
	leader.dropLocal(t, id, 2)
	c.stop(away) // It is fenced only after the change, which needs all replicas in the ISR.
	c.switchTieringOff(store, id)
	c.must(&metadata.FenceNode{ID: away.id, Epoch: away.epoch, Reason: "stopped"})
	eventually(t, "the metadata has the log start", func() bool { return c.image().Partition(id).LogStart == 2 })
	c.stopAndFence(leader)
	c.start(away, true)
	eventually(t, "it leads", func() bool { return away.plane.Leads(id) })
	if got := away.offset(t, id, dataapi.TimestampEarliest); got.Offset != 2 {
		t.Errorf("the earliest offset is %+v, want 2", got)
	}
}

func TestFollowerThatLearnsLateOfTheEndOfTieringGetsTheStart(t *testing.T) {
	t.Parallel()
	c, store, id := newTieredCluster(t, 1, 2)
	c.storeChunks(id, 3)
	c.nodes[0].dropLocal(t, id, 2)
	late := c.nodes[1]
	late.frozen.Store(c.image())
	c.switchTieringOff(store, id)
	eventually(t, "the leader waits no longer", func() bool { return c.image().Partition(id).LogStart == 2 })
	late.frozen.Store(nil)
	eventually(t, "the follower has deleted", func() bool { return late.plane.LogOf(id).LogStart() == 2 })
}

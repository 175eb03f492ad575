package dataplane

import (
	"fmt"
	"slices"
	"testing"

	"github.com/ister-mq/ister/broker/internal/metadata"
)

// Two followers stop in order, and the leader loses power. It starts first, and even restarts in order once more.
func TestLastReplicaStandingWaitsForAnEligibleOne(t *testing.T) {
	for seed := range uint64(5) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			c := newCluster(t, 3, nil)
			config := map[string]string{metadata.KeyFlushPolicy: metadata.FlushOS, metadata.KeyMinISR: "2"}
			id := c.topic("orders", config, 1, 2, 3)
			last, eligible, stale := c.nodes[0], c.nodes[1], c.nodes[2]
			c.send(id, "a")
			c.stopAndFence(stale)
			c.send(id, "b")
			c.stopAndFence(eligible)
			c.crash(last, seed)

			c.start(last, false)
			c.start(stale, true)
			c.stopAndFence(last)
			c.start(last, true)
			c.start(eligible, true)
			if leader := c.leader(id); leader != eligible {
				t.Fatalf("node %d leads, want node %d", leader.id, eligible.id)
			}
			c.isr(id, 1, 2, 3)
			c.elect(id, last.id)
			c.send(id, "c")
			if got := last.values(t, id, 0); !slices.Equal(got, []string{"a", "b", "c"}) {
				t.Errorf("the log has %q", got)
			}
		})
	}
}

// The follower is killed, and the leader loses power. The follower has more records, but can no longer be elected.
func TestWritesResumeWhenNoReplicaHasStoppedInOrder(t *testing.T) {
	c := newCluster(t, 2, nil)
	config := map[string]string{metadata.KeyFlushPolicy: metadata.FlushOS, metadata.KeyMinISR: "2"}
	id := c.topic("orders", config, 1, 2)
	last, longer := c.nodes[0], c.nodes[1]
	c.send(id, "a")
	withoutB := last.memory.CrashClone(1)
	c.send(id, "b")
	pageCache := longer.cfg.FS
	c.crash(longer, 1)
	longer.cfg.FS = pageCache
	c.crash(last, 1)
	last.cfg.FS = withoutB

	c.start(last, false)
	c.start(longer, false)
	c.isr(id, 1, 2)
	c.send(id, "c")
}

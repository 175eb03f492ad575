package dataplane

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
)

// The old leader searches its log in several steps before it truncates. Each takes an answer of the new leader, which
// has no news meanwhile.
func TestALongLogIsTruncatedAfterAnAcceptedLossWithoutWaiting(t *testing.T) {
	inVirtualTime(t, metadata.LevelNewest, 2, func(t *testing.T, c *cluster) {
		id := c.topic("orders", map[string]string{metadata.KeyMinISR: "1"}, 1, 2)
		old, survivor := c.nodes[0], c.nodes[1]
		kept := slices.Repeat([]string{strings.Repeat("x", 1_000_000)}, 12)
		for _, value := range kept {
			c.send(id, value)
		}
		c.stopAndFence(survivor)
		c.isr(id, 1)
		c.send(id, "lost")
		c.stopAndFence(old)
		c.start(survivor, true)
		c.must(&metadata.ElectLeaders{Elections: []metadata.Election{{Partition: id, Leader: 2}}, AcceptLoss: true})
		eventually(t, "it leads", func() bool { return survivor.plane.Leads(id) })

		began := time.Now()
		c.start(old, true)
		c.isr(id, 1, 2)
		if took := time.Since(began); took >= old.plane.cfg.FetchWait {
			t.Errorf("it is in sync after %v, which is as long as an idle fetch", took)
		}
		c.elect(id, old.id)
		if got := old.values(t, id, 0); !slices.Equal(got, kept) {
			t.Errorf("the log has %d records, expected the %d that were kept", len(got), len(kept))
		}
	})
}

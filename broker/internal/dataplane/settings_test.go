package dataplane

import (
	"strings"
	"testing"
	"time"

	"github.com/ister-mq/ister/broker/internal/dataapi"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

// The settings of a topic change while its logs are written.
func TestChangedSettingsWorkOnRunningLogs(t *testing.T) {
	c := newCluster(t, 3, func(cfg *Config) { cfg.RetentionInterval = 10 * time.Millisecond })
	id := c.topic("orders", nil, 1, 2)
	alter := func(settings ...string) {
		t.Helper()
		set := map[string]string{}
		for i := 0; i < len(settings); i += 2 {
			set[settings[i]] = settings[i+1]
		}
		c.must(&metadata.AlterTopic{ID: id.Topic, Set: set})
	}
	big := strings.Repeat("x", 6000)
	for range 10 {
		c.send(id, big)
	}
	if n := len(c.nodes[0].plane.local(id).log.Segments()); n != 1 {
		t.Fatalf("%d segments before the change", n)
	}

	alter(metadata.KeySegmentBytes, "16384", metadata.KeyRetentionBytes, "40000")
	for _, m := range c.nodes[:2] {
		eventually(t, "old segments are deleted", func() bool { c.send(id, big); return m.plane.local(id).log.LogStart() > 10 })
	}

	alter(metadata.KeyMaxMessage, "1024")
	eventually(t, "a large batch is refused", func() bool {
		return refusal.Is(c.leader(id).produce(id, dataapi.AcksAll, batch(big)).Err, refusal.BatchTooLarge)
	})

	c.stop(c.nodes[1])
	c.must(&metadata.FenceNode{ID: 2, Epoch: c.image().Nodes[2].Epoch})
	c.isr(id, 1)
	eventually(t, "nothing is committed below min ISR", func() bool {
		return refusal.Is(c.nodes[0].produce(id, dataapi.AcksAll, batch("x")).Err, refusal.NotEnoughReplicas)
	})
	alter(metadata.KeyMinISR, "1")
	eventually(t, "one replica is enough", func() bool { return c.nodes[0].produce(id, dataapi.AcksAll, batch("x")).Err == nil })
}

// Kafka closes a segment by its age only when the next record comes, so that the last records of
// a topic that nobody writes to any more stay for ever.
func TestRetentionReachesTheLastRecords(t *testing.T) {
	c := newCluster(t, 2, func(cfg *Config) { cfg.RetentionInterval = 10 * time.Millisecond })
	id := c.topic("orders", map[string]string{metadata.KeySegmentMs: "1", metadata.KeyRetentionMs: "1"}, 1, 2)
	c.send(id, "a", "b")
	for _, m := range c.nodes {
		eventually(t, "the log is empty", func() bool { return m.plane.local(id).log.LogStart() == 2 })
	}
	if got := c.send(id, "c"); got != 2 {
		t.Errorf("the next record got offset %d", got)
	}
}

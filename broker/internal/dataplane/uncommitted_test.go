package dataplane

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ister-mq/ister/broker/internal/dataapi"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

func TestUncommittedRecordsAreBounded(t *testing.T) {
	causes := map[string]func(*cluster){
		"below min ISR": func(c *cluster) { c.stopAndFence(c.nodes[1]) },
		"an ISR that cannot shrink": func(c *cluster) {
			c.nodes[0].unheard.Store(true)
			c.stop(c.nodes[1])
		},
	}
	for cause, block := range causes {
		for _, acks := range []dataapi.Acks{dataapi.AcksNone, dataapi.AcksLeader} {
			for _, bound := range []uncommittedBound{
				{name: "retention", partitions: 1, retention: 2 << 20, room: 1 << 30, want: 2 << 20},
				{name: "no retention", partitions: 1, retention: 0, room: 1 << 30, want: 1 << 20},
				{name: "disk", partitions: 1, retention: -1, room: 8 << 20, want: 2 << 20},
				{name: "disk and many partitions", partitions: 20, retention: -1, room: 8 << 20, want: 4 << 20},
			} {
				t.Run(fmt.Sprintf("%s/acks %d/%s", cause, acks, bound.name), func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) { bound.test(t, block, acks) })
				})
			}
		}
	}
}

type uncommittedBound struct {
	name                  string
	partitions            int
	retention, room, want int64
}

func (b uncommittedBound) test(t *testing.T, block func(*cluster), acks dataapi.Acks) {
	const reserve, batchBytes = 100 << 20, 100_000
	c, _ := newDistantCluster(t, 2, 0, func(cfg *Config) {
		cfg.DiskReserveBytes = reserve
		// A journal of the usual size may hold every record a second time, which fills a disk as small as this one.
		cfg.JournalBytes = 2 * batchBytes
	})
	leader, w, value := c.nodes[0], c.newWide(t, b.partitions, 1, 2), strings.Repeat("x", batchBytes)
	w.set(metadata.KeyRetentionBytes, fmt.Sprint(b.retention))
	w.write()
	leader.memory.SetFree(reserve + b.room)
	block(c)
	for _, id := range w.ids {
		leader.produce(id, acks, batch("the follower lags from here on"))
	}
	c.pass(12 * time.Second)

	var taken int64
	for i := range 60 {
		if err := leader.produce(w.ids[i%len(w.ids)], acks, batch(value)).Err; err != nil {
			wantRefusal(t, err, refusal.NotEnoughReplicas)
		} else {
			taken += batchBytes
		}
	}
	// The last batch may exceed the bound, and the size of a tail is estimated to within another.
	if taken < b.want-batchBytes || taken > b.want+2*batchBytes {
		t.Errorf("%d bytes were taken, want about %d", taken, b.want)
	}

	leader.unheard.Store(false)
	c.start(c.nodes[1], true)
	w.await("all is committed", func(m *testNode, id model.Partition) bool {
		return m.highWatermark(id) == leader.logEnd(id)
	})
	if err := leader.produce(w.ids[0], acks, batch(value)).Err; err != nil {
		t.Errorf("with the follower back: %v", err)
	}
}

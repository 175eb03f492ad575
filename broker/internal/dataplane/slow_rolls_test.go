package dataplane

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ister-mq/ister/broker/internal/dataapi"
	"github.com/ister-mq/ister/broker/internal/metadata"
)

// The only follower is needed for min ISR, and each of its rounds takes longer than a segment is meant to stay open.
func TestShortSegmentsOnSlowDisksBehindSlowLinksStopNoWrites(t *testing.T) {
	for _, segmentMs := range []string{"500", "2000"} {
		for _, isTiered := range []bool{false, true} {
			t.Run(fmt.Sprintf("segment.ms %s, tiered %v", segmentMs, isTiered), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) { testSlowRolls(t, segmentMs, isTiered) })
			})
		}
	}
}

func testSlowRolls(t *testing.T, segmentMs string, isTiered bool) {
	const sync = 500 * time.Millisecond
	configure := bulkWork{hasStore: isTiered}.configure(t)
	c, links := newDistantCluster(t, 2, 0, func(cfg *Config) {
		configure(cfg)
		cfg.SyncTime = func() time.Duration { return sync }
	})
	w := c.newWide(t, 6, 1, 2)
	w.fill()
	if isTiered {
		w.upload()
	}
	w.set(metadata.KeySegmentMs, segmentMs)
	ids := append(slices.Clone(w.ids), c.topic("quiet", nil, 1, 2))
	links.Slow(virtualHost, virtualHost, 300*time.Millisecond)
	c.delaySyncs(sync)
	for _, id := range ids {
		repeat(t, 400*time.Millisecond, func() { c.nodes[0].produceLater(id, dataapi.AcksAll, time.Minute, batch("x")) })
	}
	changes := func() (epochs []int) {
		for _, id := range ids {
			epochs = append(epochs, int(c.image().Partition(id).PartitionEpoch))
		}
		return epochs
	}
	c.pass(3 * time.Minute) // The nodes notice that their disks are slow, and sync the segments from before that.
	before := changes()
	c.pass(3 * time.Minute)
	if after := changes(); !slices.Equal(before, after) {
		t.Errorf("ISRs have changed: the partition epochs were %v, and are %v", before, after)
	}
	c.delaySyncs(0)
	links.Slow(virtualHost, virtualHost, 0)
	w.write()
}

package dataplane

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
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
	const syncTime = 500 * time.Millisecond
	configure := bulkWork{hasStore: isTiered}.configure(t)
	c, links := newDistantCluster(t, 2, 0, func(cfg *Config) {
		configure(cfg)
		cfg.SyncTime = func() time.Duration { return syncTime }
	})
	w := c.newWide(t, 6, 1, 2)
	w.fill()
	if isTiered {
		w.upload()
	}
	w.set(metadata.KeySegmentMs, segmentMs)
	ids := append(slices.Clone(w.ids), c.topic("quiet", nil, 1, 2))
	links.Slow(virtualHost, virtualHost, 300*time.Millisecond)
	c.delaySyncs(syncTime)
	var sent, acknowledged atomic.Int64
	measuredFrom := time.Now().Add(2 * time.Minute) // The nodes have to notice that their disks are slow.
	var answers sync.WaitGroup
	stop := repeat(t, 400*time.Millisecond, func() {
		for _, id := range ids {
			began := time.Now()
			answers.Go(func() {
				answer := <-c.leader(id).produceLater(id, dataapi.AcksAll, time.Minute, batch("x"))
				if began.Before(measuredFrom) {
					return
				}
				sent.Add(1)
				if answer.Err == nil {
					acknowledged.Add(1)
				}
			})
		}
	})
	c.pass(6 * time.Minute)
	stop()
	answers.Wait()
	c.delaySyncs(0)
	t.Logf("%d of %d writes were acknowledged", acknowledged.Load(), sent.Load())
	if acknowledged.Load() < sent.Load()*9/10 {
		t.Error("want nine of ten")
	}
}

package dataplane

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/tiering"
)

// A replica frees its disk without the lock, so the log's start can move while the rules read their facts. Whatever it
// frees meanwhile, retention raises the head no further than it would have before.
func TestFreeingTheDiskExpiresNothing(t *testing.T) {
	t.Parallel()
	const records = 24
	c, _, _ := newTieredCluster(t, 1)
	for seed := range uint64(4) {
		dice := rand.New(rand.NewPCG(seed, 0))
		config := map[string]string{
			metadata.KeyRemoteStorage: "true", metadata.KeyMinISR: "1", "segment.bytes": fmt.Sprint(1+seed, "6384"),
		}
		id := c.topic(fmt.Sprint("freed-", seed), config, 1)
		c.storeChunks(id, records)
		l := c.leader(id).plane.local(id)

		l.own()
		f := l.tierFacts()
		f.Store = tiering.StoreAway // The log alone decides.
		f.HasLease = true
		segments := l.log.Segments()
		for _, freed := range segments[:len(segments)-1] {
			f.Start = l.log.LogStart()
			bounds := []tiering.Bound{{Ms: -1, Bytes: -1}, {Ms: time.Hour.Milliseconds(), Bytes: dice.Int64N(2 * l.log.Bytes())}}
			before := []model.Offset{expiredBy(f.Facts, bounds[0]), expiredBy(f.Facts, bounds[1])}
			if err := l.log.DeleteTo(freed.Next); err != nil {
				t.Error(err)
			}
			for i, bound := range bounds {
				if after := expiredBy(f.Facts, bound); after > before[i] {
					t.Errorf("seed %d: %+v expires up to %d, but up to %d once the disk is freed", seed, bound, before[i], after)
				}
			}
		}
		l.mu.Unlock()
		if len(segments) < 3 {
			t.Errorf("seed %d: got %d segments, expected several to free", seed, len(segments))
		}
	}
}

// expiredBy is the start that a retention gives the head, or 0.
func expiredBy(f tiering.Facts, retention tiering.Bound) model.Offset {
	f.Settings.Retention = retention
	rules := tiering.NewReplica(tiering.NewNode(tiering.Config{}))
	for _, action := range rules.Next(&f, tiering.RetentionLane, time.Now()) {
		if raise, isRaise := action.(tiering.Raise); isRaise {
			return raise.To
		}
	}
	return 0
}

package dataplane

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ister-mq/ister/broker/internal/admission"
	"github.com/ister-mq/ister/broker/internal/bandwidth"
	"github.com/ister-mq/ister/broker/internal/dataapi"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
	"github.com/ister-mq/ister/internal/testkit/testwait"
)

const pacedCapacity, pacedBatch = 200_000, 20_000

func declareCapacity(cfg *Config) { cfg.CapacityBytesPerSecond = pacedCapacity }

// writeWeakly appends batches of pacedBatch bytes at the first node.
func (c *cluster) writeWeakly(id model.Partition, batches int) {
	for range batches {
		c.nodes[0].produce(id, dataapi.AcksNone, batch(strings.Repeat("x", pacedBatch)))
	}
}

// replayer reads partitions from their beginning, always in the same order.
type replayer struct {
	request dataapi.FetchRequest
	bytes   []atomic.Int64
}

func newReplayer(ids ...model.Partition) *replayer {
	r := &replayer{bytes: make([]atomic.Int64, len(ids)), request: dataapi.FetchRequest{
		MaxWait: 100 * time.Millisecond, MinBytes: 1, MaxBytes: 50 << 20,
		Reader: new(dataapi.Reader), Client: &admission.Client{ID: "backfill"},
	}}
	for _, id := range ids {
		r.request.Partitions = append(r.request.Partitions,
			dataapi.FetchPartition{ID: id, LeaderEpoch: model.NoEpoch, LastFetchedEpoch: model.NoEpoch, MaxBytes: 1 << 20})
	}
	return r
}

func (r *replayer) fetch(t *testing.T, p *Plane) (total int) {
	response := p.Fetch(t.Context(), &r.request)
	defer response.Release()
	for i, result := range response.Partitions {
		total += len(result.Records)
		r.bytes[i].Add(int64(len(result.Records)))
		for rest := result.Records; len(rest) > 0; {
			_, after, header, err := record.Next(rest)
			if err != nil {
				t.Error(err)
				break
			}
			r.request.Partitions[i].Offset, rest = header.NextOffset(), after
		}
	}
	return total
}

// withOldRecords gives a leader with 2 MB of old records in each of two partitions, and an empty third.
func withOldRecords(t *testing.T, test func(t *testing.T, c *cluster, leader *Plane, ids []model.Partition)) {
	synctest.Test(t, func(t *testing.T) {
		c, _ := newDistantCluster(t, 1, 0, declareCapacity)
		ids := c.newWide(t, 3, 1).ids
		c.writeWeakly(ids[0], 100)
		c.writeWeakly(ids[1], 100)
		c.pass(3 * recentFor)
		test(t, c, c.nodes[0].plane, ids)
	})
}

func TestAnyNumberOfReplaysSharesWhatClientsLeave(t *testing.T) {
	for _, readers := range []int{1, 4, 60} {
		withOldRecords(t, func(t *testing.T, c *cluster, leader *Plane, ids []model.Partition) {
			if got := newReplayer(ids...).fetch(t, leader); got < 2e6 {
				t.Errorf("without producers, a response has %d bytes", got)
			}
			repeat(t, 200*time.Millisecond, func() { c.writeWeakly(ids[2], 1) })
			c.pass(2 * time.Second)
			var all []*replayer
			for range readers {
				r := newReplayer(ids[:2]...)
				all = append(all, r)
				repeat(t, time.Millisecond, func() { r.fetch(t, leader) })
			}
			const seconds = 20
			c.pass(seconds * time.Second)
			var total int64
			for _, r := range all {
				first, second := r.bytes[0].Load(), r.bytes[1].Load()
				if total += first + second; min(first, second) == 0 || max(first, second) > 2*min(first, second) {
					t.Errorf("one of %d readers got %d and %d bytes of its partitions", readers, first, second)
				}
			}
			// Each reader may be one turn ahead.
			if total < seconds*pacedCapacity*3/4 || total > int64(seconds*pacedCapacity+readers*pacedBatch) {
				t.Errorf("%d readers got %d bytes a second", readers, total/seconds)
			}
			if said := fmt.Sprint(leader.checks.checkSaturation()); readers < 10 && !strings.Contains(said, "backfill") {
				t.Errorf("health would say %q", said)
			}
		})
	}
}

func TestLaggingConsumerGainsOnProducersThatExceedTheBudget(t *testing.T) {
	withOldRecords(t, func(t *testing.T, c *cluster, leader *Plane, ids []model.Partition) {
		repeat(t, 50*time.Millisecond, func() { c.writeWeakly(ids[0], 1) })
		c.pass(time.Second)
		r := newReplayer(ids[0])
		testwait.Within(30*time.Second, time.Millisecond)(t, "the consumer is at the end", func() bool {
			r.fetch(t, leader)
			high, _ := leader.leaderEnds(ids[0])
			return r.request.Partitions[0].Offset == high
		})
	})
}

func TestOldPartitionsKeepTheBoundsOfAFetch(t *testing.T) {
	for _, maxBytes := range []int{1, pacedBatch * 3 / 2, 1 << 20} {
		for _, order := range [][2]int{{0, 2}, {2, 0}} {
			withOldRecords(t, func(t *testing.T, c *cluster, leader *Plane, ids []model.Partition) {
				r := newReplayer(ids[order[0]], ids[order[1]])
				r.request.MaxBytes = maxBytes
				c.writeWeakly(ids[2], 1)
				testwait.Within(time.Second, time.Millisecond)(t, "reads are paced", leader.pacer.hasWriters.Load)
				for range 30 {
					c.send(ids[2], strings.Repeat("x", pacedBatch))
					began := time.Now()
					got := r.fetch(t, leader)
					if got == 0 || got > max(maxBytes, pacedBatch+100) || time.Since(began) > 0 {
						t.Fatalf("order %v, at most %d bytes: got %d after %v", order, maxBytes, got, time.Since(began))
					}
				}
				if r.bytes[0].Load() == 0 {
					t.Errorf("order %v, at most %d bytes: the first partition got nothing", order, maxBytes)
				}
			})
		}
	}
}

// A long poll ends on time, with records or without. A fetch without one never returns empty for lack of a turn.
func TestReaderThatWaitsForItsTurn(t *testing.T) {
	for _, maxWait := range []time.Duration{100 * time.Millisecond, time.Second, 10 * time.Second, 0} {
		withOldRecords(t, func(t *testing.T, c *cluster, leader *Plane, ids []model.Partition) {
			repeat(t, 200*time.Millisecond, func() { c.writeWeakly(ids[2], 1) })
			repeat(t, tickInterval, func() {
				leader.pacer.locked(func(b *bandwidth.Budget, now time.Time) {
					b.Took(now, new(bandwidth.Flow), pacedCapacity, pacedCapacity)
				})
			})
			c.pass(20 * time.Second)
			r := newReplayer(ids[0])
			r.request.MaxWait = maxWait
			for range 6 {
				began := time.Now()
				got := r.fetch(t, leader)
				if maxWait > 0 && time.Since(began) > maxWait || maxWait == 0 && got == 0 {
					t.Fatalf("with a wait of %v, %d bytes came after %v", maxWait, got, time.Since(began))
				}
			}
			began := time.Now()
			r.request.Partitions[0].MaxBytes = 0
			r.fetch(t, leader)
			if time.Since(began) > 0 {
				t.Errorf("a fetch that asks only for offsets took %v", time.Since(began))
			}
		})
	}
}

func TestLeaderWithoutProducersKeepsAskingForOffers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _ := newDistantCluster(t, 2, 0, declareCapacity)
		a := c.nodes[0].plane.pacer
		flow := &bandwidth.Flow{To: 2}
		a.locked(func(b *bandwidth.Budget, now time.Time) {
			a.partner(2).copyingAt = now
			b.Offered(2, 1)
			b.Took(now, flow, pacedBatch, pacedBatch)
		})
		if turn, _ := a.turn(flow, 0); turn > 0 {
			t.Fatal("the offer holds nothing back")
		}
		testwait.Within(time.Second, tickInterval)(t, "the idle follower has lifted its offer", func() bool {
			turn, _ := a.turn(flow, 0)
			return turn > 0
		})
	})
}

func TestReturningReplicaWaitsForClientsUnlessItIsNeeded(t *testing.T) {
	for minISR, isPaced := range map[int]bool{1: true, 2: false} {
		synctest.Test(t, func(t *testing.T) {
			c, _ := newDistantCluster(t, 2, 0, declareCapacity)
			w := c.newWide(t, 1, 1, 2)
			id := w.ids[0]
			w.set(metadata.KeyMinISR, fmt.Sprint(minISR))
			c.stopAndFence(c.nodes[1])
			c.writeWeakly(id, 50)
			repeat(t, 50*time.Millisecond, func() { c.writeWeakly(id, 1) }) // twice the capacity
			c.pass(time.Second)
			began := time.Now()
			c.start(c.nodes[1], true)
			testwait.Within(time.Minute, tickInterval)(t, "the follower is in sync", func() bool {
				return model.HasNode(c.image().Partition(id).ISR, 2)
			})
			if took := time.Since(began); took > 3*time.Second != isPaced {
				t.Errorf("with min ISR %d it took %v", minISR, took)
			}
		})
	}
}

func TestReadersOfSmallAndLargeBatchesGetEqualBytes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _ := newDistantCluster(t, 1, 0, declareCapacity)
		ids, leader := c.newWide(t, 3, 1).ids, c.nodes[0].plane
		for i, size := range []int{2_000, 100_000} {
			for range 4_000_000 / size {
				c.nodes[0].produce(ids[i], dataapi.AcksNone, batch(strings.Repeat("x", size)))
			}
		}
		c.pass(3 * recentFor)
		repeat(t, 400*time.Millisecond, func() { c.writeWeakly(ids[2], 1) })
		c.pass(2 * time.Second)
		small, large := newReplayer(ids[0]), newReplayer(ids[1])
		repeat(t, time.Millisecond, func() { small.fetch(t, leader) })
		repeat(t, time.Millisecond, func() { large.fetch(t, leader) })
		c.pass(20 * time.Second)
		if x, y := small.bytes[0].Load(), large.bytes[0].Load(); x == 0 || 4*max(x, y) > 5*min(x, y) {
			t.Errorf("they got %d and %d bytes", x, y)
		}
	})
}

func TestLaggingConsumerGetsItsLiveWritesBesideReplays(t *testing.T) {
	withOldRecords(t, func(t *testing.T, c *cluster, leader *Plane, ids []model.Partition) {
		const seconds = 10
		repeat(t, 100*time.Millisecond, func() { c.writeWeakly(ids[0], 1) })
		c.pass(time.Second)
		for range 30 {
			r := newReplayer(ids[1])
			repeat(t, time.Millisecond, func() { r.fetch(t, leader) })
		}
		late := newReplayer(ids[0])
		late.request.Partitions[0].MaxBytes = 2 * pacedBatch
		repeat(t, time.Millisecond, func() { late.fetch(t, leader) })
		c.pass(seconds * time.Second)
		if got, written := late.bytes[0].Load(), int64(seconds*10*pacedBatch); got < written*9/10 {
			t.Errorf("it got %d bytes, while %d were written", got, written)
		}
	})
}

func TestUploadsOfAnyNumberOfPartitionsShareTheAllowance(t *testing.T) {
	for _, partitions := range []int{1, 64} {
		withOldRecords(t, func(t *testing.T, c *cluster, leader *Plane, ids []model.Partition) {
			const seconds, piece = 20, 32 << 10
			repeat(t, 200*time.Millisecond, func() { c.writeWeakly(ids[2], 1) })
			c.pass(2 * time.Second)
			var sent atomic.Int64
			for range partitions {
				repeat(t, time.Millisecond, func() {
					if leader.pacer.paceUpload(t.Context(), piece) == nil {
						sent.Add(piece)
					}
				})
			}
			c.pass(seconds * time.Second)
			if rate := sent.Load() / seconds; rate < pacedCapacity*3/4 || rate > pacedCapacity {
				t.Errorf("%d partitions upload %d bytes a second", partitions, rate)
			}
		})
	}
}

package bandwidth

import (
	"math"
	"math/rand/v2"
	"testing"
	"time"
)

// eachHalfFull runs a test on drawn clusters of three brokers whose links of 2 to 50 MB/s are about half full.
func eachHalfFull(t *testing.T, test func(t *testing.T, s shape, w *world)) {
	for seed := range uint64(20) {
		r := rand.New(rand.NewPCG(seed, 2))
		s := plainShape("replay", 0.4+0.2*r.Float64())
		s.rate = math.Round(between(r, 2e6, 50e6))
		s.batch = int(s.rate / 200)
		s.delay = seconds(between(r, 100e-6, 5e-3))
		test(t, s, s.warm(r))
		if t.Failed() {
			t.Fatalf("seed %d: %+v", seed, s)
		}
	}
}

// replayLarge starts endless replays whose batches have 1 MB, or take the link for a fifth of a second.
func (w *world) replayLarge(b *broker, readers int) (all []*backlog) {
	batch := min(int(b.out.rate/5), 1e6)
	for range readers {
		all = append(all, w.start(&backlog{from: b, to: &w.clients, batch: batch, lacking: 1e15}))
	}
	return all
}

func copiedBy(all ...*backlog) (bytes float64) {
	for _, c := range all {
		bytes += c.copied
	}
	return bytes
}

func TestSmallBatchesGetAsManyBytesAsLargeOnes(t *testing.T) {
	eachHalfFull(t, func(t *testing.T, s shape, w *world) {
		b, readers := w.brokers[0], 1+w.random.IntN(4)
		large := w.replayLarge(b, readers)
		w.run(10 * time.Second)
		before := copiedBy(large...)
		small := w.start(&backlog{from: b, to: &w.clients, batch: 1000 + w.random.IntN(16000), lacking: 1e15})
		w.run(40 * time.Second)
		if ratio := small.copied * float64(readers) / (copiedBy(large...) - before); ratio < 0.7 || ratio > 1.4 {
			t.Errorf("it gets %.2f times as much as each of %d others", ratio, readers)
		}
		if small.longest > 2*time.Second {
			t.Errorf("it has waited for %v", small.longest)
		}
	})
}

func TestReplicaRanksAboveAnyNumberOfReplays(t *testing.T) {
	eachHalfFull(t, func(t *testing.T, s shape, w *world) {
		b := w.brokers[0]
		large := w.replayLarge(b, 1+w.random.IntN(8))
		w.run(10 * time.Second)
		before := copiedBy(large...)
		replica := w.startCopy(b, s.addBroker(w), 1e15, 0)
		replica.flow.Class = Restore
		w.run(40 * time.Second)
		if ratio := replica.copied / (copiedBy(large...) - before); ratio < 2 || ratio > 5 {
			t.Errorf("it gets %.2f times as much as the replays", ratio)
		}
	})
}

func TestLargeBatchesOfManyReadersDoNotLeaveTogether(t *testing.T) {
	eachHalfFull(t, func(t *testing.T, s shape, w *world) {
		w.replayLarge(w.brokers[0], 1)
		w.run(30 * time.Second)
		one, before := p99(w.acks), len(w.acks)
		w.replayLarge(w.brokers[0], 12)
		w.run(30 * time.Second)
		if many := p99(w.acks[before:]); many > 3*one {
			t.Errorf("p99 is %.2f s beside one reader, and %.2f s beside many", one, many)
		}
	})
}

// Its partition is written faster than its share of the allowance.
func TestConsumerThatHasPausedCatchesUpBesideReplays(t *testing.T) {
	eachHalfFull(t, func(t *testing.T, s shape, w *world) {
		b, live := w.brokers[0], s.rate/8
		w.replayLarge(b, 4)
		w.run(10 * time.Second)
		late := w.startCopy(b, &w.clients, 8*live, live)
		w.run(time.Minute)
		if late.lacking > 0 {
			t.Errorf("it is %.1f s behind", late.lacking/live)
		}
	})
}

func TestUploadsLeaveReadersTheirShare(t *testing.T) {
	eachHalfFull(t, func(t *testing.T, s shape, w *world) {
		b := w.brokers[0]
		upload := w.start(&backlog{from: b, to: &w.clients, flow: Flow{Class: Tiering}, lacking: 1e15})
		reader := w.startCopy(b, &w.clients, 1e15, 0)
		w.run(30 * time.Second)
		if ratio := reader.copied / upload.copied; ratio < 0.7 || ratio > 1.4 || reader.longest > time.Second {
			t.Errorf("the reader gets %.2f times as much, and has waited for %v", ratio, reader.longest)
		}
	})
}

func TestReaderThatStopsAskingSavesUpNoBurst(t *testing.T) {
	eachHalfFull(t, func(t *testing.T, s shape, w *world) {
		b := w.brokers[0]
		c := w.startCopy(b, &w.clients, 1e15, 0)
		w.run(10 * time.Second)
		c.lacking = 0
		w.run(seconds(0.4 + 0.5*w.random.Float64()))
		if bytes, _ := b.budget.Turn(w.clock(b), &c.flow, 0); float64(bytes) > s.rate/10 {
			t.Errorf("its next turn takes the link for %.2f s", float64(bytes)/s.rate)
		}
	})
}

func TestForgottenFlowsAndPeersLeaveNothingBehind(t *testing.T) {
	s := plainShape("removal", 0.6)
	w := s.warm(fixedRandom())
	s.measure(w)
	w.run(2 * pathEpoch)
	for _, b := range w.brokers {
		if kept := len(b.budget.scheduler.flows) + len(b.budget.offers) + len(b.budget.senders); kept > 0 {
			t.Errorf("broker %d keeps %d entries", b.id, kept)
		}
	}
}

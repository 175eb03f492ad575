package bandwidth

import (
	"math/rand/v2"
	"testing"
	"time"
)

func plainShape(work string, load float64) shape {
	return shape{
		work: work, brokers: 3, batch: 25_000, rate: 5e6, load: load, delay: time.Millisecond, sync: time.Millisecond,
	}
}

func fixedRandom() *rand.Rand { return rand.New(rand.NewPCG(1, 0)) }

func TestModelFeelsWorkThatIgnoresTheBudget(t *testing.T) {
	for _, work := range works {
		s := plainShape(work, 0.6)
		w := s.warm(fixedRandom())
		w.isUnpaced = true
		if o := s.measure(w); o.latency < 10 {
			t.Errorf("%s: %+v", work, o)
		}
	}
}

func TestCapacityIsLearnedWhereItIsFilledAndRemembered(t *testing.T) {
	s := plainShape("replay", 0.6)
	w := s.warm(fixedRandom())
	b := w.brokers[0]
	if _, isKnown := b.budget.Load().Share(); isKnown {
		t.Errorf("nothing has filled a link: %+v", b.budget.Load())
	}
	s.measure(w)
	w.run(10 * time.Second)
	if share, _ := b.budget.Load().Share(); share < 0.55 || share > 0.75 || b.budget.Load().Received.Capacity != 0 {
		t.Errorf("after a replay: %+v", b.budget.Load())
	}
	w.run(2 * time.Minute)
	if _, isKnown := b.budget.Load().Share(); isKnown || b.budget.sent.capacity.known() == 0 {
		t.Errorf("long after a replay: %+v", b.budget.Load())
	}
	b.out.rate *= 100
	w.startCopy(b, &w.clients, 1e12, 0)
	w.run(20 * time.Second)
	if allowed := b.budget.Allowance(w.clock(b)); allowed < 50e6 {
		t.Errorf("a link that has become wide allows %d bytes a second", allowed)
	}
}

func TestStallsShowNoCapacity(t *testing.T) {
	for seed := range uint64(20) {
		w := plainShape("replay", 0.1).warm(rand.New(rand.NewPCG(seed, 0)))
		b := w.brokers[0]
		w.clients.in.rate = 2e6 // The consumers set the pace of the replay.
		w.startCopy(b, &w.clients, 1e12, 0)
		for range 10 {
			w.run(8 * time.Second)
			b.out.busyUntil = w.now + 400*time.Millisecond
		}
		if load := b.budget.Load(); load.Sent.Capacity != 0 {
			t.Errorf("seed %d: %+v", seed, load)
		}
	}
}

func TestBackgroundWorkKeepsAFifthOfAFullLink(t *testing.T) {
	s := plainShape("replay", 0.8)
	w := s.warm(fixedRandom())
	c := w.startCopy(w.brokers[0], &w.clients, 1e12, 0)
	w.run(30 * time.Second)
	if part := c.copied / 30 / s.rate; part < 0.15 || part > 0.25 {
		t.Errorf("it gets %.2f", part)
	}
}

func TestCommitsThatAreSlowForAnotherReasonDoNotHoldWorkAtItsFloor(t *testing.T) {
	s := plainShape("replay", 0.1)
	w := s.warm(fixedRandom())
	c := w.startCopy(w.brokers[0], &w.clients, 1e12, 0)
	w.sync = 100 * time.Millisecond
	w.run(time.Minute)
	before := c.copied
	w.run(10 * time.Second)
	if part := (c.copied - before) / 10 / s.rate; part < 0.5 {
		t.Errorf("it gets %.2f", part)
	}
}

// On shared processors, a commit takes longer with each byte that is copied, long before anything is full.
func TestLightLoadDoesNotHoldWorkToATrickle(t *testing.T) {
	s := plainShape("replay", 0.002)
	s.rate, s.batch = 50e6, 1000
	w := s.warm(fixedRandom())
	c := w.startCopy(w.brokers[0], &w.clients, 1e12, 0)
	for range 50 {
		before := c.copied
		w.run(TickInterval)
		w.sync = s.sync + seconds(0.3*(c.copied-before)/s.rate)
	}
	if part := c.copied / 5 / s.rate; part < 0.4 {
		t.Errorf("it gets %.2f", part)
	}
}

func TestWorkBesideFewWritesIsAtFullSpeedWithinASecond(t *testing.T) {
	for _, wasCut := range []bool{false, true} {
		s := plainShape("replay", 0.0002)
		s.rate, s.batch, s.sync = 100e6, 100, 5*time.Millisecond
		w := s.warm(fixedRandom())
		b := w.brokers[0]
		c := w.startCopy(b, &w.clients, 1e12, 0)
		if d := &b.budget.sent; wasCut { // by a burst of producers that has ended
			d.state, d.limit, d.heldAt = steady, 3e6, w.clock(b)
		}
		w.run(time.Second)
		before := c.copied
		w.run(time.Second / 2)
		if part := 2 * (c.copied - before) / s.rate; part < 0.5 {
			t.Errorf("after a cut %v: it gets %.2f", wasCut, part)
		}
	}
}

// Small uploads go on for ever. The producers' own burst must not count against the next move for their sake.
func TestTrickleLeavesTheBudgetAsItWouldBeWithout(t *testing.T) {
	allowanceBeside := func(trickle int) int64 {
		now := time.Unix(1, 0)
		b := NewBudget(now, 0)
		for tick := range 100 {
			written, commit := 1000, 2*time.Millisecond
			if isBurst := tick/10 == 2; isBurst {
				written, commit = 10_000, 50*time.Millisecond
			}
			now = now.Add(TickInterval)
			b.Received(now, Client, written)
			b.Sent(Client, written)
			b.Sent(Background, trickle)
			b.Tick(now, Facts{Commit: commit})
		}
		return b.Allowance(now)
	}
	if got, want := allowanceBeside(100), allowanceBeside(0); got != want {
		t.Errorf("it allows %d bytes a second, want %d", got, want)
	}
}

func TestReplayRightAfterABulkLoadDoesNotWaitForItsProducers(t *testing.T) {
	now := time.Unix(1, 0)
	b := NewBudget(now, 0)
	for range 20 {
		now = now.Add(TickInterval)
		b.Received(now, Client, 10<<20)
		b.Tick(now, Facts{Commit: 50 * time.Millisecond})
	}
	if !b.HasWriters(now) || b.HasWriters(now.Add(TickInterval)) {
		t.Errorf("the producers count for %v more", b.writersUntil.Sub(now))
	}
}

func TestMovesAreReliefIfAPeerWasSaturatedBeforeThem(t *testing.T) {
	for _, wasSaturated := range []bool{true, false} {
		now := time.Unix(1e9, 0)
		b, move := NewBudget(now, 0), &Flow{Class: Move}
		for tick := range 100 {
			now = now.Add(TickInterval)
			isMoving := tick >= 50
			if isMoving {
				b.Turn(now, move, 0)
			}
			b.Probed(now, 2, now, Echo{UnixNanos: now.UnixNano(), IsSaturated: wasSaturated || isMoving})
			b.Tick(now, Facts{})
		}
		if got := b.Demand(now, 2).IsRelief; got != wasSaturated {
			t.Errorf("saturated before: %t; relief: %t", wasSaturated, got)
		}
	}
}

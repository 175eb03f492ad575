package bandwidth

import (
	"math"
	"slices"
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
)

// Class is a kind of background work. Classes share the allowance by weight, and the flows of a class equally.
type Class int

// The classes.
const (
	// Replay is a consumer or a backup that reads old records.
	Replay Class = iota
	// Tiering is the upload of chunks to the remote store.
	Tiering
	// Restore is a replica that has fallen out of its ISR.
	Restore
	// Move is a replica that a move adds.
	Move
	classes
)

var weights = [classes]float64{Replay: 1, Tiering: 1, Restore: replicaWeight, Move: replicaWeight}

// Flow is background work with one response under way at a time: a follower's session, a consumer's connection, or
// the uploads. The zero value is a replay that has had no turn. The Budget's lock guards it, and it must not be copied.
type Flow struct {
	Class Class
	// To is the follower whose offer binds the flow too, or NoNode.
	To model.NodeID

	// deficit is the bytes that the flow has earned and not sent. It is negative after a batch that was larger.
	deficit float64
	// batch is the size of its latest batch.
	batch int
	// portion is its part of the allowance, as of the latest time that it earned.
	portion float64
	// round is the longest that it has lately been away between a turn and its next request.
	round   time.Duration
	askedAt time.Time
	// isAway is true from the end of a turn until it asks again, and isListed while the scheduler has it.
	isAway, isListed, hasSent bool
}

// scheduler shares the allowance as deficit round robin does, but continuously: each flow earns bytes all the time, and
// sends what it has earned. So the size of its batches and the length of its rounds do not change its share.
type scheduler struct {
	flows []*Flow // those that have asked within recent, or are in debt
	// overdraft is what the allowance has yet to cover of the batches that were sent before they were earned. The next
	// such batch waits for that, so that large batches do not leave together.
	overdraft float64
	settledAt time.Time
}

// need is the deficit that pays for the flow's next batch.
func (f *Flow) need() float64 {
	if !f.hasSent {
		return batchGuess
	}
	return float64(max(f.batch, TurnMin))
}

// savings bounds what a flow earns at a rate while it is away. It suffices for a usual round, so turns are large where
// latency takes the time. A flow that has paused gets no burst.
func (f *Flow) savings(rate float64) float64 {
	return rate * min(scale(f.round, savedRounds)+savedTime, recent).Seconds()
}

// share divides the bytes that an allowance has earned. One that has saved enough leaves its part to the others.
func (s *scheduler) share(earned, allowance float64) {
	s.overdraft = max(0, s.overdraft-earned)
	room := func(f *Flow) float64 { return f.need() + f.savings(allowance) - f.deficit }
	var counts [classes]float64
	var total float64
	for _, f := range s.flows {
		if room(f) <= 0 {
			continue
		}
		if counts[f.Class] == 0 {
			total += weights[f.Class]
		}
		counts[f.Class]++
	}
	for _, f := range s.flows {
		if room := room(f); room > 0 {
			f.portion = weights[f.Class] / total / counts[f.Class]
			f.deficit += min(room, earned*f.portion)
		}
	}
}

// forget drops the flows that have stopped asking. A debt is paid first, or a reconnect would cancel it.
func (s *scheduler) forget(now time.Time) {
	s.flows = slices.DeleteFunc(s.flows, func(f *Flow) bool {
		if f.deficit < 0 || now.Sub(f.askedAt) < recent {
			return false
		}
		f.deficit = 0
		f.isListed = false
		return true
	})
}

func (s *scheduler) enter(now time.Time, f *Flow) {
	if !f.isListed {
		s.flows = append(s.flows, f)
		f.isListed = true
		f.portion = 1
	}
	if f.isAway {
		away := now.Sub(f.askedAt)
		f.round = max(away, scale(f.round, 1-away.Seconds()/lasting.Seconds()))
	}
	f.isAway = false
	f.askedAt = now
}

// wait is the time until a flow with some credit may send, or 0. It may if it can pay for its next batch. It may also
// if it has no debt, and no other flow has an overdraft.
func (s *scheduler) wait(f *Flow, credit, allowance float64) time.Duration {
	share := f.portion * allowance
	untilPaid := (f.need() - credit) / share
	untilOverdraft := max(-credit/share, s.overdraft/allowance)
	if left := min(untilPaid, untilOverdraft); left > 0 {
		return recheck(left)
	}
	return 0
}

// Turn is how many bytes a flow may send now, or at least one batch. If that is 0, it asks again after wait. fresh is
// what producers have added for it, which it may send on top of its share.
func (b *Budget) Turn(now time.Time, f *Flow, fresh int) (bytes int, wait time.Duration) {
	b.settle(now)
	b.scheduler.enter(now, f)
	credit := float64(math.MaxInt32)
	if b.HasWriters(now) {
		credit = f.deficit + float64(fresh)
		if wait = b.scheduler.wait(f, credit, b.sent.allowance()); wait > 0 {
			b.sent.heldAt = now
			return 0, wait
		}
	}
	bytes = int(min(max(credit, TurnMin), math.MaxInt32))
	if f.To == model.NoNode {
		return bytes, 0
	}
	return b.offerOf(f.To).take(now, f, bytes)
}

// Took ends a turn. bytes is what the flow has sent of its share, and batch the size of one of its batches.
func (b *Budget) Took(now time.Time, f *Flow, bytes, batch int) {
	b.settle(now)
	b.sent.open.bytes[Background] += float64(bytes)
	if b.HasWriters(now) {
		if bytes > 0 && f.deficit < max(float64(bytes), f.need()) {
			b.scheduler.overdraft += float64(max(bytes, TurnMin))
		}
		f.deficit -= float64(bytes)
		if f.deficit < max(float64(bytes), f.need()) { // It could not have sent as much again.
			b.sent.heldAt = now
		}
	}
	f.batch = batch
	f.hasSent = true
	f.isAway = true
	if f.To != model.NoNode {
		b.offerOf(f.To).spend(bytes, batch)
	}
}

func (b *Budget) settle(now time.Time) {
	if elapsed := now.Sub(b.scheduler.settledAt); elapsed > 0 {
		b.scheduler.settledAt = now
		b.scheduler.share(b.sent.allowance()*elapsed.Seconds(), b.sent.allowance())
	}
}

// recheck bounds a wait of so many seconds. A flow asks again in each tick, since rates change.
func recheck(left float64) time.Duration {
	return max(seconds(min(left, TickInterval.Seconds())), delayMin)
}

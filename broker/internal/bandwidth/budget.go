package bandwidth

import (
	"maps"
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
)

const (
	// A broker has producers to protect for writersKept after a write. Beside background work that is writersKeptLong,
	// since the work itself may be why nothing arrives.
	writersKept, writersKeptLong = 500 * time.Millisecond, 10 * time.Second
	// A queue shows a capacity if background work, which takes all that it can, has at least this part of the bytes.
	fillingPart = 0.125
	// Bursts queue on a link that is half idle too. On a full one, more than busyPart of the probes wait.
	busyPart = 0.6
)

// Budget is that of one broker. Tick has to be called about ten times a second.
type Budget struct {
	sent, received direction
	turns          turns
	paths          map[model.NodeID]*path
	senders        map[model.NodeID]time.Time // when each last asked for an offer

	tickedAt, writersUntil time.Time
	lateness               time.Duration // a moving mean
}

// NewBudget takes the bytes a second that an operator has declared for each direction, or 0.
func NewBudget(now time.Time, declared int64) *Budget {
	d := direction{capacity: capacity{declared: float64(declared)}, limit: usablePart * float64(declared)}
	b := &Budget{
		sent: d, received: d, turns: turns{settledAt: now}, tickedAt: now,
		paths: map[model.NodeID]*path{}, senders: map[model.NodeID]time.Time{},
	}
	b.sent.waits.extra = extraCommits
	b.received.waits.extra = extraSyncs
	return b
}

// Sent counts bytes that have left without a turn.
func (b *Budget) Sent(rank Rank, bytes int) {
	b.sent.open.bytes[rank] += float64(bytes)
}

// Received counts bytes that have arrived.
func (b *Budget) Received(now time.Time, rank Rank, bytes int) {
	b.received.open.bytes[rank] += float64(bytes)
	if rank != Client || bytes == 0 {
		return
	}
	b.writersUntil = now.Add(writersKept)
	if b.HasBackground() {
		b.writersUntil = now.Add(writersKeptLong)
	}
}

// HasWriters reports that producers have lately written to a leader or an in-sync follower here.
func (b *Budget) HasWriters(now time.Time) bool { return now.Before(b.writersUntil) }

// Facts are what a tick needs to know of the broker.
type Facts struct {
	// Commit is the mean wait of the produces since the previous tick, and Sync that of in-sync followers for their disk.
	// Each is 0 if there was none.
	Commit, Sync time.Duration
	// Lateness is how long after its time this tick has run.
	Lateness time.Duration
	// IsSaturated says that producers wait for admission. IsOwnLimit says that the cause is this broker's disk or CPU.
	IsSaturated, IsOwnLimit bool
}

// Tick lets time pass.
func (b *Budget) Tick(now time.Time, f Facts) {
	took := now.Sub(b.tickedAt)
	if took <= 0 {
		return
	}
	b.tickedAt = now
	b.lateness += time.Duration(usualWeight * float64(f.Lateness-b.lateness))
	b.settle(now)
	maps.DeleteFunc(b.senders, func(_ model.NodeID, at time.Time) bool { return now.Sub(at) > senderKept })
	out, in := &b.sent, &b.received
	out.tick(took)
	in.tick(took)
	isQuiet := !b.HasBackground()
	out.waits.slack = 2 * max(out.slack(), in.slack()) // A commit waits at both ends.
	in.waits.slack = out.waits.slack
	out.waits.note(now, f.Commit, isQuiet, out.isBlameless())
	in.waits.note(now, f.Sync, isQuiet, in.isBlameless())
	// Probes that are overdue may stand in the longest queue of all.
	if queues, areFresh := b.ownQueues(now); areFresh || len(b.paths) == 0 {
		out.noteQueue(queues.out, b.queueTarget(), b.queueNoise())
		in.noteQueue(queues.back, b.queueTarget(), b.queueNoise())
	}
	out.learn(now, took, out.isFull(f))
	in.learn(now, took, in.isFull(f) || f.IsOwnLimit)

	// Receiving begins without a limit, since the senders begin slowly.
	if b.HasWriters(now) {
		out.adjust(now, took, out.waits.firstAllowance())
		in.adjust(now, took, 0)
	} else {
		out.rest(out.waits.firstAllowance())
		in.rest(0)
	}
}

// isFull reports that the direction carries about as much as it can.
func (d *direction) isFull(f Facts) bool {
	isFilled := f.IsSaturated || d.rates[Background] > max(fillingPart*d.carried(), floorMin/usablePart)
	return isFilled && d.onLink() > 1 && d.busy > busyPart
}

func (d *direction) learn(now time.Time, took time.Duration, isFull bool) {
	if isFull {
		d.capacity.sight(now, d.carried())
	}
	d.capacity.tick(took, &d.meter, !isFull && d.queue < calmBelow/2)
}

// NeedsProbes reports that each tick needs new probes. Otherwise one a second is enough while there are writers.
func (b *Budget) NeedsProbes() bool {
	return b.HasBackground() || max(b.sent.queue, b.received.queue) > 1
}

// HasBackground reports that the broker has carried more than the bytes of clients within the last second.
func (b *Budget) HasBackground() bool { return b.sent.hasBackground() || b.received.hasBackground() }

// Allowance is the bytes a second that background work may send, or 0 for any.
func (b *Budget) Allowance(now time.Time) int64 {
	if b.sent.limit == 0 || !b.HasWriters(now) {
		return 0
	}
	return int64(b.sent.allowance())
}

// Load is as of the latest tick.
func (b *Budget) Load() Load {
	return Load{Sent: b.sent.capacity.use(), Received: b.received.capacity.use()}
}

package bandwidth

import (
	"cmp"
	"maps"
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
)

// Budget is that of one broker. Tick has to be called once in each TickInterval.
type Budget struct {
	sent, received direction
	scheduler      scheduler
	paths          map[model.NodeID]*path
	hasNewProbes   bool                    // since the latest sample
	senders        map[model.NodeID]sender // who copies to this broker
	offers         map[model.NodeID]*offer // of those to whom it copies

	tickedAt, writersUntil time.Time
	isSaturated            bool // as of the latest tick
	// saturatedFor is how long this broker or a peer has held producers back. Time beside moves adds nothing, since the
	// moves may be the cause.
	saturatedFor time.Duration
	saturatedAt  time.Time
	lateness     time.Duration // of ticks, as a moving mean
}

// NewBudget takes the bytes a second that an operator has declared for each direction, or 0.
func NewBudget(now time.Time, declared int64) *Budget {
	d := direction{capacity: capacity{declared: float64(declared)}, limit: usablePart * float64(declared)}
	return &Budget{
		sent: d, received: d, scheduler: scheduler{settledAt: now}, tickedAt: now,
		paths: map[model.NodeID]*path{}, senders: map[model.NodeID]sender{}, offers: map[model.NodeID]*offer{},
	}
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
	switch {
	case b.HasBackground():
		b.writersUntil = now.Add(writersKept)
	case b.received.hasClientsInEachTick(): // The first tick without a write shows that they have ended.
		b.writersUntil = now.Add(TickInterval)
	default:
		b.writersUntil = now.Add(recent / 2)
	}
}

// HasWriters reports that producers have lately written to a leader or an in-sync follower here.
func (b *Budget) HasWriters(now time.Time) bool { return now.Before(b.writersUntil) }

// Facts are what a tick needs to know of the broker.
type Facts struct {
	// Commit is the mean wait of the produces since the previous tick, and Sync that of in-sync followers for their
	// disk. Each is 0 if there was none.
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
	b.settle(now)
	b.forget(now)
	out, in := &b.sent, &b.received
	out.tick(took)
	in.tick(took)
	out.work = b.outgoing(now, took, f)
	in.work = b.incoming(now)
	b.noteWaits(now, f)
	b.noteProbes(now, f)
	out.learn(now, took, out.isFull(f))
	in.learn(now, took, in.isFull(f) || f.IsOwnLimit)
	out.step(now, took)
	in.step(now, took)
}

// forget drops what is no longer heard of.
func (b *Budget) forget(now time.Time) {
	b.scheduler.forget(now)
	maps.DeleteFunc(b.senders, func(_ model.NodeID, s sender) bool { return now.Sub(s.askedAt) > recent/2 })
	maps.DeleteFunc(b.offers, func(_ model.NodeID, o *offer) bool { return now.Sub(o.usedAt) > pathEpoch })
	maps.DeleteFunc(b.paths, func(_ model.NodeID, p *path) bool { return now.Sub(p.probedAt) > pathEpoch })
	for _, s := range [...]*signal{&b.sent.queue, &b.sent.waits, &b.received.queue, &b.received.waits} {
		s.expire(now)
	}
}

// outgoing describes the flows of this broker.
func (b *Budget) outgoing(now time.Time, took time.Duration, f Facts) work {
	w := work{hasWriters: b.HasWriters(now), first: b.firstAllowance()}
	isMoving := false
	for _, flow := range b.scheduler.flows {
		isMoving = isMoving || flow.Class == Move
		w.batch = max(w.batch, flow.batch)
	}
	b.isSaturated = f.IsSaturated
	isSaturated := f.IsSaturated || b.hasSaturatedPeer(now)
	if isSaturated {
		b.saturatedAt = now
	}
	switch {
	case now.Sub(b.saturatedAt) > saturationKept:
		b.saturatedFor = 0
	case isSaturated && !isMoving:
		b.saturatedFor += took
	}
	w.isRelief = isMoving && b.saturatedFor >= lasting
	return w
}

// incoming describes what other brokers send here. Without producers of its own, a broker has no usual wait by which to
// begin. It need not, since the senders begin slowly.
func (b *Budget) incoming(now time.Time) work {
	w := work{hasWriters: b.HasWriters(now), first: b.firstAllowance(), isOpen: !b.HasWriters(now)}
	for _, s := range b.senders {
		w.hasWriters = w.hasWriters || s.demand.HasWriters
		w.isRelief = w.isRelief || s.demand.IsRelief
		w.batch = max(w.batch, s.demand.Batch)
	}
	return w
}

// firstAllowance is for a link or a disk of unknown speed: the least turn in each usual wait.
func (b *Budget) firstAllowance() float64 {
	return TurnMin / cmp.Or(b.sent.waits.quick(), b.received.waits.quick(), delayMin).Seconds()
}

// noteWaits takes the commits and syncs of a tick. They show the queues that a probe passes: those of disks and
// processors, and of links with a shallow buffer or with a queue for each connection.
func (b *Budget) noteWaits(now time.Time, f Facts) {
	note := func(d *direction, wait, queues time.Duration) {
		if wait == 0 {
			return
		}
		// Work in either direction delays both kinds of wait. No wait is usual while producers are held back.
		isQuiet := d.state == draining || b.sent.isQuiet() && b.received.isQuiet()
		suitable := scale(d.waits.baseline, delayPart)
		target := queues * max(b.sent.target(suitable), b.received.target(suitable))
		d.waits.note(now, sample{delay: wait, target: target, isQuiet: isQuiet && !f.IsSaturated})
	}
	note(&b.sent, f.Commit, 2) // A commit waits at the leader and at a follower.
	note(&b.received, f.Sync, 1)
}

// noteProbes takes the probes that have returned since the previous tick.
func (b *Budget) noteProbes(now time.Time, f Facts) {
	b.lateness += (f.Lateness - b.lateness) / baselineSamples
	queues, areFresh := b.ownQueues(now)
	if !areFresh || !b.hasNewProbes {
		return
	}
	b.hasNewProbes = false
	// On a narrow link, the bursts of clients alone make probes wait long. That shows in the usual commit.
	commit := b.sent.waits.baseline
	suitable := min(max(scale(commit, delayPart), probeWakes*b.lateness), delayMax)
	if commit == 0 {
		suitable = delayMax / 2 // It leads nothing, but the commits of others wait in its queue.
	}
	b.sent.noteProbe(now, queues.out, suitable)
	b.received.noteProbe(now, queues.back, suitable)
}

// NeedsProbes reports that each tick needs new probes. Otherwise one a second is enough while there are writers.
func (b *Budget) NeedsProbes() bool {
	return b.HasBackground() || max(b.sent.queue.pressure, b.received.queue.pressure) > 1
}

// HasBackground reports that the broker has carried more than the bytes of clients within the last second.
func (b *Budget) HasBackground() bool { return b.sent.hasBackground() || b.received.hasBackground() }

// Allowance is the bytes a second that background work may send, or 0 for any.
func (b *Budget) Allowance(now time.Time) int64 {
	if !b.HasWriters(now) {
		return 0
	}
	return int64(b.sent.allowance())
}

// Load is as of the latest tick.
func (b *Budget) Load() Load {
	return Load{Sent: b.sent.capacity.use(), Received: b.received.capacity.use()}
}

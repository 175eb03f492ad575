package bandwidth

import "time"

const (
	// usablePart of a capacity is the limit. The rest lets the queue of a burst drain.
	usablePart = 0.9
	// floorPart is what background work may always have, as a part of what clients have.
	floorPart = 0.25
	// Beside few clients the floor is provenPart of what the present work has shown to be harmless. That fades within
	// provenFades, in case the link has narrowed.
	provenPart  = 0.15
	provenFades = 10 * time.Second
	// floorMin, in bytes a second, is the floor beside very few writes. An operator can set no lower throttle.
	floorMin = 64 << 10

	// A probe has found its link busy from one part in busyFraction of the target on. busyTarget of them may.
	busyFraction, busyTarget = 10, 0.85

	// Clients are a light load below lightPart of what background work has had.
	lightPart = 0.2
	// Clients have had a burst if their mean rate is more than burstTimes their latest one. Less is noise.
	burstTimes = 2

	// A limit changes by steerPart a second, times the distance of the pressure from its target.
	// It rises by calmSteers times as much on top, once the target has not been exceeded for boostReturns.
	steerPart, calmSteers = 0.03, 3
	// In a calm the allowance grows too, by a boost of so many times itself a second. Delays give little warning, so the
	// boost is 1 only where the allowance is boostLoads times the clients' rate, which shows that their load is light.
	boostMin, boostMax, boostLoads = 0.5, 10, 8
	// After a pressure above the target, the boost takes so long to come back, and less beside a light load.
	boostReturns = 8 * time.Second
	// Delays count in full where background work has blamedPart of the bytes.
	blamedPart, blameMin, blameMax = 0.35, 0.5, 1.25
	// A standing queue cuts the limit. That shows in the delays only after cutShowsAfter, so no other cut follows sooner.
	cutShowsAfter = 700 * time.Millisecond
	// A single stall keeps the pressure above its target for up to stallMax.
	stallMax = 700 * time.Millisecond
	// A limit grows only if it has held something back within heldLately. After heldLongAgo it is dropped.
	heldLately, heldLongAgo = time.Second, 5 * time.Second
)

// direction is what a broker sends, or what it receives.
type direction struct {
	meter
	capacity capacity
	waits    waits
	queue    pressure // on the link
	busy     float64  // the part of the latest probes that found any queue
	// pressedFor is how long the pressure has been above its target.
	pressedFor time.Duration

	limit         float64 // bytes a second of all ranks; 0: none
	calm          float64 // the part of boostReturns that has passed
	proven        float64 // bytes a second
	peak          float64 // the most that the present work has had, likewise
	unslowed      float64 // the most that clients have had since background work last caused no queue, likewise
	cutAt, heldAt time.Time
}

// floor counts live writes for up to half of it, so that whoever catches up still gains.
func (d *direction) floor() float64 {
	whole := max(floorPart*d.load(), provenPart*d.proven)
	return max(whole-d.rates[Exempt], whole/2, floorMin)
}

// reserved is what never waits. Clients that a queue has slowed keep what they had, or background work would take
// that too, and slow them further.
func (d *direction) reserved() float64 {
	return max(d.load(), d.capacity.clients) + d.rates[Exempt]
}

// idle is what stays reserved for a burst of clients that had ended before there was any queue.
func (d *direction) idle() float64 { return max(0, d.capacity.clients-burstTimes*d.unslowed) }

// allowance is the bytes a second for background work, if there is a limit.
func (d *direction) allowance() float64 { return max(d.limit-d.reserved(), d.floor()) }

// slack is the delay that a light load has to bear. Otherwise a few writes would hold a copy to a trickle, to save
// themselves milliseconds on a disk or a processor. Uploads do not count: one chunk may have the writes of minutes.
func (d *direction) slack() time.Duration {
	lightness := 1 - max(d.rates[Client], 1)/max(lightPart*d.peak, 1)
	return time.Duration(max(lightness, 0) * float64(queueMax))
}

// isBlameless reports that background work is at its floor, on a link with room.
func (d *direction) isBlameless() bool {
	return d.limit > 0 && d.limit-d.reserved() <= d.floor() && d.busy < busyTarget/2
}

func (d *direction) noteQueue(delay, target, noise time.Duration) {
	delay = max(0, delay-d.slack()/2)
	d.queue.note(delay, target+d.slack()/2)
	d.busy -= usualWeight * d.busy
	if delay > max(target/busyFraction, noise/2) {
		d.busy += usualWeight
	}
}

// onLink also counts how often probes wait. A shallow buffer drops packets before its queue reaches the target.
func (d *direction) onLink() pressure {
	often := pressure(d.busy / busyTarget)
	return max(d.queue, often*often*often)
}

// adjust moves the limit, once in each tick. first is the allowance with which new work begins, or 0 for any.
func (d *direction) adjust(now time.Time, took time.Duration, first float64) {
	p := max(d.onLink(), d.waits.pressure) * d.blame()
	d.peak = max(d.peak, d.rates[Background])
	d.proven *= max(0, 1-float64(took)/float64(provenFades))
	if p <= 1 {
		d.proven = max(d.proven, d.rates[Background])
	}
	d.unslowed = max(d.unslowed, d.load())
	if p < calmBelow || !d.hasBackground() {
		d.unslowed = d.load()
	}
	d.pressedFor += took
	if p <= 1 {
		d.pressedFor = 0
	}
	switch {
	case p > 1 && d.hasBackground() && !d.mayBeStall():
		d.lower(now, took, p)
	case now.Sub(d.heldAt) < heldLately && d.limit > 0:
		d.raise(now, took, p)
	case now.Sub(d.heldAt) > heldLongAgo && !d.hasBackground():
		d.rest(first)
	}
	if most := usablePart * d.capacity.declared; most > 0 {
		d.limit = min(d.limit, most)
	}
}

// blame weighs delays by the part that background work has here. Brokers feel each other's queues, and the most
// sensitive one would otherwise give way to all others.
func (d *direction) blame() pressure {
	part := 1 - d.load()/max(d.carried(), 1)
	return pressure(min(max(part/blamedPart, blameMin), blameMax))
}

// least is the limit at which the floor binds.
func (d *direction) least() float64 { return d.capacity.clients + d.rates[Exempt] + d.floor() }

// mayBeStall reports a pressure that says nothing yet. Work that has hardly begun has carried next to nothing, and would
// need many seconds to grow from there. Beside a light load, it is therefore not cut for a short one.
func (d *direction) mayBeStall() bool {
	first := d.waits.firstAllowance()
	isNew, isLight := d.rates[Background] < first, first > boostLoads*d.rates[Client]
	return isNew && isLight && d.pressedFor <= stallMax
}

func (d *direction) lower(now time.Time, took time.Duration, p pressure) {
	// What is idle is not cut. Background work would pay for that, and fall to its floor after each burst of clients.
	inUse := d.limit - d.idle()
	// A limit far above what is carried would take long to have any effect.
	if binding := d.carried() / usablePart; d.limit == 0 || usablePart*inUse > binding {
		inUse = binding
	}
	inUse *= 1 - steerPart*float64(p-1)*took.Seconds()
	if p > standsAbove && now.Sub(d.cutAt) >= cutShowsAfter {
		inUse *= usablePart
		d.cutAt = now
	}
	d.limit = max(inUse+d.idle(), usablePart*d.least())
	d.calm = 0
	d.heldAt = now
}

func (d *direction) raise(now time.Time, took time.Duration, p pressure) {
	lightness := max(d.allowance()/max(boostLoads*d.rates[Client], 1), boostMin)
	d.calm = min(1, d.calm+max(lightness, 1)*float64(took)/float64(boostReturns))
	// A limit that no longer binds must not run far ahead of what is carried.
	binding := 1 - float64(now.Sub(d.heldAt))/float64(heldLately)
	most := max(boostMax*binding*binding, boostMin)
	boost := min(lightness*d.calm*d.calm, most) * float64(max(0, 1-p/calmBelow))
	d.limit = max(d.limit, d.least())
	steer := steerPart * (1 + calmSteers*d.calm)
	d.limit += (steer*float64(max(0, 1-p))*d.limit + boost*d.allowance()) * took.Seconds()
}

// rest sets the limit with which the next work begins.
func (d *direction) rest(first float64) {
	d.limit = usablePart * d.capacity.known()
	d.proven = 0
	d.peak = d.rates[Background]
	d.calm = 0
	if d.limit == 0 && first > 0 {
		d.limit = d.reserved() + max(first, d.floor(), d.rates[Background])
		d.calm = 1
	}
}

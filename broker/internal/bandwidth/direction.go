package bandwidth

import (
	"math"
	"time"
)

// state is what a direction does with its limit.
//
//	idle     -> probing   work begins, and no capacity is known
//	idle     -> steady    work begins at a known capacity
//	probing  -> steady    the pressure exceeds 1, or the medians show a queue
//	steady   -> probing   the delays have been low for a lasting time, or a shorter one beside a light load
//	either   -> draining  the pressure exceeds drainAbove, or 1 with the work at its floor
//	draining -> steady    the delay has gone, or has stayed and become the baseline
//	any      -> idle      the work or the producers have ended
type state int

const (
	// idle has no background work to hold back. The signals learn their baselines.
	idle state = iota
	// probing grows the allowance exponentially, to find out what the link and the disk carry.
	probing
	// steady keeps the pressure near 1 by small changes of the limit.
	steady
	// draining gives background work only its floor. A delay that outlasts this has another cause.
	draining
)

func (s state) String() string { return [...]string{"idle", "probing", "steady", "draining"}[s] }

// direction controls what a broker sends, or what it receives. Rates are in bytes a second.
type direction struct {
	meter
	capacity capacity
	// queue is the delay of probes. waits is that of commits for sending, and of syncs for receiving.
	queue, waits signal
	work         work // as of the latest tick

	state state
	since time.Time // when the state began
	// limit bounds the bytes of all ranks. While idle, it is the limit with which the next work begins. While draining,
	// it is the one that follows the drain. It is infinite only if work.isOpen was true when the work began.
	limit float64
	// pressure is the higher of the two signals', weighed by blame, and never negative.
	pressure float64
	// peak is the most that the present work has had, and at least its first allowance. Each drain halves it.
	peak float64
	// proven is the most that it has lately had with the pressure at most 1.
	proven float64
	// heldAt is when the limit last held work back. A limit that holds nothing back does not grow.
	heldAt time.Time
}

// work is what a direction needs to know of its background work, and of those who would feel it.
type work struct {
	hasWriters bool
	// isRelief says that the work moves replicas off a cluster that was saturated before.
	isRelief bool
	// first is the allowance with which it begins if no capacity is known. isOpen lets it begin without any limit.
	first  float64
	isOpen bool
	// batch is the bytes of its largest batch.
	batch int
}

// step makes at most one transition, once in each tick.
func (d *direction) step(now time.Time, took time.Duration) {
	before := d.pressure
	d.pressure = d.blame() * max(d.queue.pressure, d.waits.pressure, 0)
	d.peak = max(d.peak, d.rates[Background])
	d.proven *= max(0, 1-took.Seconds()/provenKept.Seconds())
	if d.pressure <= 1 {
		d.proven = max(d.proven, d.rates[Background])
	}
	hasWork := d.hasBackground() || now.Sub(d.heldAt) < recent
	isHeld := now.Sub(d.heldAt) <= 2*took // A follower hears of it with the next probe.

	switch {
	case !d.work.hasWriters || !hasWork:
		d.becomeIdle(now)
	case d.state == idle && d.capacity.known() > 0:
		d.become(now, steady)
	case d.state == idle:
		d.become(now, probing)
	case d.state == draining:
		// Work that would stay at its floor anyway loses nothing by a longer drain, which lets the baselines rise.
		if d.pressure < calmBelow || d.pressure < 1 && !d.isAtFloor() {
			d.become(now, steady)
		}
	case d.pressure > drainAbove:
		d.cut()
		d.become(now, draining)
	case d.state == probing && (d.pressure > 1 || d.hasStandingQueue()):
		d.limit = min(d.limit, max(d.carried(), d.reserved()+d.lightness()*d.peak))
		d.become(now, steady)
	case d.state == probing && isHeld:
		d.grow(took)
	case d.state == steady && d.pressure > 1 && d.isAtFloor():
		d.become(now, draining)
	case d.state == steady && d.hasRoom(now):
		d.become(now, probing)
	case d.state == steady && (isHeld || d.pressure > 1):
		change := steerPart*(1-d.pressure)*took.Seconds() - dampPart*(d.pressure-before)
		d.limit = (d.reserved() + d.allowance()) * (1 + change)
	}
}

func (d *direction) become(now time.Time, s state) {
	d.state = s
	d.since = now
}

func (d *direction) becomeIdle(now time.Time) {
	d.become(now, idle)
	d.peak = d.work.first
	d.proven = 0
	switch known := d.capacity.known(); {
	case known > 0:
		d.limit = usablePart * known
	case d.work.isOpen:
		d.limit = math.Inf(1)
	default:
		d.limit = d.reserved() + max(d.work.first, d.floor())
	}
}

// grow is the faster the lighter the load of clients is, up to doubling in a tick. It slows as the pressure rises.
func (d *direction) grow(took time.Duration) {
	perSecond := max(d.peak/max(lightTimes*d.rates[Client], 1), growthMin)
	growth := min(perSecond*took.Seconds(), 1) * max(0, 1-d.pressure/calmBelow)
	d.limit = d.reserved() + d.allowance()*(1+growth)
}

// cut sets the limit below what was carried when the queue built. A stall looks like a queue, and may come before the
// work has carried much. Beside a light load, the cut therefore leaves up to half of the peak.
func (d *direction) cut() {
	d.limit = max(usablePart*min(d.limit, d.carried()), d.reserved()+d.lightness()*d.peak/2)
	d.peak /= 2
}

// hasStandingQueue goes by the medians, since jitter and stalls raise the pressure now and then.
func (d *direction) hasStandingQueue() bool {
	return max(d.queue.standing, d.waits.standing) >= calmBelow/2
}

// hasRoom reports that the steady limit is far below what could be carried.
func (d *direction) hasRoom(now time.Time) bool {
	isCalm := d.pressure < calmBelow && !d.hasStandingQueue()
	return isCalm && now.Sub(d.since) >= scale(lasting, 1-d.lightness())
}

// reserved is what never waits. Clients that a queue has slowed keep their mean rate, or background work would take
// what its own queue has cost them, and slow them further.
func (d *direction) reserved() float64 {
	return max(d.load(), min(d.capacity.clients, burstTimes*d.load())) + d.rates[Exempt]
}

// floor is the allowance that no delay takes away. Relief gets as much as the clients. Live writes count for up to half
// of the floor, so that whoever catches up still gains.
func (d *direction) floor() float64 {
	whole := max(floorPart*d.load(), provenPart*d.proven)
	if d.work.isRelief {
		whole = max(whole, d.load())
	}
	return max(whole-d.rates[Exempt], whole/2, floorMin)
}

func (d *direction) isAtFloor() bool { return d.limit-d.reserved() <= d.floor() }

// allowance is the rate of background work. It is infinite if the limit is.
func (d *direction) allowance() float64 {
	if d.state == draining {
		return d.floor()
	}
	limit := d.limit
	if declared := d.capacity.declared; declared > 0 {
		limit = min(limit, usablePart*declared)
	}
	return max(limit-d.reserved(), d.floor())
}

// blame weighs a pressure by the part of the bytes that background work has here. Only the steady state is blamed for
// more than it has seen, or noise would end each probing early.
func (d *direction) blame() float64 {
	part := 1 - d.load()/max(d.carried(), 1)
	most := 1.0
	if d.state == steady {
		most += blameSpread
	}
	return min(max(part/fairPart, 1-blameSpread), most)
}

// lightness is 0 until background work has had lightTimes as much as the clients, and nears 1 as they get fewer.
// Uploads do not count: no client waits for them.
func (d *direction) lightness() float64 { return max(0, 1-lightTimes*d.rates[Client]/max(d.peak, 1)) }

// target is the delay that background work may add in this direction, given the one that would suit the clients.
//
// A batch is never cut, so a lower rate would not spare them its time on the link, of which they meet half on average.
// A light load has to bear more, or it would hold a copy to a trickle to save itself milliseconds.
func (d *direction) target(suitable time.Duration) time.Duration {
	batch := seconds(float64(d.work.batch) / max(d.carried(), floorMin))
	return max(suitable, batch/2, delayMin) + scale(delayMax, d.lightness())
}

func (d *direction) isQuiet() bool { return d.state == idle || d.state == draining }

// noteProbe takes the delay of a probe. If few bytes never wait, the link is nearly empty while background work is
// quiet. So even a standing queue is then somebody else's.
func (d *direction) noteProbe(now time.Time, delay, suitable time.Duration) {
	isLoaded := lightTimes*d.reserved() >= d.peak
	d.queue.note(now, sample{delay: delay, target: d.target(suitable), isQuiet: d.isQuiet(), isQueue: isLoaded})
}

func seconds(s float64) time.Duration { return time.Duration(s * float64(time.Second)) }

func scale(d time.Duration, factor float64) time.Duration { return time.Duration(factor * float64(d)) }

package bandwidth

import "time"

const (
	// usablePart of a capacity is the limit. The rest lets the queue of a burst drain.
	usablePart = 0.9
	// floorPart is what background work may always have, as a part of what clients have.
	floorPart = 0.25
	// floorMin, in bytes a second, is the floor beside very few writes. It is the lowest throttle that an operator can set.
	floorMin = 64 << 10

	// A limit changes by steerPart a second, times the distance of the pressure from its target.
	steerPart = 0.05
	// In a calm the allowance grows too, by a boost of up to boostMax times itself a second. After a pressure above the
	// target, the boost takes boostReturns to come back. So a limit soon leaves a false capacity behind.
	boostMax     = 3
	boostReturns = 5 * time.Second
	// Where commits are slow, harm shows late. So the allowance takes at least boostWaits usual waits to double.
	boostWaits = 40
	// A standing queue cuts the limit. That shows in the delays only after cutShowsAfter, so no other cut follows sooner.
	cutShowsAfter = 700 * time.Millisecond
	// A limit grows only if it has held something back within heldLately. After heldLongAgo it is dropped.
	heldLately, heldLongAgo = time.Second, 5 * time.Second
)

// direction is what a broker sends, or what it receives.
type direction struct {
	meter
	capacity capacity
	waits    waits
	queue    pressure // on the link

	limit         float64 // bytes a second of all ranks; 0: none
	calm          float64 // the part of boostReturns that has passed
	cutAt, heldAt time.Time
}

func (d *direction) floor() float64 { return max(floorPart*d.rates[Client], floorMin) }

// reserved is what never waits. Clients that a queue has slowed keep what they had before, or background work would take
// that too, and slow them further.
func (d *direction) reserved() float64 {
	return max(d.rates[Client], d.capacity.clients) + d.rates[Exempt]
}

// allowance is the bytes a second for background work, if there is a limit.
func (d *direction) allowance() float64 { return max(d.limit-d.reserved(), d.floor()) }

func (d *direction) isAtFloor() bool { return d.limit > 0 && d.limit-d.reserved() <= d.floor() }

// adjust moves the limit, once in each tick. first is the allowance with which new work begins, or 0 for any.
func (d *direction) adjust(now time.Time, took time.Duration, first float64) {
	p := max(d.queue, d.waits.pressure)
	switch {
	case p > 1 && d.hasBackground():
		d.lower(now, took, p)
	case now.Sub(d.heldAt) < heldLately && d.limit > 0:
		d.raise(took, p)
	case now.Sub(d.heldAt) > heldLongAgo && !d.hasBackground():
		d.rest(first)
	}
	if most := usablePart * d.capacity.declared; most > 0 {
		d.limit = min(d.limit, most)
	}
}

// least is the limit at which the floor binds.
func (d *direction) least() float64 { return d.capacity.clients + d.rates[Exempt] + d.floor() }

func (d *direction) lower(now time.Time, took time.Duration, p pressure) {
	// A limit far above what is carried would take long to have any effect.
	if binding := d.carried() / usablePart; d.limit == 0 || usablePart*d.limit > binding {
		d.limit = binding
	}
	d.limit *= 1 - steerPart*float64(p-1)*took.Seconds()
	if p > standsAbove && now.Sub(d.cutAt) >= cutShowsAfter {
		d.limit *= usablePart
		d.cutAt = now
	}
	d.limit = max(d.limit, usablePart*d.least())
	d.calm = 0
	d.heldAt = now
}

func (d *direction) raise(took time.Duration, p pressure) {
	d.calm = min(1, d.calm+float64(took)/float64(boostReturns))
	most := min(boostMax, 1/(boostWaits*d.waits.usual.Seconds()))
	boost := most * d.calm * d.calm * float64(max(0, 1-p/calmBelow))
	d.limit = max(d.limit, d.least())
	d.limit += (steerPart*float64(max(0, 1-p))*d.limit + boost*d.allowance()) * took.Seconds()
}

// rest sets the limit with which the next work begins.
func (d *direction) rest(first float64) {
	d.limit = usablePart * d.capacity.known()
	d.calm = 0
	if d.limit == 0 && first > 0 {
		d.limit = d.reserved() + max(first, d.rates[Background])
		d.calm = 1
	}
}

package clientload

import (
	"math"
	"slices"
	"time"

	"github.com/ister-mq/ister/broker/internal/bandwidth"
)

// link is one direction. Its rates are in bytes a second.
type link struct {
	mean, latest bandwidth.Total // over the window, and over its latest interval
	steadyFor    int             // intervals in a row in which clients had more than a trickle
	filled       float64         // Reading.Capacity

	samples []sample // oldest first, at most samplesKept
	assumed sample   // the median of the peers' capacities
	// paidUntil is when the link will have earned all measurements so far.
	paidUntil time.Time
}

// sample is a capacity, and the clients' rate at its time.
type sample struct {
	at                time.Time
	capacity, clients float64
}

func (l *link) note(now time.Time, mean, latest bandwidth.Total, filled float64) {
	l.filled = filled
	l.mean = mean
	l.latest = latest
	l.steadyFor++
	if mean.Clients < trickleMax {
		l.steadyFor = 0
	}
	l.forget(now, capacityKept)
	if now.Sub(l.assumed.at) > capacityKept {
		l.assumed = sample{}
	}
}

func (l *link) forget(now time.Time, age time.Duration) {
	l.samples = slices.DeleteFunc(l.samples, func(s sample) bool { return now.Sub(s.at) > age })
}

// clients is the rate for which a measurement is sized. It follows a rise at once.
func (l *link) clients() float64 { return max(l.mean.Clients, l.latest.Clients) }

// measured is at least what the link carries now.
func (l *link) measured() float64 {
	capacity := l.mean.All
	for _, s := range l.samples {
		capacity = max(capacity, s.capacity)
	}
	return capacity
}

func (l *link) add(now time.Time, capacity float64) {
	l.forget(now, samplesKept*measureInterval) // Those before a pause of the clients are of another time.
	if len(l.samples) == samplesKept {
		l.samples = slices.Delete(l.samples, 0, 1)
	}
	l.samples = append(l.samples, sample{at: now, capacity: capacity, clients: l.clients()})
}

// isDue reports that the link needs a measurement, and has earned one.
func (l *link) isDue(now time.Time) bool {
	hasEarned := l.paidUntil.Sub(now) <= (savedMax-1)*earnInterval
	if l.steadyFor < steadyReadings || !hasEarned {
		return false
	}
	if len(l.samples) == 0 {
		return true
	}
	age := now.Sub(l.samples[len(l.samples)-1].at)
	return age >= measureInterval || age >= confirmInterval && l.isInDoubt()
}

// isInDoubt reports that another measurement may change the load by doubtFrom.
func (l *link) isInDoubt() bool {
	newest := l.samples[len(l.samples)-1]
	load := l.mean.Clients / l.measured()
	hasFallen := changedFrom*l.clients() < newest.clients
	hasRisen := l.mean.Clients > changedFrom*newest.clients
	switch {
	case hasFallen || l.isContradicted():
		return true
	case hasRisen || len(l.samples) == 1:
		return load >= doubtFrom
	}
	return math.Abs(l.mean.Clients/newest.capacity-load) >= doubtFrom
}

// isContradicted reports that the budget has found the link full, far below the measured capacity.
func (l *link) isContradicted() bool {
	return l.filled > 0 && len(l.samples) > 0 && l.filled < narrowedBelow*l.measured()
}

func (l *link) pay(now time.Time) {
	if l.paidUntil.Before(now) {
		l.paidUntil = now
	}
	l.paidUntil = l.paidUntil.Add(earnInterval)
}

// renewedAt is the time of the latest measurement, or else of the assumption. It is zero without either.
func (l *link) renewedAt() time.Time {
	if len(l.samples) == 0 {
		return l.assumed.at
	}
	return l.samples[len(l.samples)-1].at
}

package timeleft

import "time"

const (
	// window is the least time over which a meter averages, once it has run that long. It averages over twice that at
	// most, unless nothing was copied meanwhile.
	window = 4 * time.Second
	// windowMax bounds that wait. Under a low throttle, one large batch takes longer than a window.
	windowMax = 20 * time.Second
	// settling is how long the reports of brokers may still have bytes that were copied under the throttle before.
	settling = 2 * time.Second
	// measuredMin is the least time that gives a rate, since brokers report their progress only now and then.
	measuredMin = time.Second
)

// Meter measures the present rate of work, from the amounts that it is told. The zero value has measured nothing.
type Meter struct {
	// The rate is measured from base to last. next is the base of the following window.
	base, next, last mark
	throttle         int64
	settledAt        time.Time
}

type mark struct {
	at   time.Time
	done Work
}

// Note returns the meter after one more look at the work that is done. A new throttle begins a new measurement.
func (m Meter) Note(now time.Time, done Work, throttle int64) Meter {
	isFresh := !m.last.at.IsZero() && now.Sub(m.last.at) <= windowMax
	if isFresh && throttle != m.throttle {
		m.settledAt = now.Add(settling)
	}
	m.throttle = throttle
	m.last = mark{now, done}
	hasGoneBack := done.minus(m.next.done).weight() < 0 // as after a move has failed, and begins again
	age := now.Sub(m.next.at)
	switch {
	case !isFresh, hasGoneBack, now.Before(m.settledAt):
		m.base, m.next = m.last, m.last
	case age >= window && done != m.next.done, age >= windowMax:
		m.base, m.next = m.next, m.last
	}
	return m
}

func (m Meter) took() time.Duration { return m.last.at.Sub(m.base.at) }

// BytesPerSecond is the present rate of copying.
func (m Meter) BytesPerSecond() (_ int64, isKnown bool) {
	if m.took() < measuredMin {
		return 0, false
	}
	return int64(float64(max(0, m.last.done.minus(m.base.done).bytes)) / m.took().Seconds()), true
}

// Left is how long the operation that was noted last will still take at the present rate.
func (m Meter) Left(op Operation) (_ time.Duration, isKnown bool) {
	if m.took() < measuredMin {
		return 0, false
	}
	return estimate(op, m.base.done, m.took())
}

package bandwidth

import "time"

// A pressure is a delay in multiples of its target.
const (
	// Below calmBelow the resource is far from full. Above standsAbove its queue no longer drains.
	calmBelow, standsAbove = 0.5, 2.5
	// One tick has meanWeight in a pressure, and counts for at most outlierMax, so that a single stall is no queue.
	meanWeight, outlierMax = 0.3, 4.0
)

const (
	// The target is to wait longer than usual by so many usual waits, and queueMin. A commit waits for several syncs.
	extraCommits, extraSyncs = 1, 0.5
	// usualWeight is the weight of one tick in the usual wait.
	usualWeight = 0.05
	// Waits are excused after excusedAfter, and the excuse fades by excuseFades in each tick that does not need it.
	excusedAfter = 3 * time.Second
	excuseFades  = 0.01
	// waitKept is how long a wait counts without a newer one.
	waitKept = 3 * time.Second
)

// pressure is a moving mean.
type pressure float64

func (p *pressure) note(delay, target time.Duration) {
	*p += meanWeight * (min(pressure(delay)/pressure(target), outlierMax) - *p)
}

// waits watches how long commits or syncs take. They show the queues that a probe passes: those of disks and
// processors, and of links that give each connection a queue of its own.
type waits struct {
	pressure pressure
	extra    float64
	slack    time.Duration // adds to the target
	// usual is the wait without background work. Waits that stay long with that work at its floor and room on the
	// link are excused. Otherwise a change of the clients' load would hold a long move at its floor for ever.
	usual, excused time.Duration
	// least follows the waits up to usual, and beside background work only downwards. A broker that has just joined has
	// seen no other.
	least       time.Duration
	notedAt     time.Time
	explainedAt time.Time // when they were last short, or background work could be less
}

// note is given the mean wait of a tick, or 0 if nothing has waited.
func (w *waits) note(now time.Time, wait time.Duration, isQuiet, isBlameless bool) {
	if wait == 0 {
		if now.Sub(w.notedAt) > waitKept {
			w.pressure = 0
		}
		return
	}
	w.notedAt = now
	if !isBlameless || w.pressure <= 1 {
		w.explainedAt = now
	}
	switch {
	case w.usual == 0:
		w.usual = wait
	case isQuiet && wait < w.usual/outlierMax: // A bulk load has ended.
		w.usual += time.Duration(meanWeight * float64(wait-w.usual))
	case isQuiet:
		w.usual += time.Duration(usualWeight * float64(wait-w.usual))
		w.excused = 0
	case now.Sub(w.explainedAt) >= excusedAfter:
		w.excused += time.Duration(float64(w.pressure) * float64(w.target()))
		w.explainedAt = now
	case w.pressure < 0:
		w.excused -= time.Duration(excuseFades * float64(w.excused))
	}
	switch {
	case w.least == 0 || isQuiet && w.usual < w.least:
		w.least = w.usual
	case isQuiet: // The usual wait may still be that of a stall.
		w.least += time.Duration(usualWeight * float64(min(wait, w.usual)-w.least))
	default: // A single short wait may be that of a refusal.
		w.least += time.Duration(meanWeight * float64(min(wait-w.least, 0)))
	}
	w.pressure.note(wait-w.usual-w.excused, w.target())
}

func (w *waits) target() time.Duration {
	return time.Duration(w.extra*float64(w.usual+w.excused)) + queueMin + w.slack
}

// firstAllowance is for a link or a disk of unknown speed: the least turn in each usual wait. It is 0 before any wait.
func (w *waits) firstAllowance() float64 {
	if w.least == 0 {
		return 0
	}
	return TurnMin / w.least.Seconds()
}

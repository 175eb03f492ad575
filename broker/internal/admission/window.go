package admission

import "time"

const (
	// Sizes of a window in bytes. The first one has to cross a slow link well within the lag limit.
	windowMin   = 128 << 10
	windowFirst = 256 << 10
	windowRest  = 1 << 20 // that a larger window goes back to while it limits nobody
	windowMax   = 64 << 20
	// windowStep is added for each window of bytes that is confirmed in time. Routes that share a bottleneck shrink in
	// proportion, so this brings them to equal sizes.
	windowStep = 16 << 10

	// targetMin is the time from append to commit that a full window should take, where the base delay is short.
	targetMin = 100 * time.Millisecond
	// targetBases is the target in base delays otherwise. Bytes wait for the round that is under way and then take
	// their own, so a route is busy only with more than two.
	targetBases = 3
	// backgroundTimes raises the target beside background work. That work makes commits longer, and has to give way before
	// producers do.
	backgroundTimes = 4
	// targetLagPart bounds the target by a part of the lag limit, which followers then stay well within.
	targetLagPart = 3

	// The base delay is the shortest of the last two epochs. An epoch lasts epochBases base delays, and at least
	// epochMin, so that a probe in each costs little.
	epochMin   = 5 * time.Second
	epochBases = 40
)

// window is how many bytes a route may have in flight. As in CoDel, the measure is the time that bytes spend in the
// queue, since no number of bytes suits both a thin link and a fast disk.
type window struct {
	size          int
	targetMax     time.Duration // 0 before the first tick
	hasBackground bool
	limitedAt     time.Time // when a waiter was last granted

	// The shortest delays of this epoch and of the one before; 0: there was none.
	shortest, shortestBefore time.Duration
	epochAt                  time.Time
	// probeDrains is how often the route has to run empty until a probe ends: once to begin it, and once more for the
	// grant that was sent alone. Without probes, a queue that never ends would be taken for the base delay.
	probeDrains int
}

func newWindow() window { return window{size: windowFirst} }

// limit is the size that is in force.
func (w *window) limit() int {
	if w.isProbing() {
		return 1
	}
	return w.size
}

func (w *window) isProbing() bool { return w.probeDrains > 0 }

// base is how long a commit takes without a queue.
func (w *window) base() time.Duration {
	if w.shortest == 0 || w.shortestBefore == 0 {
		return max(w.shortest, w.shortestBefore)
	}
	return min(w.shortest, w.shortestBefore)
}

func (w *window) target() time.Duration {
	return max(w.targetLeast(), min(targetBases*w.base(), w.targetMax))
}

func (w *window) targetLeast() time.Duration {
	if w.hasBackground {
		return max(targetMin, min(backgroundTimes*targetMin, w.targetMax))
	}
	return targetMin
}

// confirmed moves the size towards that at which commits take the target time. For each window of confirmed bytes, it
// doubles or halves at most.
func (w *window) confirmed(now time.Time, bytes int, delay time.Duration, hasWaiters bool) {
	delay = max(delay, 1)
	if w.shortest == 0 || delay < w.shortest {
		w.shortest = delay
	}
	spare := 1 - float64(delay)/float64(w.target())
	wasLimiting := hasWaiters || now.Sub(w.limitedAt) <= delay
	if spare > 0 && !wasLimiting {
		return // Nothing shows that the route would take more.
	}
	if spare < 0.5 {
		spare = max(spare/2, -0.5) // The delay is that of an earlier size, so full steps near the target would swing.
	}
	counted := min(bytes, w.size)
	change := int(spare * float64(counted))
	if spare > 0 {
		change += int(int64(windowStep) * int64(counted) / int64(w.size))
	}
	w.size = min(max(w.size+change, windowMin), windowMax)
}

// drained notes that no regular bytes are in flight.
func (w *window) drained(hasWaiters bool) {
	if hasWaiters {
		w.probeDrains = max(0, w.probeDrains-1)
	} else {
		w.probeDrains = 0
	}
}

// tick lets time pass. isBacklogged says that bytes are in flight and others wait.
func (w *window) tick(now time.Time, f Facts, isBacklogged bool) {
	w.targetMax = f.LagMax/targetLagPart + targetBases*f.RoundTrip
	w.hasBackground = f.HasBackground
	if w.epochAt.IsZero() {
		w.epochAt = now
	}
	// A flood that begins at once shows no base delay, so the first probe does not wait for the end of an epoch.
	needsProbe := isBacklogged && targetBases*w.shortest > w.targetLeast()
	isFirstProbe := needsProbe && w.shortestBefore == 0
	if !isFirstProbe && now.Sub(w.epochAt) < max(epochMin, epochBases*min(w.base(), w.targetMax)) {
		return
	}
	if needsProbe {
		w.probeDrains = 2
	}
	w.epochAt = now
	w.shortestBefore = w.shortest
	w.shortest = 0
}

// relax halves a large window that has limited nobody for a period. What it once measured may no longer hold.
func (w *window) relax(now time.Time) {
	if w.size > windowRest && now.Sub(w.limitedAt) > periodLength {
		w.size = max(w.size/2, windowRest)
	}
}

package dataplane

import (
	"sync/atomic"
	"time"

	"github.com/ister-mq/ister/internal/leaf/sleep"
)

const (
	// paceInterval is how often the waits of writes are judged.
	paceInterval = 500 * time.Millisecond
	// Compaction harms writes if they wait longer than before it, by more than this part.
	harmPart = 4
	// harmTrial is how long a round of compaction keeps to its rate at first, and harmHold how long after any harm.
	harmTrial = 2 * time.Second
	harmHold  = 10 * time.Second
)

// writeWaits are the mean waits of one paceInterval, or 0 without any. Syncs are all that a follower sees.
type writeWaits struct{ produce, sync time.Duration }

func (w writeWaits) exceeds(usual writeWaits) bool {
	return w.produce > usual.produce+usual.produce/harmPart || w.sync > usual.sync+usual.sync/harmPart
}

// compactionHarm watches whether writes are as fast as before the current round of compaction. Writes that begin during
// a round have nothing to be compared with, and count as harmed.
type compactionHarm struct {
	produces, syncs meanWait
	isCompacting    atomic.Bool
	isHarmless      atomic.Bool

	// Only the clock's:
	usual, latest       writeWaits // between rounds
	judgedAt, heldUntil time.Time
}

func (h *compactionHarm) tick(now time.Time) {
	if now.Sub(h.judgedAt) >= paceInterval {
		h.judgedAt = now
		h.judge(now, h.produces.take())
	}
}

// judge is called after each paceInterval, with the mean wait of its produces.
func (h *compactionHarm) judge(now time.Time, produce time.Duration) {
	waits := writeWaits{produce, h.syncs.take()}
	switch {
	case !h.isCompacting.Load():
		// The lower of two, or a stall just before a round would excuse all harm in it.
		h.usual = writeWaits{min(waits.produce, h.latest.produce), min(waits.sync, h.latest.sync)}
		h.latest, h.heldUntil = waits, now.Add(harmTrial)
	case waits.exceeds(h.usual):
		h.heldUntil = now.Add(harmHold)
	}
	h.isHarmless.Store(now.After(h.heldUntil))
}

// measureUsualWaits leaves two whole intervals without compaction. After a long round the next is due at once, and
// would go by the waits of long ago.
func (p *Plane) measureUsualWaits() {
	if _, mayRise := p.compactionRate(); mayRise {
		_ = sleep.For(p.ctx, 3*(paceInterval+tickInterval)) // The loop ends with the context too.
	}
}

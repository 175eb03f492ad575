package sizing

import (
	"sort"
	"time"
)

// history has the recent demand. It keeps running sums, so that the mean of any span costs two searches.
type history struct {
	began   time.Time
	samples []sample // oldest first
	// trendFrom is the time before which no trend is taken.
	trendFrom time.Time
}

type sample struct {
	at time.Duration // since history.began
	// sum has this sample and all before it.
	sum Demand
}

// historyKept is the longest window.
const historyKept = leadMax

// seed begins an empty history as if the demand had always been the same.
func (h *history) seed(d Demand, now time.Time) { h.add(d, now.Add(-historyKept)) }

func (h *history) add(d Demand, now time.Time) {
	if h.samples == nil {
		h.began = now
		h.samples = []sample{{at: -1}}
	}
	at := now.Sub(h.began)
	h.samples = append(h.samples, sample{at, h.samples[len(h.samples)-1].sum.plus(d)})
	// The oldest span needs the sample before it, and the sum before that.
	for len(h.samples) > 2 && h.samples[2].at < at-historyKept {
		h.samples = h.samples[1:]
	}
}

// means fills blocks with the means of so many spans that end now, oldest first. A span without a sample has the one
// before it. It fails if the history is shorter than all spans.
func (h *history) means(blocks []Demand, span time.Duration, now time.Time) bool {
	start := now.Sub(h.began) - time.Duration(len(blocks))*span
	if h.samples == nil || start < 0 {
		return false
	}
	lastUpTo := func(at time.Duration) int {
		return sort.Search(len(h.samples), func(i int) bool { return h.samples[i].at > at }) - 1
	}
	before := lastUpTo(start)
	for i := range blocks {
		last := lastUpTo(start + time.Duration(i+1)*span)
		before = min(before, last-1)
		blocks[i] = h.samples[last].sum.minus(h.samples[before].sum).scaled(1 / float64(last-before))
		before = last
	}
	return true
}

// level is the demand in a window, without bursts. A short history has to do for a long window.
func (h *history) level(window time.Duration, now time.Time) (level Demand, isKnown bool) {
	var blocks [levelBlocks]Demand
	window = max(min(window, now.Sub(h.began)), quickWindow)
	if !h.means(blocks[:], window/levelBlocks, now) {
		return Demand{}, false
	}
	return median(blocks[:]), true
}

// trend is the rise of the demand in a second, over about a window. It takes a rise from each block to the next, so that
// a step, a burst or noise makes none. It is their median, and at most the latest, so that it ends with its ramp. A fall
// is no trend: brokers leave only for what has happened.
func (h *history) trend(window time.Duration, now time.Time) Demand {
	var blocks [trendBlocks]Demand
	span := max(window/trendBlocks, trendBlockMin)
	if now.Sub(h.trendFrom) < trendBlocks*span || !h.means(blocks[:], span, now) {
		return Demand{}
	}
	var rises [trendBlocks - 1]Demand
	for i := range rises {
		rises[i] = blocks[i+1].minus(blocks[i])
	}
	usual := median(rises[:]).atMost(rises[len(rises)-1])
	return usual.combined(ranked(rises[:], 0), func(usual, least float64) float64 {
		if least <= 0 {
			return 0
		}
		return usual / span.Seconds()
	})
}

// outlook is the present demand, and what the trend makes of it within the lead time.
type outlook struct{ level, ahead Demand }

// outlook takes the level from one window, and the trend from another.
func (h *history) outlook(levelWindow, trendWindow, lead time.Duration, now time.Time) (outlook, bool) {
	level, isKnown := h.level(levelWindow, now)
	horizon := levelWindow/2 + lead // The level is that of the middle of its window.
	return outlook{level, level.plus(h.trend(trendWindow, now).scaled(horizon.Seconds()))}, isKnown
}

func (o outlook) atLeast(other outlook) outlook {
	return outlook{o.level.atLeast(other.level), o.ahead.atLeast(other.ahead)}
}

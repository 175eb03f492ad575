package verb

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/scenarios/internal/history"
	"github.com/ister-mq/ister/scenarios/internal/verdict"
)

// AtLeast is the output in which a verb names those of its other outputs that are only lower bounds. Such a value
// can break an upper bound, but never meets one.
const AtLeast = "at_least"

// Unhindered is the output in which a verb names those of its other outputs that a busy machine has not changed.
const Unhindered = "unhindered"

const (
	// windowEvery is the least time between two measurements of a window in which something still waits.
	windowEvery = 200 * time.Millisecond
	// windowReserve is the part of a step's time that is kept for the last measurement.
	windowReserve = 2 * time.Second
)

// window is the time in which a step disturbed the cluster, in ns of the history.
type window struct {
	start, end int64
	settle     time.Duration // how long after the end a wait may begin and still count
	within     time.Duration // how long after that the waits are given to end
	lasts      bool          // the disturbance is not over, and end is now
	gapsFrom   *int64        // where gaps count from, in place of start; may be nil
}

func (w window) gapsStart() int64 {
	if w.gapsFrom != nil {
		return *w.gapsFrom
	}
	return w.start
}

func (w window) gapsEnd() int64 {
	if w.lasts {
		return w.end
	}
	return w.end + int64(w.settle)
}

// windowOf spans all disturbances of a step. Without a step it goes from the start of the last fault until now.
func windowOf(env *ClusterEnv, step string, settle, within time.Duration) (window, error) {
	w, found := window{settle: settle, within: within}, false
	h := env.Recorder.Live()
	if step == "" {
		w.start, w.lasts = lastFault(h.Disturbances)
		w.end = h.Until
		return w, nil
	}
	for _, d := range h.Disturbances {
		if d.Step != step {
			continue
		}
		if !found {
			w.start, found = d.Start, true
		}
		w.end, w.lasts = max(w.end, d.End), w.lasts || d.End == 0
	}
	if !found {
		return w, fmt.Errorf("step %s did not disturb the cluster: no such disturbance is in the history", step)
	}
	if w.lasts {
		w.end = h.Until
	}
	return w, nil
}

// lastFault finds where the last fault began: at the last disturbance, or at an earlier one that it undoes or overlaps.
// Without any it is the start of the history.
func lastFault(all []history.Disturbance) (start int64, lasts bool) {
	undoes := map[string]int{} // by verb: those whose fault has not been found yet
	for i, d := range slices.Backward(all) {
		undo := ""
		if v, known := Lookup(d.Kind); known {
			undo = v.Undo
		}
		isUndone := undoes[undo] > 0
		overlaps := d.End == 0 || d.End >= start
		if i < len(all)-1 && !isUndone && !overlaps {
			continue
		}
		if isUndone {
			undoes[undo]--
		}
		undoes[d.Kind]++
		start, lasts = d.Start, lasts || d.End == 0
	}
	return start, lasts
}

// measureWindow calls look with the history until nothing that began to wait in the window waits any more, or the time for
// that is over. While a load is sending, the settle time has to pass first; whole is false when it has not. A
// disturbance that lasts is measured at once, since waiting would prolong it.
func measureWindow(
	ctx context.Context, env *ClusterEnv, w window, sending bool, look func(*history.History) (waits bool),
) (whole bool, err error) {
	if w.lasts {
		look(env.Recorder.Live())
		return true, nil
	}
	settled := w.end
	if sending {
		settled += int64(w.settle)
	}
	left := max(time.Duration(settled-env.Recorder.Now()), 0)
	bound := left + w.within
	if deadline, ok := ctx.Deadline(); ok {
		bound = min(bound, time.Until(deadline)-windowReserve)
	}
	waiting, cancel := context.WithTimeout(ctx, bound)
	defer cancel()
	for pause := left; ; {
		over := sleep.For(waiting, pause) != nil
		if errors.Is(ctx.Err(), context.Canceled) {
			return false, context.Cause(ctx)
		}
		began := time.Now()
		if h := env.Recorder.Live(); !look(h) || over {
			return h.Until >= settled, nil
		}
		// Measuring a long history takes processor time from the clients that are measured.
		pause = max(windowEvery, 4*time.Since(began))
	}
}

// observeWindow measures how a load fared in a window.
func observeWindow(ctx context.Context, env *TrafficEnv, id string, w window) (seen verdict.Window, err error) {
	env.Timetable.NoteMeasured(Measured{stepOf(ctx), id, w.gapsStart(), w.gapsEnd()})
	sending, retries, reads := env.clientsOf(id)
	whole, err := measureWindow(ctx, env.ClusterEnv, w, sending, func(h *history.History) bool {
		waits := verdict.WaitsOf(h, id)
		seen = waits.Window(w.start, w.end, int64(w.settle))
		if w.gapsFrom != nil {
			gaps := waits.Window(*w.gapsFrom, w.end, int64(w.settle))
			seen.ProduceGapMS, seen.Produce, seen.LongestGap = gaps.ProduceGapMS, gaps.Produce, gaps.LongestGap
			seen.ConsumeGapMS, seen.Consume = gaps.ConsumeGapMS, gaps.Consume
		}
		return retries && (seen.Produce == verdict.Open || seen.Latency == verdict.Open) ||
			reads && seen.Consume == verdict.Open
	})
	if !whole {
		seen.Produce, seen.Consume = verdict.Open, verdict.Open
	}
	return seen, err
}

// clientsOf says what the clients of a load still do by themselves: send new records, try again until they have an
// ack, read what is written. Only that is worth waiting for.
func (e *TrafficEnv) clientsOf(id string) (sending, retries, reads bool) {
	if l, err := e.load(id); err == nil {
		return l.Sending(), l.Retries(), l.Followed()
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, t := range e.transfers {
		if t.ID() == id {
			return t.Source().Sending(), true, true
		}
	}
	return false, false, false
}

// lowerBounds lists the outputs that are not exact.
type lowerBounds []string

func (l lowerBounds) with(c verdict.Certainty, outputs ...string) lowerBounds {
	if c == verdict.Exact {
		return l
	}
	return append(l, outputs...)
}

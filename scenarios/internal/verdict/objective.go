package verdict

import (
	"iter"
	"math"
	"slices"
	"time"

	"github.com/ister-mq/ister/scenarios/internal/history"
)

// Objective holds a load to bounds in each window of [Start, End). A record belongs to the window in which it was due.
type Objective struct {
	Load       string
	Start, End int64
	Window     time.Duration
	Bounds     map[history.Bound]float64
	Offers     []history.Offer
	Readers    []Reader // whose lag counts
	Brokers    BrokerCounts
	Oracle     Oracle
}

// Reader is a consumer of a load.
type Reader struct {
	Subscription string // "" is the plain reader
	Since        int64  // its lag counts from here at the earliest
}

// Attainment is how a load has met an objective.
type Attainment struct {
	Windows []history.ObjectiveWindow
	Due     int64 // records in all windows
	// Unacked counts those of them that were never sent, never answered or refused.
	Unacked int64
	// IsP99Open and IsLagOpen say that some window's figure is only a lower bound.
	IsP99Open, IsLagOpen bool
	// IsSettled says that no record waits to be sent, answered or delivered, so that a later look finds the same.
	IsSettled bool

	// BrokerSeconds is nil if the brokers were not known at some time, and OracleSeconds without an oracle.
	BrokerSeconds, OracleSeconds *float64
}

// windowTally is what became of the records of one window.
type windowTally struct {
	due, sent   int64
	latencies   []float64 // of those that were acknowledged, in ms
	longestWait float64   // of any record, also one that was not acknowledged
	lag         float64
	isLagOpen   bool  // a reader has not got some record
	ackedInside int64 // acknowledged in the window, whenever they were due
}

// WindowCount is the number of its windows.
func (o *Objective) WindowCount() int64 {
	length := max(o.End-o.Start, 0)
	return length/int64(o.Window) + min(length%int64(o.Window), 1)
}

// placeOf is the window that has an instant.
func (o *Objective) placeOf(instant int64) (at int, isInside bool) {
	return int((instant - o.Start) / int64(o.Window)), instant >= o.Start && instant < o.End
}

func (o *Objective) edgesOf(at int) (start, end int64) {
	start = o.Start + int64(at)*int64(o.Window)
	return start, start + min(int64(o.Window), o.End-start)
}

// Judge measures every window. The history must not have been folded.
func (o *Objective) Judge(h *history.History) Attainment {
	own, now := partOf(h, o.Load), h.End()
	tallies := make([]windowTally, o.WindowCount())
	areAnswered := o.tallySends(tallies, own, now)
	areSent := o.tallyOffers(tallies, own, now)
	o.tallyLags(tallies, own, now)

	a := Attainment{BrokerSeconds: o.Brokers.seconds(o.Start, o.End)}
	needed := o.oracleSeconds(len(tallies))
	if needed != nil {
		a.OracleSeconds = new(0.0)
	}
	for at := range tallies {
		t := &tallies[at]
		w, isP99Open := o.judgeWindow(at, t)
		lasted := time.Duration(w.End - w.Start).Seconds()
		if used := o.Brokers.seconds(w.Start, w.End); used != nil {
			w.Brokers = new(thousandth(*used / lasted))
		}
		if needed != nil {
			w.OracleBrokers = new(thousandth(needed[at] / lasted))
			*a.OracleSeconds += needed[at]
		}
		a.Windows = append(a.Windows, w)
		a.Due += t.due
		a.Unacked += t.due - int64(len(t.latencies))
		a.IsP99Open = a.IsP99Open || isP99Open
		a.IsLagOpen = a.IsLagOpen || t.isLagOpen
	}
	a.IsSettled = areAnswered && areSent && !a.IsLagOpen
	return a
}

// tallySends counts the records that were given to the client.
func (o *Objective) tallySends(tallies []windowTally, own *history.History, now int64) (areAnswered bool) {
	areAnswered = true
	for i := range own.Sends {
		s := &own.Sends[i]
		if s.Due == 0 {
			continue
		}
		if at, isInside := o.placeOf(s.Return); isInside && s.Outcome == history.OK {
			tallies[at].ackedInside++
		}
		at, isInside := o.placeOf(s.Due)
		if !isInside {
			continue
		}
		waited := wait{from: s.Since(), to: s.Return}
		if s.Outcome == history.Pending {
			waited.to = now
			areAnswered = false
		}
		t, ms := &tallies[at], waited.ms(own.Stops)
		t.sent++
		t.longestWait = max(t.longestWait, ms)
		if s.Outcome == history.OK {
			t.latencies = append(t.latencies, ms)
		}
	}
	return areAnswered
}

// tallyOffers counts the records that were due, after tallySends. areSent is false while the producer still owes some.
func (o *Objective) tallyOffers(tallies []windowTally, own *history.History, now int64) (areSent bool) {
	offeredUntil := make([]int64, len(tallies))
	for _, offer := range o.Offers {
		for at := range o.windowsOf(offer) {
			start, end := o.edgesOf(at)
			tallies[at].due += offer.DueBefore(end) - offer.DueBefore(start)
			offeredUntil[at] = min(offer.To, now)
		}
	}
	for at := range tallies {
		t := &tallies[at]
		if t.due > t.sent {
			_, end := o.edgesOf(at)
			t.longestWait = max(t.longestWait, wait{from: end, to: offeredUntil[at]}.ms(own.Stops))
		}
		t.due = max(t.due, t.sent) // A record that was sent ahead of time may have outlived its offer.
	}
	if len(o.Offers) == 0 {
		return true
	}
	// Only the last offer can still be caught up on.
	last := o.Offers[len(o.Offers)-1]
	owed := last.DueBefore(o.End)
	for i := range own.Sends {
		if s := &own.Sends[i]; s.Call >= last.From && s.Due != 0 {
			owed--
		}
	}
	return owed <= 0
}

// windowsOf yields the windows that an offer overlaps.
func (o *Objective) windowsOf(offer history.Offer) iter.Seq[int] {
	return func(yield func(int) bool) {
		from, to := max(offer.From, o.Start), min(offer.To, o.End)
		if from >= to {
			return
		}
		first, _ := o.placeOf(from)
		last, _ := o.placeOf(to - 1)
		for at := first; at <= last; at++ {
			if !yield(at) {
				return
			}
		}
	}
}

// tallyLags finds each window's longest time from an acknowledgement until a reader had come to that record.
func (o *Objective) tallyLags(tallies []windowTally, own *history.History, now int64) {
	for _, reader := range o.Readers {
		for _, w := range waitsForReader(own, progressOf(own, reader.Subscription), now) {
			at, isInside := o.placeOf(w.of.Due)
			if !isInside || w.of.Due == 0 {
				continue
			}
			w.from = max(w.from, reader.Since)
			t := &tallies[at]
			t.lag = max(t.lag, w.ms(own.Stops))
			t.isLagOpen = t.isLagOpen || w.open
		}
	}
}

// judgeWindow holds one window to the bounds. A window in which nothing was due has no figures, and misses nothing.
func (o *Objective) judgeWindow(at int, t *windowTally) (w history.ObjectiveWindow, isP99Open bool) {
	w.Start, w.End = o.edgesOf(at)
	lasted := time.Duration(w.End - w.Start).Seconds()
	w.OfferedRate = thousandth(float64(t.due) / lasted)
	w.AckedRate = thousandth(float64(t.ackedInside) / lasted)
	if t.due == 0 {
		return w, false
	}
	slices.Sort(t.latencies)
	// A record without an acknowledgement ranks above all others, and is above any bound.
	rank := min(int(0.99*float64(t.due)), int(t.due)-1)
	p99 := t.longestWait
	isP99Open = rank >= len(t.latencies)
	if !isP99Open {
		p99 = t.latencies[rank]
	}
	// Without a time limit, a cluster that answers everything an hour late would have its full share.
	inTimeMS := max(float64(o.Window)/millisecond, o.Bounds[history.BoundP99])
	inTime, _ := slices.BinarySearch(t.latencies, math.Nextafter(inTimeMS, math.Inf(1)))
	share := float64(inTime) / float64(t.due)
	w.P99MS, w.Share = new(thousandth(p99)), new(math.Floor(share*1e6)/1e6)
	if len(o.Readers) > 0 && len(t.latencies) > 0 {
		w.LagMS = new(thousandth(t.lag))
	}

	if bound, isGiven := o.Bounds[history.BoundP99]; isGiven && (isP99Open || p99 > bound) {
		w.Missed = append(w.Missed, history.BoundP99)
	}
	if bound, isGiven := o.Bounds[history.BoundLag]; isGiven && (w.LagMS == nil || t.isLagOpen || t.lag > bound) {
		w.Missed = append(w.Missed, history.BoundLag)
	}
	if bound, isGiven := o.Bounds[history.BoundShare]; isGiven && share < bound {
		w.Missed = append(w.Missed, history.BoundShare)
	}
	return w, isP99Open
}

func thousandth(x float64) float64 { return math.Round(x*1000) / 1000 }

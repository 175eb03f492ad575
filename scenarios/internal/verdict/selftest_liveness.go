package verdict

import (
	"fmt"
	"slices"

	"github.com/ister-mq/ister/scenarios/internal/history"
)

// The timeline that stalls are planted into, in ms. Its window is [windowStart, windowEnd].
const (
	timelineEnd            = 100_000
	timelineStep           = 100 // between two records of a partition
	windowStart, windowEnd = 40_000, 45_000
	windowSettle           = 2_000
	stallLength            = 25_000
)

// timeline is a good history of steady traffic on two partitions, with a plain reader and a subscription. Stalls are
// planted on the second partition alone, so that the first would hide them from a measure of the whole.
type timeline struct{ *history.History }

func newTimeline() timeline {
	t := timeline{&history.History{Until: timelineEnd * millisecond}}
	for i := range int64(2 * timelineEnd / timelineStep) {
		slot, offset := history.Slot{Topic: "t", Partition: int32(i % 2)}, i/2
		call := offset * timelineStep * millisecond
		s := history.Send{
			Slot: slot, Load: legalLoad, UID: fmt.Sprint("u", i), Key: fmt.Sprint("k", i%2),
			Call: call, Return: call + millisecond, Outcome: history.OK, Offset: offset,
		}
		r := history.Receive{Slot: slot, Load: legalLoad, Offset: offset, UID: s.UID, At: call + 2*millisecond}
		shared := r
		shared.Subscription = "jobs"
		t.Sends, t.Receives = append(t.Sends, s), append(t.Receives, r, shared)
	}
	return t
}

// span is the time of a stall, in ns.
type span struct{ from, to int64 }

func (s span) hits(slot history.Slot, at int64) bool {
	return slot.Partition == 1 && at >= s.from && at < s.to
}

func (s span) ends() bool { return s.to < timelineEnd*millisecond }

// placement is where a stall lies, and what a measure of the window has to say of it.
type placement struct {
	name     string
	from, to int64 // ms
	counts   bool
}

var placements = []placement{
	{"begins before the window", windowStart + 1000 - stallLength, windowStart + 1000, true},
	{"ends after the window", windowEnd - 1000, windowEnd - 1000 + stallLength, true},
	{"spans the window", windowStart - 1000, windowStart - 1000 + stallLength, true},
	{"never ends", windowEnd - 1000, timelineEnd, true},
	{"is over before the window", windowStart - 1000 - stallLength, windowStart - 1000, false},
	{"begins after the window", windowEnd + windowSettle + 1000, timelineEnd, false},
}

// stall is one way in which clients can be kept waiting, with the measure that must tell.
type stall struct {
	name, measure string
	plant         func(timeline, span)
	read          func(timeline) (ms float64, open bool)
}

const failingSends = "failing sends"

var stalls = []stall{
	{"late acks", "produce_gap_ms", timeline.delayAcks, produceGapOf(legalLoad)},
	{failingSends, "produce_gap_ms", timeline.failSends, produceGapOf(legalLoad)},
	{"stuck processor", "produce_gap_ms", timeline.stopProcessor, produceGapOf("processed")},
	{"late acks", "p999_ms", timeline.delayAcks, latencyOf},
	{failingSends, "p999_ms", timeline.failSends, latencyOf},
	{"stuck reader", "consume_gap_ms", timeline.delayDeliveries, consumeGapOf},
	{"stuck group", "pause_ms", timeline.delayDeliveries, pauseOf},
}

func (t timeline) delayAcks(during span) {
	for i := range t.Sends {
		switch s := &t.Sends[i]; {
		case !during.hits(s.Slot, s.Call):
		case during.ends():
			s.Return = during.to
		default:
			s.Outcome, s.Return, s.Partition = history.Pending, 0, -1
		}
	}
}

func (t timeline) failSends(during span) {
	for i := range t.Sends {
		if s := &t.Sends[i]; during.hits(s.Slot, s.Call) {
			s.Outcome, s.Partition = history.Unknown, -1
		}
	}
}

// stopProcessor adds a load that makes one record of each, and sends nothing during the stall.
func (t timeline) stopProcessor(during span) {
	for _, s := range slices.Clone(t.Sends) {
		s.Load, s.Topic, s.Cause, s.UID, s.Call = "processed", "out", s.UID, "of-"+s.UID, s.Return
		if during.hits(s.Slot, s.Call) {
			if !during.ends() {
				continue
			}
			s.Call = during.to
		}
		s.Return = s.Call + millisecond
		t.Sends = append(t.Sends, s)
	}
}

func (t timeline) delayDeliveries(during span) {
	if !during.ends() {
		t.Receives = slices.DeleteFunc(t.Receives, func(r history.Receive) bool { return during.hits(r.Slot, r.At) })
	}
	for i := range t.Receives {
		if r := &t.Receives[i]; during.hits(r.Slot, r.At) {
			r.At = during.to
		}
	}
}

func (t timeline) window(load string) Window {
	return Observe(t.History, load, windowStart*millisecond, windowEnd*millisecond, windowSettle*millisecond)
}

func produceGapOf(load string) func(timeline) (float64, bool) {
	return func(t timeline) (float64, bool) {
		w := t.window(load)
		return w.ProduceGapMS, w.Produce == Open
	}
}

func latencyOf(t timeline) (float64, bool) {
	w := t.window(legalLoad)
	return w.P999MS, w.Latency == Open
}

func consumeGapOf(t timeline) (float64, bool) {
	w := t.window(legalLoad)
	return w.ConsumeGapMS, w.Consume == Open
}

func pauseOf(t timeline) (float64, bool) {
	const to = (windowEnd + windowSettle) * millisecond
	overdue, open := Overdue(t.History, legalLoad, "jobs", to)
	return max(overdue, Pauses(t.History, legalLoad, windowStart*millisecond, to)["jobs"]), open
}

// try plants the stall in one place. One that overlaps the window must show with its whole length, and as open when
// it never ends; any other must not show at all.
func (s stall) try(p placement) SelfTestRow {
	t, during := newTimeline(), span{p.from * millisecond, p.to * millisecond}
	s.plant(t, during)
	ms, open := s.read(t)
	row := SelfTestRow{Anomaly: s.name + ": " + p.name, Got: fmt.Sprintf("%s=%.0f open=%v", s.measure, ms, open)}
	if !p.counts {
		row.Want, row.Caught = fmt.Sprintf("%s < %d", s.measure, timelineStep), ms < timelineStep && !open
		return row
	}
	least := float64(p.to - p.from - 2*timelineStep)
	if s.name == failingSends && s.measure == "p999_ms" {
		least -= float64(max(windowStart-p.from, 0)) // What failed before the window is no send of it.
	}
	row.Want, row.Caught = fmt.Sprintf("%s >= %.0f", s.measure, least), ms >= least && open != during.ends()
	return row
}

// livenessRows plants each stall in each place, and what would make a window or a baseline look better than it was.
func livenessRows() []SelfTestRow {
	var rows []SelfTestRow
	for _, s := range stalls {
		for _, p := range placements {
			rows = append(rows, s.try(p))
		}
	}
	row := func(anomaly, want string, caught bool, w Window) {
		rows = append(rows, SelfTestRow{Anomaly: anomaly, Want: want, Caught: caught, Got: fmt.Sprintf("%+v", w)})
	}
	t := newTimeline()
	t.Sends = slices.DeleteFunc(t.Sends, func(s history.Send) bool { return s.Call > (windowStart-1000)*millisecond })
	w := t.window(legalLoad)
	row("load that ended before the window", "no times", max(w.Produce, w.Consume, w.Latency) == Unmeasured, w)

	t = newTimeline()
	t.delayAcks(span{windowStart * millisecond, (windowStart + stallLength) * millisecond})
	w = Observe(t.History, legalLoad, windowEnd*millisecond, (windowEnd-1000)*millisecond, 0)
	row("window that is skipped whole", "in_flight == 0", w.InFlight == 0, w)

	t.Disturbances = []history.Disturbance{{Start: windowStart * millisecond, End: windowEnd * millisecond}}
	w = Baseline(t.History, legalLoad)
	row("stall that reaches into the baseline", "baseline p999_ms == 1", w.P999MS == 1, w)

	t.Disturbances[0].Start = 0
	w = Baseline(t.History, legalLoad)
	row("load that begins during a disturbance", "baseline_records == 0", w.Acked == 0, w)
	return rows
}

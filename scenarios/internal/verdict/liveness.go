package verdict

import (
	"cmp"
	"slices"
	"sort"

	"github.com/ister-mq/ister/scenarios/internal/history"
)

// Window tells how a load fared between two instants. Times are in ms.
//
// A wait that overlaps the window counts with its whole length, also where it began before the window or ended after
// it. One that has not ended counts with the length that it has so far, and is flagged as open. Time in which
// the runner itself was stopped is no part of any wait.
type Window struct {
	StartNS, EndNS int64

	Sent  int `json:"sent"`  // sends begun in the window
	Acked int `json:"acked"` // sends acknowledged in the window
	// InFlight counts sends whose call or wait overlapped the window.
	InFlight int `json:"in_flight"`
	// AckedBefore and AckedAfter count acknowledged sends that ended before, and
	// began after it.
	AckedBefore int `json:"acked_before"`
	AckedAfter  int `json:"acked_after"`
	// ProduceGapMS is the longest time, on any partition, in which a send waited
	// and none was acknowledged, within the window and SettleNS after it.
	ProduceGapMS float64 `json:"produce_gap_ms"`
	// ConsumeGapMS is the longest time between a record's ack and its delivery.
	ConsumeGapMS float64 `json:"consume_gap_ms"`
	P50MS        float64 `json:"p50_ms"`
	P99MS        float64 `json:"p99_ms"`
	P999MS       float64 `json:"p999_ms"`
	Errors       int     `json:"errors"` // sends that ended without an ack

	// Produce, Consume and Latency say how far the two gaps and the quantiles can be trusted.
	Produce, Consume, Latency Certainty `json:"-"`
	// LongestGap says when ProduceGapMS was.
	LongestGap Gap `json:"-"`
}

// Certainty says whether a measured time is the whole truth. All but Exact are lower bounds.
type Certainty int

// The certainties, from the least known to the most binding.
const (
	Unmeasured Certainty = iota // nothing waited in the window, so the time of 0 says nothing
	Exact
	Open // a wait had not ended when the history did
)

const millisecond = 1e6

// wait is a time in which a client waited for the cluster.
type wait struct {
	from, to int64
	open     bool          // it had not ended at to
	of       *history.Send // whose ack or delivery ends it; may be nil
}

func (w wait) ms(stops history.Stops) float64 {
	return float64(max(w.to-w.from-stops.Within(w.from, w.to), 0)) / millisecond
}

func (w wait) certainty() Certainty {
	if w.open {
		return Open
	}
	return Exact
}

// longest measures the waits that overlap [from, to].
func (all *Waits) longest(waits []wait, from, to int64) (found Gap, c Certainty) {
	for _, w := range waits {
		if w.to >= from && w.from <= to {
			c = max(c, w.certainty())
			found = longer(found, Gap{From: w.from, To: w.to, MS: w.ms(all.stops)})
		}
	}
	return found, c
}

// Waits are all that the clients of one load waited for. Any number of windows can be measured on them.
type Waits struct {
	end              int64 // of the history
	partitions       []attemptIndex
	produce, consume []wait
	periods          []history.Period
	stops            history.Stops
}

// WaitsOf finds the waits of one load.
func WaitsOf(h *history.History, load string) *Waits {
	own, all := partOf(h, load), &Waits{end: h.End(), stops: h.Stops}
	bySlot := attemptsOf(h, own, all.end)
	for _, slot := range sortedSlots(bySlot) {
		attempts := bySlot[slot]
		all.partitions = append(all.partitions, indexAttempts(attempts))
		all.produce = append(all.produce, produceGaps(attempts)...)
	}
	isCounted := func(w wait) bool { return w.of != nil && w.of.Counted }
	all.produce = slices.DeleteFunc(all.produce, isCounted)
	all.consume, all.periods = slices.DeleteFunc(deliveryWaits(own, all.end), isCounted), own.Periods
	return all
}

// Window measures [start, end]; gaps are looked for until end+settle. end 0 stands for the end of the history.
func (all *Waits) Window(start, end, settle int64) Window {
	w := Window{StartNS: start, EndNS: cmp.Or(end, all.end)}
	if w.EndNS < start {
		return w
	}
	var latencies Latencies
	for _, partition := range all.partitions {
		latencies.Add(w.countIndexed(partition, all.stops)...)
	}
	var delivery Gap
	w.LongestGap, w.Produce = all.longest(all.produce, start, w.EndNS+settle)
	delivery, w.Consume = all.longest(all.consume, start, w.EndNS+settle)
	w.ProduceGapMS, w.ConsumeGapMS = w.LongestGap.MS, delivery.MS
	for i := range all.periods {
		w.addPeriod(&all.periods[i], settle, &latencies)
	}
	w.P50MS, w.P99MS, w.P999MS = latencies.Quantiles(0.50, 0.99, 0.999)
	return w
}

// Gap is a time in which a send to one partition waited, and none was acknowledged.
type Gap struct {
	From, To int64
	MS       float64      // its length without the stops of the runner
	Open     bool         // it had not ended at To
	Slot     history.Slot // zero where no send names it
}

// longer is the longer of two gaps, or the earlier of two that are equally long.
func longer(a, b Gap) Gap {
	if b.MS > a.MS || b.MS == a.MS && b.From < a.From {
		return b
	}
	return a
}

// ProduceGaps lists the gaps of which Window reports the longest, without those that were folded into periods.
func (all *Waits) ProduceGaps() []Gap { return all.gapsIn(all.produce) }

func (all *Waits) gapsIn(waits []wait) []Gap {
	gaps := make([]Gap, len(waits))
	for i, w := range waits {
		gaps[i] = Gap{From: w.from, To: max(w.from, w.to), MS: w.ms(all.stops), Open: w.open}
		if w.of != nil {
			gaps[i].Slot = w.of.Slot
		}
	}
	return gaps
}

// Observe measures one window of one load.
func Observe(h *history.History, load string, start, end, settle int64) Window {
	return WaitsOf(h, load).Window(start, end, settle)
}

// count adds the sends of one partition to the window, and returns the latencies of those that overlap it, each
// from when it was due. A send that failed counts until the partition acknowledged again: left out, the worst ones
// would improve the quantiles.
func (w *Window) count(attempts []attempt, stops history.Stops) (latencies []float64) {
	next := wait{open: true} // ends at the partition's next ack
	if len(attempts) > 0 {
		next.to = attempts[len(attempts)-1].to
	}
	for _, a := range slices.Backward(attempts) {
		if a.acked() {
			next = wait{to: a.to}
		}
		s := a.send
		if s == nil || s.Counted {
			continue
		}
		if s.Call >= w.StartNS && s.Call <= w.EndNS {
			w.Sent++
		}
		switch {
		case !a.acked():
		case s.Return < w.StartNS:
			w.AckedBefore++
		case s.Call > w.EndNS:
			w.AckedAfter++
		case s.Return <= w.EndNS:
			w.Acked++
		}
		if s.Call > w.EndNS || a.to < w.StartNS {
			continue
		}
		w.InFlight++
		if !a.acked() && s.Outcome != history.Pending {
			w.Errors++
		}
		if s.Stored {
			continue
		}
		next.from = s.Since()
		latencies, w.Latency = append(latencies, next.ms(stops)), max(w.Latency, next.certainty())
	}
	return latencies
}

// attempt is a record that waited to be written, until it was answered or the history ended.
type attempt struct {
	from, to int64
	send     *history.Send // nil: a processor has yet to send it
}

func (a attempt) acked() bool { return a.send != nil && a.send.Outcome == history.OK }

// attemptsOf sorts the sends of a load by partition, and those of a partition by their end.
func attemptsOf(all, own *history.History, now int64) map[history.Slot][]attempt {
	// A client names the partition only with the ack. For other sends the key tells it.
	type topicKey struct{ topic, key string }
	partitionOf := map[topicKey]int32{}
	for i := range own.Sends {
		if s := &own.Sends[i]; s.Outcome == history.OK {
			partitionOf[topicKey{s.Topic, s.Key}] = s.Partition
		}
	}
	causes, bySlot := causesOf(all, own, now)
	for i := range own.Sends {
		s := &own.Sends[i]
		a, slot := attempt{from: s.Call, to: s.Return, send: s}, s.Slot
		if s.Outcome == history.Pending {
			a.to = now
		}
		if acked, ok := causes[s.Cause]; ok {
			a.from = min(a.from, acked)
		}
		if partition, ok := partitionOf[topicKey{s.Topic, s.Key}]; ok && slot.Partition < 0 {
			slot.Partition = partition
		}
		bySlot[slot] = append(bySlot[slot], a)
	}
	for _, attempts := range bySlot {
		slices.SortStableFunc(attempts, func(a, b attempt) int { return cmp.Compare(a.to, b.to) })
	}
	return bySlot
}

// causesOf is for a load that processes the records of another. A processor that is stuck sends nothing, so its
// output waits from the ack of its input. acked has that instant by uid; unprocessed is the input that still waits.
func causesOf(all, own *history.History, now int64) (acked map[string]int64, unprocessed map[history.Slot][]attempt) {
	acked, unprocessed = map[string]int64{}, map[history.Slot][]attempt{}
	processed, output := map[string]bool{}, ""
	for i := range own.Sends {
		if s := &own.Sends[i]; s.Cause != "" {
			processed[s.Cause], output = processed[s.Cause] || s.Outcome != history.Failed, s.Topic
		}
	}
	if len(processed) == 0 {
		return acked, unprocessed
	}
	source := slices.IndexFunc(all.Sends, func(s history.Send) bool { _, ok := processed[s.UID]; return ok })
	if source < 0 {
		return acked, unprocessed
	}
	for i := range all.Sends {
		s := &all.Sends[i]
		if s.Load != all.Sends[source].Load || s.Outcome != history.OK {
			continue
		}
		acked[s.UID] = s.Return
		if slot := (history.Slot{Topic: output, Partition: s.Partition}); !processed[s.UID] {
			unprocessed[slot] = append(unprocessed[slot], attempt{from: s.Return, to: now})
		}
	}
	return acked, unprocessed
}

// produceGaps lists the times before each ack of one partition in which a send waited. Only an ack ends a gap: a
// send that fails does not.
func produceGaps(attempts []attempt) []wait {
	// earliest[i] is the earliest beginning among the attempts from i on.
	earliest := make([]int64, len(attempts))
	for i, a := range slices.Backward(attempts) {
		earliest[i] = a.from
		if i+1 < len(attempts) {
			earliest[i] = min(a.from, earliest[i+1])
		}
	}
	var gaps []wait
	lastAck, first := int64(0), 0 // first is the first attempt that ended after lastAck
	for i, a := range attempts {
		if a.acked() || i == len(attempts)-1 {
			gaps = append(gaps, wait{from: max(lastAck, earliest[first]), to: a.to, open: !a.acked(), of: a.send})
			lastAck, first = a.to, i+1
		}
	}
	return gaps
}

// deliveryWaits lists the times from each ack until a plain reader had come to its record. It may have passed over
// one that compaction or retention took. Without a reader there are none.
func deliveryWaits(h *history.History, now int64) []wait {
	progress := progressOf(h, "")
	if len(progress) == 0 {
		return nil
	}
	return waitsForReader(h, progress, now)
}

// progressOf lists the deliveries to one subscription by partition, each farther than those before.
func progressOf(h *history.History, subscription string) map[history.Slot][]*history.Receive {
	progress := map[history.Slot][]*history.Receive{}
	for i := range h.Receives {
		r := &h.Receives[i]
		seen := progress[r.Slot]
		if r.Subscription == subscription && (len(seen) == 0 || r.Offset > seen[len(seen)-1].Offset) {
			progress[r.Slot] = append(seen, r)
		}
	}
	return progress
}

// waitsForReader lists the times from each ack until a reader with this progress had come to its record.
func waitsForReader(h *history.History, progress map[history.Slot][]*history.Receive, now int64) []wait {
	var waits []wait
	for i := range h.Sends {
		s := &h.Sends[i]
		if s.Outcome != history.OK {
			continue
		}
		seen := progress[s.Slot]
		w := wait{from: s.Return, to: now, open: true, of: s}
		if at := sort.Search(len(seen), func(i int) bool { return seen[i].Offset >= s.Offset }); at < len(seen) {
			w.to, w.open = max(seen[at].At, s.Return), false
		}
		waits = append(waits, w)
	}
	return waits
}

// Pauses finds, for each subscription of a load, the longest time in milliseconds from the
// sending of a record to its first delivery, for records that were under way in a span. It holds what
// the writer waited as well as what the readers did. See Overdue for what is not delivered yet.
func Pauses(h *history.History, load string, from, to int64) map[string]float64 {
	sentAt := map[place]int64{}
	for i := range h.Sends {
		if s := &h.Sends[i]; s.Load == load && s.Outcome == history.OK {
			sentAt[place{s.Slot, s.Offset}] = s.Call
		}
	}
	type delivery struct {
		subscription string
		place
	}
	seen := map[delivery]bool{}
	longest := map[string]float64{}
	for i := range h.Receives {
		r := &h.Receives[i]
		at := delivery{r.Subscription, place{r.Slot, r.Offset}}
		sent, isSent := sentAt[at.place]
		if r.Load != load || r.Subscription == "" || seen[at] {
			continue
		}
		seen[at] = true
		if isSent && r.At >= from && sent <= to {
			longest[r.Subscription] = max(longest[r.Subscription], wait{from: sent, to: r.At}.ms(h.Stops))
		}
	}
	return longest
}

// Overdue is the age in milliseconds of the oldest record that was sent by an instant and that a subscription has not
// been given. It is false when there is none.
func Overdue(h *history.History, load, subscription string, sentBy int64) (ms float64, found bool) {
	given := map[place]bool{}
	for i := range h.Receives {
		if r := &h.Receives[i]; r.Load == load && r.Subscription == subscription {
			given[place{r.Slot, r.Offset}] = true
		}
	}
	now := h.End()
	for i := range h.Sends {
		s := &h.Sends[i]
		waits := s.Outcome == history.Pending || s.Outcome == history.OK && !given[place{s.Slot, s.Offset}]
		if s.Load == load && s.Call <= sentBy && waits {
			ms, found = max(ms, wait{from: s.Call, to: now}.ms(h.Stops)), true
		}
	}
	return ms, found
}

// Baseline is the window from a load's first send to the first disturbance after
// it, or to the end of the history when there was none. A load that began during a disturbance has an empty one.
func Baseline(h *history.History, load string) Window {
	own, end := partOf(h, load), h.End()
	first := end
	for i := range own.Sends {
		first = min(first, own.Sends[i].Call)
	}
	for _, d := range own.Disturbances {
		if d.End == 0 || d.End > first {
			end = min(end, max(d.Start, first))
		}
	}
	// What the disturbance delayed would make the baseline worse, and all that is compared with it better.
	own.Sends = only(own.Sends, func(s *history.Send) bool { return s.Outcome != history.Pending && s.Return <= end })
	return Observe(own, load, first, end, 0)
}

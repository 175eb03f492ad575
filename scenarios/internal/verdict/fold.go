package verdict

import (
	"cmp"
	"iter"
	"maps"
	"slices"

	"github.com/ister-mq/ister/scenarios/internal/history"
)

const (
	// spanRecordsMax bounds a span. Once retention has taken a part of one, the rest can be counted but its digest
	// cannot be compared, so spans must not grow without end.
	spanRecordsMax = 1 << 18
	// periodsMax bounds the periods of a load, which grow longer instead.
	periodsMax  = 240
	periodLeast = 1000 * millisecond
)

// Fold says how the history of a load becomes shorter without a change of its verdict, its counts or its gaps. It
// takes only sends that began after since. The load has one plain reader, and no transactions.
//
// A send leaves when the sends before and after it on its partition are at the offsets next to it, and the reader got
// all three as they were sent, once and in order. Whatever breaks such a run stays, with both of its neighbours, and
// is judged like any other record.
func Fold(h *history.History, load string, since int64) *history.Folding {
	f := &folder{h: h, load: load, Folding: history.Folding{
		Counted: make([]bool, len(h.Sends)), SendsGone: make([]bool, len(h.Sends)),
		ReceivesGone: make([]bool, len(h.Receives)), Spans: slices.Clone(h.Spans),
	}}
	f.sends = make(map[string]int, len(h.Sends))
	f.receives = make(map[string]delivery, len(h.Receives))
	for i := range h.Sends {
		f.sends[h.Sends[i].UID] = i
	}
	turns := map[history.Slot]int{}
	for i := range h.Receives {
		r := &h.Receives[i]
		_, isRepeat := f.receives[r.UID]
		turns[r.Slot]++
		f.receives[r.UID] = delivery{r, i, turns[r.Slot], isRepeat}
	}
	waits := WaitsOf(h, load)
	f.count(waits, since)
	f.followed = map[successor]int{}
	for i, s := range f.Spans {
		if s.Load == load {
			f.followed[successor{s.Slot, s.NextSeq}] = i
		}
	}
	for _, partition := range waits.partitions {
		f.span(partition.attempts)
	}
	return &f.Folding
}

type folder struct {
	history.Folding
	h        *history.History
	load     string
	sends    map[string]int      // by uid
	receives map[string]delivery // by uid
	followed map[successor]int   // the span that ends before a send
}

type delivery struct {
	*history.Receive
	index, turn int // in the history, and among those of its partition
	isRepeat    bool
}

type successor struct {
	slot history.Slot
	seq  int64
}

// edgesOf lists the instants at which disturbances begin or end, in order.
func edgesOf(h *history.History) (edges []int64) {
	for _, d := range h.Disturbances {
		edges = append(edges, d.Start)
		if d.End != 0 {
			edges = append(edges, d.End)
		}
	}
	slices.Sort(edges)
	return edges
}

// count moves the waits of sends that were acknowledged and delivered into periods. No period has an edge of a
// disturbance in it, and a record that was under way at an edge stays. So the window of a step has exactly its own sends.
func (f *folder) count(waits *Waits, since int64) {
	width := int64(periodLeast)
	for (waits.end-since)/width >= periodsMax {
		width *= 2
	}
	edges := edgesOf(f.h)
	edgesBefore := func(instant int64) int64 {
		n, _ := slices.BinarySearch(edges, instant)
		return int64(n)
	}
	periods := map[int64]*history.Period{}
	at := func(from, to int64) *history.Period {
		key := (to-since)/width + edgesBefore(to) // Both grow with time, so the sum changes wherever one does.
		p := periods[key]
		if p == nil {
			p = &history.Period{Load: f.load, From: from, Latencies: map[int64]int{}}
			periods[key] = p
		}
		p.From, p.To = min(p.From, from), max(p.To, to)
		return p
	}
	for _, old := range f.h.Periods {
		if old.Load != f.load || old.To < since {
			f.Periods = append(f.Periods, old)
			continue
		}
		p := at(old.From, old.To)
		p.Acked += old.Acked
		p.ConsumeGapMS = max(p.ConsumeGapMS, old.ConsumeGapMS)
		keepLonger(p, gapOf(&old))
		for latency, n := range old.Latencies {
			p.Latencies[latency] += n
		}
	}
	for _, w := range waits.consume {
		if s := w.of; !w.open && !s.Stored && s.Call > since && edgesBefore(s.Call) == edgesBefore(w.to+1) {
			p := at(s.Return, s.Return)
			f.Counted[f.sends[s.UID]], p.ConsumeGapMS = true, max(p.ConsumeGapMS, w.ms(f.h.Stops))
			p.Acked++
			p.Latencies[roundUp((s.Return-s.Since()-f.h.Stops.Within(s.Since(), s.Return))/1000)]++
		}
	}
	for _, w := range waits.produce {
		if w.of != nil && f.Counted[f.sends[w.of.UID]] {
			keepLonger(at(w.to, w.to), Gap{From: w.from, To: w.to, MS: w.ms(f.h.Stops)})
		}
	}
	for _, key := range slices.Sorted(maps.Keys(periods)) {
		f.Periods = append(f.Periods, *periods[key])
	}
}

func gapOf(p *history.Period) Gap { return Gap{From: p.GapFrom, To: p.GapTo, MS: p.ProduceGapMS} }

func keepLonger(p *history.Period, g Gap) {
	g = longer(gapOf(p), g)
	p.GapFrom, p.GapTo, p.ProduceGapMS = g.From, g.To, g.MS
}

// roundUp keeps two digits.
func roundUp(n int64) int64 {
	unit := int64(1)
	for n > 100*unit {
		unit *= 10
	}
	return (n + unit - 1) / unit * unit
}

// span moves the inner sends of each run on one partition into spans.
func (f *folder) span(attempts []attempt) {
	for i := 0; i+1 < len(attempts); i++ {
		s := attempts[i].send
		if !f.adjoins(s, attempts[i+1].send) {
			continue
		}
		at, continues := f.followed[successor{s.Slot, s.Seq}]
		if continues && f.Spans[at].Count >= spanRecordsMax || !continues && (i == 0 || !f.adjoins(attempts[i-1].send, s)) {
			continue
		}
		if !continues {
			at, f.Spans = len(f.Spans), append(f.Spans, history.Span{})
		}
		span, received := &f.Spans[at], f.receives[s.UID]
		span.Add(received.Receive, s.Seq)
		span.NextSeq = attempts[i+1].send.Seq
		delete(f.followed, successor{s.Slot, s.Seq})
		f.followed[successor{s.Slot, span.NextSeq}] = at
		f.SendsGone[f.sends[s.UID]], f.ReceivesGone[received.index] = true, true
	}
}

// adjoins reports that b follows a at the next offset, for the producer and for the reader.
func (f *folder) adjoins(a, b *history.Send) bool {
	first, isFirstSound := f.sound(a)
	second, isSecondSound := f.sound(b)
	return isFirstSound && isSecondSound && b.Offset == a.Offset+1 && b.Seq > a.Seq && b.Producer == a.Producer &&
		second.turn == first.turn+1 && second.Session == first.Session && second.Epoch >= first.Epoch
}

// sound reports a send that a period counts, and that was delivered once, as it was sent.
func (f *folder) sound(s *history.Send) (delivery, bool) {
	if s == nil || !s.Counted && !f.Counted[f.sends[s.UID]] {
		return delivery{}, false
	}
	r, isDelivered := f.receives[s.UID]
	return r, isDelivered && !r.isRepeat && r.Slot == s.Slot && r.Offset == s.Offset && r.Key == s.Key && r.CRC == s.CRC
}

// spans checks that the log still holds what the spans of the history stand for.
func (j *judge) spans() {
	for _, slot := range sortedSlots(j.folded) {
		mark := j.marks[slot]
		for _, s := range j.folded[slot] {
			var inLog history.Span
			for _, run := range j.runs[slot] {
				if run.FirstSeq >= s.FirstSeq && run.FirstSeq <= s.LastSeq {
					inLog.Count, inLog.Digest = inLog.Count+run.Count, inLog.Digest+run.Digest
				}
			}
			n := int(s.Count)
			j.v.Sent, j.v.Acked, j.v.Received, j.v.InLog = j.v.Sent+n, j.v.Acked+n, j.v.Received+n, j.v.InLog+int(inLog.Count)
			from := min(max(s.Offset, j.keptFrom[slot]), s.End()) // Retention or a step took those before.
			if lost := j.countLostEarlier(slot, s.Offset, from); lost > 0 {
				j.found(AckedLost, slot, s.Offset, "%d of the records that were acknowledged at offsets %d..%d of %s "+
					"were gone before a step allowed that", lost, s.Offset, from-1, slotName(slot))
				j.v.Counts[AckedLost] += int(lost) - 1
			}
			switch missing := s.End() - from - inLog.Count; {
			case missing > 0 && !mark.Compacted:
				j.found(AckedLost, slot, from, "%d of the records that were acknowledged at offsets %d..%d of %s are not in the log",
					missing, from, s.End()-1, slotName(slot))
				j.v.Counts[AckedLost] += int(missing) - 1
			case missing < 0:
				j.found(LogDuplicate, slot, from, "the log has %d records too many of those that were acknowledged at offsets "+
					"%d..%d of %s", -missing, s.Offset, s.End()-1, slotName(slot))
				j.v.Counts[LogDuplicate] += int(-missing) - 1
			case inLog.Count == s.Count && inLog.Digest != s.Digest:
				j.found(Divergence, slot, from, "offsets %d..%d of %s do not hold what was acknowledged and read there",
					s.Offset, s.End()-1, slotName(slot))
			}
		}
	}
}

// isFolded reports a record whose send has left the history. The check of its span judges it.
func (j *judge) isFolded(r *history.Receive) bool {
	span, _ := j.folded.Find(r)
	return span != nil
}

// isSpanned reports that a span stands for exactly the offsets between two.
func (j *judge) isSpanned(slot history.Slot, before, after int64) bool {
	return slices.ContainsFunc(j.folded[slot], func(s history.Span) bool { return s.Offset == before+1 && s.End() == after })
}

// stretches are the offsets that the read has found on a partition, in order: the first of each, and how many.
func (j *judge) stretches(slot history.Slot) iter.Seq2[int64, int64] {
	runs := slices.SortedFunc(slices.Values(j.runs[slot]), func(a, b history.Span) int {
		return cmp.Compare(a.Offset, b.Offset)
	})
	return func(yield func(int64, int64) bool) {
		for records, goesOn := j.log[slot], true; goesOn && len(records)+len(runs) > 0; {
			if len(runs) == 0 || len(records) > 0 && records[0].Offset < runs[0].Offset {
				goesOn, records = yield(records[0].Offset, 1), records[1:]
			} else {
				goesOn, runs = yield(runs[0].Offset, runs[0].Count), runs[1:]
			}
		}
	}
}

// addPeriod counts the sends of a period, as count does those of a partition. One that only reaches into the window
// counts whole, and so may make its gaps look longer but never shorter.
func (w *Window) addPeriod(p *history.Period, settle int64, latencies *Latencies) {
	if p.To >= w.StartNS && min(p.From, cmp.Or(p.GapFrom, p.From)) <= w.EndNS+settle {
		w.LongestGap = longer(w.LongestGap, gapOf(p))
		w.ProduceGapMS, w.Produce = w.LongestGap.MS, max(w.Produce, Exact)
		w.ConsumeGapMS, w.Consume = max(w.ConsumeGapMS, p.ConsumeGapMS), max(w.Consume, Exact)
	}
	switch {
	case p.To < w.StartNS:
		w.AckedBefore += p.Acked
	case p.From > w.EndNS:
		w.AckedAfter += p.Acked
	default:
		w.Sent, w.Acked, w.InFlight, w.Latency = w.Sent+p.Acked, w.Acked+p.Acked, w.InFlight+p.Acked, max(w.Latency, Exact)
		latencies.AddPeriod(p)
	}
}

// Latencies are times to an acknowledgement, in ms. The zero value has none.
type Latencies struct {
	values []latency
	total  int
}

type latency struct {
	ms    float64
	sends int
}

// Add counts single sends.
func (l *Latencies) Add(ms ...float64) {
	for _, one := range ms {
		l.values, l.total = append(l.values, latency{one, 1}), l.total+1
	}
}

// AddPeriod counts those of a period.
func (l *Latencies) AddPeriod(p *history.Period) {
	for micros, n := range p.Latencies {
		l.values, l.total = append(l.values, latency{float64(micros) / 1000, n}), l.total+n
	}
}

// Quantiles are by nearest rank; each is 0 of no latencies.
func (l *Latencies) Quantiles(a, b, c float64) (ofA, ofB, ofC float64) {
	slices.SortFunc(l.values, func(a, b latency) int { return cmp.Compare(a.ms, b.ms) })
	quantile := func(q float64) float64 {
		rank := min(int(q*float64(l.total)), l.total-1)
		for _, v := range l.values {
			if rank -= v.sends; rank < 0 {
				return v.ms
			}
		}
		return 0
	}
	return quantile(a), quantile(b), quantile(c)
}

// IsEmpty reports that none was added.
func (l *Latencies) IsEmpty() bool { return l.total == 0 }

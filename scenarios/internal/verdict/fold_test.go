package verdict

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/ister-mq/ister/scenarios/internal/history"
)

// twins is one load, recorded whole and folded now and then. A tick is 10 ms, and has one send.
type twins struct {
	whole, folded history.History
	log           [2][]history.Receive
	waiting       [2][]string // uids without an ack
	delivered     [2]int
	longest       int // of the folded sends
}

const tick = 10 * millisecond

func (w *twins) ack(partition int, now int64) {
	uid := w.waiting[partition][0]
	w.waiting[partition] = w.waiting[partition][1:]
	var s *history.Send
	for _, h := range []*history.History{&w.folded, &w.whole} {
		for i := len(h.Sends) - 1; s == nil || s.UID != uid || s.Outcome == history.OK; i-- {
			s = &h.Sends[i]
		}
		s.Outcome, s.Return, s.Partition, s.Offset = history.OK, now, int32(partition), int64(len(w.log[partition]))
	}
	w.log[partition] = append(w.log[partition], history.Receive{
		Slot: s.Slot, Load: "l", Consumer: "reader", Offset: s.Offset, UID: uid, Key: s.Key, CRC: s.CRC,
		Epoch: int32(now / (300 * tick)),
	})
}

// twinsOf runs a load whose partitions and reader stall at times. meddle is called once, in the middle.
func twinsOf(random *rand.Rand, ticks int64, meddle func(*twins)) *twins {
	w := &twins{}
	var stalledUntil [4]int64
	for n := int64(1); n <= ticks+200; n++ {
		now := n * tick
		if n <= ticks {
			s := history.Send{
				Slot: history.Slot{Topic: "t", Partition: -1}, Load: "l", UID: fmt.Sprint("l/t/", n), Key: fmt.Sprint(n % 2),
				Seq: n, CRC: random.Uint32(), Call: now, Outcome: history.Pending, Offset: -1, Epoch: -1, Idempotent: true,
			}
			w.whole.Sends, w.folded.Sends = append(w.whole.Sends, s), append(w.folded.Sends, s)
			w.waiting[n%2] = append(w.waiting[n%2], s.UID)
			if random.IntN(150) == 0 {
				stalledUntil[random.IntN(4)] = n + random.Int64N(60)
			}
		}
		for p := range 2 {
			for k := int64(1); k <= 3 && n > stalledUntil[p] && len(w.waiting[p]) > 0; k++ {
				w.ack(p, now+k*millisecond)
			}
			for ; n > stalledUntil[2+p] && w.delivered[p] < len(w.log[p]); w.delivered[p]++ {
				r := w.log[p][w.delivered[p]]
				r.At = now + 5*millisecond
				w.whole.Receives, w.folded.Receives = append(w.whole.Receives, r), append(w.folded.Receives, r)
			}
		}
		if n%250 == 0 && ticks < 1000 {
			d := history.Disturbance{Start: now + 1, End: now + 1 + random.Int64N(100*tick)}
			w.whole.Disturbances, w.folded.Disturbances = append(w.whole.Disturbances, d), append(w.folded.Disturbances, d)
		}
		if n == ticks/2 {
			meddle(w)
		}
		if w.folded.Until = now + 6*millisecond; n%97 == 0 {
			w.longest = max(w.longest, len(w.folded.Sends))
			Fold(&w.folded, "l", 20*tick).Apply(&w.folded)
		}
	}
	w.whole.Until = w.folded.Until
	return w
}

// judged reads the log, whose first partition starts at from, and judges a history by way of its file.
func (w *twins) judged(t *testing.T, h *history.History, from int64, unexpired bool) *Verdict {
	t.Helper()
	read := history.Read{ID: "r", Load: "l", Begin: h.Until, End: h.Until, Drained: true}
	collect := read.Collector(history.SpansOf(h.Spans, "l"))
	for p, log := range w.log {
		slot := history.Slot{Topic: "t", Partition: int32(p)}
		read.Marks = append(read.Marks, history.Mark{Slot: slot, From: from, HighWatermark: int64(len(log)), Unexpired: unexpired})
		for _, r := range log[from:] {
			if r.UID != "" {
				collect(r)
			}
		}
	}
	h.Reads = []history.Read{read}
	if len(h.Spans) > 0 {
		var file bytes.Buffer
		err := history.Write(&file, h)
		if err == nil {
			h, err = history.Decode(&file)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	v, err := Judge(h, "l", "r")
	if err != nil {
		t.Fatal(err)
	}
	return v
}

// The rule: folding changes no verdict, no count and no gap. Each case happens at a place that the seed picks.
func TestAFoldedHistoryIsJudgedLikeTheWholeOne(t *testing.T) {
	const ticks = 800
	type log = []history.Receive
	put := func(l log, at int, r history.Receive) { r.Offset, r.Epoch = l[at].Offset, l[at].Epoch; l[at] = r }
	for name, c := range map[string]struct {
		during, after      func(w *twins, at int)
		trims, unexpired   bool
		isLegal, isMiscall bool // isMiscall: the whole history has another name for it
	}{
		"nothing":        {isLegal: true},
		"retention":      {trims: true, isLegal: true},
		"a trimmed log":  {trims: true, unexpired: true},
		"a hole":         {after: func(w *twins, at int) { w.log[0][at].UID = "" }},
		"a cut":          {after: func(w *twins, at int) { w.log[0] = w.log[0][:at] }},
		"other bytes":    {after: func(w *twins, at int) { w.log[0][at].CRC++ }},
		"an older epoch": {after: func(w *twins, at int) { w.log[0][at+200].Epoch = 0 }},
		"a stranger":     {after: func(w *twins, at int) { w.log[0][at].UID = "stranger" }},
		"a double":       {after: func(w *twins, at int) { put(w.log[0], at, w.log[0][at+1]) }, isMiscall: true},
		"a swap": {after: func(w *twins, at int) {
			a, b := w.log[0][at], w.log[0][at+1]
			put(w.log[0], at, b)
			put(w.log[0], at+1, a)
		}},
		"a late repeat": {after: func(w *twins, at int) {
			r := w.log[0][at]
			r.Offset = int64(len(w.log[0]))
			w.log[0] = append(w.log[0], r)
		}},
		"an unclean election":     {during: func(w *twins, at int) { w.log[0], w.delivered[0] = w.log[0][:at], at }},
		"a reader that goes back": {during: func(w *twins, at int) { w.delivered[0] = at }},
		"a reader that skips":     {during: func(w *twins, _ int) { w.delivered[0] = len(w.log[0]) + 1 }},
		"acks out of order": {during: func(w *twins, _ int) {
			s := w.whole.Sends[len(w.whole.Sends)-1]
			s.UID, s.Seq, s.Outcome, s.Key = "l/t/0", 0, history.Pending, "0"
			w.whole.Sends, w.folded.Sends = append(w.whole.Sends, s), append(w.folded.Sends, s)
			w.waiting[0] = append(w.waiting[0], s.UID)
		}},
	} {
		for seed := range uint64(3) {
			random := rand.New(rand.NewPCG(seed, 1))
			at, from := 1+random.IntN(120), int64(0)
			w := twinsOf(random, ticks, func(w *twins) {
				if c.during != nil {
					c.during(w, at)
				}
			})
			if c.after != nil {
				c.after(w, at)
			}
			if c.trims {
				from = int64(at)
			}
			whole, folded := w.judged(t, &w.whole, from, c.unexpired), w.judged(t, &w.folded, from, c.unexpired)
			counts := func(v *Verdict) []int {
				if c.isMiscall {
					return nil
				}
				return []int{v.Sent, v.Acked, v.InLog, v.Received, v.Counts[AckedLost]}
			}
			if (whole.Violations() == 0) != c.isLegal || (folded.Violations() == 0) != c.isLegal ||
				!slices.Equal(counts(whole), counts(folded)) || !maps.Equal(whole.Extent, folded.Extent) {
				t.Errorf("%s, seed %d:\nwhole  %+v\nfolded %+v", name, seed, whole, folded)
			}
			for _, d := range append(w.whole.Disturbances, history.Disturbance{Start: 20 * tick}) {
				a, b := Observe(&w.whole, "l", d.Start, d.End, 0), Observe(&w.folded, "l", d.Start, d.End, 0)
				if b.P99MS >= a.P99MS && b.P99MS <= 1.1*a.P99MS {
					b.P50MS, b.P99MS, b.P999MS = a.P50MS, a.P99MS, a.P999MS
				}
				// The wait for a lost record ends at the reader's next one that the history still has.
				if whole.Counts[AckedLost] > 0 && b.ConsumeGapMS > a.ConsumeGapMS {
					b.ConsumeGapMS = a.ConsumeGapMS
				}
				if a != b || len(w.folded.Spans) == 0 {
					t.Errorf("%s, seed %d, %d spans:\nwhole  %+v\nfolded %+v", name, seed, len(w.folded.Spans), a, b)
				}
			}
		}
	}
}

func TestAFoldedHistoryDoesNotGrow(t *testing.T) {
	w := twinsOf(rand.New(rand.NewPCG(1, 1)), 26_000, func(*twins) {})
	if h := w.folded; w.longest > 300 || len(h.Receives) > 300 || len(h.Spans) != 2 || len(h.Periods) > periodsMax {
		t.Errorf("at most %d sends; %d receives, %d spans, %d periods", w.longest, len(h.Receives), len(h.Spans), len(h.Periods))
	}
}

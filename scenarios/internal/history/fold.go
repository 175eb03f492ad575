package history

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"
	"sort"
	"strconv"
	"strings"
)

// A history grows with every record, so the history of a run that lasts hours is folded. Records about which there is
// nothing to report are removed, and spans and periods summarize them. Package verdict decides which records.

// Span summarizes records at consecutive offsets of one partition. In a history, each of the records was acknowledged
// at its offset, and delivered to the reader once and in order. The records before and after the span are still in the
// history. In a read, the span summarizes what the log holds at those offsets.
type Span struct {
	Slot
	Load   string `json:"load"`
	Offset int64  `json:"offset"`
	Count  int64  `json:"count"`
	// FirstSeq and LastSeq are the sequence numbers of the span's first and last send. In a history, NextSeq is the
	// number of the next send.
	FirstSeq int64 `json:"first_seq"`
	LastSeq  int64 `json:"last_seq"`
	NextSeq  int64 `json:"next_seq,omitempty"`
	// Digest is the sum of the hashes of its records, each with its offset and its leader epoch.
	Digest uint64 `json:"digest,string"`
}

// End is the offset after the span.
func (s *Span) End() int64 { return s.Offset + s.Count }

// Add appends a record, which is at End unless the span is empty.
func (s *Span) Add(r *Receive, seq int64) {
	if s.Count == 0 {
		s.Slot, s.Load, s.Offset, s.FirstSeq = r.Slot, r.Load, r.Offset, seq
	}
	hash := sha256.Sum256(fmt.Appendf(make([]byte, 0, 128), "%d %d %d %s\n%s", r.Offset, r.Epoch, r.CRC, r.UID, r.Key))
	s.Count, s.LastSeq, s.Digest = s.Count+1, seq, s.Digest+binary.LittleEndian.Uint64(hash[:])
}

// Period summarizes the sends that were acknowledged between two instants, and that have been removed from the history
// or are marked as Counted in it.
type Period struct {
	Load         string  `json:"load"`
	From         int64   `json:"from"`
	To           int64   `json:"to"`
	Acked        int     `json:"acked"`
	ProduceGapMS float64 `json:"produce_gap_ms"`
	ConsumeGapMS float64 `json:"consume_gap_ms"`
	// GapFrom and GapTo say when the longest produce gap was.
	GapFrom int64 `json:"gap_from,omitempty"`
	GapTo   int64 `json:"gap_to,omitempty"`
	// Latencies counts the sends by their time to the acknowledgement, in microseconds, rounded up to two digits.
	Latencies map[int64]int `json:"latencies"`
}

// Spans holds the spans of one load by partition, each list in the order of its sends.
type Spans map[Slot][]Span

// SpansOf sorts the spans of a load.
func SpansOf(all []Span, load string) Spans {
	spans := Spans{}
	for _, s := range all {
		if s.Load == load {
			spans[s.Slot] = append(spans[s.Slot], s)
		}
	}
	for _, list := range spans {
		sort.SliceStable(list, func(a, b int) bool { return list[a].FirstSeq < list[b].FirstSeq })
	}
	return spans
}

// Find is the span that stands for the send of a record, or nil. The uid of such a send is LOAD/TOPIC/SEQ.
func (spans Spans) Find(r *Receive) (span *Span, seq int64) {
	list := spans[r.Slot]
	if len(list) == 0 {
		return nil, 0
	}
	number, isOwn := strings.CutPrefix(r.UID, r.Load+"/"+r.Topic+"/")
	seq, err := strconv.ParseInt(number, 10, 64)
	at := sort.Search(len(list), func(i int) bool { return list[i].LastSeq >= seq })
	if !isOwn || err != nil || at == len(list) || list[at].FirstSeq > seq {
		return nil, 0
	}
	return &list[at], seq
}

// Collector returns the function that adds each record of the log to a read, partition by partition in order. Records
// that the history has folded into spans are folded in the same way.
func (read *Read) Collector(spans Spans) func(Receive) {
	type run struct {
		of *Span
		at int // in read.Spans
	}
	latest := map[Slot]run{}
	return func(r Receive) {
		span, seq := spans.Find(&r)
		if span == nil {
			read.Records = append(read.Records, r)
			return
		}
		open := latest[r.Slot]
		if open.of != span || read.Spans[open.at].End() != r.Offset {
			open = run{span, len(read.Spans)}
			latest[r.Slot], read.Spans = open, append(read.Spans, Span{})
		}
		read.Spans[open.at].Add(&r, seq)
	}
}

// BeginAt moves the marks of a read up to these offsets, and drops what it holds below them. A span that crosses an
// offset stays whole, and the mark is then at the span's beginning.
func (read *Read) BeginAt(starts map[Slot]int64) {
	from := map[Slot]int64{}
	for i, m := range read.Marks {
		start := min(starts[m.Slot], m.HighWatermark)
		if start <= m.From {
			continue
		}
		for _, s := range read.Spans {
			if s.Slot == m.Slot && s.End() > start {
				start = min(start, s.Offset)
			}
		}
		read.Marks[i].From, from[m.Slot] = start, start
	}
	if len(from) > 0 {
		read.Records = slices.DeleteFunc(read.Records, func(r Receive) bool { return r.Offset < from[r.Slot] })
		read.Spans = slices.DeleteFunc(read.Spans, func(s Span) bool { return s.Offset < from[s.Slot] })
	}
}

// Folding describes how to fold a history. Its lists of flags are indexed like that history's lists.
type Folding struct {
	Counted, SendsGone, ReceivesGone []bool
	Spans                            []Span   // all, in place of those before
	Periods                          []Period // likewise
}

// Apply folds a history, which may have grown since the folding was computed.
func (f *Folding) Apply(h *History) {
	for i, isCounted := range f.Counted {
		h.Sends[i].Counted = h.Sends[i].Counted || isCounted
	}
	h.Sends, h.Receives = without(h.Sends, f.SendsGone), without(h.Receives, f.ReceivesGone)
	h.Spans, h.Periods = f.Spans, f.Periods
}

func without[T any](all []T, isGone []bool) []T {
	kept := all[:0]
	for i := range all {
		if i >= len(isGone) || !isGone[i] {
			kept = append(kept, all[i])
		}
	}
	clear(all[len(kept):])
	return kept
}

// Fold applies a folding that was computed from a snapshot taken since the last Fold, and returns how many of that
// snapshot's sends are left. After BeginRead it changes nothing. One goroutine at a time may fold.
func (r *Recorder) Fold(f *Folding) (left int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	later := len(r.h.Sends) - len(f.SendsGone)
	if !r.isRead {
		f.Apply(&r.h)
		r.handles, r.oldest = without(r.handles, f.SendsGone), 0
		r.folds++
	}
	return len(r.h.Sends) - later
}

// BeginRead returns the spans that a read of a load has to find again, and ends all folding: a read can be judged only
// by the spans that it knew.
func (r *Recorder) BeginRead(load string) Spans {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.isRead = true
	return SpansOf(r.h.Spans, load)
}

// send returns the send that has this handle, and its index. The caller holds r.mu.
func (r *Recorder) send(handle int) (s *Send, at int) {
	at, _ = slices.BinarySearch(r.handles, handle)
	return &r.h.Sends[at], at
}

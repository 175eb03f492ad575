package standby

import (
	"fmt"
	"regexp"
	"slices"

	"github.com/ister-mq/ister/broker/internal/dataapi"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
)

// unpackedMax bounds what a batch may unpack to where a filter looks into it.
const unpackedMax = 256 << 20

// arrival is what is to be appended to a partition of a standby.
type arrival struct {
	batches []byte
	next    model.Offset // where the log ends afterwards
	// isHeld: there is more, which is not old enough yet.
	isHeld bool
}

// rules are what a topic asks of records that arrive.
type rules struct {
	keys *regexp.Regexp // nil: all records
	// isDue reports whether a batch is old enough.
	isDue func(record.Header) bool
}

// arrive makes of an answer of the source what is appended behind end. Markers, records of transactions that were aborted, and those that
// the rules leave out become gaps. Producers are left out, since another one may have the same id here.
func arrive(end model.Offset, got fetched, r rules) (arrival, error) {
	out := arrival{next: end}
	from := end // of a gap that is not written yet
	aborted := abortedIn(got.aborted)
	for rest := got.records; ; {
		raw, after, h, err := record.Next(rest)
		if err == record.ErrShort || err == nil && len(raw) == 0 {
			break // the last batch of an answer may be cut short
		}
		if err != nil {
			return out, err
		}
		rest = after
		if h.NextOffset() <= end {
			continue
		}
		// Compaction joins batches that it has emptied, so the standby may end inside a gap. It may also end at the
		// source's log start, which a deletion can put inside any batch.
		endsInside := h.BaseOffset < out.next
		if endsInside && !h.Empty() && out.next > got.start {
			return out, fmt.Errorf("the source has a batch with the offsets %d to %d, and the standby ends at %d", h.BaseOffset, h.LastOffset(), out.next)
		}
		if h.LastOffset()-end >= record.GapMax { // more than one append may cover
			if len(out.batches) == 0 {
				out.next = min(h.BaseOffset, end+record.GapMax-1)
			}
			break
		}
		if !r.isDue(h) {
			out.isHeld = true
			break
		}
		if _, err := record.Check(raw); err != nil {
			return out, err
		}
		if aborted.drops(h, raw) || h.IsControl() || h.Empty() {
			out.next = h.NextOffset()
			continue
		}
		kept := record.Disown(raw)
		if h.BaseOffset < got.start { // The source has deleted its first records. No client reads an opaque batch.
			isLeft := func(k record.Keyed) bool { return k.Offset >= got.start }
			if left, err := record.Filter(kept, unpackedMax, isLeft); err == nil {
				kept = left
			}
		}
		if endsInside {
			if kept, err = record.Rebase(kept, out.next, unpackedMax); err != nil {
				return out, err
			}
		}
		if r.keys != nil {
			if kept, err = record.Filter(kept, unpackedMax, func(k record.Keyed) bool { return k.Key != nil && r.keys.Match(k.Key) }); err != nil {
				return out, err
			}
		}
		if left, _, _ := record.Parse(kept); left.Empty() { // Its timestamp would count as the largest.
			out.next = h.NextOffset()
			continue
		}
		if from < h.BaseOffset {
			out.batches = append(out.batches, record.NewGap(from, h.BaseOffset-1, 0)...)
		}
		out.batches = append(out.batches, kept...)
		from, out.next = h.NextOffset(), h.NextOffset()
	}
	if got.start == got.stable { // the source has no records, only a place for the next
		out.next = max(out.next, min(got.start, end+record.GapMax-1))
	}
	if from < out.next {
		out.batches = append(out.batches, record.NewGap(from, out.next-1, 0)...)
	}
	if len(out.batches) == 0 {
		return out, nil
	}
	return out, record.CheckRestored(out.batches)
}

// transactions tells which records of an answer do not count.
type transactions struct {
	coming []dataapi.Aborted // by their first offset
	open   map[model.ProducerID]bool
}

func abortedIn(list []dataapi.Aborted) *transactions {
	list = slices.Clone(list)
	slices.SortFunc(list, func(a, b dataapi.Aborted) int { return int(max(-1, min(1, a.First-b.First))) })
	return &transactions{coming: list, open: map[model.ProducerID]bool{}}
}

// drops takes the batches of an answer in their order.
func (t *transactions) drops(h record.Header, batch []byte) bool {
	for len(t.coming) > 0 && t.coming[0].First <= h.LastOffset() {
		t.open[t.coming[0].Producer] = true
		t.coming = t.coming[1:]
	}
	if m, isMarker := record.ReadMarker(h, batch); isMarker {
		if !m.Commit {
			delete(t.open, m.Producer)
		}
		return true
	}
	return h.IsTransactional() && t.open[h.ProducerID]
}

package segment

import (
	"errors"
	"fmt"
	"io"
	"math"
	"path"
	"sort"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/broker/internal/vfs"
)

const (
	// readAhead is read beyond what was asked, so that the batch before the wanted
	// one, where the index points, does not cost a second read.
	readAhead = 4 << 10
	// maxDecodedBytes bounds the unpacking of one batch for a time look-up.
	maxDecodedBytes = 64 << 20
)

// Read returns whole batches, the first of which holds from, at most maxBytes of
// them and none that ends at or beyond upTo. With atLeastOne the first batch is
// returned however large it is. Nothing to return is (nil, nil): from at the log
// end, or at or beyond upTo. Each batch's checksum is verified. Refusal:
// OFFSET_OUT_OF_RANGE below the log start or beyond the log end. A *CorruptError
// means that the replica is damaged.
func (l *Log) Read(from model.Offset, maxBytes int, upTo model.Offset, atLeastOne bool) ([]byte, error) {
	return l.ReadInto(nil, from, maxBytes, upTo, atLeastOne)
}

// ReadInto is Read into buf's memory, which is replaced when it is too small. The
// batches need not begin at the start of that memory.
func (l *Log) ReadInto(buf []byte, from model.Offset, maxBytes int, upTo model.Offset, atLeastOne bool) ([]byte, error) {
	out, err := l.read(buf, from, maxBytes, upTo, atLeastOne)
	return out.batches, err
}

// ReadRecordsInto is ReadInto without the empty batches that compaction leaves: some clients
// cannot read them. The first batch that is returned may begin after from.
//
// A log that was restored or copied by a standby may end in a gap. A consumer gets past offsets only by a batch that
// follows them, so it is given a control batch at the last one.
func (l *Log) ReadRecordsInto(buf []byte, from model.Offset, maxBytes int, upTo model.Offset, atLeastOne bool) ([]byte, error) {
	for {
		out, err := l.read(buf, from, maxBytes, upTo, atLeastOne)
		if err != nil || !out.hasEmpty {
			return out.batches, err
		}
		if batches := record.DropEmpty(out.batches); len(batches) > 0 {
			return batches, nil
		}
		if last := out.next - 1; out.next == upTo {
			return record.BuildEndOfGap(last, l.EpochAt(last)), nil
		}
		from = out.next
	}
}

// found is what a read gives.
type found struct {
	batches    []byte
	next       model.Offset // the offset after them
	hasEmpty   bool         // some of them have no records
	generation uint64       // of the log, when it looked
}

func (l *Log) read(buf []byte, from model.Offset, maxBytes int, upTo model.Offset, atLeastOne bool) (found, error) {
	for {
		out, err := l.readOnce(buf, from, maxBytes, upTo, atLeastOne)
		if err == nil || !l.cutSince(out.generation, err) {
			return out, err
		}
	}
}

// cutSince reports whether a read failed because the bytes were cut or deleted under
// it, so that it has to look again. It waits for a change under way: between its first
// step on the disk and its end, a sound log looks damaged.
func (l *Log) cutSince(generation uint64, err error) bool {
	if !errors.As(err, new(*CorruptError)) && !vfs.IsNotExist(err) {
		return false
	}
	l.syncing.Lock()
	defer l.syncing.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	return generation != l.generation
}

// whileSteady runs a read over many batches until no change came in between.
func (l *Log) whileSteady(read func() error) error {
	for {
		l.mu.Lock()
		generation := l.generation
		l.mu.Unlock()
		err := read()
		// The read begins inside the log, so only a deletion or a cut can have left it outside.
		l.mu.Lock()
		isLeftOutside := generation != l.generation && refusal.Is(err, refusal.OffsetOutOfRange)
		l.mu.Unlock()
		if err == nil || !isLeftOutside && !l.cutSince(generation, err) {
			return err
		}
	}
}

// place is where to read, as seen at one moment.
type place struct {
	segment    *segment
	at         int64        // at or before the wanted batch
	first      model.Offset // of the batch at that position
	epochs     epochs
	limit      int64 // end of the segment's batches
	next       model.Offset
	generation uint64
	start, end model.Offset
}

// check compares the fields of a header that its checksum does not cover with what the log knows from elsewhere.
func (p *place) check(h *record.Header, next model.Offset) error {
	if h.BaseOffset != next {
		return errMisplaced(h.BaseOffset, next)
	}
	// No epoch is known below the log start.
	if want := p.epochs.at(h.LastOffset()); want != model.NoEpoch && h.LeaderEpoch != want {
		return fmt.Errorf("the batch at offset %d has leader epoch %d, expected %d", next, h.LeaderEpoch, want)
	}
	return nil
}

// locate finds the segment and a position for from; a nil segment when from is the
// log end.
func (l *Log) locate(from model.Offset) (place, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	p := place{generation: l.generation, start: l.start, end: l.end, epochs: l.epochs}
	switch {
	case l.closed:
		return p, ErrClosed
	case from < l.start || from > l.end:
		return p, refusal.New(refusal.OffsetOutOfRange, path.Base(l.cfg.Dir),
			fmt.Sprintf("offset %d is outside the log, which begins at %d and ends at %d", from, l.start, l.end),
			"read from the log start or the log end")
	case from == l.end:
		return p, nil
	}
	i := sort.Search(len(l.segments), func(i int) bool { return l.segments[i].next > from })
	s := l.segments[i]
	p.segment, p.limit, p.next = s, s.size, s.next
	p.at, p.first = l.positionIn(s, from)
	return p, nil
}

// positionIn is the best known position at or before from in s, and the offset there; l.mu is held.
func (l *Log) positionIn(s *segment, from model.Offset) (int64, model.Offset) {
	if l.hint.segment == s && l.hint.offset == from {
		return l.hint.at, from
	}
	if s == l.active() {
		for k := 1; k <= recentBatches && k <= l.recentNext; k++ {
			p := l.recent[(l.recentNext-k)%recentBatches]
			if p.segment != s {
				break
			}
			if p.offset <= from {
				return p.at, p.offset
			}
		}
	}
	return floor(s.entries, s.base, from)
}

func (l *Log) readOnce(buf []byte, from model.Offset, maxBytes int, upTo model.Offset, atLeastOne bool) (found, error) {
	p, err := l.locate(from)
	none := found{generation: p.generation}
	if err != nil || p.segment == nil || from >= upTo {
		return none, err
	}
	h, err := l.acquire(p.segment)
	if err != nil {
		return none, err
	}
	defer l.release(h)
	if p.at == segmentHeader {
		// The index may have been loaded just now.
		l.mu.Lock()
		p.at, p.first = l.positionIn(p.segment, from)
		l.mu.Unlock()
	}
	asked := int64(max(maxBytes, 0)) + readAhead
	want := l.worthReading(&p, asked)
	for {
		n := min(want, p.limit-p.at)
		b, err := readRange(h.file, buf, p.at, n)
		if err != nil {
			return none, fmt.Errorf("read %s: %w", segmentName(p.segment.base), err)
		}
		if int64(len(b)) < n {
			return none, &CorruptError{segmentName(p.segment.base), p.at, from, io.ErrUnexpectedEOF}
		}
		t, err := p.take(b, from, upTo, maxBytes, atLeastOne)
		if err != nil {
			return none, &CorruptError{segmentName(p.segment.base), p.at + int64(t.skipped), from, err}
		}
		if t.need > 0 {
			// The wanted batch lies beyond what was read, or is larger.
			p.at, p.first = p.at+int64(t.skipped), t.next
			if p.at+int64(t.need) > p.limit {
				return none, &CorruptError{segmentName(p.segment.base), p.at, from, record.ErrShort}
			}
			want, buf = max(want, int64(t.need)), b
			continue
		}
		if want < asked && t.mayFitMore { // The index is from when its interval was longer.
			want = asked
			continue
		}
		if t.taken == 0 {
			return none, nil
		}
		l.remember(p, p.at+int64(t.skipped+t.taken), t.next)
		return found{b[t.skipped : t.skipped+t.taken], t.next, t.hasEmpty, p.generation}, nil
	}
}

// worthReading shortens a read that would end inside a large batch. Any batch that begins an index interval after an
// entry has its own entry, so no batch ends between there and the next entry.
func (l *Log) worthReading(p *place, want int64) int64 {
	end := p.at + want
	if end >= p.limit {
		return want
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	entries := p.segment.entries
	last := sort.Search(len(entries), func(i int) bool { return int64(entries[i].Position) > end }) - 1
	if last < 0 || int64(entries[last].Position) <= p.at {
		return want
	}
	useful := int64(entries[last].Position) + int64(l.cfg.IndexIntervalBytes) + record.HeaderSize - p.at
	return min(want, useful)
}

// remember keeps where a reader stopped, since it will go on there.
func (l *Log) remember(p place, at int64, next model.Offset) {
	if at >= p.limit {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.generation == p.generation {
		l.hint = position{next, p.segment, at}
	}
}

// readRange preads n bytes into buf's memory, or fresh memory when it is too small.
func readRange(f io.ReaderAt, buf []byte, at, n int64) ([]byte, error) {
	if int64(cap(buf)) < n {
		buf = make([]byte, n)
	}
	got, err := f.ReadAt(buf[:n], at)
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	return buf[:got], nil
}

// taken says which batches of a buffer a read returns: taken bytes after those skipped.
type taken struct {
	skipped, taken int
	need           int          // so many bytes from skipped on are needed, since the wanted batch is not whole
	next           model.Offset // after the batches
	hasEmpty       bool
	mayFitMore     bool // the buffer ends inside a further batch, which is not known to be too large
}

// take picks from b the batches to return. On an error skipped says where the bad one stands.
func (p *place) take(b []byte, from, upTo model.Offset, maxBytes int, atLeastOne bool) (taken, error) {
	t := taken{next: p.first}
	for {
		h, size, err := record.Parse(b[t.skipped+t.taken:])
		if errors.Is(err, record.ErrShort) {
			switch {
			case t.taken > 0:
				t.mayFitMore = t.taken+size <= maxBytes
			case size == 0:
				t.need = record.HeaderSize
			case h.LastOffset() < from:
				t.need = size + record.HeaderSize
			case !atLeastOne && size > maxBytes:
			default:
				t.need = size
			}
			return t, nil
		}
		if err == nil {
			err = p.check(&h, t.next)
		}
		if err != nil {
			t.skipped += t.taken
			return t, err
		}
		if t.taken == 0 && h.LastOffset() < from {
			t.skipped, t.next = t.skipped+size, h.NextOffset()
			continue
		}
		if t.next >= upTo || t.taken+size > maxBytes && (t.taken > 0 || !atLeastOne) {
			return t, nil
		}
		if _, err := record.Check(b[t.skipped+t.taken:]); err != nil {
			t.skipped += t.taken
			return t, err
		}
		if h.LastOffset() >= upTo { // after the checksum, or a damaged count would keep the reader waiting for ever
			return t, nil
		}
		t.taken, t.next, t.hasEmpty = t.taken+size, h.NextOffset(), t.hasEmpty || h.Empty()
	}
}

// each calls do with every batch that begins in [from, to), in order, its checksum
// verified, until do returns false. Segments are read a window at a time.
func (l *Log) each(from, to model.Offset, do func(h record.Header, batch []byte) bool) error {
	for from < to {
		p, err := l.locate(from)
		if err != nil || p.segment == nil {
			return err
		}
		h, err := l.acquire(p.segment)
		if err != nil {
			return err
		}
		more, err := eachIn(h.file, p, from, to, do)
		l.release(h)
		if err != nil || !more {
			return err
		}
		from = p.next
	}
	return nil
}

func eachIn(f io.ReaderAt, p place, from, to model.Offset, do func(record.Header, []byte) bool) (more bool, err error) {
	next := p.first
	for sc := newScanner(f, p.at, p.limit); ; {
		at := sc.at
		h, batch, err := sc.expect(p.segment.base, next, true)
		if err == errScanEnd {
			return true, nil
		}
		if err != nil {
			return false, fmt.Errorf("read %s: %w", segmentName(p.segment.base), err)
		}
		if err := p.check(&h, next); err != nil {
			return false, &CorruptError{segmentName(p.segment.base), at, from, err}
		}
		if next = h.NextOffset(); h.LastOffset() < from {
			continue
		}
		if h.BaseOffset >= to || !do(h, batch) {
			return false, nil
		}
	}
}

// CRC is the CRC32C over the batches that begin in [from, to), as stored, with from
// raised to the log start. Replicas that agree on those records have the same.
func (l *Log) CRC(from, to model.Offset) (uint32, error) {
	var sum uint32
	err := l.whileSteady(func() error {
		sum = 0
		first := max(from, l.LogStart())
		return l.each(first, min(to, l.LogEnd()), func(h record.Header, batch []byte) bool {
			// A gap at the start may begin earlier in another replica, since a new one cuts it at the log start.
			if h.BaseOffset > first || h.BaseOffset == first && !h.Gap() {
				sum = record.CRC32C(sum, batch)
			}
			return true
		})
	})
	return sum, err
}

// OffsetForTime finds the first record with a timestamp of at least ms: its offset,
// timestamp and leader epoch. ok is false when there is none. Records inside a batch
// that cannot be unpacked count with the batch's first offset.
func (l *Log) OffsetForTime(ms int64) (off model.Offset, ts int64, epoch model.LeaderEpoch, ok bool, err error) {
	err = l.whileSteady(func() error {
		off, ts, epoch, ok, err = l.offsetForTime(ms)
		return err
	})
	return off, ts, epoch, ok, err
}

func (l *Log) offsetForTime(ms int64) (off model.Offset, ts int64, epoch model.LeaderEpoch, ok bool, err error) {
	l.mu.Lock()
	start, end, closed := l.start, l.end, l.closed
	var found *segment
	var base model.Offset
	for _, s := range l.segments {
		if s.maxTimestamp >= ms && s.next > start && s.size > segmentHeader {
			found, base = s, s.base
			break
		}
	}
	l.mu.Unlock()
	if closed {
		return 0, 0, 0, false, ErrClosed
	}
	if found == nil {
		return 0, 0, 0, false, nil
	}
	if from := l.timeFloor(found, ms); from > base {
		base = from
	}
	err = l.each(max(base, start), end, func(h record.Header, batch []byte) bool {
		if h.MaxTimestamp < ms || h.LastOffset() < start {
			return true
		}
		if off, ts, ok = FirstInBatch(h, batch, start, ms); ok {
			epoch = h.LeaderEpoch
		}
		return !ok
	})
	return off, ts, epoch, ok, err
}

// timeFloor is the offset in s to look for ms from.
func (l *Log) timeFloor(s *segment, ms int64) model.Offset {
	l.mu.Lock()
	defer l.mu.Unlock()
	i := sort.Search(len(s.entries), func(i int) bool { return s.entries[i].MaxBefore >= ms })
	if i == 0 {
		return s.base
	}
	return s.base + model.Offset(s.entries[i-1].Relative)
}

// FirstInBatch is the offset and timestamp of a batch's first record from start on with a timestamp of at least ms.
func FirstInBatch(h record.Header, batch []byte, start model.Offset, ms int64) (model.Offset, int64, bool) {
	if h.Empty() {
		return 0, 0, false
	}
	if h.LogAppendTime() {
		if h.Records == h.LastOffsetDelta+1 {
			return max(h.BaseOffset, start), h.MaxTimestamp, true
		}
		ms = math.MinInt64 // Compaction has removed records. The timestamps in those that are left do not count.
	}
	rec, found, err := record.FirstSince(batch, start, ms, maxDecodedBytes)
	if err != nil {
		return max(h.BaseOffset, start), h.MaxTimestamp, true
	}
	if h.LogAppendTime() {
		rec.Timestamp = h.MaxTimestamp
	}
	return rec.Offset, rec.Timestamp, found
}

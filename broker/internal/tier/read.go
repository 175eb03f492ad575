package tier

import (
	"context"
	"fmt"
	"slices"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
	"github.com/ister-mq/ister/broker/internal/segment"
	"github.com/ister-mq/ister/internal/recordage"
)

// blocksAhead is how many blocks are loaded beyond the one that a reader is in.
const blocksAhead = 8

// Want is a read of the records from From on, and below UpTo.
type Want struct {
	From, UpTo model.Offset
	MaxBytes   int
	// AtLeastOne lets the first batch exceed MaxBytes.
	AtLeastOne bool
	// Wake gets a token when a read that had ErrPending is worth repeating. It may be nil.
	Wake chan<- struct{}
}

// Found is what a read gives. It shares its memory with other reads, and must not be changed.
type Found struct {
	// Records are whole batches, of which none is empty.
	Records []byte
	Aborted []Aborted
}

// spot is a block of a chunk.
type spot struct {
	block
	chunk  string
	footer *footer
}

func (at spot) key() key { return key{at.chunk, at.At} }

// Read gives records that the head has, from the cache, or else ErrPending.
func (s *Store) Read(p Place, w Want) (Found, error) {
	at, err := s.locate(p, w.From, reader{wake: w.Wake})
	if err != nil {
		return Found{}, err
	}
	batches, err := s.block(at, reader{wake: w.Wake})
	// A client that looks at a few records of each partition does not have megabytes loaded.
	if w.MaxBytes >= int(at.Size)/16 {
		s.readAhead(p, at.End)
	}
	if err != nil {
		return Found{}, err
	}
	records, next, err := take(batches, w)
	if err != nil {
		return Found{}, damaged(at.chunk, err.Error())
	}
	if next >= at.End {
		s.blocks.release(at.key())
	}
	found := Found{Records: records}
	for _, a := range at.footer.aborted {
		if a.Marker >= w.From && a.First < next && len(records) > 0 {
			found.Aborted = append(found.Aborted, a)
		}
	}
	return found, nil
}

// take picks the batches of a block that are wanted, and says which offset follows them.
func take(batches []byte, w Want) (records []byte, next model.Offset, err error) {
	first, size, next, epoch := 0, 0, w.From, model.NoEpoch
	err = eachBatch(batches, func(h record.Header, at int) bool {
		switch {
		case h.LastOffset() < w.From:
		case h.Empty() && size == 0:
			next, epoch = min(h.NextOffset(), w.UpTo), h.LeaderEpoch
			return next < w.UpTo
		case h.Empty(), h.LastOffset() >= w.UpTo, size+h.Size() > w.MaxBytes && (size > 0 || !w.AtLeastOne):
			return false
		default:
			if size == 0 {
				first = at
			}
			size, next = size+h.Size(), h.NextOffset()
		}
		return true
	})
	if size == 0 && next > w.From { // Compaction has left a gap, which a client gets past only by a batch.
		return record.BuildEndOfGap(next-1, epoch), next, err
	}
	return slices.Clip(batches[first : first+size]), next, err
}

func (s *Store) readAhead(p Place, from model.Offset) {
	for i := 0; i < blocksAhead && from < p.Head.End; i++ {
		at, err := s.locate(p, from, reader{isAhead: true})
		if err != nil {
			return
		}
		_, _ = s.block(at, reader{isAhead: true}) // Its reader is told of a failure.
		from = at.End
	}
}

// locate finds the block with an offset.
func (s *Store) locate(p Place, off model.Offset, r reader) (spot, error) {
	m, err := s.manifest(p.Prefix+p.Head.Manifest, r)
	if err != nil {
		return spot{}, err
	}
	if pages := after(m.Pages, off); len(pages) > 0 {
		if m, err = s.manifest(p.Prefix+pages[0].Name, r); err != nil {
			return spot{}, err
		}
	}
	listed := after(m.Chunks, off)
	if len(listed) == 0 || listed[0].Start > off {
		return spot{}, damaged(p.Prefix+p.Head.Manifest, fmt.Sprintf("it lists no chunk with offset %d", off))
	}
	f, err := s.footer(p, listed[0], r)
	if err != nil {
		return spot{}, err
	}
	if r.isAhead && len(listed) > 1 {
		_, _ = s.footer(p, listed[1], r) // Its reader is told of a failure.
	}
	return spot{f.blocks[f.blockOf(off)], p.Prefix + listed[0].Name, f}, nil
}

func (s *Store) footer(p Place, chunk entry, r reader) (*footer, error) {
	name := p.Prefix + chunk.Name
	value, err := s.indexes.use(key{name, chunk.Bytes}, int(chunk.FooterBytes), r, func(ctx context.Context) (any, int, error) {
		b, err := s.getRange(ctx, name, chunk.Bytes, chunk.FooterBytes)
		if err != nil {
			return nil, 0, err
		}
		f, err := decodeFooter(name, b, chunk)
		return f, len(b), err
	})
	f, _ := value.(*footer)
	return f, err
}

func (s *Store) block(at spot, r reader) ([]byte, error) {
	value, err := s.blocks.get(at.key(), int(at.Size), r, func(ctx context.Context) (any, int, error) {
		b, err := s.getRange(ctx, at.chunk, at.At, int64(at.Size))
		if err == nil {
			err = at.check(at.chunk, b)
		}
		return b, len(b), err
	})
	b, _ := value.([]byte)
	return b, err
}

// Timed is a record that was looked up by its time.
type Timed struct {
	Offset    model.Offset
	Timestamp int64
	Epoch     model.LeaderEpoch
}

// OffsetForTime finds the head's first record with a timestamp of at least ms; nil if there is none.
func (s *Store) OffsetForTime(ctx context.Context, p Place, ms int64) (found *Timed, err error) {
	m, err := s.current(ctx, p)
	if err != nil {
		return nil, err
	}
	isBefore := func(e entry) bool { return e.MaxTimestamp < ms || e.End <= p.Head.Start }
	err = s.walk(ctx, p, m, isBefore, func(chunk entry) error {
		if isBefore(chunk) {
			return nil
		}
		next := 0 // A block that was searched in vain is not loaded again.
		return Wait(ctx, func(wake chan<- struct{}) error {
			f, err := s.footer(p, chunk, reader{wake: wake})
			for ; err == nil && next < len(f.blocks); next++ {
				if k := f.blocks[next]; k.MaxTimestamp >= ms && k.End > p.Head.Start {
					if found, err = s.firstSince(spot{k, p.Prefix + chunk.Name, f}, p.Head.Start, ms, wake); err != nil {
						return err
					}
				}
				if found != nil {
					return errStop
				}
			}
			return err
		})
	})
	return found, err
}

func (s *Store) firstSince(at spot, start model.Offset, ms int64, wake chan<- struct{}) (found *Timed, err error) {
	batches, err := s.block(at, reader{wake: wake})
	if err != nil {
		return nil, err
	}
	defer s.blocks.release(at.key())
	err = eachBatch(batches, func(h record.Header, i int) bool {
		if h.MaxTimestamp >= ms && h.LastOffset() >= start {
			if off, timestamp, ok := segment.FirstInBatch(h, batches[i:i+h.Size()], start, ms); ok {
				found = &Timed{off, timestamp, h.LeaderEpoch}
			}
		}
		return found == nil
	})
	return found, err
}

// MaxTimestamp is the largest timestamp in the head's chunks, and -1 without any.
func (s *Store) MaxTimestamp(ctx context.Context, p Place) (int64, error) {
	m, err := s.current(ctx, p)
	if err != nil {
		return 0, err
	}
	largest := int64(-1)
	err = s.walk(ctx, p, m, func(page entry) bool {
		if page.Start >= p.Head.Start {
			largest = max(largest, page.MaxTimestamp)
		}
		return page.Start >= p.Head.Start || page.End <= p.Head.Start
	}, func(chunk entry) error {
		if chunk.End > p.Head.Start {
			largest = max(largest, chunk.MaxTimestamp)
		}
		return nil
	})
	return largest, err
}

// spansMax bounds what Ages returns. Neighbours are joined beyond it, which makes the older one look younger.
const spansMax = 128

// Ages lists how old the head's records below an offset are, at a time of the tier's clock.
func (s *Store) Ages(ctx context.Context, p Place, below model.Offset, clockMs int64) (recordage.Ages, error) {
	m, err := s.current(ctx, p)
	if err != nil {
		return nil, err
	}
	var ages recordage.Ages
	entries := after(slices.Concat(m.Pages, m.Chunks), p.Head.Start)
	for some := range slices.Chunk(entries, len(entries)/spansMax+1) {
		if e := sum("", some); e.Start < below {
			age := max(clockMs-e.AtMs, 0)
			ages = append(ages, recordage.Span{Base: int64(e.Start), Next: int64(min(e.End, below)), FirstMs: age, LastMs: age})
		}
	}
	return ages, nil
}

package tier

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
	"github.com/ister-mq/ister/broker/internal/segment"
	"github.com/ister-mq/ister/broker/internal/tiering"
	"github.com/ister-mq/ister/internal/objectstore"
)

// Checked is the result of checking the records in [From, To).
type Checked struct {
	From, To model.Offset
	// More reports that the head has more records after To.
	More   bool
	Bytes  int64
	Chunks int
	Faults []Fault
}

// Fault is an object that is missing or damaged, with what Repair needs to write it again.
type Fault struct {
	tiering.Fault
	chunk entry // zero for a manifest or page
}

// Damage is what the store lacks of a partition.
type Damage = tiering.Damage

// Check says how far to look.
type Check struct {
	From model.Offset
	// IsDeep makes the check read chunks, up to about BytesMax bytes. Otherwise the check compares one listing with the
	// whole manifest.
	IsDeep   bool
	BytesMax int64
	// Log is a replica whose batches below Committed are compared with the chunks. It may be nil.
	Log       *segment.Log
	Committed model.Offset
}

// checkMargin is how long before its deadline a deep check ends its page, after one chunk at least. Checks of other
// partitions may be waiting under the same deadline.
const checkMargin = 15 * time.Second

// Check compares the store with a head. An error means that the check itself failed.
func (s *Store) Check(ctx context.Context, p Place, c Check) (Checked, error) {
	from := max(c.From, p.Head.Start)
	out := Checked{From: from, To: from}
	if from >= p.Head.End {
		return out, nil
	}
	look := func(chunk entry) error { return s.checkChunk(ctx, p.Prefix+chunk.Name, chunk, c) }
	atOnce := width{pages: 1, chunks: 1, bytes: min(c.BytesMax, checkedAtOnce)}
	if !c.IsDeep {
		atOnce = width{pages: smallReadsAtOnce, chunks: 1}
		var err error
		if look, err = s.checkByListing(ctx, p); err != nil {
			return Checked{}, err
		}
	}
	err := s.checkEach(ctx, p, &out, atOnce, func(chunk entry) error {
		deadline, hasDeadline := ctx.Deadline()
		isPageOver := out.Bytes >= c.BytesMax || hasDeadline && time.Until(deadline) <= checkMargin
		if c.IsDeep && out.Chunks > 0 && isPageOver {
			return errStop
		}
		return look(chunk)
	})
	if errors.Is(err, errStop) {
		out.More, err = true, nil
	}
	if err == nil && len(out.Faults) > 0 {
		err = s.confirm(ctx)
	}
	if err != nil {
		return Checked{}, err
	}
	return out, nil
}

// Vouch checks that the store can serve the records in [from, to) now, before a replica deletes its copy. It bypasses
// the cache. It reads whole chunks, or only their footers if the store keeps checksums itself.
func (s *Store) Vouch(ctx context.Context, p Place, from, to model.Offset) ([]Fault, error) {
	out := Checked{To: max(from, p.Head.Start)}
	from, atOnce := out.To, width{pages: 1, chunks: 1}
	if objectstore.KeepsChecksums(s.cfg.Objects) {
		atOnce.chunks = smallReadsAtOnce
	}
	err := s.checkEach(ctx, p, &out, atOnce, func(chunk entry) error {
		name := p.Prefix + chunk.Name
		switch {
		case max(from, chunk.Start) >= to:
			return errStop
		case !objectstore.KeepsChecksums(s.cfg.Objects):
			return s.checkChunk(ctx, name, chunk, Check{})
		}
		footer, err := s.getRange(ctx, name, chunk.Bytes, chunk.FooterBytes)
		if err == nil {
			_, err = decodeFooter(name, footer, chunk)
		}
		return err
	})
	if err == nil || errors.Is(err, errStop) {
		err = s.confirm(ctx)
	}
	return out.Faults, err
}

// width is how many pages and chunks are checked concurrently. Small chunks go by more, while they fit in bytes.
type width struct {
	pages, chunks int
	bytes         int64
}

// checkedAtOnce bounds the bytes of the small chunks that a deep check reads together.
const checkedAtOnce = 4 << 20

func (w width) of(chunks []entry) int {
	largest := int64(1)
	for _, chunk := range chunks {
		largest = max(largest, chunk.Bytes)
	}
	return max(w.chunks, int(min(w.bytes/largest, smallReadsAtOnce)))
}

const smallReadsAtOnce = 16

// checkEach calls look for each chunk from out.To on. It reads the manifest and its pages from the store, not the
// cache.
func (s *Store) checkEach(ctx context.Context, p Place, out *Checked, atOnce width, look func(entry) error) error {
	// pass records the outcome for an entry and moves past it, unless the store failed to answer.
	pass := func(e, chunk entry, err error) error {
		if errors.Is(err, ErrDamaged) {
			f := tiering.Fault{
				From: out.To, To: e.End, Object: p.Prefix + e.Name, Message: err.Error(), IsOfChunk: chunk.Name != "",
			}
			out.Faults, err = append(out.Faults, Fault{f, chunk}), nil
		}
		if err == nil {
			out.To = e.End
		}
		return err
	}
	lookAt := func(e entry) (struct{}, error) { return struct{}{}, look(e) }
	takeChunk := func(e entry, _ struct{}, err error) error {
		if e.Start > out.To {
			err = damaged(p.Prefix+e.Name, fmt.Sprintf("it begins at offset %d, expected %d", e.Start, out.To))
		} else if err == nil {
			out.Bytes, out.Chunks = out.Bytes+e.Bytes, out.Chunks+1
		}
		return pass(e, e, err)
	}
	readList := func(e entry) (*manifest, error) {
		b, err := s.get(ctx, p.Prefix+e.Name)
		if err != nil {
			return nil, err
		}
		return decodeManifest(p.Prefix+e.Name, b)
	}
	var takeList func(e entry, m *manifest, err error) error
	takeList = func(e entry, m *manifest, err error) error {
		if err == nil {
			err = inOrder(after(m.Pages, out.To), atOnce.pages, readList, takeList)
		}
		if err == nil {
			err = inOrder(after(m.Chunks, out.To), atOnce.of(m.Chunks), lookAt, takeChunk)
		}
		if err == nil && out.To < e.End {
			err = damaged(p.Prefix+e.Name, "it lists no chunk with these offsets")
		}
		return pass(e, entry{}, err)
	}
	return inOrder(after([]entry{{Name: p.Head.Manifest, End: p.Head.End}}, out.To), 1, readList, takeList)
}

// inOrder loads atOnce entries at a time, and calls take with each result, in order, until take fails.
func inOrder[T any](entries []entry, atOnce int, load func(entry) (T, error), take func(entry, T, error) error) error {
	for some := range slices.Chunk(entries, atOnce) {
		values, errs := make([]T, len(some)), make([]error, len(some))
		var others sync.WaitGroup
		for i := 1; i < len(some); i++ {
			others.Go(func() { values[i], errs[i] = load(some[i]) })
		}
		values[0], errs[0] = load(some[0])
		others.Wait()
		for i, e := range some {
			if err := take(e, values[i], errs[i]); err != nil {
				return err
			}
		}
	}
	return nil
}

func (s *Store) checkByListing(ctx context.Context, p Place) (func(entry) error, error) {
	objects, err := s.list(ctx, p.Prefix+chunks)
	sizes := make(map[string]int64, len(objects))
	for _, o := range objects {
		sizes[o.Name] = o.Bytes
	}
	isOldest := true
	return func(chunk entry) (err error) {
		switch name := p.Prefix + chunk.Name; {
		case sizes[name] != chunk.Bytes+chunk.FooterBytes:
			err = s.checkChunk(ctx, name, chunk, Check{}) // A listing may lag behind.
		case isOldest:
			_, err = s.getRange(ctx, name, 0, 1) // An archived object is listed too, and the oldest are archived first.
		}
		isOldest = false
		return err
	}, err
}

func (s *Store) checkChunk(ctx context.Context, name string, chunk entry, c Check) error {
	data, err := s.getRange(ctx, name, 0, chunk.Bytes+chunk.FooterBytes)
	if err != nil {
		return err
	}
	f, err := decodeFooter(name, data[chunk.Bytes:], chunk)
	if err != nil {
		return err
	}
	next := chunk.Start
	for _, k := range f.blocks {
		batches := data[k.At : k.At+int64(k.Size)]
		if err := k.check(name, batches); err != nil {
			return err
		}
		first := next
		err := eachBatch(batches, func(h record.Header, _ int) bool {
			if h.BaseOffset <= next {
				next = h.NextOffset()
			}
			return next == h.NextOffset()
		})
		if err != nil || next != k.End {
			return damaged(name, fmt.Sprintf("its batches have a gap at offset %d", next))
		}
		if c.differs(first, k.End, batches) {
			return damaged(name, fmt.Sprintf("offsets %d to %d are not what the replica has", first, k.End-1))
		}
	}
	return nil
}

// differs reports that the replica has other batches in [from, to). Logs that were compacted may differ in bytes.
func (c Check) differs(from, to model.Offset, batches []byte) bool {
	if c.Log == nil || to > c.Committed || c.Log.CleanTo() > 0 {
		return false
	}
	own, err := c.Log.Read(from, len(batches), to, true)
	if h, _, parsed := record.Parse(own); err != nil || parsed != nil || h.Gap() {
		return false
	}
	return !bytes.HasPrefix(batches, own) // Its segments may end elsewhere.
}

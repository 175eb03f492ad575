package tier

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
	"github.com/ister-mq/ister/internal/objectstore"
)

// A chunk has only committed records, and its footer says which offsets. So a lost manifest can be rebuilt from the
// chunks. The producer state, the leader epoch history and the ages of the records stay lost.

const salvagesAtOnce = 8

// salvaged is a chunk as its own name and footer describe it.
type salvaged struct {
	entry
	by   writer
	last block
}

// salvage returns a head that lists the chunks among objects. If they add nothing, it returns the given head.
func (s *Store) salvage(
	ctx context.Context, p Place, objects []objectstore.Object, w writer, how Search,
) (metadata.Head, error) {
	found, err := s.describeChunks(ctx, p.Prefix, objects)
	if err != nil {
		return metadata.Head{}, err
	}
	start := max(p.Head.Start, how.Start)
	chain := chainOf(found, start, w.generation == p.Head.Generation+2, w)
	if len(chain) == 0 || chain[len(chain)-1].End < p.Head.End {
		head := *p.Head // It has become empty since, and an upload had begun after that.
		head.Generation = max(head.Generation, w.generation-2)
		return head, nil
	}
	m, last := &manifest{Start: start}, chain[len(chain)-1]
	batches, err := s.getRange(ctx, p.Prefix+last.Name, last.last.At, int64(last.last.Size))
	if err != nil {
		return metadata.Head{}, err
	}
	m.Epoch = last.by.epoch // No record has a later one than its uploader. That has to do if the block is damaged.
	if last.last.check(last.Name, batches) == nil {
		_ = eachBatch(batches, func(h record.Header, _ int) bool { m.Epoch = h.LeaderEpoch; return true })
	}
	put := func(name string, m *manifest) error {
		if !how.MayWrite {
			return nil
		}
		return s.putManifest(ctx, p.Prefix+name, m)
	}
	for _, c := range chain {
		if len(m.Chunks) >= s.pageChunks() {
			page := sum(w.name(pages), m.Chunks)
			if err := put(page.Name, &manifest{Chunks: m.Chunks}); err != nil {
				return metadata.Head{}, err
			}
			m.Pages, m.Chunks = append(m.Pages, page), nil
		}
		c.AtMs = how.AtMs
		m.Chunks = append(m.Chunks, c.entry)
	}
	head := m.head(w.name(manifests), w.generation)
	return head, put(head.Manifest, m)
}

// chainOf picks consecutive chunks from an offset on. A range of offsets that no chunk has gets an entry for a
// nonexistent chunk, so it shows as damage like any other lost chunk. A first upload may never have had a manifest. Its
// chain therefore ends at the first missing chunk, as the upload would have ended for its leader.
func chainOf(found []salvaged, at model.Offset, isFirstUpload bool, w writer) (chain []salvaged) {
	slices.SortFunc(found, func(a, b salvaged) int { return cmp.Compare(a.Start, b.Start) })
	for len(found) > 0 {
		var next *salvaged
		for ; len(found) > 0 && (found[0].Start <= at || found[0].End <= at); found = found[1:] {
			// One writer may have tried to upload its backlog several times, and the backlog grew in between.
			if c := &found[0]; c.End > at && (next == nil || cmp.Or(cmp.Compare(c.by.generation, next.by.generation),
				cmp.Compare(c.by.epoch, next.by.epoch), cmp.Compare(c.End, next.End)) > 0) {
				next = c
			}
		}
		switch {
		case next != nil:
			if len(chain) > 0 {
				next.Start = at
			}
			chain, at = append(chain, *next), next.End
		case len(found) == 0 || isFirstUpload:
			return chain
		default:
			lost := entry{Name: w.name(chunks), Start: at, End: found[0].Start, MaxTimestamp: noTimestamp}
			lost.Bytes, lost.FooterBytes = 1, 1
			chain, at = append(chain, salvaged{entry: lost}), lost.End
		}
	}
	return chain
}

// describeChunks reads the footers of the chunks among objects. It leaves out chunks that are damaged, or were deleted
// since the listing.
func (s *Store) describeChunks(ctx context.Context, prefix string, objects []objectstore.Object) ([]salvaged, error) {
	found := make([]salvaged, len(objects))
	group, failed := errgroup.WithContext(ctx)
	group.SetLimit(salvagesAtOnce)
	for i, o := range objects {
		name := strings.TrimPrefix(o.Name, prefix)
		if w, isOurs := writerOf(name); isOurs && strings.HasPrefix(name, chunks) {
			group.Go(func() error {
				c, err := s.describeChunk(failed, o)
				if c.Name, c.by = name, w; err == nil {
					found[i] = c
				} else if !errors.Is(err, ErrDamaged) {
					return err
				}
				return nil
			})
		}
	}
	err := group.Wait()
	return slices.DeleteFunc(found, func(c salvaged) bool { return c.Name == "" }), err
}

func (s *Store) describeChunk(ctx context.Context, o objectstore.Object) (c salvaged, _ error) {
	const offsetBytes, sizeBytes = 8, 4 // A batch begins with its offset, and a footer ends with its size.
	least := int64(binary.Size(footerHeader{}) + binary.Size(block{}) + sizeBytes)
	noChunk := damaged(o.Name, "it has no footer")
	if o.Bytes < offsetBytes+least {
		return c, noChunk
	}
	b, err := s.getRange(ctx, o.Name, o.Bytes-sizeBytes, sizeBytes)
	if err != nil {
		return c, err
	}
	c.FooterBytes = int64(le.Uint32(b))
	if c.Bytes = o.Bytes - c.FooterBytes; c.FooterBytes < least || c.Bytes < offsetBytes {
		return c, noChunk
	}
	if b, err = s.getRange(ctx, o.Name, c.Bytes, c.FooterBytes); err != nil {
		return c, err
	}
	c.FooterCRC, c.MaxTimestamp = record.CRC32C(0, b), noTimestamp
	f, err := parseFooter(o.Name, b)
	if err != nil {
		return c, err
	}
	for _, k := range f.blocks {
		if k.At != c.last.At+int64(c.last.Size) || k.End <= c.End {
			return c, noChunk
		}
		c.last, c.End, c.MaxTimestamp = k, k.End, max(c.MaxTimestamp, k.MaxTimestamp)
	}
	if b, err = s.getRange(ctx, o.Name, 0, offsetBytes); err != nil {
		return c, err
	}
	c.Start = model.Offset(binary.BigEndian.Uint64(b))
	if c.last.At+int64(c.last.Size) != c.Bytes || c.Start < 0 || c.Start >= f.blocks[0].End {
		return c, noChunk
	}
	return c, nil
}

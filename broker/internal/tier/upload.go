package tier

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/segment"
	"github.com/ister-mq/ister/broker/internal/tiering"
)

const (
	// uploadsMax bounds the memory of a node's uploads, in whole chunks.
	uploadsMax = 4
	// chunksPerRound bounds the chunks that one new manifest adds, so that the upload of a long backlog frees the disk
	// as it goes.
	chunksPerRound = 16
	blocksPerChunk = 4
	// producersBytesMax bounds the state of producers in a manifest: about 2,000 producers.
	producersBytesMax = 256 << 10
)

// ErrLog is wrapped by the error for a log that could not be read.
var ErrLog = errors.New("read the log for an upload")

var buffers = sync.Pool{New: func() any { return new([]byte) }}

// Source is the log of a leader.
type Source struct {
	Log   *segment.Log
	Epoch model.LeaderEpoch
	// UpTo is an offset below which all records are committed, and so are the markers of their transactions.
	UpTo model.Offset
	// CutsTail uploads the whole backlog below UpTo, even if it does not fill a chunk.
	CutsTail bool
	// Producers gives segment.Log.ProducersBefore.
	Producers func(model.Offset) []byte
	// Pace is called for each piece of each chunk. It may be nil.
	Pace Pace
}

// Change is a manifest that has been written to the store, but is not committed yet.
type Change struct {
	Head metadata.Head
	// Garbage names the objects that nothing lists once Head is committed.
	Garbage []string
	// Token identifies the store that has the manifest.
	Token string
}

// Extend uploads the chunks that are due, and writes a manifest that adds them and drops the chunks below the head's
// start. The change is nil if there is nothing to do. Extend may return both a change and an error: the change then
// ends before the first chunk that failed.
func (s *Store) Extend(ctx context.Context, p Place, src Source) (*Change, error) {
	m, err := s.current(ctx, p)
	if err != nil {
		return nil, err
	}
	garbage, err := s.trim(ctx, p, m)
	if err != nil {
		return nil, err
	}
	w, cuts := writer{p.Head.Generation + 1, src.Epoch}, src.Log.Cuts()
	isDue := func(from model.Offset) bool {
		return src.CutsTail && from < src.UpTo || tiering.IsChunkDue(src.Log, from, src.UpTo, int64(s.cfg.ChunkBytes))
	}
	added, failed := s.uploadChunks(ctx, p, src, w, p.Head.End, isDue)
	if len(added)+len(garbage) == 0 {
		return nil, failed
	}
	change, err := s.writeManifest(ctx, p, src, w, m, added, cuts)
	if err != nil {
		return nil, err
	}
	if change.Garbage = garbage; p.Head.Manifest != "" {
		change.Garbage = append(garbage, p.Prefix+p.Head.Manifest)
	}
	return change, failed
}

// writeManifest writes m with the added chunks. cuts is the log's count of truncations from before the chunks were
// read. If the log has been truncated since, the chunks may be stale.
func (s *Store) writeManifest(
	ctx context.Context, p Place, src Source, w writer, m *manifest, added []*upload, cuts uint64,
) (*Change, error) {
	if src.Log.Cuts() != cuts {
		return nil, errors.New("the log was cut during an upload")
	}
	if len(m.Chunks) >= s.pageChunks() {
		page := sum(w.name(pages), m.Chunks)
		if err := s.putManifest(ctx, p.Prefix+page.Name, &manifest{Chunks: m.Chunks}); err != nil {
			return nil, err
		}
		m.Pages, m.Chunks = append(m.Pages, page), nil
	}
	m.Start, m.Fresh, m.Epochs = p.Head.Start, len(added), epochsFrom(m.Epochs, p.Head.Start)
	for _, u := range added {
		m.Chunks = append(m.Chunks, u.entry)
		m.Epoch = u.epoch
		m.Epochs = withEpochs(m.Epochs, u.epochs...)
	}
	if len(added) > 0 {
		if m.Producers = src.Producers(added[len(added)-1].entry.End); len(m.Producers) > producersBytesMax {
			m.Producers = nil
		}
	}
	change := &Change{Head: m.head(w.name(manifests), w.generation), Token: s.Token()}
	if err := s.putManifest(ctx, p.Prefix+change.Head.Manifest, m); err != nil {
		return nil, err
	}
	if err := s.confirm(ctx); err != nil {
		return nil, err
	}
	return change, nil
}

func (m *manifest) head(name string, generation uint64) metadata.Head {
	all := m.whole()
	return metadata.Head{
		Start: max(m.Start, all.Start), End: all.End, Epoch: m.Epoch, Bytes: all.Bytes, MaxTimestamp: all.MaxTimestamp,
		Generation: generation, Manifest: name,
	}
}

func (s *Store) putManifest(ctx context.Context, name string, m *manifest) error {
	b, err := m.encode()
	if err == nil {
		err = s.put(ctx, name, b)
	}
	if err == nil {
		s.indexes.put(key{name: name}, m, len(b))
	}
	return err
}

// trim takes the chunks below the head's start off its manifest, and returns the objects that the manifest no longer
// lists.
func (s *Store) trim(ctx context.Context, p Place, m *manifest) (garbage []string, err error) {
	drop := func(entries []entry) []entry {
		kept := after(entries, p.Head.Start)
		for _, e := range entries[:len(entries)-len(kept)] {
			garbage = append(garbage, p.Prefix+e.Name)
		}
		return kept
	}
	for i := 0; i < len(m.Pages) && m.Pages[i].Start < p.Head.Start; i++ {
		listed, err := s.chunksOf(ctx, p, m.Pages[i])
		if errors.Is(err, ErrDamaged) && m.Pages[i].End <= p.Head.Start {
			continue // A sweep finds its chunks.
		} else if err != nil {
			return nil, err
		}
		if kept := drop(listed); len(kept) > 0 {
			m.Pages[i] = sum(m.Pages[i].Name, kept)
		}
	}
	m.Pages, m.Chunks = drop(m.Pages), drop(m.Chunks)
	return garbage, nil
}

// upload is a chunk on its way.
type upload struct {
	entry  entry
	epoch  model.LeaderEpoch // of its last record
	epochs []epochStart
	err    error
}

// uploadChunks uploads the chunks that are due from an offset on, and returns the uploads before the first failure.
func (s *Store) uploadChunks(
	ctx context.Context, p Place, src Source, w writer, from model.Offset, isDue func(model.Offset) bool,
) ([]*upload, error) {
	var uploads []*upload
	var running sync.WaitGroup
	var hasFailed atomic.Bool
	for len(uploads) < chunksPerRound && !hasFailed.Load() && isDue(from) {
		end, _ := src.Log.SegmentEnd(from) // A chunk lies in one segment, and has that one's age.
		end = min(end, src.UpTo)
		read := func(room []byte, at model.Offset, maxBytes int) ([]byte, error) {
			return src.Log.ReadInto(room, at, maxBytes, end, true)
		}
		u, size := &upload{}, int64(s.roomFor(src.Log, from, end))
		if uploads = append(uploads, u); s.uploads.Acquire(ctx, size) != nil {
			u.err = ctx.Err()
			break
		}
		buf, isPooled := new([]byte), size >= int64(s.cfg.ChunkBytes) // A small chunk must not hold a large buffer.
		if isPooled {
			buf, _ = buffers.Get().(*[]byte)
		}
		if s.readChunk(src.Log, from, end, read, buf, u) != nil {
			s.uploads.Release(size)
			break
		}
		from, u.entry.Name = u.entry.End, w.name(chunks)
		running.Go(func() {
			defer s.uploads.Release(size)
			if u.err = s.putPaced(ctx, p.Prefix+u.entry.Name, *buf, src.Pace); u.err != nil {
				hasFailed.Store(true) // The store may still be reading the buffer.
			} else if isPooled {
				buffers.Put(buf)
			}
		})
	}
	running.Wait()
	for i, u := range uploads {
		if u.err != nil && (!plantHeadPastFailure || u.entry.Name == "" || i == len(uploads)-1) {
			return uploads[:i], u.err
		}
	}
	return uploads, nil
}

// roomFor is the buffer size for the chunk that begins at from: one and a half times the chunk's expected size.
func (s *Store) roomFor(log *segment.Log, from, end model.Offset) int {
	return s.expectedBytes(log, from, end) * 3 / 2
}

func (s *Store) expectedBytes(log *segment.Log, from, end model.Offset) int {
	return int(min(log.BytesBetween(from, end), int64(s.cfg.ChunkBytes)))
}

// blockReader gives the batches of a block. It may read them into room.
type blockReader func(room []byte, from model.Offset, maxBytes int) ([]byte, error)

// readChunk builds in buf the chunk that begins at from and ends no later than end.
func (s *Store) readChunk(
	log *segment.Log, from, end model.Offset, read blockReader, buf *[]byte, u *upload,
) (err error) {
	defer func() {
		if err != nil {
			u.err = fmt.Errorf("%w: %w", ErrLog, err)
		}
	}()
	blockBytes := s.cfg.ChunkBytes / blocksPerChunk
	c := newChunk(slices.Grow((*buf)[:0], s.roomFor(log, from, end)), from)
	for c.entry.End < end && len(c.data) < s.cfg.ChunkBytes {
		// The batches are read into the free space after the chunk's data, and need no copy unless the read began at an
		// earlier batch.
		batches, err := read(c.data[len(c.data):], c.entry.End, blockBytes)
		if err == nil && len(batches) == 0 {
			err = fmt.Errorf("no batch from offset %d on ends by %d", c.entry.End, end)
		}
		if err == nil {
			err = c.add(batches)
		}
		if err != nil {
			return err
		}
	}
	aborted, err := log.Aborted(from, c.entry.End)
	if err != nil {
		return err
	}
	if start := log.LogStart(); start > from { // Markers may be missing from the list.
		return fmt.Errorf("the records below offset %d were deleted meanwhile", start)
	}
	for _, a := range aborted {
		c.footer.aborted = append(c.footer.aborted, Aborted{a.Producer, a.First, a.Marker})
	}
	// Sync records before they are uploaded. Otherwise a power cut could leave them only in the store, and the
	// partition would have to wait for the store.
	if log.Durable() < c.entry.End {
		if err := log.Sync(); err != nil {
			return err
		}
	}
	c.entry.AtMs = -log.OriginAt(from).Age.Milliseconds()
	err = c.seal()
	*buf, u.entry, u.epoch, u.epochs = c.data, c.entry, c.lastEpoch, c.epochs
	return err
}

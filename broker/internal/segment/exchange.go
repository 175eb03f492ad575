package segment

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
	"github.com/ister-mq/ister/broker/internal/vfs"
)

// compactGroup makes one compacted segment of neighbours, and puts it in their place. A single
// one that would stay as it is is left alone.
func (c *compaction) compactGroup(group []source) error {
	open := maps.Clone(c.open)
	if len(group) == 1 {
		if changes, err := c.changes(group[0]); err != nil || !changes {
			return err
		}
	}
	c.open = open
	name := segmentName(group[0].base) + temporarySuffix
	w, err := c.write(name, group)
	if err != nil {
		if w != nil {
			w.file.Close()
		}
		_, _ = c.log.removeFile(name)
		return err
	}
	made := w.segment()
	if err := c.Own(func() error { return c.exchange(name, group, made) }); err != nil {
		w.file.Close()
		_, _ = c.log.removeFile(name)
		return err
	}
	for _, s := range group {
		c.report.Freed += s.size
	}
	c.report.Freed -= w.made.size
	return nil
}

// changes reports whether compaction would remove anything of a segment.
func (c *compaction) changes(s source) (bool, error) {
	found := false
	err := c.eachBatch(s, func(h record.Header, batch []byte) (bool, error) {
		if h.Gap() {
			return true, nil
		}
		out, err := c.reduce(h, batch)
		found = err == nil && len(out) != len(batch)
		return !found, err
	})
	return found, err
}

const (
	// compactedWriteBytes is how much is written to a compacted segment at a time.
	compactedWriteBytes = 1 << 20
	// compactedSyncBytes is how much of it waits for a sync. All at once would hold up the syncs that
	// producers wait for.
	compactedSyncBytes = 1 << 20
)

// writer makes a compacted segment file.
type writer struct {
	file vfs.File
	made *segment // its summary
	buf  []byte   // batches that end at made.size and are not written yet
	gap  struct { // offsets whose records are gone, not written yet
		first, last model.Offset
		epoch       model.LeaderEpoch
		open        bool
	}
	interval int
	unsynced int // bytes
}

// write puts what is left of a group into a new file, durably.
func (c *compaction) write(name string, group []source) (*writer, error) {
	l := c.log
	if _, err := l.removeFile(name); err != nil {
		return nil, err
	}
	f, err := l.cfg.FS.Create(l.path(name))
	if err != nil {
		return nil, fmt.Errorf("create compacted segment: %w", err)
	}
	first, last := group[0], group[len(group)-1]
	w := &writer{file: f, made: l.newSegment(first.base, f, l.now()), buf: c.writeBuf, interval: l.cfg.IndexIntervalBytes}
	defer func() { c.writeBuf = w.buf[:0] }()
	for _, s := range group {
		err := c.eachBatch(s, func(h record.Header, batch []byte) (bool, error) {
			out, err := c.reduce(h, batch)
			if err == nil {
				err = w.add(h, out)
			}
			if err == nil && len(w.buf) >= compactedWriteBytes {
				err = c.flush(w)
			}
			return err == nil, err
		})
		if err != nil {
			return w, err
		}
	}
	w.endGap()
	if err := c.flush(w); err != nil {
		return w, err
	}
	if w.made.next != last.next {
		return w, fmt.Errorf("compact %s: it would end at offset %d where %d is next",
			segmentName(first.base), w.made.next, last.next)
	}
	l.mu.Lock()
	w.made.appended, w.made.first, w.made.mark.First = last.last, first.first, first.mark.First
	l.mu.Unlock()
	return w, w.seal(c.identity)
}

// add takes one batch, or only its offsets when nothing is left of it.
func (w *writer) add(h record.Header, left []byte) error {
	if left != nil {
		w.endGap()
		h, _, err := record.Parse(left)
		if err != nil {
			return err
		}
		w.put(h, left)
		return nil
	}
	g := &w.gap
	if g.open && (g.epoch != h.LeaderEpoch || h.LastOffset()-g.first > record.GapMax) {
		w.endGap()
	}
	if !g.open {
		g.first, g.epoch, g.open = h.BaseOffset, h.LeaderEpoch, true
	}
	g.last = h.LastOffset()
	return nil
}

func (w *writer) endGap() {
	if g := &w.gap; g.open {
		b := record.NewGap(g.first, g.last, g.epoch)
		h, _, _ := record.Parse(b)
		w.put(h, b)
		g.open = false
	}
}

func (w *writer) put(h record.Header, batch []byte) {
	w.made.add(h, w.interval)
	w.made.end(markerOf(h, batch))
	w.buf = append(w.buf, batch...)
}

func (c *compaction) flush(w *writer) error {
	if err := c.Spend(len(w.buf)); err != nil {
		return err
	}
	if _, err := w.file.WriteAt(w.buf, w.made.size-int64(len(w.buf))); err != nil {
		return fmt.Errorf("write compacted segment: %w", err)
	}
	c.report.Written += int64(len(w.buf))
	w.unsynced += len(w.buf)
	w.buf = w.buf[:0]
	if w.unsynced < compactedSyncBytes {
		return nil
	}
	w.unsynced = 0
	return w.sync()
}

func (w *writer) sync() error {
	if err := w.file.Sync(); err != nil {
		return fmt.Errorf("sync compacted segment: %w", err)
	}
	return nil
}

// seal writes the header and makes the file durable. The marks say so, and where it ends: by
// them Open knows which segments it replaces.
func (w *writer) seal(id identity) error {
	s := w.made
	header := encodeHeader(s.base, id)
	header[compactedAt] = 1
	le.PutUint32(header[12:], headerSum(header))
	for range markSlots {
		s.mark = mark{s.size, s.next, s.mark.Serial + 1, s.mark.First}
		copy(header[s.mark.slot():], s.mark.encode())
	}
	if _, err := w.file.WriteAt(header, 0); err != nil {
		return fmt.Errorf("write compacted segment: %w", err)
	}
	return w.sync()
}

// segment describes the finished file.
func (w *writer) segment() *segment {
	s := w.made
	s.synced, s.syncedNext, s.secured, s.securedNext, s.named = s.size, s.next, s.size, s.next, true
	return s
}

// exchange puts a compacted segment in the place of those that it was made of, as the log's owner. Once
// the file has its second name, durably, Open ends what a crash leaves undone.
func (c *compaction) exchange(name string, group []source, made *segment) error {
	l := c.log
	return l.change(func() error {
		l.mu.Lock()
		i := slices.Index(l.segments, group[0].segment)
		isSame := i >= 0 && l.cuts == c.cuts && len(l.segments) > i+len(group)
		for k := 0; isSame && k < len(group); k++ {
			isSame = l.segments[i+k] == group[k].segment
		}
		// A deletion may have marked the first of them meanwhile, and the mark may be the only record of the log start.
		isSame = isSame && made.mark.First == group[0].mark.First
		l.mu.Unlock()
		if !isSame {
			return unchanged{errOvertaken}
		}
		if err := l.cfg.FS.Rename(l.path(name), l.path(exchangeName(made.base))); err != nil {
			return unchanged{fmt.Errorf("exchange %s: %w", segmentName(made.base), err)}
		}
		if err := l.syncDir(); err != nil {
			return err
		}
		bases := make([]model.Offset, len(group))
		for k, s := range group {
			bases[k] = s.base
		}
		if err := l.endExchange(bases); err != nil {
			return err
		}
		l.mu.Lock()
		var files []vfs.File
		for _, s := range l.segments[i : i+len(group)] {
			files = append(files, l.forget(s)...)
		}
		l.segments = slices.Replace(slices.Clone(l.segments), i, i+len(group), made)
		l.opened = append(l.opened, made)
		l.forgetPositions()
		c.generation++
		x := l.indexOf(made)
		l.mu.Unlock()
		closeAll(files)
		l.writeIndex(x)
		l.mu.Lock()
		surplus := l.evict()
		l.mu.Unlock()
		closeAll(surplus)
		return nil
	})
}

func exchangeName(base model.Offset) string {
	return fmt.Sprintf("%020d%s", int64(base), exchangeSuffix)
}

// endExchange removes the segments that a compacted one replaces, and gives it the name of the first
// of them.
func (l *Log) endExchange(replaced []model.Offset) error {
	for i := len(replaced) - 1; i >= 0; i-- {
		if _, err := l.removeFile(indexName(replaced[i])); err != nil {
			return err
		}
		if i == 0 {
			break // the rename replaces it
		}
		if _, err := l.removeFile(segmentName(replaced[i])); err != nil {
			return err
		}
	}
	if err := l.syncDir(); err != nil {
		return err
	}
	base := replaced[0]
	if err := l.cfg.FS.Rename(l.path(exchangeName(base)), l.path(segmentName(base))); err != nil {
		return fmt.Errorf("exchange %s: %w", segmentName(base), err)
	}
	return l.syncDir()
}

// finishExchanges ends what a crash interrupted.
func (r *recoverer) finishExchanges() error {
	l := r.log
	for _, base := range r.exchanges {
		name := exchangeName(base)
		b := make([]byte, segmentHeader)
		f, err := r.fs.Open(l.path(name))
		if err != nil {
			return fmt.Errorf("open compacted segment: %w", err)
		}
		n, err := f.ReadAt(b, 0)
		f.Close()
		if n < len(b) && !errors.Is(err, io.EOF) {
			return fmt.Errorf("read compacted segment: %w", err)
		}
		m := newestMark(b[:n])
		if m.Serial == 0 || m.Next <= base {
			return r.quarantine(name, 0, base, "it does not say which segments it replaces")
		}
		replaced := []model.Offset{base}
		for _, other := range r.bases {
			if other > base && other < m.Next {
				replaced = append(replaced, other)
			}
		}
		// The crash may have kept the index of a segment that is gone. It must not pass for proof of a loss.
		for _, other := range slices.Sorted(maps.Keys(r.indexes)) {
			if other > base && other < m.Next && !slices.Contains(replaced, other) {
				replaced = append(replaced, other)
			}
		}
		if err := l.endExchange(replaced); err != nil {
			return err
		}
		r.bases = slices.DeleteFunc(r.bases, func(other model.Offset) bool { return slices.Contains(replaced[1:], other) })
		if !slices.Contains(r.bases, base) {
			r.bases = append(r.bases, base)
			slices.Sort(r.bases)
		}
		for _, gone := range replaced {
			delete(r.indexes, gone)
		}
	}
	return nil
}

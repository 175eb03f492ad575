package segment

import (
	"errors"
	"fmt"
	"slices"
	"sort"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/vfs"
)

// removeFile unlinks a file of the log; a missing one is no error.
func (l *Log) removeFile(name string) (removed bool, err error) {
	if err := l.cfg.FS.Remove(l.path(name)); err != nil {
		if vfs.IsNotExist(err) {
			return false, nil
		}
		return false, fmt.Errorf("remove %s: %w", name, err)
	}
	return true, nil
}

func (l *Log) syncDir() error {
	if err := l.cfg.FS.SyncDir(l.cfg.Dir); err != nil {
		return fmt.Errorf("sync log directory: %w", err)
	}
	return nil
}

// removeSegment unlinks a segment and its index, durably. The index goes first: it
// must never vouch for a segment that has been cut.
func (l *Log) removeSegment(base model.Offset) error {
	if err := l.removeIndex(base); err != nil {
		return err
	}
	if _, err := l.removeFile(segmentName(base)); err != nil {
		return err
	}
	return l.syncDir()
}

func (l *Log) removeIndex(base model.Offset) error {
	removed, err := l.removeFile(indexName(base))
	if err != nil || !removed {
		return err
	}
	return l.syncDir()
}

// removeSnapshotsAfter unlinks, durably, the producer snapshots of beyond end, and
// returns the others.
func (l *Log) removeSnapshotsAfter(ascending []model.Offset, end model.Offset) ([]model.Offset, error) {
	n := sort.Search(len(ascending), func(i int) bool { return ascending[i] > end })
	if n == len(ascending) {
		return ascending, nil
	}
	for _, off := range ascending[n:] {
		if _, err := l.removeFile(producersName(off)); err != nil {
			return ascending, err
		}
	}
	return ascending[:n], l.syncDir()
}

func (l *Log) snapshots() ([]model.Offset, error) {
	names, err := l.cfg.FS.List(l.cfg.Dir)
	if err != nil {
		return nil, fmt.Errorf("list log: %w", err)
	}
	var out []model.Offset
	for _, name := range names {
		if off, ok := offsetOf(name, producersSuffix); ok {
			out = append(out, off)
		}
	}
	return out, nil
}

// unchanged is a fault that came before anything was changed: the log goes on.
type unchanged struct{ error }

func (u unchanged) Unwrap() error { return u.error }

// change runs a mutation that cuts bytes, alone with respect to syncs. A failure
// half way leaves a log whose memory and disk may disagree, so it poisons, unless
// it is unchanged.
func (l *Log) change(run func() error) error {
	l.syncing.Lock()
	defer l.syncing.Unlock()
	l.mu.Lock()
	err := l.usable()
	l.mu.Unlock()
	if err != nil {
		return err
	}
	if err = run(); err == nil || errors.As(err, new(unchanged)) {
		l.watchRest()
		return err
	}
	return l.poison(err)
}

// Cuts counts the truncations and resets since the log was opened. It may run at any time.
func (l *Log) Cuts() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.cuts
}

// ErrBelowStart reports a truncation to before the log start; ResetTo is for that.
var ErrBelowStart = errors.New("segment: the offset is below the log start")

// TruncateTo drops the records at and after off, the leader epochs that begin there
// (also those without data: KAFKA-10706), and the producer state they made. An off
// inside a batch drops that batch. It is durable when it returns. An off at the log
// end only drops epochs; beyond it there is nothing to do.
func (l *Log) TruncateTo(off model.Offset) error {
	l.mu.Lock()
	start, end := l.start, l.end
	if off >= end {
		defer l.mu.Unlock()
		if err := l.usable(); err != nil {
			return err
		}
		l.epochs = l.epochs.truncateTo(off)
		return nil
	}
	l.mu.Unlock()
	if off < start {
		return fmt.Errorf("truncate to offset %d, log start %d: %w", off, start, ErrBelowStart)
	}
	return l.change(func() error { return l.truncate(off) })
}

// truncate does the work of TruncateTo; l.syncing is held. The order matters, since
// a crash may come between any two steps: nothing may vouch for bytes that are
// about to go, and no gap may ever stand between two segments.
func (l *Log) truncate(off model.Offset) error {
	i := sort.Search(len(l.segments), func(i int) bool { return l.segments[i].next > off })
	s := l.segments[i]
	h, err := l.acquire(s)
	if err != nil {
		return err
	}
	defer l.release(h)
	cut, err := l.cutPoint(s, h.file, off)
	if err != nil {
		return err
	}
	if cut.next < l.start {
		// The checkpoint below may find no room. Then the log stays as it is, and must not
		// need what the journal is about to forget.
		if err := l.syncLocked(); err != nil {
			return err
		}
		cut.mark = s.mark
	}
	// The snapshots beyond the cut are about to go, and may be the only ones that are left.
	if err := l.restoreProducers(min(l.start, cut.next)); err != nil {
		return err
	}
	if err := l.cutJournal(cut.next); err != nil {
		return err
	}
	if cut.next < l.start {
		// The batch that goes holds the log start. The start follows the end, so
		// that the batch can be fetched again.
		if err := l.writeCheckpoint(checkpoint{Start: cut.next}); err != nil {
			return err
		}
	}
	if err := l.soil(cut.next); err != nil {
		return err
	}
	if err := l.syncBefore(i); err != nil {
		return err
	}
	for k := len(l.segments) - 1; k > i; k-- {
		if err := l.removeSegment(l.segments[k].base); err != nil {
			return err
		}
	}
	if err := l.removeIndex(s.base); err != nil {
		return err
	}
	if s.mark.Serial > 0 && s.mark.Position > cut.size {
		lower := mark{cut.size, cut.next, s.mark.Serial + 1, s.mark.First}
		if _, err := h.file.WriteAt(lower.encode(), lower.slot()); err != nil {
			return fmt.Errorf("lower mark of %s: %w", segmentName(s.base), err)
		}
		if err := h.file.Sync(); err != nil {
			return fmt.Errorf("sync %s: %w", segmentName(s.base), err)
		}
		cut.mark = lower
	}
	snapshots, err := l.snapshots()
	if err != nil {
		return err
	}
	if snapshots, err = l.removeSnapshotsAfter(snapshots, cut.next); err != nil {
		return err
	}
	if err := h.file.Truncate(cut.size); err != nil {
		return fmt.Errorf("truncate %s: %w", segmentName(s.base), err)
	}
	if err := h.file.Sync(); err != nil {
		return fmt.Errorf("sync %s: %w", segmentName(s.base), err)
	}
	if !s.named {
		// It was never synced before, so its name may not be durable either.
		if err := l.syncDir(); err != nil {
			return err
		}
	}
	if l.producers.last >= cut.next {
		// A marker may go, and which transaction that opens again is known only once the producers are rebuilt. Readers
		// do not wait for that. Until then all is open to them, or they would take aborted records for committed ones.
		l.firstOpen.Store(0)
	}
	l.publishCut(i, cut)
	return l.rollBackProducers(snapshots)
}

// syncBefore syncs the segments before segment i. That one is about to be synced
// shortened, and no segment may be durable before an earlier one is.
func (l *Log) syncBefore(i int) error {
	l.mu.Lock()
	dirty := l.dirtyLocked(i)
	l.mu.Unlock()
	for k := range dirty {
		if err := l.syncSegment(&dirty[k]); err != nil {
			return err
		}
	}
	return nil
}

// cutPoint summarizes what stays of a segment when the batch that holds off goes.
func (l *Log) cutPoint(s *segment, f vfs.File, off model.Offset) (segment, error) {
	kept := segment{base: s.base, next: s.base, size: segmentHeader, maxTimestamp: noTimestamp, mark: s.mark, abortedFrom: noAborted}
	for _, a := range s.aborted {
		if a.Marker < off {
			kept.abort(a)
		}
	}
	// Begin at the last index entry at or before off: what it says of the batches
	// before it saves reading them.
	n := sort.Search(len(s.entries), func(k int) bool { return s.base+model.Offset(s.entries[k].Relative) > off })
	if n > 0 {
		e := s.entries[n-1]
		kept.entries = append([]indexEntry{}, s.entries[:n-1]...)
		kept.size, kept.next, kept.maxTimestamp = int64(e.Position), s.base+model.Offset(e.Relative), e.MaxBefore
	}
	// Each batch is verified: a damaged offset or count would move the cut, and committed records would go.
	for sc := newScanner(f, kept.size, s.size); kept.next < off; {
		h, _, err := sc.expect(s.base, kept.next, true)
		if err == errScanEnd || err == nil && h.LastOffset() >= off {
			return kept, nil
		}
		if err != nil {
			return kept, err
		}
		kept.add(h, l.cfg.IndexIntervalBytes)
	}
	return kept, nil
}

// publishCut makes the shortened segment the active one.
func (l *Log) publishCut(i int, cut segment) {
	l.mu.Lock()
	s := l.segments[i]
	var files []vfs.File
	for _, gone := range l.segments[i+1:] {
		files = append(files, l.forget(gone)...)
	}
	l.segments = l.segments[:i+1]
	for k, o := range l.opened {
		if o == s {
			l.opened = append(l.opened[:k], l.opened[k+1:]...)
			break
		}
	}
	s.next, s.size, s.maxTimestamp, s.entries, s.mark = cut.next, cut.size, cut.maxTimestamp, cut.entries, cut.mark
	s.aborted, s.abortedFrom = cut.aborted, cut.abortedFrom
	s.synced, s.syncedNext, s.named, s.indexed = s.size, s.next, true, 0
	s.secured, s.securedNext, s.trickled = s.size, s.next, 0
	l.end = s.next
	l.start, l.durable = min(l.start, l.end), l.end // everything left was synced
	l.epochs = l.epochs.truncateTo(l.end)
	l.ended = slices.DeleteFunc(l.ended, func(t endedTransaction) bool { return t.marker >= l.end })
	l.cuts++
	l.forgetPositions()
	l.mu.Unlock()
	closeAll(files)
}

// forgetPositions drops what readers were remembered by; l.mu is held.
func (l *Log) forgetPositions() {
	l.generation++
	l.recent = [recentBatches]position{}
	l.hint = position{}
}

// rollBackProducers rebuilds the producer state as of the new end, if a batch of it
// is gone.
func (l *Log) rollBackProducers(snapshots []model.Offset) error {
	if l.producers.last < l.end {
		return nil
	}
	from, state, err := l.newestSnapshot(snapshots, l.end)
	if err != nil {
		return err
	}
	if l.start == 0 && state == nil {
		state = newProducers()
	} else if state == nil || from < l.start {
		// The disk had no room for the snapshot at the start, or the log lacks producers. Memory has what there is.
		from = l.start
		if state, err = decodeProducers(producersName(from), from, l.producers.encode(from)); err != nil {
			return err
		}
	}
	l.producers = state
	if err := l.replayProducers(from); err != nil {
		return err
	}
	l.noteOpen()
	return nil
}

// DeleteTo moves the log start up to off, which retention or a user decided, and
// unlinks the segments that lie wholly below. What their batches say of idempotent
// producers stays. off is clipped to the log end; one at
// or below the log start changes nothing. The new start is durable before anything
// is unlinked.
//
// On a disk without room for a new checkpoint it still frees the segments that lie
// wholly below. When off lies inside a segment, the start then stays at the beginning
// of that one, and the error says that there is no space.
func (l *Log) DeleteTo(off model.Offset) error {
	l.mu.Lock()
	isEmptied := off >= l.end && l.end > l.start && l.active().size > segmentHeader && l.usable() == nil
	l.mu.Unlock()
	if isEmptied { // The active segment can be unlinked only once another one follows it.
		if err := l.roll(); err != nil && !vfs.IsNoSpace(err) && !vfs.IsTooManyFiles(err) {
			return err
		}
	}
	l.mu.Lock()
	off = min(off, l.end)
	unneeded, settled := off <= l.start, l.settled()
	kept := l.segments[l.below(off)]
	fixed := kept.synced >= segmentHeader && kept.named
	l.mu.Unlock()
	if unneeded {
		return nil
	}
	if off > settled || !fixed {
		// A start beyond what the segments hold would look like lost data after a
		// crash. And without the header of the first segment the log's identity would
		// be lost, by which the journal gives it back its records.
		if err := l.Sync(); err != nil {
			return err
		}
	}
	return l.change(func() error {
		l.mu.Lock()
		history, n := l.epochs.deleteTo(off), l.below(off)
		l.mu.Unlock()
		if err := l.keepProducers(off); err != nil {
			return err
		}
		full := l.writeCheckpoint(checkpoint{Start: off, Epochs: history})
		if vfs.IsNoSpace(full) && n > 0 {
			base, err := l.markFirst(n)
			if err == nil {
				err = l.dropSegments(n, base)
			}
			if err == nil {
				err = l.restoreProducers(off) // There may be room for it now.
			}
			if err != nil || off == base {
				return err
			}
			n, full = 0, l.writeCheckpoint(checkpoint{Start: off, Epochs: history})
		}
		if full != nil {
			return full
		}
		if err := l.repeatStart(n); err != nil {
			return err
		}
		return l.dropSegments(n, off)
	})
}

// repeatStart marks segment n as the first, after the checkpoint has said so. Should the checkpoint be lost, the log
// can then still be told from one that has lost its oldest segments.
func (l *Log) repeatStart(n int) error {
	l.mu.Lock()
	isNeeded := l.segments[n].base > 0 && !l.segments[n].mark.First
	l.mu.Unlock()
	if !isNeeded {
		return nil
	}
	if _, err := l.markFirst(n); err != nil && !errors.As(err, new(unchanged)) {
		return err
	}
	return nil
}

// below counts the segments that lie wholly below off, without the last; l.mu is
// held.
func (l *Log) below(off model.Offset) int {
	n := 0
	for n+1 < len(l.segments) && l.segments[n].next <= off {
		n++
	}
	return n
}

// markFirst notes in the header of segment n, durably, that the log begins there. It
// takes no room on the disk.
func (l *Log) markFirst(n int) (base model.Offset, err error) {
	l.mu.Lock()
	s := l.segments[n]
	m := mark{max(s.synced, segmentHeader), max(s.syncedNext, s.base), s.mark.Serial + 1, true}
	l.mu.Unlock()
	h, err := l.acquire(s)
	if vfs.IsTooManyFiles(err) {
		return 0, unchanged{err}
	}
	if err != nil {
		return 0, err
	}
	defer l.release(h)
	if _, err := h.file.WriteAt(m.encode(), m.slot()); err != nil {
		err = fmt.Errorf("mark %s as the first: %w", segmentName(s.base), err)
		if vfs.IsNoSpace(err) { // of a file system that never writes in place
			return 0, unchanged{err}
		}
		return 0, err
	}
	if err := h.file.Sync(); err != nil {
		return 0, fmt.Errorf("sync %s: %w", segmentName(s.base), err)
	}
	l.mu.Lock()
	s.mark = m
	l.mu.Unlock()
	return s.base, nil
}

// dropSegments publishes the new log start and unlinks the first n segments.
func (l *Log) dropSegments(n int, start model.Offset) error {
	l.mu.Lock()
	l.start, l.epochs = start, l.epochs.deleteTo(start)
	l.generation++
	var files []vfs.File
	var gone []model.Offset
	for _, s := range l.segments[:n] {
		gone = append(gone, s.base)
		files = append(files, l.forget(s)...)
	}
	l.segments = append([]*segment{}, l.segments[n:]...)
	l.mu.Unlock()
	closeAll(files)
	l.removeReplacedSnapshots(start)
	return l.removeBelowStart(gone)
}

// removeBelowStart unlinks segments that lie below a log start which is durable. Recovery ignores them, so a crash may
// leave any subset, and they share two syncs.
func (l *Log) removeBelowStart(bases []model.Offset) error {
	if len(bases) == 0 {
		return nil
	}
	// The indexes go first, since an index without its segment is the sign of a lost file.
	for _, nameOf := range []func(model.Offset) string{indexName, segmentName} {
		for _, base := range bases {
			if _, err := l.removeFile(nameOf(base)); err != nil {
				return err
			}
		}
		if err := l.syncDir(); err != nil {
			return err
		}
	}
	return nil
}

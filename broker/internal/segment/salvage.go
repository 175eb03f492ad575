package segment

import (
	"errors"
	"fmt"
	"slices"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
	"github.com/ister-mq/ister/broker/internal/vfs"
)

// Salvage turns the remains into a log that Open accepts. It is for a loss that a person has accepted, or for a loss
// that lies wholly below floor. The records below floor are known to be deleted or kept elsewhere.
//
// Holes above floor become empty batches, as after compaction, so they do not move the log start. No segment file is
// deleted: a file that cannot stay gets the suffix ".kept-<n>". After a crash, call Inspect and Salvage again.
func (m *Remains) Salvage(floor model.Offset) error {
	err := m.salvage(floor)
	if !errors.Is(err, errHiddenDamage) {
		return err
	}
	// The damaged batch may be a marker, and the outcomes of transactions are right only if every hole is known.
	thorough, err := inspect(m.log.cfg, m.refused, m.newest, false)
	if err != nil {
		return err
	}
	*m = *thorough
	return m.salvage(floor)
}

// errHiddenDamage is for a damaged batch in a segment that Inspect took for sound.
var errHiddenDamage = errors.New("a segment that seemed sound is damaged")

func (m *Remains) salvage(floor model.Offset) error {
	l := m.log
	if err := (&recoverer{log: l, fs: l.cfg.FS}).directory(); err != nil {
		return err
	}
	if l.identity == 0 {
		l.identity = newIdentity()
	}
	for _, name := range m.strays {
		if err := l.keepAside(name); err != nil {
			return err
		}
	}
	// A hole below floor is not filled, since readers would be shown the empty batch instead of the records that are
	// kept elsewhere.
	start := m.Start
	for _, hole := range m.Holes {
		if hole.From < floor {
			start = min(hole.To, floor)
		}
	}
	var err error
	if m.outcomes, err = m.lostOutcomes(start); err != nil {
		return err
	}
	if start > m.Start {
		if err := m.moveStart(start); err != nil {
			return err
		}
	}
	if err := m.mendFiles(start); err != nil {
		return err
	}
	if err := l.writeCheckpoint(checkpoint{Start: start}); err != nil {
		return err
	}
	if _, err := l.removeFile(damagedName); err != nil {
		return err
	}
	return l.syncDir()
}

// moveStart records a later log start. It comes before any file is rewritten, since a rewritten file looks sound: after
// a crash, the log would keep its old start and show readers the empty batches.
func (m *Remains) moveStart(start model.Offset) error {
	l := m.log
	// Open would delete the files below a recorded start.
	for ; len(m.files) > 0 && m.files[0].base < start && m.files[0].next <= start; m.files = m.files[1:] {
		if _, err := setAside(l.cfg.FS, l.path(segmentName(m.files[0].base)), keptMark); err != nil {
			return err
		}
	}
	return l.writeCheckpoint(checkpoint{Start: start})
}

// mendFiles leaves sound segment files for all offsets from start to End.
//
// A salvage that is repeated after a crash must come to the same outcomes, so the evidence for each is removed last:
//
//   - A hole is filled only after the batches that it condemns are dropped.
//   - A damaged segment loses its index only after its holes have their markers.
func (m *Remains) mendFiles(start model.Offset) error {
	l := m.log
	var unsound []remnant
	next, isEnded := start, false
	for _, file := range m.files {
		isNeeded := file.next > max(file.base, start) || file.isSound && file.base == m.End
		if !isNeeded {
			if _, err := setAside(l.cfg.FS, l.path(segmentName(file.base)), keptMark); err != nil {
				return err
			}
			continue
		}
		if err := m.fill(Hole{next, file.base}, file.before, file.first); err != nil {
			return err
		}
		dropsBatches := m.outcomes.dropsFrom(file)
		if dropsBatches {
			if err := m.rewrite(file); err != nil {
				return err
			}
		} else if !file.isSound {
			unsound = append(unsound, file)
		}
		next, isEnded = file.next, file.isSound && !dropsBatches && file.next == m.End
	}
	if err := m.fill(Hole{next, m.End}, m.LastEpoch, model.NoEpoch); err != nil {
		return err
	}
	for _, file := range unsound {
		if err := m.rewrite(file); err != nil {
			return err
		}
	}
	if err := l.removeOrphans(); err != nil || isEnded { // first, since the new segment may get the name of one
		return err
	}
	s, err := l.createSegment(m.End)
	if err != nil {
		return err
	}
	return errors.Join(l.fixSegment(s), s.handle.file.Close())
}

// fill writes segments of empty batches for a hole. They get the leader epoch of the batch before the hole, or else of
// the batch after it.
func (m *Remains) fill(hole Hole, before, after model.LeaderEpoch) error {
	epoch := before
	if epoch == model.NoEpoch {
		epoch = after
	}
	if epoch == model.NoEpoch {
		epoch = max(m.newest-1, 0) // The newest epoch is the one that this log is about to lead.
	}
	for from := hole.From; from < hole.To; from += record.GapMax {
		part := Hole{from, min(hole.To, from+record.GapMax)}
		err := m.replace(from, func(put func([]byte) error) error { return m.putHole(part, epoch, put) })
		if err != nil {
			return err
		}
	}
	return nil
}

// rewrite replaces a segment file by a file that has only its sound batches, with empty batches in the gaps.
func (m *Remains) rewrite(file remnant) error {
	return m.replace(file.base, func(put func([]byte) error) error {
		next := file.base
		return m.readSound(file, func(h record.Header, batch []byte) error {
			if err := m.putHole(Hole{next, h.BaseOffset}, h.LeaderEpoch, put); err != nil {
				return err
			}
			next = h.NextOffset()
			if m.outcomes.drops(h) {
				batch = record.NewGap(h.BaseOffset, h.LastOffset(), h.LeaderEpoch)
			}
			return put(batch)
		})
	})
}

// readSound calls do with each trustworthy batch of a segment file.
func (m *Remains) readSound(file remnant, do func(record.Header, []byte) error) error {
	f, err := m.log.cfg.FS.Open(m.log.path(segmentName(file.base)))
	if err != nil {
		return fmt.Errorf("open segment: %w", err)
	}
	defer func() { _ = f.Close() }() // It is only read.
	size, err := f.Size()
	if err != nil {
		return fmt.Errorf("open segment: %w", err)
	}
	isSound, err := m.eachSound(file, f, size, do)
	if err == nil && file.isSound && !isSound {
		return fmt.Errorf("%s: %w", segmentName(file.base), errHiddenDamage)
	}
	return err
}

// putHole puts the batches that stand for a hole: its markers, and empty batches around them.
func (m *Remains) putHole(hole Hole, epoch model.LeaderEpoch, put func([]byte) error) error {
	for next := hole.From; next < hole.To; {
		var batch []byte
		end := hole.To
		if lost, ok := m.outcomes.markers[next]; ok {
			// Like the empty batches it has no timestamp, so that it changes neither retention nor a search by time.
			batch, end = record.BuildMarker(lost, -1).Bytes(), next+1
			record.Stamp(batch, next, epoch)
		} else {
			for at := range m.outcomes.markers {
				if at > next {
					end = min(end, at)
				}
			}
			batch = record.NewGap(next, end-1, epoch)
		}
		if err := put(batch); err != nil {
			return err
		}
		next = end
	}
	return nil
}

// replace writes a segment of the batches that write puts. The segment replaces an existing file in the same way as a
// compacted segment does, so Open can finish the replacement after a crash.
func (m *Remains) replace(base model.Offset, write func(put func(batch []byte) error) error) error {
	l := m.log
	temporary := segmentName(base) + temporarySuffix
	f, err := l.cfg.FS.Create(l.path(temporary))
	if err != nil {
		return fmt.Errorf("create salvaged segment: %w", err)
	}
	w := writer{file: f, made: l.newSegment(base, f, l.now())}
	err = write(func(batch []byte) error {
		h, _, err := record.Parse(batch)
		if err != nil {
			return err
		}
		_, err = f.WriteAt(batch, w.made.size)
		w.made.add(h, l.cfg.IndexIntervalBytes)
		return err
	})
	if err == nil {
		err = w.seal(l.identity)
	}
	if err = errors.Join(err, f.Close()); err == nil {
		err = l.cfg.FS.Rename(l.path(temporary), l.path(exchangeName(base)))
	}
	if err != nil {
		_, _ = l.removeFile(temporary) // It would take up room on a full disk.
		return fmt.Errorf("write salvaged segment: %w", err)
	}
	if err := l.syncDir(); err != nil {
		return err
	}
	if err := l.keepAside(segmentName(base)); err != nil {
		return err
	}
	return l.endExchange([]model.Offset{base})
}

// keepAside durably renames a file to a name that nothing reads or removes. A missing file is no error.
func (l *Log) keepAside(name string) error {
	if base, isSegment := offsetOf(name, segmentSuffix); isSegment {
		if err := l.removeIndex(base); err != nil {
			return err
		}
	}
	if _, err := setAside(l.cfg.FS, l.path(name), keptMark); err != nil && !vfs.IsNotExist(err) {
		return err
	}
	return nil
}

// removeOrphans unlinks the index files whose segments are gone, since every later Open would take them as proof of a
// loss.
func (l *Log) removeOrphans() error {
	names, err := l.cfg.FS.List(l.cfg.Dir)
	if err != nil {
		return fmt.Errorf("list log: %w", err)
	}
	for _, name := range names {
		base, isIndex := offsetOf(name, indexSuffix)
		if !isIndex || slices.Contains(names, segmentName(base)) {
			continue
		}
		if _, err := l.removeFile(name); err != nil {
			return err
		}
	}
	return l.syncDir()
}

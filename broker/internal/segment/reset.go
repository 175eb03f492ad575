package segment

import (
	"fmt"
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
	"github.com/ister-mq/ister/broker/internal/vfs"
)

// ResetTo drops everything and begins an empty log at off, durably: for a follower
// whose end lies below its leader's log start. The state is what ProducersBefore(off)
// gave at the leader: the batches that it comes from are deleted there, so no copy could
// learn it from the log. An empty one is no state.
func (l *Log) ResetTo(off model.Offset, state []byte) error { return l.ResetToCopy(off, state, 0) }

// ResetToCopy is ResetTo for a state whose producers have been idle for a time, as ProducersIdle gave it.
func (l *Log) ResetToCopy(off model.Offset, state []byte, idle time.Duration) error {
	if off < 0 {
		return fmt.Errorf("reset to offset %d: offsets begin at 0", off)
	}
	known, err := l.decodeCopiedProducers(off, state, idle)
	if err != nil {
		return err
	}
	if len(state) == 0 {
		state = nil
	} else {
		state = known.encode(off)
	}
	return l.change(func() error { return l.reset(off, state, known) })
}

// reset does the work of ResetTo; l.syncing is held. Until the checkpoint says that all
// is void, the log is as it was: a snapshot beyond its end counts for nothing.
func (l *Log) reset(off model.Offset, state []byte, known *producers) error {
	// Should a crash interrupt what follows, Open finds the flag and ends it.
	flagged := checkpoint{Start: off, Reset: true, Producers: state != nil}
	begin := func() error {
		if state != nil {
			if err := l.writeSnapshot(off, state); err != nil {
				return err
			}
		}
		return l.writeCheckpoint(flagged)
	}
	err := begin()
	if vfs.IsNoSpace(err) {
		// All that can be derived goes anyway, and what it leaves may be room enough.
		if err := l.removeWith("", indexSuffix, producersSuffix); err != nil {
			return err
		}
		err = begin()
	}
	if err != nil {
		return err
	}
	if err := l.removeFiles(flagged); err != nil {
		return err
	}
	old := l.identity
	l.identity = newIdentity() // voids what the journal holds
	s, err := l.createSegment(off)
	if err != nil {
		return err
	}
	if err := l.fixFirst(s); err != nil {
		return err
	}
	if state == nil && off > 0 {
		// The empty snapshot comes only now, so that a full disk does not keep the old files from being removed.
		if err := l.writeSnapshot(off, known.encode(off)); err != nil && !vfs.IsNoSpace(err) {
			return err
		}
	}
	if err := l.endReset(off); err != nil {
		return err
	}
	l.mu.Lock()
	var files []vfs.File
	for _, gone := range l.segments {
		files = append(files, l.forget(gone)...)
	}
	l.segments = []*segment{s}
	l.start, l.end, l.durable, l.epochs, l.clean, l.everywhere = off, off, off, nil, cleanState{}, 0
	l.swept, l.inherited = 0, nil
	l.ended = nil
	l.cuts++
	l.forgetPositions()
	l.mu.Unlock()
	closeAll(files)
	l.producers = known
	l.lacksProducers.Store(false)
	l.noteOpen()
	l.forgetJournal(old)
	return nil
}

// removeFiles unlinks, durably, every file of the log that a reset makes void.
func (l *Log) removeFiles(reset checkpoint) error {
	kept := ""
	if reset.Producers {
		kept = producersName(reset.Start)
	}
	return l.removeWith(kept, segmentSuffix, indexSuffix, producersSuffix, cleanSuffix, exchangeSuffix)
}

func (l *Log) removeWith(kept string, suffixes ...string) error {
	names, err := l.cfg.FS.List(l.cfg.Dir)
	if err != nil {
		return fmt.Errorf("list log: %w", err)
	}
	for _, name := range names {
		ours := false
		for _, suffix := range suffixes {
			if _, ok := offsetOf(name, suffix); ok {
				ours = name != kept
			}
		}
		if !ours {
			continue
		}
		if _, err := l.removeFile(name); err != nil {
			return err
		}
	}
	return l.syncDir()
}

// align makes the first batch of a leader begin at the log end where it begins before and ends
// behind it. That may be a gap: the leader has removed records there, some of which this copy
// holds. Or the log is empty, and the log start that it took over from its leader lies inside a
// batch; then the start moves back to the beginning of that one.
func (l *Log) align(batches []byte) ([]byte, error) {
	h, _, err := record.Parse(batches)
	if err != nil {
		return batches, nil // the append finds out
	}
	l.mu.Lock()
	end, isEmpty := l.end, l.start == l.end
	l.mu.Unlock()
	if h.BaseOffset >= end || h.LastOffset() < end {
		return batches, nil
	}
	if h.Gap() {
		if _, err := record.Check(batches); err != nil {
			return batches, nil
		}
		return record.CutGap(batches, end), nil
	}
	if !isEmpty {
		return batches, nil
	}
	return batches, l.ResetToCopy(h.BaseOffset, l.ProducersBefore(h.BaseOffset), l.ProducersIdle(h.BaseOffset))
}

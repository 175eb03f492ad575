package segment

import (
	"errors"
	"fmt"
	"path"
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/broker/internal/vfs"
)

// Once batches are deleted, the state of their producers is only in the snapshots. So a log that starts after offset 0
// keeps a snapshot at its start, even an empty snapshot. A log with no valid snapshot at or after its start has lost
// that state. It writes no snapshot until the loss is resolved, since the next Open would take the new snapshot as
// complete.
//
// Earlier releases did not write empty snapshots. Their logs nearly always have a later snapshot, and resolving a false
// alarm costs little.

// LacksProducers reports whether the log has lost the producer state of its deleted batches, and would therefore append
// their retries as new batches. It stays true, even across restarts, until TakeProducers, DoWithoutProducers or
// ResetTo. It may run at any time.
func (l *Log) LacksProducers() bool { return l.lacksProducers.Load() }

// TakeProducers replaces the lost producer state, and so ends LacksProducers. state and idle are what another replica's
// ProducersBefore and ProducersIdle return for this log's start. It reads the whole log. Only the log's owner may call
// it.
func (l *Log) TakeProducers(state []byte, idle time.Duration) error {
	start := l.LogStart()
	known, err := l.decodeCopiedProducers(start, state, idle)
	if err != nil {
		return err
	}
	return l.change(func() error {
		if err := l.writeSnapshot(start, known.encode(start)); err != nil {
			return err
		}
		l.producers = known
		if err := l.replayProducers(start); err != nil {
			return err
		}
		l.noteOpen()
		l.lacksProducers.Store(false)
		return nil
	})
}

// DoWithoutProducers accepts the loss, and so ends LacksProducers. The log then knows only the producers of the batches
// that it still has. Only the log's owner may call it.
func (l *Log) DoWithoutProducers() error {
	return l.change(func() error {
		l.lacksProducers.Store(false)
		return l.keepProducers(l.LogStart())
	})
}

// MissesStartSnapshot reports whether the snapshot at the log start was removed, or did not fit on the disk, while the
// log still has its content in memory. It may run at any time, but may be wrong while the log start changes.
func (l *Log) MissesStartSnapshot() bool {
	start := l.LogStart()
	if start == 0 || l.LacksProducers() {
		return false
	}
	_, err := l.cfg.FS.Stat(l.path(producersName(start)))
	return vfs.IsNotExist(err)
}

// RestoreStartSnapshot writes the snapshot at the log start again. For the log's owner only.
func (l *Log) RestoreStartSnapshot() error {
	return l.change(func() error { return l.restoreProducers(l.LogStart()) })
}

// decodeCopiedProducers reads another replica's producer state at an offset, and converts its times to this log's
// clock. An empty state has no producers.
func (l *Log) decodeCopiedProducers(off model.Offset, state []byte, idle time.Duration) (*producers, error) {
	if len(state) == 0 {
		return newProducers(), nil
	}
	known, err := decodeProducers("producer state of the leader", off, state)
	if errors.As(err, new(damaged)) {
		return nil, refusal.New(refusal.CorruptBatch, path.Base(l.cfg.Dir), err.Error(), "fetch it again")
	}
	if err != nil {
		return nil, fmt.Errorf("read the producer state at offset %d: %w", off, err)
	}
	known.seenUntil(l.now().Add(-idle))
	return known, nil
}

// keepProducers durably writes the producer state of the batches before start. Later snapshots may be lost in a crash.
// A full disk is not an error, since it must not keep records from being deleted.
func (l *Log) keepProducers(start model.Offset) error {
	if start == 0 || l.LacksProducers() {
		return nil
	}
	if err := l.writeSnapshot(start, l.producers.encode(start)); !vfs.IsNoSpace(err) {
		return err
	}
	return nil
}

// restoreProducers calls keepProducers unless a valid snapshot exists at start.
func (l *Log) restoreProducers(start model.Offset) error {
	if start == 0 || l.hasSnapshot(start) {
		return nil
	}
	return l.keepProducers(start)
}

func (l *Log) hasSnapshot(at model.Offset) bool {
	_, state, _ := l.newestSnapshot([]model.Offset{at}, at) // One that cannot be read is written again.
	return state != nil
}

// removeReplacedSnapshots keeps, of the snapshots up to a durable log start, only the newest. That is the one at the
// start, unless the disk had no room for it. What an error or a crash leaves goes with the next deletion.
func (l *Log) removeReplacedSnapshots(start model.Offset) {
	ascending, err := l.snapshots()
	if err != nil {
		return
	}
	for ; len(ascending) > 1 && ascending[1] <= start; ascending = ascending[1:] {
		_, _ = l.removeFile(producersName(ascending[0]))
	}
}

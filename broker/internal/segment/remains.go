package segment

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"slices"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
	"github.com/ister-mq/ister/broker/internal/vfs"
)

// Hole is a range of offsets [From, To) that a log should have, but for which it has no readable batch.
type Hole struct{ From, To model.Offset }

// Remains is what can still be read of a log that Open refuses.
type Remains struct {
	// Start is the recorded log start, and End the offset after the last offset that the files account for.
	Start, End model.Offset
	// LastEpoch is the leader epoch of the last readable batch, or NoEpoch.
	LastEpoch model.LeaderEpoch
	// Holes lie between Start and End, in ascending order.
	Holes []Hole
	// IsEndLost reports that the log may have had more records after End.
	IsEndLost bool

	log     *Log              // not open; it has the configuration and the identity
	refused Recovery          // the report of Open
	newest  model.LeaderEpoch // no sound batch has a later one
	files   []remnant         // the segment files that hold offsets from Start on, ascending
	strays  []string          // files that contradict them

	outcomes outcomes // set by Salvage
}

// remnant is what can be read of one segment file.
type remnant struct {
	base, next model.Offset
	// before is the leader epoch of the last batch in earlier files, and first is the epoch of this file's first batch.
	// Either may be NoEpoch.
	before, first model.LeaderEpoch
	isSound       bool // all of the file can be read, and nothing proves that it was longer
}

// IsWholeFrom reports whether the log lacks records, but only below floor or below its own start. A salvage that a
// crash has interrupted leaves the latter.
func (m *Remains) IsWholeFrom(floor model.Offset) bool {
	if len(m.Holes) == 0 {
		return !m.IsEndLost && m.refused.Quarantined && m.refused.Offset < m.Start
	}
	return !m.IsEndLost && m.Holes[len(m.Holes)-1].To <= floor
}

// Inspect reads a log that Open has refused with the given report, and changes nothing. Like Open it trusts what an
// index covers, except in the segment that the report names. A batch of a leader epoch above newest counts as damaged.
func Inspect(cfg Config, refused Recovery, newest model.LeaderEpoch) (*Remains, error) {
	return inspect(cfg, refused, newest, true)
}

func inspect(cfg Config, refused Recovery, newest model.LeaderEpoch, trustsIndexes bool) (*Remains, error) {
	if err := cfg.complete(); err != nil {
		return nil, err
	}
	l := &Log{cfg: cfg, began: cfg.Now()}
	m := &Remains{LastEpoch: model.NoEpoch, log: l, newest: newest}
	r := recoverer{log: l, fs: cfg.FS}
	if err := r.list(); err != nil && !vfs.IsNotExist(err) {
		return nil, err
	}
	if err := r.readCheckpoint(); err != nil {
		return nil, err
	}
	m.Start, m.End = r.check.Start, r.check.Start
	for _, base := range r.bases[r.firstKept():] {
		isSuspect := !trustsIndexes || segmentName(base) == refused.Segment
		if err := m.inspectFile(&r, base, isSuspect); err != nil {
			return nil, err
		}
	}
	// Open finishes every exchange of compacted segments that it can, so these exchanges cannot be finished. They may
	// have replaced any segment.
	for _, base := range r.exchanges {
		m.strays = append(m.strays, exchangeName(base))
	}
	m.refused = refused
	r.proveByOrphans()
	n := len(m.files)
	isCut := n == 0 || !m.files[n-1].isSound || m.files[n-1].next < m.End || r.proven > m.End
	m.IsEndLost = isCut || r.report.MayLackRecords || refused.Segment == damagedName || len(r.exchanges) > 0
	return m, nil
}

// inspectFile adds the next segment file to m.
func (m *Remains) inspectFile(r *recoverer, base model.Offset, isSuspect bool) error {
	s, err := r.openSegment(base)
	if err != nil {
		return err
	}
	defer func() { _ = s.handle.file.Close() }() // Nothing was written.
	size, err := s.handle.file.Size()
	if err != nil {
		return fmt.Errorf("inspect %s: %w", segmentName(base), err)
	}
	if s.mark.First && base > m.Start {
		// The earlier segments were deleted on purpose, although the checkpoint does not say so.
		*m = Remains{Start: base, End: base, LastEpoch: model.NoEpoch, log: m.log, newest: m.newest}
	}
	if n := len(m.files); n > 0 && base < m.files[n-1].next {
		m.strays = append(m.strays, segmentName(base))
		return nil
	}
	m.reach(base, base)
	file := remnant{base: base, next: base, before: m.LastEpoch, first: model.NoEpoch}
	covered := r.covered[base]
	isVouchedFor := !isSuspect && s.indexed == size && len(covered) > 0 &&
		covered[0].Epoch >= m.LastEpoch && covered.last() <= m.newest
	if isVouchedFor {
		file.next, file.first, file.isSound = s.next, covered[0].Epoch, true
		m.LastEpoch = covered.last()
		m.reach(base, s.next)
	} else {
		file.isSound, err = m.eachSound(file, s.handle.file, size, func(h record.Header, _ []byte) error {
			if file.first == model.NoEpoch {
				file.first = h.LeaderEpoch
			}
			file.next, m.LastEpoch = h.NextOffset(), h.LeaderEpoch
			m.reach(h.BaseOffset, h.NextOffset())
			return nil
		})
		if err != nil {
			return err
		}
	}
	// r.proven now includes what this file's mark and index prove to have been durable.
	file.isSound = file.isSound && size >= segmentHeader && r.proven <= file.next
	m.files = append(m.files, file)
	return nil
}

// reach records that the offsets [from, to) are present, and records any hole before them.
func (m *Remains) reach(from, to model.Offset) {
	if n := len(m.Holes); from > m.End && n > 0 && m.Holes[n-1].To == m.End {
		m.Holes[n-1].To = from // Only a file without a readable batch lies between the two.
	} else if from > m.End {
		m.Holes = append(m.Holes, Hole{m.End, from})
	}
	m.End = max(m.End, to)
}

// eachSound calls do with each trustworthy batch of a segment file, and reports whether all batches were trustworthy.
// It skips a damaged batch by its length field. If the length field itself is damaged, the rest of the file is not
// found.
func (m *Remains) eachSound(file remnant, f io.ReaderAt, size int64,
	do func(record.Header, []byte) error) (bool, error) {
	next, epoch := file.base, file.before
	isSound, hasSkipped := true, false
	for sc := newScanner(f, segmentHeader, size); ; {
		at := sc.at
		h, batch, err := sc.next(true)
		if errors.Is(err, errScanEnd) {
			return isSound, nil
		}
		if err != nil && !errors.As(err, new(*badBatch)) {
			return false, fmt.Errorf("inspect %s: %w", segmentName(file.base), err)
		}
		// The checksum covers neither the offset nor the leader epoch.
		isFurtherOn := h.BaseOffset > next && h.LastOffset()-file.base <= math.MaxInt32
		follows := h.BaseOffset == next || hasSkipped && isFurtherOn
		if err == nil && follows && epoch <= h.LeaderEpoch && h.LeaderEpoch <= m.newest {
			if err := do(h, batch); err != nil {
				return false, err
			}
			next, epoch, hasSkipped = h.NextOffset(), h.LeaderEpoch, false
			continue
		}
		if h.Length == 0 {
			return false, nil // Not even its header can be read.
		}
		isSound, hasSkipped = false, true
		sc.jump(at+int64(h.Size()), size)
	}
}

// firstKept is the index in r.bases of the segment that holds the checkpoint's log start.
func (r *recoverer) firstKept() int {
	first := 0
	for first+1 < len(r.bases) && r.bases[first+1] <= r.check.Start {
		first++
	}
	return first
}

// proveByOrphans looks for index files whose segments are missing at the end of the log, and takes them as proof of
// what was durable. The log always removes an index before its segment, so somebody else must have removed the segment.
func (r *recoverer) proveByOrphans() {
	for _, base := range slices.Sorted(maps.Keys(r.indexes)) {
		if n := len(r.bases); n > 0 && base <= r.bases[n-1] {
			continue
		}
		if x, ok := r.log.soundIndex(base); ok {
			r.proven = max(r.proven, x.Next)
		}
	}
}

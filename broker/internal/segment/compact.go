package segment

import (
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
)

// Compaction says how a log is compacted: of each key only the last record stays.
type Compaction struct {
	// UpTo is where records begin that may still be cut, or whose transaction is open.
	UpTo model.Offset
	// LagMin is how long ago the last append to a segment must be.
	LagMin time.Duration
	// DeleteRetention is how long a tombstone stays once the log is clean behind it. It also
	// stays until NoteCleanEverywhere was told of an offset behind it.
	DeleteRetention time.Duration
	// SpanMax is the most time that the records of a merged segment may span; 0 is no bound. Retention deletes
	// whole segments, by their youngest record.
	SpanMax time.Duration
	// MapBytes bounds the memory for keys. What does not fit is left for the next time.
	MapBytes int
	// Spend is told of bytes that are about to be read or written, and waits until there is room for them.
	// Its error ends the compaction.
	Spend func(bytes int) error
	// Permit, if set, is called once it is fixed which records and tombstones the compaction goes by, and before any
	// is removed. Its error ends the compaction.
	Permit func() error
	// Own runs a change as the log's owner.
	Own func(change func() error) error
}

// Compacted says what a compaction did.
type Compacted struct {
	To            model.Offset // the log is clean up to here
	Read, Written int64        // bytes
	Freed         int64        // bytes that the log is smaller by
}

// maxCompactedBatch bounds what one batch may unpack to. Larger ones stay as they are.
const maxCompactedBatch = 64 << 20

// Dirt is what there is to compact, in bytes.
type Dirt struct {
	Clean, Dirty int64
	Since        time.Time // the oldest dirty record was appended about then; zero without any
	// Unsynced: closed segments do not count yet, since their records are durable in the journal only.
	Unsynced bool
}

// Ratio is the share of what could be compacted that is new since the last time.
func (d Dirt) Ratio() float64 {
	if d.Dirty == 0 {
		return 0
	}
	return float64(d.Dirty) / float64(d.Clean+d.Dirty)
}

// Dirt tells how much there is to compact. May run at any time.
func (l *Log) Dirt(upTo model.Offset, lagMin time.Duration) Dirt {
	l.mu.Lock()
	defer l.mu.Unlock()
	var d Dirt
	found := l.compactable(upTo, lagMin)
	next := l.segments[len(found)]
	d.Unsynced = next != l.active() && next.next <= upTo && (next.synced < next.size || !next.named)
	for _, s := range found {
		if s.next <= l.clean.To {
			d.Clean += s.size - segmentHeader
			continue
		}
		if d.Dirty == 0 {
			d.Since = s.first
		}
		d.Dirty += s.size - segmentHeader
	}
	return d
}

// CleanTo is how far the log is compacted. May run at any time.
func (l *Log) CleanTo() model.Offset {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.clean.To
}

// NoteCleanEverywhere is told that every replica's log is clean up to an offset. Until then tombstones stay: a copy
// that still has an older record of the key could show it again. May run at any time.
func (l *Log) NoteCleanEverywhere(to model.Offset) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.everywhere = max(l.everywhere, min(to, l.end))
}

// CleanEverywhere is what NoteCleanEverywhere was told. May run at any time.
func (l *Log) CleanEverywhere() model.Offset {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.everywhere
}

// compactable lists the segments that a compaction may look at: closed, durable in place, below upTo,
// and not appended to of late; l.mu is held.
func (l *Log) compactable(upTo model.Offset, lagMin time.Duration) []*segment {
	now := l.now()
	for i, s := range l.segments {
		if s == l.active() || s.next > upTo || s.synced < s.size || !s.named || now.Sub(s.appended) < lagMin {
			return l.segments[:i]
		}
	}
	return nil
}

// compaction carries the findings of one Compact.
type compaction struct {
	Compaction
	log        *Log
	segments   []source // to be looked at
	identity   identity
	start, end model.Offset
	cuts       uint64 // Log.cuts when it began
	generation uint64 // Log.generation, but for what this compaction changed
	clean      cleanState
	last       map[model.Offset]bool // ends of the last batches and markers of the producers
	aborted    abortedBy
	open       map[model.ProducerID]bool // batches of a transaction were met, and not yet its marker
	keys       *keyMap
	covered    model.Offset // keys knows all records from clean.To to here
	// Tombstones below this offset may go, and markers below the other one.
	tombstones, markers model.Offset
	report              Compacted
}

// source is a closed segment as the compaction found it.
type source struct {
	*segment
	base, next  model.Offset
	size        int64
	first, last time.Time // of the appends
}

// errOvertaken ends a compaction whose segments were cut or deleted meanwhile. Nothing is wrong;
// the next one begins anew.
var errOvertaken = errors.New("segment: the log was changed while it was compacted")

// Compact removes records that a later one of the same key has superseded, from closed segments. Offsets
// and leader epochs of all others stay, and so does what the log knows of producers. It
// runs beside everything else, and takes the log over only to exchange files. An error leaves a sound
// log: what was compacted by then stays so. A *CorruptError means that the replica is damaged.
func (l *Log) Compact(opts Compaction) (Compacted, error) {
	c := &compaction{Compaction: opts, log: l}
	if err := opts.Own(c.begin); err != nil {
		return c.report, err
	}
	if len(c.segments) == 0 || c.segments[len(c.segments)-1].next <= c.clean.To {
		c.report.To = c.clean.To
		return c.report, nil
	}
	if opts.Permit != nil {
		if err := opts.Permit(); err != nil {
			return c.report, err
		}
	}
	if err := c.learnAborted(); err != nil {
		return c.report, c.explain(err)
	}
	if err := c.learnKeys(); err != nil {
		return c.report, c.explain(err)
	}
	for rest := c.segments; len(rest) > 0 && rest[0].base < c.covered; {
		n := c.group(rest)
		if err := c.compactGroup(rest[:n]); err != nil {
			return c.report, c.explain(err)
		}
		rest = rest[n:]
	}
	c.report.To = c.covered
	return c.report, c.explain(opts.Own(c.finish))
}

// explain tells a fault from a log that was changed or closed under the compaction.
func (c *compaction) explain(err error) error {
	c.log.mu.Lock()
	defer c.log.mu.Unlock()
	if errors.Is(err, errOvertaken) || c.log.generation != c.generation || c.log.closed {
		return nil
	}
	return err
}

// begin looks at the log as its owner.
func (c *compaction) begin() error {
	l := c.log
	if first, isOpen := l.FirstOpen(); isOpen {
		c.UpTo = min(c.UpTo, first) // A marker may have been cut since the caller looked.
	}
	c.identity = l.identity
	c.last, c.open = map[model.Offset]bool{}, map[model.ProducerID]bool{}
	for _, p := range l.producers.byID {
		c.last[p.Marker] = true
		if n := len(p.Batches); n > 0 {
			c.last[p.Batches[n-1].LastOffset] = true
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.usable(); err != nil {
		return err
	}
	for _, s := range l.compactable(c.UpTo, c.LagMin) {
		c.segments = append(c.segments, source{s, s.base, s.next, s.size, s.first, s.appended})
	}
	c.start, c.end, c.cuts, c.generation, c.clean = l.start, l.end, l.cuts, l.generation, l.clean
	c.clean.To = max(c.clean.To, l.start)
	c.tombstones = min(l.everywhere, c.clean.before(l.now(), c.DeleteRetention), c.clean.To)
	if c.clean.To <= l.everywhere {
		// Whatever records are gone here are gone on every replica. Else one that copies from two of them could
		// get a transaction from the first, and not its marker from the second.
		c.markers = c.tombstones
	}
	return nil
}

// learnAborted finds the transactions whose records do not count.
func (c *compaction) learnAborted() (err error) {
	c.aborted, err = c.log.abortedBy(c.segments[0].base, c.segments[len(c.segments)-1].next)
	return err
}

// finish notes how far the log is clean, as its owner.
func (c *compaction) finish() error {
	c.log.mu.Lock()
	isCut := c.log.cuts != c.cuts || c.log.closed
	c.log.mu.Unlock()
	if isCut {
		return errOvertaken
	}
	c.log.saveClean(c.clean.advance(c.covered, c.log.now(), c.DeleteRetention))
	return nil
}

// learnKeys reads the dirty part of the log.
func (c *compaction) learnKeys() error {
	last := c.segments[len(c.segments)-1].next
	c.keys = newKeyMap(int(min(last-c.clean.To, math.MaxInt32)), c.MapBytes)
	c.covered = c.clean.To
	for _, s := range c.segments {
		if s.next <= c.clean.To {
			continue
		}
		full := false
		err := c.eachBatch(s, func(h record.Header, batch []byte) (bool, error) {
			if h.LastOffset() < c.covered {
				return true, nil
			}
			if !h.IsControl() && c.aborted.counts(h) {
				err := record.EachKeyed(batch, maxCompactedBatch, func(k record.Keyed) bool {
					if k.Offset < c.covered || k.Key == nil {
						return true
					}
					full = !c.keys.put(k.Key, k.Offset)
					if !full {
						c.covered = k.Offset + 1
					}
					return !full
				})
				if err != nil && !errors.Is(err, record.ErrOpaque) {
					return false, err
				}
			}
			if full {
				return false, nil
			}
			c.covered = h.NextOffset()
			return true, nil
		})
		if err != nil || full {
			return err
		}
	}
	return nil
}

// eachBatch gives the batches of a segment to do, checked, until it returns false.
func (c *compaction) eachBatch(s source, do func(h record.Header, batch []byte) (bool, error)) error {
	h, err := c.log.acquire(s.segment)
	if err != nil {
		return err
	}
	defer c.log.release(h)
	next := s.base
	for sc := newScanner(h.file, segmentHeader, s.size); ; {
		header, batch, err := sc.expect(s.base, next, true)
		if err == errScanEnd {
			return nil
		}
		if err != nil {
			return fmt.Errorf("compact %s: %w", segmentName(s.base), err)
		}
		if err := c.Spend(len(batch)); err != nil {
			return err
		}
		c.report.Read += int64(len(batch))
		next = header.NextOffset()
		if more, err := do(header, batch); err != nil || !more {
			return err
		}
	}
}

// group is how many of the segments become one: as many as fit into one by their present size.
func (c *compaction) group(rest []source) int {
	size, n := rest[0].size, 1
	for n < len(rest) && size+rest[n].size <= c.log.segmentBytes.Load() && rest[n].next-rest[0].base <= math.MaxInt32 &&
		(c.SpanMax == 0 || rest[n].last.Sub(rest[0].first) <= c.SpanMax) {
		size += rest[n].size
		n++
	}
	return n
}

// reduce returns what is to be kept of a batch; nil for nothing but its offsets.
func (c *compaction) reduce(h record.Header, batch []byte) ([]byte, error) {
	isLast := h.Idempotent() && c.last[h.LastOffset()] // of its producer, which says where its sequence goes on
	if h.IsTransactional() && !h.IsControl() {
		c.open[h.ProducerID] = true
	}
	switch {
	case h.LastOffset() < c.start:
		return nil, nil
	case h.IsControl():
		isNeeded := c.open[h.ProducerID]
		delete(c.open, h.ProducerID)
		if !isNeeded && !isLast && h.LastOffset() < c.markers && h.IsTransactional() && !c.isEnd(h.LastOffset()) {
			return nil, nil
		}
		return batch, nil
	case h.Empty():
		if !isLast {
			return nil, nil
		}
		return batch, nil
	}
	stays := c.stays
	if !c.aborted.counts(h) {
		stays = func(record.Keyed) bool { return false }
	}
	out, err := record.Filter(batch, maxCompactedBatch, stays)
	if errors.Is(err, record.ErrOpaque) {
		// What it holds may be deleted later on.
		c.tombstones = 0
		return batch, nil
	}
	if err != nil {
		return nil, err
	}
	if left, _, err := record.Parse(out); err != nil || left.Empty() && !isLast {
		return nil, err
	}
	return out, nil
}

// isEnd reports the last record of the log, and the last one that is sure to stay when the rest is cut. Both stay:
// readers are shown no gaps, and would never come to the end of a log that ends with one.
func (c *compaction) isEnd(off model.Offset) bool { return off == c.end-1 || off == c.UpTo-1 }

// stays reports whether a record is needed.
func (c *compaction) stays(k record.Keyed) bool {
	switch {
	case k.Offset >= c.covered, c.isEnd(k.Offset):
		return true
	case k.Offset < c.start, k.Key == nil, c.keys.superseded(k.Key, k.Offset):
		return false
	}
	return !k.Tombstone || k.Offset >= c.tombstones
}

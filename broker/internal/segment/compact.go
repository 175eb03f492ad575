package segment

import (
	"errors"
	"fmt"
	"math"
	"slices"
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
	// Expired reports that the time of tombstones has come. They go also if nothing is dirty.
	Expired bool
	// Appended is when the newest record was appended.
	Appended time.Time
}

// Ratio is the share of what could be compacted that is new since the last time.
func (d Dirt) Ratio() float64 {
	if d.Dirty == 0 {
		return 0
	}
	return float64(d.Dirty) / float64(d.Clean+d.Dirty)
}

// Dirt tells how much there is to compact. May run at any time.
func (l *Log) Dirt(upTo model.Offset, lagMin, deleteRetention time.Duration) Dirt {
	l.mu.Lock()
	defer l.mu.Unlock()
	var d Dirt
	found := l.compactable(upTo, lagMin)
	d.Expired, d.Appended = l.expiredTo(found, upTo, deleteRetention) > max(l.swept, l.start), l.active().appended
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

// expiredTo is the offset below which a compaction of these segments may remove tombstones; l.mu is held. The last
// record before upTo stays, see isEnd.
func (l *Log) expiredTo(segments []*segment, upTo model.Offset, deleteRetention time.Duration) model.Offset {
	if len(segments) == 0 {
		return 0
	}
	to := min(segments[len(segments)-1].next, min(upTo, l.end)-1)
	return min(to, l.everywhere, l.clean.before(l.now(), deleteRetention), l.clean.To)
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
	// expired is what tombstones was at the beginning, and isSweep that it has moved since the last compaction.
	expired model.Offset
	isSweep bool
	// waiting is the least offset of a tombstone or marker that was kept, and that a later compaction can remove.
	waiting model.Offset
	// hasEmptied reports that a batch of a transaction has lost all its records, so that its marker may be next.
	hasEmptied bool
	// superseder is the least offset of a record for whose sake another one was removed.
	superseder model.Offset
	report     Compacted

	// All segments share these buffers, since each garbage collection delays the requests of other topics.
	scanner  scanner
	writeBuf []byte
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
	c := &compaction{Compaction: opts, log: l, waiting: math.MaxInt64, superseder: math.MaxInt64}
	if err := opts.Own(c.begin); err != nil {
		return c.report, err
	}
	if len(c.segments) == 0 || c.segments[len(c.segments)-1].next <= c.clean.To && !c.isSweep {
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
		for _, b := range p.Batches { // Each may be sent again, also to a replica that copies this log later.
			c.last[b.LastOffset] = true
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.usable(); err != nil {
		return err
	}
	found := l.compactable(c.UpTo, c.LagMin)
	for _, s := range found {
		c.segments = append(c.segments, source{s, s.base, s.next, s.size, s.first, s.appended})
	}
	c.start, c.end, c.cuts, c.generation, c.clean = l.start, l.end, l.cuts, l.generation, l.clean
	c.clean.To = max(c.clean.To, l.start)
	c.expired = l.expiredTo(found, c.UpTo, c.DeleteRetention)
	c.tombstones, c.isSweep = c.expired, c.expired > max(l.swept, l.start)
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
	l := c.log
	l.mu.Lock()
	if l.cuts != c.cuts || l.closed {
		l.mu.Unlock()
		return errOvertaken
	}
	clean := c.clean.inherit(l.inherited, min(c.covered, c.superseder))
	l.inherited = slices.DeleteFunc(l.inherited, func(p cleanSince) bool { return p.To <= c.covered })
	l.swept = max(l.swept, c.expired)
	l.mu.Unlock()
	if c.covered > clean.To {
		clean = clean.advance(c.covered, l.now(), c.DeleteRetention)
	}
	// Each point causes a compaction when its time comes, so only those stay that something waits for.
	served := max(c.expired, min(c.waiting, c.segments[len(c.segments)-1].next))
	clean.Since = slices.DeleteFunc(clean.Since, func(p cleanSince) bool { return p.To <= served })
	l.saveClean(clean)
	return nil
}

// learnKeys reads the dirty part of the log.
func (c *compaction) learnKeys() error {
	last := c.segments[len(c.segments)-1].next
	c.keys = newKeyMap(int(min(max(last-c.clean.To, 0), math.MaxInt32)), c.MapBytes)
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
	c.scanner.f = h.file
	c.scanner.jump(segmentHeader, s.size)
	for {
		header, batch, err := c.scanner.expect(s.base, next, true)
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
		if !isLast && (!isNeeded || c.hasEmptied) {
			c.waiting = min(c.waiting, h.LastOffset())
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
		c.hasEmptied = c.hasEmptied || h.IsTransactional()
		return nil, err
	}
	return out, nil
}

// isEnd reports the last record of the log, and the last one that is sure to stay when the rest is cut. Both stay:
// readers are shown no gaps, and would never come to the end of a log that ends with one.
func (c *compaction) isEnd(off model.Offset) bool { return off == c.end-1 || off == c.UpTo-1 }

// stays reports whether a record is needed.
func (c *compaction) stays(k record.Keyed) bool {
	if k.Offset >= c.covered {
		return true
	}
	if !c.isEnd(k.Offset) {
		if k.Offset < c.start || k.Key == nil {
			return false
		}
		if newest := c.keys.newest(k.Key); newest > k.Offset {
			c.superseder = min(c.superseder, newest)
			return false
		}
		if k.Tombstone && k.Offset < c.tombstones {
			return false
		}
	}
	if k.Tombstone {
		c.waiting = min(c.waiting, k.Offset)
	}
	return true
}

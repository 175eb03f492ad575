package segment

import (
	"slices"
	"sort"
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/internal/recordage"
)

// A record's age counts from its first append, on whichever node that happened. Each segment knows when its first and
// its last batch were appended, by the clock of this node. Both times are upper bounds: if the true time is unknown, a
// later time is used, so no record expires early. Nodes send each other only durations, never times.

// Origin says how old some batches are in the source log from which they are copied. The batches are all in one segment
// of the source. The zero value is for batches that were appended just now, or whose age is unknown.
type Origin struct {
	// Age is the time since the last of the batches was appended.
	Age time.Duration
	// BeginsSegment reports that the first batch begins a segment of the source, and FirstAge is then the age of that
	// batch. The copy begins a segment too, or old records could not expire until younger records in the same file do.
	BeginsSegment bool
	FirstAge      time.Duration
	// CleanAge is the time since compaction of the source passed the batches. Tombstones expire by it. It is 0 if
	// unknown.
	CleanAge time.Duration
}

// ageStep is the least difference in age that is worth sending or writing.
const ageStep = time.Second

// OriginAt describes the batches that a read at from has returned. It must be called after that read, so that the
// answer covers all of them. It may run at any time.
func (l *Log) OriginAt(from model.Offset) Origin {
	l.mu.Lock()
	defer l.mu.Unlock()
	i := sort.Search(len(l.segments), func(i int) bool { return l.segments[i].next > from })
	if i == len(l.segments) || from < l.segments[i].base {
		return Origin{}
	}
	s, now := l.segments[i], l.now()
	var o Origin
	if age := now.Sub(s.appended); age >= ageStep {
		o.Age = age
	}
	if from == s.base {
		o.BeginsSegment, o.FirstAge = true, now.Sub(s.first)
	}
	for _, point := range l.clean.Since {
		if point.To >= s.next {
			o.CleanAge = now.Sub(point.At)
			break
		}
	}
	return o
}

// spansMax bounds what Ages returns. Beyond it, neighbouring spans are merged, which makes the older span look younger.
const spansMax = 256

// Ages lists how old the records of the log are. It may run at any time.
func (l *Log) Ages() recordage.Ages {
	l.mu.Lock()
	defer l.mu.Unlock()
	var ages recordage.Ages
	now, perSpan := l.now(), (len(l.segments)+spansMax-1)/spansMax
	for i, s := range l.segments {
		if s.size == segmentHeader {
			continue
		}
		last := now.Sub(s.appended).Milliseconds()
		if n := len(ages); n > 0 && i%perSpan != 0 {
			ages[n-1].Next, ages[n-1].LastMs = int64(s.next), min(ages[n-1].LastMs, last)
			continue
		}
		ages = append(ages, recordage.Span{
			Base: int64(s.base), Next: int64(s.next), FirstMs: now.Sub(s.first).Milliseconds(), LastMs: last,
		})
	}
	return ages
}

// Backdate ages the records below upTo to the ages that another replica reports, if those are older. This node may
// underestimate ages: its clock misses most of a long downtime, and a crash loses the time of the latest appends. Only
// the log's owner may call it.
func (l *Log) Backdate(ages recordage.Ages, upTo model.Offset) error {
	now := l.now()
	lower := func(t *time.Time, off model.Offset) bool {
		age := ages.Of(int64(off), int64(off)).AtLeast
		if off >= upTo || age-now.Sub(*t) < ageStep {
			return false
		}
		*t = now.Add(-age)
		return true
	}
	l.producers.backdate(lower)
	var changed []*segment
	l.mu.Lock()
	for _, s := range l.segments {
		if s.size == segmentHeader {
			continue
		}
		if first, last := lower(&s.first, s.base), lower(&s.appended, s.next-1); first || last {
			changed = append(changed, s)
		}
	}
	l.mu.Unlock()
	for _, s := range changed {
		if err := l.saveAge(s); err != nil {
			return err
		}
	}
	return nil
}

// SaveAge makes the append times of the sealed segments durable, so that a crash does not make their records look new.
// It does so for the active segment once its first record has reached the age given by after, and again whenever the
// log has been idle for that long. It may run at any time.
func (l *Log) SaveAge(after time.Duration) error {
	l.mu.Lock()
	s, now := l.active(), l.now()
	isUnsaved := l.isActiveUnindexed()
	isDue := now.Sub(s.appended) >= after || s.indexed <= segmentHeader && now.Sub(s.first) >= after
	lacksIndex := slices.ContainsFunc(l.opened, l.lacksIndex)
	l.mu.Unlock()
	var err error
	switch {
	case isUnsaved && isDue:
		err = l.saveAge(s)
	case lacksIndex: // The journal may keep a log durable for long without a sync of its segments.
		err = l.Sync()
	}
	if err != nil {
		return err
	}
	return l.syncIndexes()
}

// SaveCopiedAge is SaveAge for a log whose latest batches had at least the given age when they arrived, since a crash
// would make them look brand new. It writes once the copying has paused. It may run at any time.
func (l *Log) SaveCopiedAge(least time.Duration) error {
	l.mu.Lock()
	s := l.active()
	isDue := l.isCopiedAgeUnsaved(least) && l.now().Sub(l.copied) >= ageStep/2
	l.mu.Unlock()
	if !isDue {
		return nil
	}
	if err := l.saveAge(s); err != nil {
		return err
	}
	return l.syncIndexes()
}

// saveAge writes the index file of a segment. An index proves that the bytes which it covers are durable. So the index
// is computed first, then the segment is synced, and then the index is written, with no truncation in between.
func (l *Log) saveAge(s *segment) error {
	l.syncing.Lock()
	defer l.syncing.Unlock()
	l.mu.Lock()
	isGone := s.gone
	l.mu.Unlock()
	if isGone {
		return nil
	}
	h, err := l.acquire(s) // It loads the entries of the index.
	if err != nil {
		return err
	}
	defer l.release(h)
	l.mu.Lock()
	x := l.indexOf(s)
	l.mu.Unlock()
	if err := l.syncLocked(); err != nil {
		return err
	}
	l.mu.Lock()
	isOutdated := s.indexed > x.Size // The segment was sealed meanwhile, and the sync has indexed all of it.
	l.mu.Unlock()
	if !isOutdated {
		l.writeIndex(x)
	}
	return nil
}

// copyPause is how long after its last copied batch a log still counts as being copied.
const copyPause = 2 * time.Second

// Roll closes the active segment and begins a new segment if its first record was appended at least age ago. It reports
// whether it did. While batches are being copied, the source decides where segments begin: a copy of old records would
// otherwise roll at every call. For the log's owner only.
func (l *Log) Roll(age time.Duration) (bool, error) {
	l.mu.Lock()
	s, now, err := l.active(), l.now(), l.usable()
	due := s.size > segmentHeader && now.Sub(s.first) >= age
	if due && !l.copied.IsZero() && now.Sub(l.copied) < min(age, copyPause) {
		due = s.appended.Sub(s.first)-copyPause >= age // The source has not said so in time.
	}
	l.mu.Unlock()
	if err != nil || !due {
		return false, err
	}
	return true, l.roll()
}

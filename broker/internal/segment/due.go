package segment

import (
	"slices"
	"time"
)

// AppendTimes are the times from which rolling and retention count. Each is zero if the log has no such record.
type AppendTimes struct {
	ActiveFirst  time.Time // of the first record of the active segment
	OldestSealed time.Time // of the last record of the oldest sealed segment
}

// AppendTimes changes only when the log's owner changes the log.
func (l *Log) AppendTimes() (times AppendTimes) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if s := l.active(); s.size > segmentHeader {
		times.ActiveFirst = s.first
	}
	if len(l.segments) > 1 {
		times.OldestSealed = l.segments[0].appended
	}
	return times
}

// HasSealed reports whether there is a segment besides the active one.
func (l *Log) HasSealed() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.segments) > 1
}

// HasUnsavedAge reports that SaveAge has work, now or later, even if nothing more is appended.
func (l *Log) HasUnsavedAge() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.isActiveUnindexed() || len(l.unsyncedIndexes) > 0 || slices.ContainsFunc(l.opened, l.lacksIndex)
}

// HasUnsavedCopiedAge is the same for SaveCopiedAge.
func (l *Log) HasUnsavedCopiedAge(least time.Duration) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.isCopiedAgeUnsaved(least)
}

// isActiveUnindexed reports that the active segment has records that its index file lacks. The caller holds l.mu.
func (l *Log) isActiveUnindexed() bool {
	s := l.active()
	return s.size > segmentHeader && s.indexed < s.size
}

// isCopiedAgeUnsaved reports that those records were already old when they were copied. The caller holds l.mu.
func (l *Log) isCopiedAgeUnsaved(least time.Duration) bool {
	return l.isActiveUnindexed() && !l.copied.IsZero() && l.copied.Sub(l.active().appended) >= least
}

// OnFailure has notify called when the log fails, which a sync in the background can cause. It runs under the log's
// lock, so it must neither wait nor use the log.
func (l *Log) OnFailure(notify func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.onFailure = notify
}

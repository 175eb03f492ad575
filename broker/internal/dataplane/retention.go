package dataplane

import (
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/vfs"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

// retentionLoop does what depends on the age of records. It has a goroutine of its own because a round takes long when
// many partitions expire together.
func (p *Plane) retentionLoop() {
	for range sleep.Every(p.ctx, max(p.cfg.RetentionInterval, tickInterval)) {
		for _, l := range p.changed(&p.feeds.retention) {
			if p.ctx.Err() != nil {
				return
			}
			l.retain()
			l.saveAge()
			if log, _ := l.committed(); log != nil && log.HasUnsavedAge() {
				p.feeds.retention.keep(l)
			}
		}
	}
}

// retain deletes whole segments that are too old or too many, if the partition is led here. Followers take the log
// start over. Tiered partitions have their own way, in package tiering.
func (l *local) retain() {
	if keep := l.settings.Load(); !l.leads.Load() || keep.retention < 0 && keep.retentionBytes < 0 {
		return
	}
	l.own()
	keep := l.settings.Load()
	if keep.isRestoring || keep.tiering != nil || l.serving(model.NoEpoch) != nil {
		l.mu.Unlock()
		return
	}
	rollErr := l.rollExpired(keep.retention, keep.retentionBytes)
	to := l.closedBeyond(keep.retention, keep.retentionBytes)
	isDue := to > l.log.LogStart()
	if isDue {
		l.beginDeletion(to, true)
	}
	l.mu.Unlock()
	_ = l.appendError(rollErr)
	if isDue || rollErr != nil {
		l.plane.feeds.retention.keep(l) // The next round sees whether it was done.
	}
	if isDue {
		l.pursueDeletion()
	}
}

// rollExpired closes the active segment if a retention would drop it. A negative bound is none. Under own.
func (l *local) rollExpired(age time.Duration, bytes int64) (err error) {
	var isRolled bool
	switch {
	case bytes == 0: // Only then is the active segment alone too much.
		isRolled, err = l.log.Roll(0)
	case age >= 0:
		// Whatever segment.ms says, no segment stays open once its first record has expired. So an idle topic becomes
		// empty, and in one that is written to slowly no record lives much longer than twice its retention.
		if first := l.log.AppendTimes().ActiveFirst; first.IsZero() || l.plane.clock.now().Sub(first) < age {
			return nil // segmentAgeMin costs too much to be asked for every log.
		}
		isRolled, err = l.log.Roll(max(age, l.plane.segmentAgeMin()))
	}
	if isRolled {
		l.activate()
	}
	return err
}

// closedBeyond is the end of the closed segments that are as old as age, or are followed by so many bytes. It is 0 if
// there is none. A negative bound is none. Under mu.
func (l *local) closedBeyond(age time.Duration, bytes int64) (to model.Offset) {
	// It looks at the log only once, since a change deletes segments without mu.
	segments, now := l.log.Segments(), l.plane.clock.now()
	var total int64
	for _, s := range segments {
		total += s.Bytes
	}
	for _, s := range segments[:len(segments)-1] {
		old := age >= 0 && now.Sub(s.Appended) >= age
		large := bytes >= 0 && total-s.Bytes >= bytes
		if !old && !large {
			break
		}
		to = s.Next
		total -= s.Bytes
	}
	return to
}

// A crash may take from the age of records a part of the shortest time that the topic counts, and at most ageLossMax.
// A smaller loss would cost a file write for each record in topics that are seldom written to.
const (
	ageLossPart = 64
	ageLossMax  = 10 * time.Minute
)

// saveAge keeps the age of the active segment over a crash.
func (l *local) saveAge() {
	if log, _ := l.committed(); log != nil {
		l.noteAgeError(log.SaveAge(l.allowedAgeLoss()))
	}
}

// allowedAgeLoss is how much younger a crash may make the records of this replica look.
func (l *local) allowedAgeLoss() time.Duration {
	s := l.settings.Load()
	shortest := s.segmentAge
	if s.retention >= 0 {
		shortest = min(shortest, s.retention)
	}
	if s.tiering != nil && s.tiering.LocalMs >= 0 {
		shortest = min(shortest, milliseconds(s.tiering.LocalMs))
	}
	if s.compaction != nil && s.compaction.LagMin > 0 {
		shortest = min(shortest, milliseconds(s.compaction.LagMin))
	}
	return min(max(shortest/ageLossPart, time.Second), ageLossMax)
}

// noteAgeError takes a replica offline if its disk has failed. An age that was not saved for another reason only
// keeps records for longer.
func (l *local) noteAgeError(err error) {
	if err != nil && !vfs.IsTooManyFiles(err) && l.failed() != nil {
		l.fault("sync", err)
	}
}

// segmentsPerRound bounds the files that closeSegments begins at a time. Many topics that were
// created together are due together.
const segmentsPerRound = 100

// closeSegments begins a new segment where the active one is older than segment.ms, also in logs that nobody
// writes to.
func (p *Plane) closeSegments() {
	begun, ageMin := 0, p.segmentAgeMin()
	for _, l := range p.active() {
		if begun == segmentsPerRound {
			return
		}
		l.mu.Lock()
		var err error
		if !l.dropped && l.offline == nil && l.log != nil && l.changing == nil {
			var rolled bool
			rolled, err = l.log.Roll(max(l.settings.Load().segmentAge, ageMin))
			if rolled {
				begun++
				l.activate()
			}
		}
		l.mu.Unlock()
		_ = l.appendError(err)
	}
}

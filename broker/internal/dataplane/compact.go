package dataplane

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/segment"
	"github.com/ister-mq/ister/broker/internal/telemetry"
	"github.com/ister-mq/ister/broker/internal/vfs"
	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// compactLoop compacts the logs of compacted topics, one at a time: leaders and followers alike,
// each node its own copies. What copies hold below the high watermark then differs, but not the last record of a key.
func (p *Plane) compactLoop() {
	for range sleep.Every(p.ctx, p.cfg.CompactionInterval) {
		locals := p.changed(&p.feeds.compaction)
		p.compareClean(locals) // first: by now the others are as far as this node was at the last round
		began := time.Now()
		p.compactAll(p.dirty(locals))
		if time.Since(began) > harmHold {
			p.measureUsualWaits()
		}
	}
}

// compactAll is one round. Its logs share a pace, or small ones would never wait.
func (p *Plane) compactAll(locals []*local) {
	harm := &p.compactionHarm
	harm.isCompacting.Store(true)
	defer harm.isCompacting.Store(false)
	pace := &pace{isHarmless: harm.isHarmless.Load, resumed: time.Now()}
	for _, l := range locals {
		if p.ctx.Err() != nil {
			return
		}
		p.compact(l, pace)
	}
}

// dirty lists the logs that are due, the dirtiest first.
func (p *Plane) dirty(locals []*local) []*local {
	type due struct {
		*local
		ratio float64
	}
	var found []due
	now := p.clock.now()
	for _, l := range locals {
		s := l.settings.Load()
		if s.compaction == nil || s.isRestoring {
			continue
		}
		log, upTo := l.committed()
		if log == nil {
			continue
		}
		if mayNeedCompaction(log) {
			p.feeds.compaction.keep(l)
		}
		dirt := log.Dirt(upTo, milliseconds(s.compaction.LagMin), milliseconds(s.compaction.DeleteRetention))
		if dirt.Unsynced {
			_ = log.Sync() // they count at the next round; a failed sync is noticed with the other faults
		}
		late := dirt.Dirty > 0 && now.Sub(dirt.Since) >= milliseconds(s.compaction.LagMax)
		// Tombstones wait for every replica. In an idle topic, one that is behind the others never reaches the ratio.
		behind := now.Sub(dirt.Appended) >= p.cfg.CompactionInterval && log.CleanTo() < model.Offset(l.cleanFurthest.Load())
		if ratio := dirt.Ratio(); late || dirt.Expired || dirt.Dirty > 0 && (behind || ratio >= s.compaction.DirtyRatio) {
			found = append(found, due{l, ratio})
		}
	}
	slices.SortFunc(found, func(a, b due) int { return cmp.Or(cmp.Compare(b.ratio, a.ratio), a.id.Compare(b.id)) })
	return xslices.Map(found, func(f due) *local { return f.local })
}

// mayNeedCompaction reports that time, or the compaction of another replica, can give an idle log work.
func mayNeedCompaction(log *segment.Log) bool { return log.HasSealed() || log.CleanTo() > 0 }

// committed is the log, and up to where nothing in it will change; nil when the replica does not work.
func (l *local) committed() (*segment.Log, model.Offset) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.dropped || l.offline != nil || l.log == nil {
		return nil, 0
	}
	return l.log, l.replica.LastStable()
}

// spanPart keeps merged segments of topics that also delete by age to a part of that age, so that they
// outlive it by no more.
const spanPart = 8

// compact compacts one log.
func (p *Plane) compact(l *local, pace *pace) {
	log, upTo := l.committed()
	s := l.settings.Load()
	settings := s.compaction
	if log == nil || settings == nil {
		return
	}
	started := time.Now()
	pace.rate, pace.mayRise = p.compactionRate()
	report, err := log.Compact(segment.Compaction{
		UpTo: upTo, LagMin: milliseconds(settings.LagMin), DeleteRetention: milliseconds(settings.DeleteRetention),
		SpanMax: max(s.retention, 0) / spanPart, MapBytes: int(p.cfg.CompactionMemoryBytes),
		Spend:  func(bytes int) error { return pace.spend(p.ctx, bytes) },
		Permit: func() error { return p.permitCompaction(l) },
		Own:    func(change func() error) error { return l.changeLog(log, change) },
	})
	p.metrics.CompactionRead.Add(float64(report.Read))
	p.metrics.CompactionFreed.Add(float64(max(report.Freed, 0)))
	switch {
	case errors.Is(err, context.Canceled), errors.Is(err, segment.ErrClosed), errors.Is(err, errCompactionHeld):
	case errors.Is(err, errHoldsUnknown):
		p.log(telemetry.LogNotCompacted{Partition: l.id, Err: err})
	case vfs.IsNoSpace(err) && log.Failed() == nil:
		// The log is as it was, and appends need less room than a new segment.
		if !p.disk.full.Load() {
			p.log(telemetry.LogNotCompacted{Partition: l.id, Err: err})
		}
	case err != nil:
		p.log(telemetry.LogNotCompacted{Partition: l.id, Err: err})
		_ = l.readError(err) // what it wrote is no part of the log yet
	default:
		p.log(telemetry.LogCompacted{Partition: l.id, Offset: report.To, Freed: report.Freed, Took: time.Since(started)})
	}
}

// changeLog runs a change as the owner of a log, if it still is the replica's.
func (l *local) changeLog(log *segment.Log, change func() error) error {
	l.own()
	defer l.mu.Unlock()
	if l.dropped || l.offline != nil || l.log != log {
		return segment.ErrClosed
	}
	return l.change(change)
}

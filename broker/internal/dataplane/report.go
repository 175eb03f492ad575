package dataplane

import (
	"slices"
	"time"

	"github.com/ister-mq/ister/broker/internal/membership"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/placement"
)

// Report gathers the report. It is partial: it has the sizes of the replicas that have changed since the previous
// call, and -1 for those that are gone. So it serves one caller, who has to merge every report.
func (p *Plane) Report() membership.Report {
	// The figures are read in the reverse order of their writes, so none is older than what was read before it.
	isKnown := p.ready.Load() && p.ctx.Err() == nil
	held := p.disk.held.Load()
	report := membership.Report{
		Disk: membership.Disk{
			TotalBytes: p.disk.total.Load(), FreeBytes: p.disk.free.Load(), Known: p.disk.known.Load(), Full: p.disk.full.Load(),
			ReserveBytes: p.cfg.DiskReserveBytes, HeldBytes: &held,
		},
		Partial:    true,
		Bytes:      map[model.Partition]int64{},
		Tails:      map[model.Partition]placement.Tail{},
		SeeksStore: p.remote.SeeksStore(),
		Known:      isKnown,
	}
	report.Load, report.Figure, report.Work = p.clientLoad.report()
	report.MoveBytesMax, report.MoveBytes = p.pacer.copyRates()
	report.IsSaturated = p.admitter.wasSaturated(time.Now())
	report.IsThrottling = report.IsSaturated && time.Since(p.admitter.Saturation().Until) < throttlingKept
	namesAll := p.all.len() <= progressAllMax
	if namesAll {
		p.feeds.report.pending.add(p.all.list()...)
	}
	locals, tiered, now := p.changed(&p.feeds.report), p.control.Image().Tier, time.Now()
	for _, l := range locals {
		if successor := p.local(l.id); successor != nil && successor != l {
			continue // The partition was given up, and is back.
		}
		if l.addTo(&report, tiered, now, namesAll) {
			p.feeds.report.keep(l)
		}
	}
	// The same progress in another order would count as news.
	slices.SortStableFunc(report.Progress, func(a, b membership.Progress) int { return a.Partition.Compare(b.Partition) })
	report.Retired = p.reconciler.listRetired()
	return report
}

// ReportNews has a value when the next report has something that the controller waits for: the replicas are open, or
// one is given up. It serves the caller of Report.
func (p *Plane) ReportNews() <-chan struct{} { return p.reconciler.reportNews }

// measureForFirstReport does not wait for housekeeping. A new node's share is planned by its first report, and its
// metadata log may be newer than the last reading.
func (p *Plane) measureForFirstReport() {
	_, _ = p.readSpace() // After an error, the report says that the disk is unknown.
	var held int64
	for _, l := range p.snapshot() {
		held += l.roleCounts().bytes
	}
	p.disk.held.Store(held)
}

// sizes are what a report says of one replica. Each is -1 where there is none.
type sizes struct {
	bytes int64
	tail  placement.Tail
}

// sizes is called under mu.
func (l *local) sizes(tiered *metadata.Tier) sizes {
	s := sizes{bytes: -1, tail: placement.Tail{Bytes: -1}}
	if l.dropped || l.log == nil {
		return s
	}
	s.bytes = l.log.Bytes()
	if tiered != nil && tiered.Topics.Get(l.id.Topic) != nil {
		s.tail = placement.Tail{Bytes: l.pendingBytes(), LocalStart: l.log.LogStart(), CopiesAll: l.mayBeLastCopy()}
	}
	return s
}

// addTo puts the news of a replica into a report, and returns whether the next report needs it even if it is idle.
func (l *local) addTo(report *membership.Report, tiered *metadata.Tier, now time.Time, namesAll bool) (isNeeded bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if s := l.sizes(tiered); l.reported == nil || s != *l.reported {
		report.Bytes[l.id], report.Tails[l.id] = s.bytes, s.tail
		l.reported = new(s)
	}
	if l.log == nil || !l.leads.Load() {
		return false
	}
	progress := l.progress(now, namesAll)
	report.Progress = append(report.Progress, progress...)
	return len(progress) > 0 // Every report has the whole list.
}

// progressAllMax is how many replicas a node may hold for its report to name every
// follower. Above it, only those that are being added or are behind: the report
// goes out twice a second.
const progressAllMax = 256

// progress lists this leader and its followers, or only those followers that are
// being added or are behind. Under mu.
func (l *local) progress(now time.Time, all bool) []membership.Progress {
	isMoving := len(l.assigned.Adding) > 0 || len(l.assigned.Target) > 0
	if !all && !isMoving && len(l.assigned.ISR) == len(l.assigned.Replicas) && l.replica.IsSettled() {
		return nil
	}
	var out []membership.Progress
	if all {
		out = append(out, membership.Progress{
			Partition: l.id, Node: l.assigned.Leader, LogStart: l.log.LogStart(), LogEnd: l.log.LogEnd(), LeaderLogEnd: l.log.LogEnd(),
			InSync: true, CaughtUp: true,
		})
	}
	for _, f := range l.replica.Progress(now) {
		if !all && f.InISR && f.CaughtUp && !isMoving {
			continue
		}
		behind := int64(0)
		if records := int64(f.LeaderLogEnd - l.log.LogStart()); records > 0 {
			// By the average size of a record: exact bytes would need the index.
			behind = int64(float64(l.log.Bytes()) * float64(f.LeaderLogEnd-f.LogEnd) / float64(records))
		}
		out = append(out, membership.Progress{
			Partition: l.id, Node: f.Node, LogStart: l.log.LogStart(), LogEnd: f.LogEnd, LeaderLogEnd: f.LeaderLogEnd,
			BytesBehind: max(behind, 0), InSync: f.InISR, CaughtUp: f.CaughtUp,
		})
	}
	return out
}

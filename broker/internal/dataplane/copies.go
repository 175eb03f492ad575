package dataplane

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/telemetry"
)

// condition is what the controller has to know of a copy before the copy may lead: its
// state, and how far the log reached when that was found. The zero value is a whole copy.
type condition struct {
	state metadata.CopyState
	epoch model.LeaderEpoch
	end   model.Offset
	// decided: the controller has answered a report of this condition. From the partition
	// epoch decidedAt on, the metadata takes it into account.
	decided   bool
	decidedAt model.PartitionEpoch
	// why says what an incomplete copy lacks, for people.
	why string
}

func (c condition) impairment(self model.NodeID) metadata.Impairment {
	return metadata.Impairment{Node: self, State: c.state, Epoch: c.epoch, End: c.end}
}

// present is the condition to report: a replica that is offline can do nothing, whatever
// its log holds, unless it is offline for what its log lacks. Under mu.
func (l *local) present() condition {
	if l.offline != nil && l.loss == nil {
		return condition{state: metadata.CopyBroken, epoch: model.NoEpoch}
	}
	return l.condition
}

// accepted reports whether a leader has taken this copy into its ISR since the controller
// heard of its condition, or that it is no member: then it can become one only by catching
// up with a leader. Either way nothing that it lacks can be lost through it. Under mu.
func (l *local) accepted(p *metadata.Partition, self model.NodeID) bool {
	return !p.Member(self) || p.Impairment(self) == nil && l.condition.decided && p.PartitionEpoch >= l.condition.decidedAt
}

// mayTakePart reports whether a copy that may lack committed records can be assigned a
// role by the newest metadata. Until the controller has decided its report it neither
// leads nor follows: its place in the ISR predates the loss. Under mu.
func (l *local) mayTakePart(p *metadata.Partition, self model.NodeID) bool {
	if isKnownBroken(p, self) {
		return false // mayReopen relies on it that such a replica has not fetched in this leader epoch.
	}
	if !l.condition.state.Suspect() {
		return true
	}
	if l.accepted(p, self) {
		l.condition = condition{}
		return true
	}
	known := p.Impairment(self)
	if known == nil || *known != l.condition.impairment(self) {
		return false
	}
	l.condition.decided, l.condition.decidedAt = true, p.PartitionEpoch
	return p.Leader != self || l.condition.state == metadata.CopyCut
}

func isKnownBroken(p *metadata.Partition, self model.NodeID) bool {
	known := p.Impairment(self)
	return known != nil && known.State == metadata.CopyBroken
}

// mayReopen reports whether a log that is offline may be opened again, which may leave it shorter. Its leader knows how
// far it had fetched, and by that would take it into the ISR. So the log stays closed, and is reported as broken, until
// that report has ended the leader epoch. A later report would not do: none is kept of a replica outside the ISR.
func mayReopen(p *metadata.Partition, self model.NodeID, fault error) bool {
	if isFileLost(fault) || isUnreadable(fault) {
		return isKnownBroken(p, self) && p.Leader != self
	}
	// A member that lacked space or file handles goes on also without a controller. It reports what it has lost.
	return isKnownBroken(p, self) || p.Member(self)
}

// unreported is what the controller has to be told of this copy, if anything. Under mu.
func (l *local) unreported(p *metadata.Partition, self model.NodeID) (metadata.CopyReport, bool) {
	now, known := l.present(), p.Impairment(self)
	report := metadata.CopyReport{Partition: l.id, State: now.state, Epoch: now.epoch, End: now.end}
	switch {
	case l.dropped, p.Disregards(self, now.state):
		return report, false
	case now.state == metadata.CopyWhole:
		return report, known != nil
	case known != nil:
		return report, *known != now.impairment(self)
	case now.state.Suspect():
		return report, !l.accepted(p, self)
	}
	return report, true
}

// reportsMax bounds the copies in one command, which has to fit one entry of the log.
const reportsMax = 1000

// reportCopies tells the controller which copies cannot lead, or can again. It elects
// others, and does not come back to a copy before that is whole.
func (p *Plane) reportCopies(candidates []*local) {
	self, epoch := p.control.Self()
	im := p.control.Image()
	if !p.current(im) {
		return // older metadata says nothing of this start
	}
	command := metadata.ReportCopies{Node: self, Epoch: epoch, IsRestored: p.restored.Load()}
	var owners []*local
	for _, l := range candidates {
		state := im.Partition(l.id)
		if state == nil || !model.HasNode(state.Replicas, self) {
			continue
		}
		l.mu.Lock()
		report, wanted := l.unreported(state, self)
		l.mu.Unlock()
		if wanted {
			command.Copies = append(command.Copies, report)
			owners = append(owners, l)
		}
		if len(owners) == reportsMax {
			p.proposeReport(command, owners)
			command.Copies, owners = nil, nil
		}
	}
	if len(owners) > 0 {
		p.proposeReport(command, owners)
	}
}

func (p *Plane) proposeReport(command metadata.ReportCopies, owners []*local) {
	for i, l := range owners {
		if command.Copies[i].State == metadata.CopyStalled {
			l.noteYielding()
		}
	}
	ctx, cancel := context.WithTimeout(p.ctx, proposeTimeout)
	answer, err := p.control.Propose(ctx, &command)
	cancel()
	result, _ := answer.(*metadata.ReportResult)
	if err != nil || result == nil || len(result.Decided) != len(owners) {
		time.AfterFunc(isrAgain, func() {
			for _, l := range owners {
				p.isr.add(l)
			}
		})
		return
	}
	for i, l := range owners {
		sent := command.Copies[i]
		l.mu.Lock()
		if c := &l.condition; c.state == sent.State && c.state.Suspect() && !c.decided {
			c.decided, c.decidedAt = true, result.Decided[i]
		}
		l.mu.Unlock()
		if sent.State != metadata.CopyWhole {
			p.log(telemetry.ReplicaReported{Partition: l.id, State: string(sent.State), Epoch: sent.Epoch, LogEnd: sent.End})
		}
	}
	// The image may have been carried out before this answer came.
	p.reconciler.revisit(owners...)
}

// stalls are leaders whose disk does not finish what it was asked for. Only clockLoop's.
type stalls struct {
	lockedSince map[*local]time.Time // whose lock somebody holds, waiting for a write
	reporting   atomic.Bool
}

// noteStalls looks for leaders whose disk has not finished a sync or a write for
// StallAfter, and for those whose disk has come back. Nothing can be committed with such
// a leader; another member of the ISR can.
func (p *Plane) noteStalls(now time.Time, s *stalls) {
	var stuck []*local
	areClientsBlocked := false
	wasLocked := s.lockedSince
	s.lockedSince = map[*local]time.Time{} // A replica that has become idle is forgotten.
	for _, l := range p.active() {
		if !l.mu.TryLock() {
			since, known := wasLocked[l]
			if !known {
				s.lockedSince[l] = now
				continue
			}
			s.lockedSince[l] = since
			held := p.awake.Between(since, now)
			if l.leads.Load() && held > p.cfg.stallAfter() {
				stuck = append(stuck, l)
			}
			areClientsBlocked = areClientsBlocked || l.blocksClients(held)
			continue
		}
		changed := l.noteStall(now)
		l.mu.Unlock()
		if changed {
			p.isr.add(l)
		}
	}
	if notify := p.onClientsBlocked.Load(); areClientsBlocked && notify != nil {
		(*notify)()
	}
	if len(stuck) > 0 && s.reporting.CompareAndSwap(false, true) {
		p.start(func() {
			defer s.reporting.Store(false)
			p.reportStuck(stuck)
		})
	}
}

// noteStall brings the condition in line with how long the latest sync has taken, or a change of the
// log for which appends wait, and with what a full disk refused. It reports whether it changed. Under mu.
func (l *local) noteStall(now time.Time) bool {
	l.refused = l.refused && l.plane.disk.full.Load()
	known := l.condition.state == metadata.CopyStalled
	late := l.flushing && l.plane.awake.Between(l.askedAt, now) > l.plane.cfg.stallAfter() ||
		l.changing != nil && l.plane.awake.Between(l.began, now) > l.plane.cfg.stallAfter()
	stalled := l.refused || late && (known || l.leads.Load() || l.awaitsAssignment && l.isElected())
	switch {
	case l.dropped || l.offline != nil:
		return false
	case stalled && l.condition.state == metadata.CopyWhole:
		l.condition = condition{state: metadata.CopyStalled, epoch: model.NoEpoch}
		return true
	case !stalled && known:
		l.condition = condition{}
		return true
	}
	return false
}

// reportStuck reports leaders whose lock cannot be had, without it. Once it can, the
// ordinary report takes this one back.
func (p *Plane) reportStuck(stuck []*local) {
	self, epoch := p.control.Self()
	command := metadata.ReportCopies{Node: self, Epoch: epoch}
	im := p.control.Image()
	for _, l := range stuck {
		state := im.Partition(l.id)
		if state != nil && state.Leader == self && state.Impairment(self) == nil && len(command.Copies) < reportsMax {
			l.noteYielding()
			command.Copies = append(command.Copies, metadata.CopyReport{Partition: l.id, State: metadata.CopyStalled, Epoch: model.NoEpoch})
		}
	}
	if len(command.Copies) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(p.ctx, proposeTimeout)
	defer cancel()
	// An error needs no answer: the next tick tries again.
	_, _ = p.control.Propose(ctx, &command)
}

// clearMarks takes off, durably, what a start would read as a copy that may lack records,
// once the copy is known to be whole.
func (p *Plane) clearMarks() {
	for _, l := range p.active() {
		if !l.marked.Load() || p.ctx.Err() != nil {
			continue
		}
		l.mu.Lock()
		log := l.log
		whole := !l.dropped && l.offline == nil && log != nil && !l.condition.state.Suspect()
		l.mu.Unlock()
		if whole && errors.Join(log.ClearDoubt(), p.clearRebuilding(l.id)) == nil {
			l.marked.Store(false)
		}
	}
	p.clearRestored()
}

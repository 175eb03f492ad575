package replication

import (
	"slices"
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
)

// Proposal is the ISR that a leader wants, fenced on both epochs. Members are
// sorted by node.
type Proposal struct {
	LeaderEpoch    model.LeaderEpoch
	PartitionEpoch model.PartitionEpoch
	ISR            []Member
}

// Member is a node at the epoch under which the leader knows it.
type Member struct {
	Node  model.NodeID
	Epoch model.NodeEpoch
}

func (p *Proposal) has(id model.NodeID) bool {
	return slices.ContainsFunc(p.ISR, func(m Member) bool { return m.Node == id })
}

func (p *Proposal) nodes() []model.NodeID {
	ids := make([]model.NodeID, len(p.ISR))
	for i, m := range p.ISR {
		ids[i] = m.Node
	}
	return ids
}

// Propose returns the ISR to ask the controller for now, if another one than it
// has. An accepted proposal is settled by Assign; any other outcome by Failed.
func (l *Leader) Propose(now time.Time) (Proposal, bool) {
	if l.proposed != nil || now.Before(l.notBefore) || l.assigned.Eligible[l.self] == 0 {
		return Proposal{}, false
	}
	p := Proposal{LeaderEpoch: l.assigned.LeaderEpoch, PartitionEpoch: l.assigned.PartitionEpoch}
	changed, awaited := false, false
	isStalled := l.isStalled(now)
	for _, id := range l.assigned.Replicas {
		member := model.HasNode(l.assigned.ISR, id)
		suspect := id != l.self && model.HasNode(l.assigned.Suspects, id)
		epoch, wanted := l.wanted(id, member && !suspect, now)
		if !wanted && isStalled && l.isPausing(id, now) {
			epoch, wanted = max(l.assigned.Eligible[id], l.followers[id].epoch), true
		}
		if wanted {
			p.ISR = append(p.ISR, Member{Node: id, Epoch: epoch})
		}
		switch {
		case !suspect:
			changed = changed || wanted != member
		case !wanted && l.followers[id].epoch == 0 && l.keepsUp(l.followers[id], now):
			awaited = true // it has not told yet how far its log reaches
		default:
			changed = true // it has caught up, or it has to do so outside the ISR
		}
	}
	// The leader itself may be the best of several suspects.
	changed = changed || !awaited && len(l.assigned.Suspects) > 0
	// While it is not known that an addition can no more be accepted, the high
	// watermark waits for it. Asking again, even for the ISR as it is, moves the
	// partition epoch and so settles the matter.
	if !changed && len(l.uncertain) == 0 {
		return Proposal{}, false
	}
	slices.SortFunc(p.ISR, func(a, b Member) int { return int(a.Node) - int(b.Node) })
	l.proposed = &p
	return p, true
}

// stallLags is how many times the longest lag a member may be behind where the ISR would fall below min ISR without it.
// While its log keeps growing, that is slowLags, which gives Kafka's default of 30 s.
const stallLags, slowLags = 5, 15

// isAwaited reports that a member which has fallen behind still has time, should min ISR need it.
func (l *Leader) isAwaited(f *follower, now time.Time) bool {
	behind, isGrowing := now.Sub(f.caughtUpAt), now.Sub(f.advancedAt) <= stallLags*l.lagMax
	return behind <= stallLags*l.lagMax || isGrowing && behind <= slowLags*l.lagMax
}

// isStalled reports that the ISR has min ISR with the members that pause, and not without them. To drop them would
// commit nothing sooner. It would turn the producers' waits into refusals, after which those without idempotence
// reorder their records.
func (l *Leader) isStalled(now time.Time) bool {
	var pausing []model.NodeID
	for _, id := range l.assigned.ISR {
		if l.isPausing(id, now) {
			pausing = append(pausing, id)
		}
	}
	return !l.UnderMinISR() && l.inSync(pausing) < l.assigned.MinISR
}

// IsBlocked reports that no commit is in sight: the ISR is below min ISR, or has a member that should have left it
// long ago. That needs a controller.
func (l *Leader) IsBlocked(now time.Time) bool {
	return l.UnderMinISR() || slices.ContainsFunc(l.assigned.ISR, func(id model.NodeID) bool {
		f := l.followers[id]
		return f != nil && !l.keepsUp(f, now) && !l.isAwaited(f, now)
	})
}

// isPausing reports a member of the ISR that has fallen behind a short while ago, and has nothing else against it.
func (l *Leader) isPausing(id model.NodeID, now time.Time) bool {
	f, a := l.followers[id], &l.assigned
	return f != nil && !l.keepsUp(f, now) && l.isAwaited(f, now) && a.Eligible[id] != 0 &&
		model.HasNode(a.ISR, id) && !model.HasNode(a.Suspects, id) && !model.HasNode(a.Broken, id)
}

// wanted reports whether a replica belongs in the ISR, and at which node epoch.
// A member stays while it keeps up. Another one joins once its log holds all
// that is committed and all that this epoch began with: then every record it
// may lack is above the high watermark and will wait for it.
func (l *Leader) wanted(id model.NodeID, member bool, now time.Time) (model.NodeEpoch, bool) {
	current := l.assigned.Eligible[id]
	if id == l.self {
		return current, true
	}
	f := l.followers[id]
	if current == 0 || model.HasNode(l.assigned.Broken, id) || !l.keepsUp(f, now) && (member || !PlantISRBelowEpochStart) {
		return 0, false
	}
	if model.HasNode(l.assigned.Stalled, id) && (!member || l.inSync(l.assigned.Stalled) >= l.assigned.MinISR) {
		return 0, false
	}
	if member {
		// The controller kept it at its current epoch; it may not have asked yet.
		return max(current, f.epoch), true
	}
	if f.start < l.start && !f.keepsOwnStart || l.joinsAfterLeases(id, now) {
		return 0, false
	}
	return f.epoch, f.epoch == current && f.end >= l.watermark && (f.end >= l.epochStart || PlantISRBelowEpochStart)
}

// Failed notes that a proposal was refused, or that its outcome is unknown. That
// is one case: the request, or an earlier try of it, may still be under way and
// be accepted by another controller, so its additions count until the partition
// epoch moves. The next proposal is made no sooner than pause after now. It
// reports whether the high watermark moved.
func (l *Leader) Failed(p Proposal, pause time.Duration, now time.Time) bool {
	if l.proposed == nil || p.LeaderEpoch != l.assigned.LeaderEpoch || p.PartitionEpoch != l.assigned.PartitionEpoch {
		return false
	}
	for _, m := range l.proposed.ISR {
		if !model.HasNode(l.assigned.ISR, m.Node) && !model.HasNode(l.uncertain, m.Node) {
			l.uncertain = append(l.uncertain, m.Node)
		}
	}
	l.proposed = nil
	l.notBefore = now.Add(pause)
	return l.advance(now)
}

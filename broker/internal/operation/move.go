package operation

import (
	"fmt"
	"slices"
	"strings"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/placement"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// step is what comes next for one move. At most one of command and wait is set;
// neither means that it is on its way (copying, giving up copies, or queued for a
// slot) and nothing is to be done.
type step struct {
	command metadata.Command
	wait    *wait
	lane    lane // where it is queued, if it lacks only a slot
}

// wait is why a move cannot go on. Its words hold no figure that changes while
// it waits, since a changed wait is written to the metadata log.
type wait struct {
	reason  refusal.Reason
	message string
	// dead is set when the move waits for a fenced node for a bounded time.
	dead bool
}

func waiting(reason refusal.Reason, format string, args ...any) step {
	return step{wait: &wait{reason: reason, message: fmt.Sprintf(format, args...)}}
}

// mover steps the moves of one operation.
type mover struct {
	image *metadata.Image
	slots *slots
	op    *metadata.Operation
	obs   Observations
	// giveUp: fenced nodes have been waited for long enough.
	giveUp bool
	// outdated: moves that have not begun are left to another plan.
	outdated bool
	// ended: the controller may begin no further moves of this rebalance or rebuild of its own.
	ended bool
}

// world is what an operation plans again on.
func (v *mover) world() (w placement.World) {
	if v.obs.Sizes != nil {
		w = v.obs.Sizes()
	}
	w.Image = v.image
	return v.obs.Slow.Spare(w)
}

func (v *mover) advance(m *metadata.Move, to metadata.MoveState, reason refusal.Reason) step {
	return step{command: &metadata.AdvanceMove{Operation: v.op.ID, Partition: m.Partition, To: to, Reason: string(reason)}}
}

// next is the next step of an unfinished move.
func (v *mover) next(m *metadata.Move) step {
	p := v.image.Partition(m.Partition)
	cancelling := v.op.State == metadata.OpCancelling
	switch {
	case p == nil:
		return v.advance(m, metadata.MoveCancelled, refusal.TopicNotFound)
	case m.State == metadata.MovePlanned && cancelling:
		return v.advance(m, metadata.MoveCancelled, "")
	case m.State == metadata.MovePlanned && (v.outdated || v.ended):
		return v.advance(m, metadata.MoveCancelled, refusal.StaleRevision)
	case m.State == metadata.MovePlanned && !m.ReplicasChange():
		return v.handOver(m, p)
	case m.State == metadata.MovePlanned:
		return v.start(m, p)
	case m.State == metadata.MoveAdding && cancelling:
		return v.goBack(m, p, metadata.MoveCancelled, "")
	case m.State == metadata.MoveAdding:
		return v.switchOver(m, p)
	case m.State == metadata.MoveSwitched:
		return v.finish(m, p)
	}
	return step{}
}

// handOver is the whole of a move that changes only leader and order.
func (v *mover) handOver(m *metadata.Move, p *metadata.Partition) step {
	name := v.image.PartitionName(p.ID)
	if len(p.Target) > 0 || !sameNodes(m.To, p.Replicas) {
		return v.advance(m, metadata.MoveFailed, refusal.StaleRevision)
	}
	if m.Leader == model.NoNode {
		return v.advance(m, metadata.MoveDone, "")
	}
	switch n := v.image.Nodes[m.Leader]; {
	case n == nil || !mayTakeOver(n.State):
		return v.withdraw(m, p, refusal.NodeStateConflict)
	case n.Fenced:
		return v.unreachable(m, p, m.Leader)
	case n.IsUnreachable && m.Leader != p.Leader:
		return v.advance(m, metadata.MoveFailed, refusal.NodeUnreachable)
	case !model.HasNode(p.ISR, m.Leader):
		return waiting(refusal.NotInSync, "%s: node %d is to lead and is not in sync", name, m.Leader)
	}
	return v.advance(m, metadata.MoveDone, "")
}

// start begins to copy, if a slot is free.
func (v *mover) start(m *metadata.Move, p *metadata.Partition) step {
	if len(p.Target) > 0 || !sameNodes(m.From, p.Replicas) {
		return v.advance(m, metadata.MoveFailed, refusal.StaleRevision)
	}
	if s, isOutpaced := v.outpaced(m, p); isOutpaced {
		return s
	}
	adding := arriving(m)
	for _, id := range adding {
		if n := v.image.Nodes[id]; n == nil || n.State != metadata.NodeActive {
			return v.withdraw(m, p, refusal.NoPlacement)
		}
	}
	for _, id := range adding {
		if v.image.Nodes[id].Fenced {
			return v.unreachable(m, p, id)
		}
	}
	for _, id := range adding {
		if model.HasNode(p.Retiring, id) {
			return step{} // a live node, which is about to confirm
		}
	}
	if p.Leader == model.NoNode {
		return waiting(refusal.NotEnoughReplicas, "%s: no replica in sync is alive to copy from", v.image.PartitionName(p.ID))
	}
	if v.endangers(m, p) && !v.waitsInCircle(p) {
		if v.op.Kind == metadata.OpUnload && p.Leader == v.op.Node {
			// The data waits; leadership need not.
			if elections, _ := handAway(v.image, v.op.Node, p); len(elections) > 0 {
				return step{command: &metadata.ElectLeaders{Elections: elections}}
			}
		}
		return waiting(refusal.NotEnoughReplicas, "%s: at min ISR, and out of sync on %s, so it is not moved", v.image.PartitionName(p.ID), nodesOf(placement.OutOfSync(p)))
	}
	if !v.slots.take(v.op, adding, p) {
		return step{lane: newLane(p.Leader, adding)}
	}
	return v.advance(m, metadata.MoveAdding, "")
}

// endangers reports whether a partition that one more loss would stop is to be
// moved without gaining a live replica from it.
func (v *mover) endangers(m *metadata.Move, p *metadata.Partition) bool {
	if len(p.ISR) == len(p.Replicas) || len(p.ISR) > v.image.MinISR(p) {
		return false
	}
	return slices.ContainsFunc(m.From, func(id model.NodeID) bool {
		return !model.HasNode(m.To, id) && model.HasNode(p.ISR, id)
	})
}

// waitsInCircle reports that a move would wait for dead nodes which are being unloaded, while their unload waits for
// the move: an unload takes a partition over from other unloads only. Such a move goes on without them, or fails where
// they are needed, so that the unload has its turn.
func (v *mover) waitsInCircle(p *metadata.Partition) bool {
	return v.op.Kind != metadata.OpUnload && v.areDeadAndLeaving(placement.OutOfSync(p))
}

// areDeadAndLeaving reports that the list has a node, and that each node in it is fenced and on its way out.
// A node whose replicas are to be rebuilt counts as such.
func (v *mover) areDeadAndLeaving(nodes []model.NodeID) bool {
	return len(nodes) > 0 && !slices.ContainsFunc(nodes, func(id model.NodeID) bool {
		n := v.image.Nodes[id]
		return n == nil || !n.Fenced || mayTakeOver(n.State) && id != v.obs.Overdue
	})
}

// switchOver changes the replica set once every new replica is in sync.
func (v *mover) switchOver(m *metadata.Move, p *metadata.Partition) step {
	name := v.image.PartitionName(p.ID)
	for _, id := range p.Adding {
		switch n := v.image.Nodes[id]; {
		case n == nil || !mayTakeOver(n.State):
			return v.withdraw(m, p, refusal.NoPlacement)
		case n.Fenced:
			return v.unreachable(m, p, id)
		}
		if i := p.Impairment(id); i != nil && i.State == metadata.CopyBroken {
			s := v.unreachable(m, p, id)
			if s.wait != nil {
				s.wait.message = fmt.Sprintf("%s: node %d is to take it and cannot write it", name, id)
			}
			return s
		}
	}
	if p.Leader == model.NoNode {
		return waiting(refusal.NotEnoughReplicas, "%s: no replica in sync is alive to copy from", name)
	}
	for _, id := range p.Adding {
		if model.HasNode(p.ISR, id) {
			continue
		}
		if v.stalls(p, id) {
			s := v.unreachable(m, p, id)
			if s.wait != nil {
				s.wait.message = fmt.Sprintf("%s: node %d is to take it, and copies nothing", name, id)
			}
			return s
		}
		if s, isOutpaced := v.outpaced(m, p); isOutpaced {
			return s
		}
		return step{} // copying
	}
	if v.op.IsRebuild() && p.Impairment(p.Leader) != nil { // The replica that would go may be the only whole one.
		return v.goBack(m, p, metadata.MoveFailed, refusal.NotInSync)
	}
	if !switchable(v.image, p) {
		// No unload takes over a move that is copying, so the move of an unload also ends here. Going back keeps its new
		// copy in the place of a dead replica.
		if v.areDeadAndLeaving(placement.OutOfSync(p)) {
			return v.goBack(m, p, metadata.MoveFailed, refusal.NotEnoughReplicas)
		}
		return waiting(refusal.NotEnoughReplicas, "%s: too few of the replicas that stay are in sync", name)
	}
	return v.advance(m, metadata.MoveSwitched, "")
}

// stalls reports that a replica has not got nearer to its leader for too long. One that somebody has
// throttled may wait for any time between two batches.
func (v *mover) stalls(p *metadata.Partition, id model.NodeID) bool {
	c, known := v.obs.Copying[Copy{p.ID, id}]
	return known && v.obs.Now.Sub(c.ProgressAt) >= v.slots.limits.StallAfter && !v.image.IsThrottled(p, id)
}

// switchable is metadata's condition of the switch, apart from fenced nodes.
func switchable(im *metadata.Image, p *metadata.Partition) bool {
	staying := xslices.Count(p.ISR, func(id model.NodeID) bool { return !model.HasNode(p.Removing, id) })
	for _, id := range p.Adding {
		if !model.HasNode(p.ISR, id) || !im.Unfenced(id) {
			return false
		}
	}
	return staying >= min(im.MinISR(p), len(p.Target)) || metadata.PlantSwitchWithoutMinISR && staying > 0
}

// goBack ends a move before its switch. The metadata keeps as many new copies as min ISR needs, so
// that it waits for nobody, unless no copy at all is known to be whole.
func (v *mover) goBack(m *metadata.Move, p *metadata.Partition, to metadata.MoveState, reason refusal.Reason) step {
	if m.State == metadata.MoveAdding && p.InSync() == 0 {
		return waiting(refusal.NotInSync, "%s: no replica is known to hold every record", v.image.PartitionName(p.ID))
	}
	return v.advance(m, to, reason)
}

// finish makes the wanted leader lead and ends a move whose removed nodes have
// given up their copies. Fenced ones are not waited for: they give up theirs
// when they come back.
func (v *mover) finish(m *metadata.Move, p *metadata.Partition) step {
	n := v.image.Nodes[m.Leader]
	mayLead := n != nil && !n.Fenced && !n.IsUnreachable && mayTakeOver(n.State)
	if mayLead && m.Leader != p.Leader && model.HasNode(p.ISR, m.Leader) {
		return step{command: &metadata.ElectLeaders{Elections: []metadata.Election{{Partition: p.ID, Leader: m.Leader}}}}
	}
	reason := refusal.Reason("")
	for _, id := range p.Retiring {
		if v.image.Unfenced(id) {
			return step{}
		}
		reason = refusal.NodeUnreachable
	}
	return v.advance(m, metadata.MoveDone, reason)
}

// unreachable waits for a fenced node, and fails the move once that took too long.
func (v *mover) unreachable(m *metadata.Move, p *metadata.Partition, id model.NodeID) step {
	if v.giveUp {
		return v.goBack(m, p, metadata.MoveFailed, refusal.NodeUnreachable)
	}
	s := waiting(refusal.NodeUnreachable, "%s: node %d is to take it and does not answer", v.image.PartitionName(p.ID), id)
	s.wait.dead = true
	return s
}

// mayTakeOver reports whether a node in this state may get what a plan meant for
// it; one on its way out may not.
func mayTakeOver(s metadata.NodeState) bool {
	return s == metadata.NodeActive || s == metadata.NodeCordoned
}

func arriving(m *metadata.Move) []model.NodeID {
	return xslices.Filter(m.To, func(id model.NodeID) bool { return !model.HasNode(m.From, id) })
}

// nodesOf names nodes in a sentence.
func nodesOf(ids []model.NodeID) string {
	return strings.Join(xslices.Map(ids, nodeObject), ", ")
}

func sameNodes(a, b []model.NodeID) bool {
	return len(a) == len(b) && !slices.ContainsFunc(a, func(id model.NodeID) bool { return !model.HasNode(b, id) })
}

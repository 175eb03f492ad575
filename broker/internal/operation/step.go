package operation

import (
	"cmp"
	"fmt"
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

// Step returns the next commands for all live operations, oldest operation
// first; none when nothing can change. Each holds on im by itself, so they can be
// proposed one after the other; one that is refused meanwhile is simply proposed
// again, or not, by the next Step.
func Step(im *metadata.Image, obs Observations) []metadata.Command { return new(Stepper).Step(im, obs) }

// Stepper gives the commands that Step gives, at the cost of what has changed since its previous step and of the moves
// that copy. It visits every unfinished move only at first, and when a node or the plan has changed. The zero value is
// ready for use.
type Stepper struct {
	// Visits counts the moves that were looked at.
	Visits int

	image   *metadata.Image // of the previous step
	agendas map[model.OperationID]*agenda
}

// replanEvery is how often an operation that cannot end plans again on the same image. A disk may have room by then.
const replanEvery = time.Second

// Step returns the next commands for all live operations.
func (s *Stepper) Step(im *metadata.Image, obs Observations) []metadata.Command {
	var change metadata.Change
	if len(s.agendas) > 0 {
		change = im.ChangedSince(s.image)
	}
	before := s.agendas
	s.image = im
	s.agendas = map[model.OperationID]*agenda{}
	slots := newSlots(im, obs)
	var out []metadata.Command
	for _, o := range im.LiveOperations() {
		if !drives(o.Kind) {
			continue
		}
		v := &mover{
			image: im, slots: slots, op: o, obs: obs,
			giveUp: waitsForDead(o) && since(o.UpdatedAt, obs.Now) >= slots.limits.TargetGrace,
			ended:  balancingEnded(im, o, obs.Now) || rebuildEnded(im, o),
		}
		a := cmp.Or(before[o.ID], &agenda{})
		s.agendas[o.ID] = a
		a.update(v, change)
		out = append(out, s.stepOperation(v, a)...)
	}
	return out
}

func drives(k metadata.OperationKind) bool {
	switch k {
	case metadata.OpRebalance, metadata.OpUnload, metadata.OpMoveTopic, metadata.OpHeal, metadata.OpResize, metadata.OpReassign:
		return true
	}
	return false
}

func (s *Stepper) stepOperation(v *mover, a *agenda) []metadata.Command {
	if v.op.Moves.CountUnfinished() > 0 {
		out, visits := a.run(v)
		s.Visits += visits
		return append(out, settle(v.op, a.blocker())...)
	}
	a.due = nil
	// A plan leaves out the partitions that other operations take in this step, so it holds only for a step like this.
	isAlone := len(v.slots.taken) == 0
	if isAlone && a.idleRevision == v.image.Revision && since(a.idleAt, v.obs.Now) < replanEvery {
		return nil
	}
	out := v.end()
	if isAlone && len(out) == 0 {
		a.idleRevision, a.idleAt = v.image.Revision, v.obs.Now
	}
	return out
}

// waitsForDead reports whether the record of an operation says that all it waits
// for is a fenced node.
func waitsForDead(o *metadata.Operation) bool {
	return o.State == metadata.OpBlocked && o.Reason == string(refusal.NodeUnreachable)
}

// blockedBy picks the wait to show for an operation of which every unfinished
// move waits. A dead target comes first, since its grace runs from then on.
func blockedBy(waits []*wait) *wait {
	shown := *waits[0]
	for _, w := range waits {
		if w.dead && !shown.dead {
			shown = *w
		}
	}
	if len(waits) > 1 {
		shown.message = fmt.Sprintf("%s (%d moves wait)", shown.message, len(waits))
	}
	return &shown
}

// settle records that an operation is blocked (w not nil) or running, if that is
// not what its record says already. A cancelling operation stays cancelling.
func settle(o *metadata.Operation, w *wait) []metadata.Command {
	f := &metadata.FinishOperation{Operation: o.ID, State: metadata.OpRunning}
	if w != nil {
		f.State, f.Reason, f.Message = metadata.OpBlocked, string(w.reason), w.message
	}
	if o.State == metadata.OpCancelling {
		if w == nil {
			return nil // the message still says who cancelled
		}
		f.State = metadata.OpCancelling
	}
	return unlessRecorded(o, f)
}

func unlessRecorded(o *metadata.Operation, f *metadata.FinishOperation) []metadata.Command {
	if o.State == f.State && o.Reason == f.Reason && o.Message == f.Message {
		return nil
	}
	return []metadata.Command{f}
}

// end ends an operation whose moves are all done.
func (v *mover) end() []metadata.Command {
	o := v.op
	switch {
	case o.State == metadata.OpCancelling:
		message := o.Message // who cancelled, unless it had to wait since
		if o.Reason != "" {
			message = "cancelled"
		}
		return end(o, metadata.OpCancelled, "", message)
	case o.Kind == metadata.OpUnload && v.image.Nodes[o.Node] != nil:
		return v.endUnload()
	case v.image.HasLostTopic(o):
		return endDeleted(o)
	}
	if more := v.rebalanceOn(); more != nil {
		return more
	}
	if more, hasRest := v.planRest(); hasRest {
		return more
	}
	failed, reason := failures(o)
	if failed > 0 {
		return end(o, metadata.OpFailed, reason, fmt.Sprintf("%d of %d moves failed; plan again", failed, o.Moves.Len()))
	}
	deleted, replaced, left, outpaced, withdrawn := 0, 0, 0, 0, 0
	for m := range o.Moves.All() {
		switch {
		case m.State != metadata.MoveCancelled:
		case m.Reason == string(refusal.TopicNotFound):
			deleted++
		case m.Reason == string(refusal.StaleRevision):
			left++
		case wasOutpaced(m):
			outpaced++
		case wasWithdrawn(m):
			withdrawn++
		default:
			replaced++
		}
	}
	switch {
	case withdrawn > 0:
		return endWithdrawn(o, withdrawn)
	case outpaced > 0:
		return end(o, metadata.OpSucceeded, "", fmt.Sprintf(
			"%d of %d moves were taken back, since a broker is too slow for their writes", outpaced, o.Moves.Len()))
	case left > 0 && o.IsRebuild():
		return end(o, metadata.OpSucceeded, "", fmt.Sprintf(
			"%d of %d moves were not begun, since a broker's state or the setting has changed", left, o.Moves.Len()))
	case left > 0 && v.ended:
		return end(o, metadata.OpSucceeded, "", fmt.Sprintf("%d of %d moves were not begun, since balancing was switched off or its hours are over", left, o.Moves.Len()))
	case left > 0:
		return end(o, metadata.OpSucceeded, "", fmt.Sprintf("%d of %d moves were left to the next rebalance, since another node has come", left, o.Moves.Len()))
	case replaced > 0 && replaced+deleted == o.Moves.Len():
		return end(o, metadata.OpCancelled, string(refusal.OperationConflict), "a client took its moves back")
	case !o.Topic().IsZero():
		return v.endForTopic(replaced)
	case replaced > 0:
		return end(o, metadata.OpSucceeded, "", fmt.Sprintf("%d of %d moves were taken back by a client", replaced, o.Moves.Len()))
	case deleted > 0 && deleted == o.Moves.Len():
		return endDeleted(o)
	case deleted > 0:
		return end(o, metadata.OpSucceeded, "", fmt.Sprintf("%d of %d moves were dropped, since their topics were deleted", deleted, o.Moves.Len()))
	}
	return end(o, metadata.OpSucceeded, "", "")
}

func end(o *metadata.Operation, state metadata.OperationState, reason, message string) []metadata.Command {
	return []metadata.Command{&metadata.FinishOperation{Operation: o.ID, State: state, Reason: reason, Message: message}}
}

func endDeleted(o *metadata.Operation) []metadata.Command {
	return end(o, metadata.OpCancelled, string(refusal.TopicNotFound), "what it was to move was deleted")
}

// failures counts failed moves; the reason is the first one's.
func failures(o *metadata.Operation) (n int, reason string) {
	for m := range o.Moves.All() {
		if m.State == metadata.MoveFailed {
			if n == 0 {
				reason = m.Reason
			}
			n++
		}
	}
	return n, reason
}

// handAway lists the elections that take leadership of these partitions from a
// node, and, when one is not possible, a partition that is stuck there.
func handAway(im *metadata.Image, node model.NodeID, partitions ...*metadata.Partition) (elections []metadata.Election, stuck model.Partition) {
	leaders := map[model.NodeID]int{}
	for id := range im.Nodes {
		leaders[id] = im.NodeLoad(id).Leaders
	}
	for _, p := range partitions {
		if p.Leader != node {
			continue
		}
		best := model.NoNode
		for _, id := range p.Replicas {
			n := im.Nodes[id]
			if id == node || n == nil || n.Fenced || !mayTakeOver(n.State) || !model.HasNode(p.ISR, id) {
				continue
			}
			isBetter := leaders[id] < leaders[best]
			if n.IsUnreachable != im.IsUnreachable(best) {
				isBetter = !n.IsUnreachable
			}
			if best == model.NoNode || isBetter {
				best = id
			}
		}
		if best == model.NoNode {
			stuck = p.ID
			continue
		}
		leaders[best]++
		elections = append(elections, metadata.Election{Partition: p.ID, Leader: best})
	}
	return elections, stuck
}

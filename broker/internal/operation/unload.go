package operation

import (
	"fmt"

	"github.com/ister-mq/ister/broker/internal/membership"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/placement"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

const (
	// unloadAttempts bounds how often an operation plans one partition.
	unloadAttempts = 5
	// MovesPerPlan bounds the moves that an operation gets at a time, so that they fit one
	// entry of the metadata log.
	MovesPerPlan = 5_000
)

// endUnload succeeds only when the node is drained. Leaderships that came back are handed
// away again. Replicas that have another home although every move is done, since the
// cluster has changed meanwhile, are planned anew.
func (v *mover) endUnload() []metadata.Command {
	im, o := v.image, v.op
	c := membership.CertificateOf(im, o.Node)
	if led := v.toHandAway(); len(led) > 0 {
		elections, stuck := handAway(im, o.Node, led...)
		if len(elections) > 0 {
			elections = elections[:min(len(elections), metadata.PropagateMax)] // the next step takes the next
			return append([]metadata.Command{&metadata.ElectLeaders{Elections: elections}}, settle(o, nil)...)
		}
		if again := v.planAgain(); again != nil {
			return again
		}
		reason := refusal.NotEnoughReplicas
		if p := im.Partition(stuck); p != nil && len(p.Replicas) == 1 {
			reason = refusal.NoPlacement
		}
		return settle(o, &wait{reason: reason, message: fmt.Sprintf("%s: only node %d is in sync and may lead", im.PartitionName(stuck), o.Node)})
	}
	if again := v.planAgain(); again != nil {
		return again
	}
	if other := v.heldBy(); other != nil {
		return settle(o, waitFor(other))
	}
	switch {
	case c.LastCopy > 0:
		return settle(o, &wait{
			reason:  refusal.NotEnoughReplicas,
			message: fmt.Sprintf("node %d holds the only in-sync copy of a partition and does not answer", o.Node),
		})
	case c.Moves > 0 || c.Retiring > 0 && im.Unfenced(o.Node):
		return settle(o, nil) // other operations' moves, or copies being given up
	}
	if gaveUp, reason := v.gaveUp(); gaveUp > 0 {
		return end(o, metadata.OpFailed, reason,
			fmt.Sprintf("node %d still holds replicas: %d were planned %d times without success; unload it again", o.Node, gaveUp, unloadAttempts))
	}
	message := fmt.Sprintf("node %d leads nothing and holds nothing", o.Node)
	if c.Replicas > 0 {
		message = fmt.Sprintf("node %d leads nothing; replicas without another home stay: %d", o.Node, c.Replicas)
		if c.Movable > 0 {
			message += " (no disk has room for them)"
		}
	}
	return end(o, metadata.OpSucceeded, "", message)
}

// toHandAway are the partitions that the node leads, but for those that another unload is about to move off it. Their
// other replicas would have to serve the clients and feed the move, while this node's link is idle.
func (v *mover) toHandAway() []*metadata.Partition {
	if v.image.NodeLoad(v.op.Node).Leaders == 0 {
		return nil
	}
	claimed := v.claimed()
	isMovedOff := func(p *metadata.Partition) bool {
		other := claimed[p.ID]
		if other == nil || other.Kind != metadata.OpUnload || other.State != metadata.OpRunning {
			return false
		}
		position, _ := other.Moves.Position(p.ID)
		return !model.HasNode(other.Moves.At(position).To, v.op.Node)
	}
	return xslices.Filter(v.image.SortedPartitions(), func(p *metadata.Partition) bool {
		return p.Leader == v.op.Node && !isMovedOff(p)
	})
}

// CheckCancel refuses to cancel an unload that the controller would start again.
func CheckCancel(im *metadata.Image, o *metadata.Operation) error {
	n := im.Nodes[o.Node]
	if o.Kind != metadata.OpUnload || o.State.Done() || n == nil || n.Goal != metadata.GoalLeave {
		return nil
	}
	return refusal.New(refusal.NodeStateConflict, n.ID,
		fmt.Sprintf("%s is part of the decommission of node %d, which would start it again", o.ID, n.ID),
		fmt.Sprintf("run `cluster decommission %d --cancel`", n.ID))
}

// planAgain plans what could still leave the node; nil: nothing.
func (v *mover) planAgain() []metadata.Command {
	if v.image.NodeLoad(v.op.Node).Replicas == 0 {
		return nil
	}
	w := v.world()
	w.Avoid = v.failedTargets()
	plan, err := Request{Kind: metadata.OpUnload, Node: v.op.Node}.plan(w)
	if err != nil {
		return nil
	}
	return v.extend(plan)
}

// failedTargets are the nodes that did not take what they were to take, by partition.
func (v *mover) failedTargets() map[model.Partition][]model.NodeID {
	out := map[model.Partition][]model.NodeID{}
	for m := range v.op.Moves.All() {
		if m.State == metadata.MoveFailed {
			out[m.Partition] = arriving(m)
		}
	}
	return out
}

// extend adds what a new plan has to the operation; nil: nothing.
func (v *mover) extend(plan placement.Plan) []metadata.Command {
	claimed := v.claimed()
	tried := map[model.Partition]int{}
	for m := range v.op.Moves.All() {
		tried[m.Partition] = m.Attempts + 1
	}
	var moves []*metadata.Move
	for _, m := range plan.Moves {
		p := v.image.Partition(m.Partition)
		switch {
		case !m.ReplicasChange() && v.op.Kind == metadata.OpUnload || len(moves) == v.slots.limits.MovesPerPlan || v.slots.taken[m.Partition] || tried[m.Partition] >= unloadAttempts:
		case claimed[m.Partition] != nil && v.endangers(m, p):
			// Neither could begin; whoever plans it must not take it from the other.
		default:
			v.slots.taken[m.Partition] = true
			moves = append(moves, m)
		}
	}
	if len(moves) == 0 {
		return nil
	}
	return append([]metadata.Command{&metadata.ExtendOperation{Operation: v.op.ID, Moves: moves}}, settle(v.op, nil)...)
}

// claimed are the partitions that other operations are to move, with one of them.
func (v *mover) claimed() map[model.Partition]*metadata.Operation {
	out := map[model.Partition]*metadata.Operation{}
	for _, o := range v.image.LiveOperations() {
		for m := range o.Moves.All() {
			if o.ID != v.op.ID && !m.State.Done() {
				out[m.Partition] = o
			}
		}
	}
	return out
}

// heldBy is an operation that is to move a partition of which the node holds a replica.
func (v *mover) heldBy() *metadata.Operation {
	var first *metadata.Operation
	for id, o := range v.claimed() {
		if p := v.image.Partition(id); p != nil && model.HasNode(p.Replicas, v.op.Node) && (first == nil || o.ID < first.ID) {
			first = o
		}
	}
	return first
}

// gaveUp counts the replicas that are still there after the last attempt.
func (v *mover) gaveUp() (n int, reason string) {
	for m := range v.op.Moves.All() {
		p := v.image.Partition(m.Partition)
		if m.Attempts+1 >= unloadAttempts && m.State == metadata.MoveFailed && p != nil && model.HasNode(p.Replicas, v.op.Node) {
			n, reason = n+1, m.Reason
		}
	}
	return n, reason
}

// HandAway lists the elections that take leadership from nodes that are draining, at most as many as fit
// one change. An unload does that for its node by itself. A replica that takes no writes gets nothing, since Relief
// would hand that back at once, without end.
func (x *Index) HandAway(disks Disks) []metadata.Election {
	im := x.image
	var out []metadata.Election
	for _, n := range im.SortedNodes() {
		if n.State != metadata.NodeDraining || im.NodeLoad(n.ID).Leaders == 0 || im.LiveUnload(n.ID) != nil {
			continue
		}
		led := x.partitions(x.led, func(id model.NodeID) bool { return id == n.ID })
		for i, p := range led {
			takesWrites := func(id model.NodeID) bool {
				return !disks[id].takesNothing() && p.Impairment(id) == nil && !x.isIsolated(p, id)
			}
			led[i] = withCandidates(p, p.ISR, takesWrites)
		}
		elections, _ := handAway(im, n.ID, led...)
		out = append(out, elections...)
	}
	return out[:min(len(out), metadata.PropagateMax)]
}

package operation

import (
	"fmt"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/placement"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// RebalanceKey is the key of a rebalance of at most so many moves; 0: as many as are of use.
func RebalanceKey(movesMax int) string { return fmt.Sprintf("rebalance max_moves=%d", movesMax) }

// System is the actor of operations that the controller begins by itself.
const System = "system"

// outdated reports whether a rebalance that the controller began was planned before another node came that waits for its
// share. Its moves that have not begun are then left to the next one: they would fill other nodes with what the new one
// is to get, and it would have to wait until that is done.
func outdated(im *metadata.Image, o *metadata.Operation) bool {
	if o.Kind != metadata.OpRebalance || o.Actor != System {
		return false
	}
	for _, n := range im.Nodes {
		awaitsShare := n.Goal == metadata.GoalShare && !n.Fenced && !n.IsUnreachable
		if awaitsShare && !xslices.Any(o.Moves.All(), func(m *metadata.Move) bool { return model.HasNode(m.To, n.ID) }) {
			return true
		}
	}
	return false
}

// goesOn reports whether an operation is a rebalance that was asked for as a whole. Its moves may be
// the first part only, since a plan is bounded.
func goesOn(o *metadata.Operation) bool {
	return o.Kind == metadata.OpRebalance && purposeOf(o) == RebalanceKey(0)
}

// rebalanceOn plans what is left of a rebalance on a cluster that is too large for one plan, that asked too much
// of a slow node, or whose target was withdrawn; nil: nothing. Each part leaves the cluster more even, and no partition
// is planned for ever.
func (v *mover) rebalanceOn() []metadata.Command {
	wasDropped := func(m *metadata.Move) bool { return wasOutpaced(m) || wasWithdrawn(m) }
	mayHaveRest := v.image.PartitionCount() > v.slots.limits.MovesPerPlan || xslices.Any(v.op.Moves.All(), wasDropped)
	if v.ended || !goesOn(v.op) || !mayHaveRest {
		return nil
	}
	// Two kinds of partitions stay once they have moved, or the operation might not end: a busy one, since traffic
	// differs from plan to plan, and one whose new leader was replaced, as it is at once if its disk takes no writes.
	w := v.world()
	w.Foreign.Fixed = map[model.Partition]bool{}
	for m := range v.op.Moves.All() {
		p := v.image.Partition(m.Partition)
		_, isBusy := w.Traffic[m.Partition]
		wasUndone := p != nil && m.Leader != model.NoNode && p.Leader != m.Leader
		if m.State == metadata.MoveDone && (isBusy || wasUndone) {
			w.Foreign.Fixed[m.Partition] = true
		}
	}
	plan, err := placement.Rebalance(w, placement.Options{MaxMoves: v.slots.limits.MovesPerPlan})
	if err != nil {
		return nil
	}
	return v.extend(plan)
}

package operation

import (
	"fmt"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

// A target is withdrawn if somebody cordons, drains, decommissions or removes it after the plan was made. For a
// rebalance or a heal that is no fault: the planner chose the target, and the next plan chooses among those that stay.

// withdraw ends a move whose target is withdrawn. In other kinds of operation the move fails for the given reason,
// since their request needs each move.
func (v *mover) withdraw(m *metadata.Move, p *metadata.Partition, reason refusal.Reason) step {
	if v.op.Kind == metadata.OpRebalance || v.op.Kind == metadata.OpHeal {
		return v.goBack(m, p, metadata.MoveCancelled, refusal.NodeStateConflict)
	}
	return v.goBack(m, p, metadata.MoveFailed, reason)
}

// wasWithdrawn reports a move that was dropped, since its target was withdrawn.
func wasWithdrawn(m *metadata.Move) bool {
	return m.State == metadata.MoveCancelled && m.Reason == string(refusal.NodeStateConflict)
}

// endWithdrawn ends an operation that has dropped so many moves.
func endWithdrawn(o *metadata.Operation, dropped int) []metadata.Command {
	message := fmt.Sprintf("%d of %d moves were dropped, since a broker that was to take them was taken out of service",
		dropped, o.Moves.Len())
	// A whole rebalance has planned again, and the controller begins its next operation by itself. Nothing makes up for
	// the moves that a person has asked for by number.
	if goesOn(o) || o.Actor == System {
		return end(o, metadata.OpSucceeded, "", message)
	}
	return end(o, metadata.OpCancelled, string(refusal.NodeStateConflict), message+"; plan again")
}

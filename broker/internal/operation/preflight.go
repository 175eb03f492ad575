package operation

import (
	"fmt"

	"github.com/ister-mq/ister/broker/internal/membership"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/placement"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

// Request asks for a plan, and for an operation unless DryRun.
type Request struct {
	Kind     metadata.OperationKind `json:"kind"`               // rebalance, unload, move_topic, heal or resize
	Node     model.NodeID           `json:"node,omitempty"`     // of an unload, or of a heal that rebuilds it
	Topic    model.TopicName        `json:"topic,omitzero"`     // of a move or a resize
	To       model.NodeID           `json:"to,omitempty"`       // of a move; NoNode: any other
	Replicas bool                   `json:"replicas,omitempty"` // of a move: relocate a copy, not only leadership
	MaxMoves int                    `json:"max_moves,omitempty"`
	Factor   int                    `json:"factor,omitempty"` // of a resize: replicas of each partition
	Actor    string                 `json:"actor,omitempty"`
	DryRun   bool                   `json:"dry_run,omitempty"`
	// PlacementRevision, when not 0, is that of the plan which the caller has
	// seen: no plan of a later placement is started in its stead.
	PlacementRevision model.Revision `json:"placement_revision,omitempty"`
	// FreeKey, if set, is its key. Only the controller sets it: see the function.
	FreeKey string `json:"-"`
}

// Key is the same for requests that ask for the same.
func (r Request) Key() string {
	if r.FreeKey != "" {
		return r.FreeKey
	}
	switch r.Kind {
	case metadata.OpUnload:
		return fmt.Sprintf("unload node=%v", r.Node)
	case metadata.OpMoveTopic:
		return fmt.Sprintf("move_topic topic=%v to=%v replicas=%v", r.Topic, r.To, r.Replicas)
	case metadata.OpResize:
		return fmt.Sprintf("resize topic=%v factor=%d", r.Topic, r.Factor)
	case metadata.OpRebalance:
		return RebalanceKey(r.MaxMoves)
	}
	if r.IsRebuild() {
		return fmt.Sprintf("rebuild node=%v", r.Node)
	}
	return string(r.Kind)
}

// IsRebuild reports a heal that replaces the replicas of a node that is down.
func (r Request) IsRebuild() bool { return r.Kind == metadata.OpHeal && r.Node != model.NoNode }

// Started is a plan and what became of it. Operation is nil on a dry
// run and when there is nothing to do.
type Started struct {
	Plan      placement.Plan      `json:"plan"`
	Operation *metadata.Operation `json:"operation,omitempty"`
	Attached  bool                `json:"attached"` // it was running before
}

// Preflight judges a request by the code of the run itself. The plan is the one
// that would run on this world. Findings hold those of the plan.
// Nothing with an error among them should be started, unless the caller skips
// that code on purpose.
func Preflight(e membership.Evidence, req Request) (placement.Plan, refusal.Findings) {
	plan, err := req.plan(e.World)
	var found refusal.Findings
	if r := refusal.As(err); r != nil { // A refused plan is a finding itself.
		found.Add(refusal.SeverityError, r.Reason, refusal.Object{Name: r.Subject, Subject: r.About}, r.Message, r.Advice)
	} else if err != nil {
		found.Add(refusal.SeverityError, refusal.InternalInconsistency, refusal.Object{Name: "plan"}, err.Error(),
			"report this")
	}
	found = append(found, plan.Findings...)
	if req.Kind == metadata.OpMoveTopic && (plan.Empty() || req.To == model.NoNode) {
		blockOnConflicts(found)
	}
	if req.Kind == metadata.OpUnload {
		check, _ := membership.Judge(e, membership.ChangeDrain.Of(req.Node)) // The plan has refused an unknown node.
		found = append(found, check.Findings...)
		if plan.ReplicaMoves > 0 {
			found = append(found, e.Stores[req.Node].Blockers(req.Node)...)
		}
	}
	if req.IsRebuild() && !plan.Empty() {
		found = append(found, e.Stores[req.Node].Blockers(req.Node)...)
	}
	for _, n := range e.Image.ActiveNodes() {
		if n.IsUnreachable && req.Kind == metadata.OpRebalance {
			found = append(found, membership.UnreachableFinding(refusal.SeverityWarning, n.ID)...)
		}
	}
	for _, o := range e.Image.LiveOperations() { // The plan left their partitions out.
		isMoving := o.Moves.CountUnfinished() > 0
		if isMoving && (plan.Kind == metadata.OpRebalance || plan.Kind == metadata.OpHeal) {
			found.Add(refusal.SeverityInfo, refusal.OperationConflict, refusal.OfOperation(o.ID),
				fmt.Sprintf("%s (%s) is under way; its moves count as done", o.ID, o.Kind), "")
		}
	}
	found.Sort()
	return plan, found
}

// blockOnConflicts refuses a move that would leave the partitions of other operations out. Only an operation with a
// target broker waits for those, and there is no operation without a first move.
func blockOnConflicts(found refusal.Findings) {
	for i, f := range found {
		if f.Code == refusal.OperationConflict {
			found[i].Severity = refusal.SeverityError
		}
	}
}

func (r Request) planOn(w placement.World) (placement.Plan, error) {
	switch r.Kind {
	case metadata.OpRebalance:
		return placement.Rebalance(w, placement.Options{MaxMoves: r.MaxMoves})
	case metadata.OpHeal:
		if r.IsRebuild() {
			return planRebuild(w, r.Node)
		}
		return placement.Heal(w)
	case metadata.OpMoveTopic:
		return placement.MoveTopic(w, r.Topic, r.To, r.Replicas)
	case metadata.OpResize:
		return placement.Resize(w, r.Topic, r.Factor, placement.Options{})
	case metadata.OpUnload:
		return placement.Unload(w, r.Node)
	}
	return placement.Plan{}, refusal.New(refusal.InvalidArgument, "kind",
		fmt.Sprintf("operations of kind %q are not started this way", r.Kind), "")
}

func nodeObject(id model.NodeID) string { return refusal.OfNode(id).Name }

package metadata

import (
	"fmt"
	"slices"
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

func init() {
	registerCommand(&StartOperation{}, "start_operation", Repeatable, ControllerOnly)
	registerCommand(&ExtendOperation{}, "extend_operation", ControllerOnly)
	registerCommand(&FinishOperation{}, "finish_operation", Repeatable, ControllerOnly)
	registerCommand(&CancelOperation{}, "cancel_operation", Repeatable)
	registerResult(&OperationResult{}, "operation")
	registerRecord(&OperationStarted{}, "operation_started")
	registerRecord(&OperationChanged{}, "operation_changed")
	registerRecord(&MovesPlanned{}, "moves_planned")
	registerRecord(&OperationForgotten{}, "operation_forgotten")
}

// keptOperations bounds the finished operations that the image remembers.
const keptOperations = 200

// StartOperation makes a plan durable. A live operation with the same Key is
// returned instead (Attached). Fenced on PlacementRevision. An unload also sets
// the node draining. Result: OperationResult.
type StartOperation struct {
	Kind              OperationKind  `json:"kind"`
	Subject           string         `json:"subject,omitempty"`
	Actor             string         `json:"actor,omitempty"`
	Key               string         `json:"key"`
	Node              model.NodeID   `json:"node,omitempty"`
	Moves             []*Move        `json:"moves,omitempty"`
	PlacementRevision model.Revision `json:"placement_revision"`
}

func (c *StartOperation) decide(im *Image, env Env) (Decision, error) {
	if c.Key == "" {
		return Decision{}, refusal.New(refusal.InvalidArgument, "key", "an operation needs a key", "")
	}
	if o := im.UnderWay(c.Key); o != nil {
		return Decision{Result: &OperationResult{ID: o.ID, Attached: true}}, im.CheckAttach(o)
	}
	if c.PlacementRevision != im.PlacementRevision {
		return Decision{}, staleRevision(im, c.PlacementRevision)
	}
	if err := judgeMoves(im, c.Kind, c.Moves); err != nil {
		return Decision{}, err
	}
	o := &Operation{
		ID: im.NextOperation, Kind: c.Kind, State: OpRunning, Subject: c.Subject, Actor: c.Actor, Key: c.Key,
		Node: c.Node, StartedAt: env.Now, UpdatedAt: env.Now, Revision: im.Revision + 1,
	}
	o.Moves = NewMoveList(xslices.Map(c.Moves, func(m *Move) *Move {
		planned := *m
		planned.State, planned.Reason = MovePlanned, ""
		return &planned
	})...)
	d := Decision{Records: []Record{&OperationStarted{Operation: o}}, Result: &OperationResult{ID: o.ID}}
	if c.Kind == OpUnload {
		n := im.Nodes[c.Node]
		if n == nil {
			return Decision{}, nodeNotFound(c.Node)
		}
		if n.State == NodeLeaving || n.State == NodeJoining {
			return Decision{}, refusal.New(refusal.NodeStateConflict, c.Node,
				fmt.Sprintf("node %d is %s and cannot be unloaded", c.Node, n.State), "nothing has to be done, since it holds nothing")
		}
		changed := *n
		changed.State, changed.Reason = NodeDraining, o.ID.String()
		if n.Goal == GoalStay { // The controller would cancel this unload.
			changed.Goal = ""
		}
		d.Records = append(d.Records, &NodeChanged{Node: &changed})
	}
	if n := im.Nodes[c.Node]; o.IsRebuild() && n != nil {
		changed := *n
		changed.IsOwedShare = true
		d.Records = append(d.Records, &NodeChanged{Node: &changed})
	}
	d.Records = append(d.Records, takeOver(im, c.Moves, env)...)
	d.Records = append(d.Records, im.shrinkDesired(c.Moves)...)
	return Decision{Records: append(d.Records, forget(im)...), Result: d.Result}, nil
}

// IsRebuild reports a heal that replaces the replicas of a node that is down.
func (o *Operation) IsRebuild() bool { return o.Kind == OpHeal && o.Node != model.NoNode }

// takeOver drops the moves of blocked operations that give way to new ones.
func takeOver(im *Image, moves []*Move, env Env) []Record {
	var out []Record
	for _, o := range im.LiveOperations() {
		for _, planned := range moves {
			if m := o.Moves.Of(planned.Partition); m != nil && o.Yields(m) {
				out = append(out, &MoveChanged{Operation: o.ID, Partition: m.Partition, State: MoveCancelled,
					Reason: string(refusal.OperationConflict), UpdatedAt: env.Now})
			}
		}
	}
	return out
}

// ExtendOperation adds moves to a live unload or rebalance whose plan is used up while there is more
// to do: the cluster has changed since, or the plan was cut.
type ExtendOperation struct {
	Operation model.OperationID `json:"operation"`
	Moves     []*Move           `json:"moves"`
}

func (c *ExtendOperation) decide(im *Image, env Env) (Decision, error) {
	o := im.Operations[c.Operation]
	switch {
	case o == nil:
		return Decision{}, operationNotFound(c.Operation)
	case o.State.Done(), o.State == OpCancelling:
		return Decision{}, finished(o)
	}
	for _, m := range c.Moves {
		if had := o.Moves.Of(m.Partition); had != nil && !had.State.Done() {
			return Decision{}, refusal.New(refusal.OperationConflict, m.Partition.String(), fmt.Sprintf("%s is moving it already", o.ID), "")
		}
	}
	if err := judgeMoves(im, o.Kind, c.Moves); err != nil {
		return Decision{}, err
	}
	r := &MovesPlanned{Operation: o.ID, UpdatedAt: env.Now}
	for _, m := range c.Moves {
		planned := *m
		planned.State, planned.Reason, planned.Attempts = MovePlanned, "", 0
		if had := o.Moves.Of(m.Partition); had != nil && had.State != MoveDone {
			planned.Attempts = had.Attempts + 1
		}
		r.Moves = append(r.Moves, &planned)
	}
	return Decision{Records: append([]Record{r}, takeOver(im, c.Moves, env)...)}, nil
}

// forget drops the oldest finished operations beyond the bound.
func forget(im *Image) []Record {
	done := slices.DeleteFunc(im.SortedOperations(), func(o *Operation) bool { return !o.State.Done() })
	var out []Record
	for i := 0; i < len(done)-keptOperations; i++ {
		out = append(out, &OperationForgotten{ID: done[i].ID})
	}
	return out
}

// judgeMoves checks each move of a plan against the image it was made on.
func judgeMoves(im *Image, kind OperationKind, moves []*Move) error {
	busy := map[model.Partition]model.OperationID{}
	for _, o := range im.LiveOperations() {
		for _, planned := range moves {
			if m := o.Moves.Of(planned.Partition); m != nil && !m.State.Done() && !o.Yields(m) {
				busy[m.Partition] = o.ID
			}
		}
	}
	planned := map[model.Partition]bool{}
	for _, m := range moves {
		p := im.Partition(m.Partition)
		switch {
		case p == nil:
			return refusal.New(refusal.PartitionNotFound, m.Partition.String(), fmt.Sprintf("partition %s does not exist", m.Partition), "plan again")
		case busy[m.Partition] != 0:
			return refusal.New(refusal.OperationConflict, m.Partition.String(),
				fmt.Sprintf("partition %s is being moved by %s", m.Partition, busy[m.Partition]),
				fmt.Sprintf("wait for it, or `cluster operations cancel %s`", busy[m.Partition]),
			).ThenDo(refusal.ShowOperation.OnOperation(busy[m.Partition]))
		case planned[m.Partition]:
			return refusal.New(refusal.InvalidArgument, m.Partition.String(), "a plan names a partition once", "")
		case len(p.Target) > 0 || !sameNodes(m.From, p.Replicas):
			return refusal.New(refusal.StaleRevision, m.Partition.String(), "the partition's replicas are not those of the plan", "plan again")
		}
		planned[m.Partition] = true
		if err := judgeTarget(im, kind, p, m); err != nil {
			return err
		}
	}
	return nil
}

func judgeTarget(im *Image, kind OperationKind, p *Partition, m *Move) error {
	seen := map[model.NodeID]bool{}
	for _, id := range m.To {
		if seen[id] {
			return refusal.New(refusal.InvalidArgument, m.Partition.String(), fmt.Sprintf("node %d is named twice", id), "")
		}
		seen[id] = true
		if !model.HasNode(p.Replicas, id) && !im.CanPlace(id) {
			return refusal.New(refusal.NoPlacement, id, fmt.Sprintf("node %d is not active and alive", id), "see `cluster members`; plan again")
		}
	}
	switch {
	case len(m.To) > ReplicasMax:
		return refusal.New(refusal.InvalidReplicas, m.Partition.String(), fmt.Sprintf("%d replicas, expected 1 to %d", len(m.To), ReplicasMax), "")
	case len(m.To) > 0 && len(m.To) < len(p.Replicas) && (kind == OpResize || kind == OpReassign):
		if err := JudgeShrink(im.Topics.Get(p.ID.Topic), len(m.To)); err != nil {
			return err
		}
	case len(m.To) < max(1, len(p.Replicas)):
		return refusal.New(refusal.InvalidReplicas, m.Partition.String(),
			fmt.Sprintf("the move would leave %d of %d replicas", len(m.To), len(p.Replicas)), "plan again")
	}
	if m.Leader != model.NoNode && !seen[m.Leader] {
		return refusal.New(refusal.InvalidArgument, m.Partition.String(), "the wanted leader is not one of the replicas", "")
	}
	return nil
}

func sameNodes(a, b []model.NodeID) bool {
	return slices.Equal(model.SortNodes(slices.Clone(a)), model.SortNodes(slices.Clone(b)))
}

func operationNotFound(id model.OperationID) error {
	return refusal.New(refusal.OperationNotFound, id, fmt.Sprintf("operation %s does not exist", id),
		"see `cluster operations list`").Then(refusal.ListOperations)
}

// FinishOperation sets a final or blocked state (or running again). An unload
// that succeeds also sets its node drained.
type FinishOperation struct {
	Operation model.OperationID `json:"operation"`
	State     OperationState    `json:"state"`
	Reason    string            `json:"reason,omitempty"`
	Message   string            `json:"message,omitempty"`
	// Aim must hold, or the command is refused. The topic may change between a step and this decision.
	Aim Aim `json:"aim,omitzero"`
}

func (c *FinishOperation) decide(im *Image, env Env) (Decision, error) {
	o := im.Operations[c.Operation]
	if o == nil {
		return Decision{}, operationNotFound(c.Operation)
	}
	if o.State == c.State && o.Reason == c.Reason && o.Message == c.Message {
		return Decision{}, nil
	}
	// A step that was made before a cancel may be decided after it, and must not take it back.
	resumesCancelled := o.State == OpCancelling && (c.State == OpRunning || c.State == OpBlocked)
	if o.State.Done() || resumesCancelled {
		return Decision{}, finished(o)
	}
	if err := c.Aim.check(im); err != nil {
		return Decision{}, err
	}
	changed := &OperationChanged{ID: o.ID, State: c.State, Reason: c.Reason, Message: c.Message, UpdatedAt: env.Now}
	d := Decision{Records: []Record{changed}}
	if !c.State.Done() {
		return d, nil
	}
	changed.EndedAt = env.Now
	d.Records = append(d.Records, im.settleDesired(o, c.Aim)...)
	for m := range o.Moves.All() {
		if !m.State.Done() {
			return Decision{}, refusal.New(refusal.OperationConflict, o.ID,
				fmt.Sprintf("the move of %s is still %s", m.Partition, m.State), "finish or cancel the moves first")
		}
	}
	if n := im.Nodes[o.Node]; o.Kind == OpUnload && n != nil && n.State == NodeDraining {
		after := *n
		switch c.State {
		case OpSucceeded:
			after.State = NodeDrained
		case OpCancelled:
			after.State = NodeActive
		default:
			after.State = NodeCordoned
		}
		d.Records = append(d.Records, &NodeChanged{Node: &after})
	}
	return d, nil
}

func finished(o *Operation) error {
	return refusal.New(refusal.OperationFinished, o.ID, fmt.Sprintf("%s is %s already", o.ID, o.State), "")
}

// CancelOperation asks a live operation to stop: planned moves are dropped,
// adding ones reverted, switched ones finish. A new copy stays where min ISR needs it.
type CancelOperation struct {
	Operation model.OperationID `json:"operation"`
	Actor     string            `json:"actor,omitempty"`
}

func (c *CancelOperation) decide(im *Image, env Env) (Decision, error) {
	o := im.Operations[c.Operation]
	switch {
	case o == nil:
		return Decision{}, operationNotFound(c.Operation)
	case o.State == OpCancelling, o.State == OpCancelled:
		return Decision{}, nil
	case o.State.Done():
		return Decision{}, finished(o)
	}
	return Decision{Records: []Record{&OperationChanged{
		ID: o.ID, State: OpCancelling, Message: "cancelled by " + c.Actor, UpdatedAt: env.Now,
	}}}, nil
}

// OperationResult is the operation, attached to or new.
type OperationResult struct {
	ID       model.OperationID `json:"id"`
	Attached bool              `json:"attached"`
}

// OperationStarted is a new operation with all its moves.
type OperationStarted struct {
	Operation *Operation `json:"operation"`
}

func (r *OperationStarted) apply(d *draft) {
	im := d.image
	own(&d.operations, &im.Operations)[r.Operation.ID] = r.Operation
	d.operationOwned[r.Operation.ID] = false
	im.NextOperation = max(im.NextOperation, r.Operation.ID+1)
}

// OperationChanged is an operation's new state.
type OperationChanged struct {
	ID        model.OperationID `json:"id"`
	State     OperationState    `json:"state"`
	Reason    string            `json:"reason,omitempty"`
	Message   string            `json:"message,omitempty"`
	UpdatedAt time.Time         `json:"updated_at"`
	EndedAt   time.Time         `json:"ended_at,omitzero"`
}

func (r *OperationChanged) apply(d *draft) {
	if o := d.ownOperation(r.ID); o != nil {
		o.State, o.Reason, o.Message = r.State, r.Reason, r.Message
		o.UpdatedAt, o.EndedAt = r.UpdatedAt, r.EndedAt
	}
}

// MovesPlanned are further moves of an operation. One of a partition that it had a move
// of takes the place of that.
type MovesPlanned struct {
	Operation model.OperationID `json:"operation"`
	Moves     []*Move           `json:"moves"`
	UpdatedAt time.Time         `json:"updated_at"`
}

func (r *MovesPlanned) apply(d *draft) {
	if o := d.ownOperation(r.Operation); o != nil {
		o.planMoves(r)
	}
}

func (o *Operation) planMoves(r *MovesPlanned) {
	moves := o.Moves.Slice()
	for _, m := range r.Moves {
		if i, ok := o.Moves.Position(m.Partition); ok {
			moves[i] = m
		} else {
			moves = append(moves, m)
		}
	}
	o.Moves = NewMoveList(moves...)
	o.UpdatedAt = r.UpdatedAt
}

// OperationForgotten drops a finished operation from the image; it stays in
// each node's log of events.
type OperationForgotten struct {
	ID model.OperationID `json:"id"`
}

func (r *OperationForgotten) apply(d *draft) {
	delete(own(&d.operations, &d.image.Operations), r.ID)
}

package membership

import (
	"fmt"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/placement"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/leaf/plural"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// A person can bring a node in by batches of moves (Onboarding), and out by stages (ScaleIn). Each step is
// decided here on what is known at the time, and comes to ordinary commands. Nothing else is remembered.

// StepKind names one command of a person.
type StepKind string

// The steps. An onboarding has look, start, advance and cancel.
const (
	StepLook    StepKind = "look" // changes nothing, and shows the next batch
	StepStart   StepKind = "start"
	StepDrain   StepKind = "drain"
	StepAdvance StepKind = "advance"
	StepCancel  StepKind = "cancel"
	StepRemove  StepKind = "remove"
)

// BatchMovesMax bounds the moves of one batch.
const BatchMovesMax = 5

// StageRequest asks for a step of one node.
type StageRequest struct {
	Step     StepKind     `json:"step"`
	Node     model.NodeID `json:"node"`
	MaxMoves int          `json:"max_moves"` // of a batch, 1 to BatchMovesMax
	// Revision, when not 0, is that of the batch, or of the status, that the caller has seen. A removal
	// needs it.
	Revision model.Revision `json:"revision,omitempty"`
	// Skip lists codes of blockers that do not count this time.
	Skip   []refusal.Reason `json:"skip,omitempty"`
	Reason string           `json:"reason,omitempty"`
	Actor  string           `json:"actor,omitempty"`
}

// StageAction is what a step comes to. The zero value: there is nothing to do.
type StageAction struct {
	Commands []metadata.Command // in this order, each useful by itself
	// Remove has the controller take the node out of the quorum and the cluster.
	Remove bool
}

// ShownBatch is the batch that a person was shown last.
type ShownBatch struct {
	Plan     placement.Plan
	MaxMoves int
}

// batch starts the next moves as an operation: those that were shown when the request names their
// revision, and else the present ones.
func (r StageRequest) batch(key string, now placement.Plan, shown *ShownBatch, planAgain string) (StageAction, error) {
	plan := now
	if r.Revision != 0 {
		if shown == nil || shown.MaxMoves != r.MaxMoves || shown.Plan.PlacementRevision != r.Revision || r.Revision != now.PlacementRevision {
			return StageAction{}, refusal.New(refusal.StaleRevision, refusal.OfNode(r.Node),
				fmt.Sprintf("the placement is at revision %d, and no plan of at most %s was shown at revision %d", now.PlacementRevision, plural.Count(r.MaxMoves, "move"), r.Revision),
				fmt.Sprintf("plan again: `%s --node-id %d --max-moves %d`", planAgain, r.Node, r.MaxMoves))
		}
		plan = shown.Plan
	}
	if plan.Empty() {
		return StageAction{}, nil
	}
	return StageAction{Commands: []metadata.Command{&metadata.StartOperation{
		// A rebalance ends with its moves, where an unload would plan the next ones by itself.
		Kind: metadata.OpRebalance, Subject: r.Node.String(), Actor: r.Actor, Key: key, Node: r.Node,
		Moves: plan.Moves, PlacementRevision: plan.PlacementRevision,
	}}}, nil
}

func (r StageRequest) cancel(id model.OperationID) metadata.Command {
	return &metadata.CancelOperation{Operation: id, Actor: r.Actor}
}

func (r StageRequest) unknown(expected string) error {
	return refusal.New(refusal.InvalidArgument, "step", fmt.Sprintf("step is %q, expected %s", r.Step, expected), "name one of them")
}

// batchOf is the live operation with a key, or nil.
func batchOf(im *metadata.Image, key string) *metadata.Operation {
	found, _ := xslices.Find(im.LiveOperations(), func(o *metadata.Operation) bool { return o.Key == key })
	return found
}

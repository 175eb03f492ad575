package ops

import (
	"context"
	"fmt"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/internal/leaf/plural"
	"github.com/ister-mq/ister/internal/leaf/userinput"
)

// Started is the response to a request that plans moves and starts an operation for them.
type Started interface {
	proto.Message
	GetPlan() *adminv1.Plan
	GetOperation() *adminv1.Operation
	GetAttached() bool
	GetDryRun() bool
}

// planOfMoves is the Plan of such a request.
func planOfMoves(p *adminv1.Plan, subject string, what map[string]any) *Plan {
	return &Plan{
		What: what, Moves: p, Revision: p.GetPlacementRevision(), Loads: loadsOfPlan(p),
		Summary: subject + ": " + describeMoves(p),
	}
}

func describeMoves(p *adminv1.Plan) string {
	words := fmt.Sprintf("%s, %s, about %d bytes",
		plural.Phrase(p.GetReplicaMoves(), "replica gets a new home", "replicas get a new home"),
		plural.Phrase(p.GetLeaderMoves(), "partition another leader", "partitions another leader"), p.GetBytesMoved())
	if stored := p.GetBytesStored(); stored > 0 {
		words += fmt.Sprintf("; %d bytes stay in the remote store", stored)
	}
	return words + Obstacles(p.GetFindings())
}

// describeStarted is the Summary of such a request.
func describeStarted(subject string, r Started) string {
	words := subject + ": there is nothing to do"
	if op := r.GetOperation(); op != nil {
		words = subject + ": " + describeOperation(op)
	}
	if r.GetAttached() {
		words += " (it was running already)"
	}
	return words + Obstacles(r.GetPlan().GetFindings())
}

// OperationName is the id of an operation as people write it.
func OperationName(id uint64) string { return fmt.Sprintf("op-%d", id) }

// nameOf names an operation, and says what it does to what.
func nameOf(op *adminv1.Operation) string {
	kind := strings.TrimSpace(op.GetKind().String() + " " + op.GetSubject())
	return fmt.Sprintf("%s (%s)", OperationName(op.GetOperationId()), kind)
}

func describeOperation(op *adminv1.Operation) string {
	words := fmt.Sprintf("%s is %s: %d of %s done",
		nameOf(op), op.GetState(), op.GetMovesDone(), plural.Count(op.GetMovesTotal(), "move"))
	if pace := Pace(op); pace != "" {
		words += ", " + pace
	}
	if op.GetReason() != "" {
		words += fmt.Sprintf("; %s: %s", op.GetReason(), op.GetMessage())
	}
	return words
}

// Finish waits for an operation, if there is one, and returns it as last seen. Not having succeeded is an error.
func (c Cluster) Finish(ctx context.Context, op *adminv1.Operation) (*adminv1.Operation, error) {
	switch {
	case op.GetOperationId() == 0:
		return nil, nil
	case c.Follow != nil:
		return c.Follow(c.Client, op)
	}
	ended, err := c.WaitOperation(ctx, op.GetOperationId(), nil)
	if ended != nil {
		op = ended
	}
	state := strings.ToLower(op.GetState().String())
	switch {
	case err != nil:
		return op, fmt.Errorf("operation %d is %s after %d of %d moves (%s %s): %w", op.GetOperationId(), state,
			op.GetMovesDone(), op.GetMovesTotal(), op.GetReason(), op.GetMessage(), err)
	case op.GetState() != adminv1.Operation_SUCCEEDED:
		return op, fmt.Errorf("operation %d %s: %s %s", op.GetOperationId(), state, op.GetReason(), op.GetMessage())
	}
	return op, nil
}

// Pace is what is known of the present rate of an operation, its time left and its throttle.
func Pace(op *adminv1.Operation) string {
	var parts []string
	if op.BytesPerSecond != nil {
		parts = append(parts, userinput.FormatSize(op.GetBytesPerSecond())+"/s")
	}
	if op.SecondsLeft != nil {
		parts = append(parts, fmt.Sprintf("about %s left", time.Duration(op.GetSecondsLeft())*time.Second))
	}
	if op.ThrottleBytesPerSecond != nil {
		throttle := userinput.FormatSize(op.GetThrottleBytesPerSecond())
		parts = append(parts, fmt.Sprintf("throttled to %s/s per broker", throttle))
	}
	return strings.Join(parts, ", ")
}

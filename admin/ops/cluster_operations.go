package ops

import (
	"cmp"
	"context"
	"fmt"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/internal/leaf/plural"
	"github.com/ister-mq/ister/internal/leaf/userinput"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// ListOperationsInput chooses operations.
type ListOperationsInput struct {
	Live bool `doc:"only those that have not ended"`
}

// ListOperations lists the operations of the controller.
var ListOperations = define(Op[ListOperationsInput, *adminv1.ListOperationsResponse]{
	Info: Info{
		Command: "cluster operations list", Tool: "operations_list", Risk: ReadOnly, Short: "List operations, newest first",
	},
	Send: func(ctx context.Context, c Cluster, in ListOperationsInput) (*adminv1.ListOperationsResponse, error) {
		return c.Operations.ListOperations(ctx, &adminv1.ListOperationsRequest{Live: in.Live})
	},
	Summary: func(_ ListOperationsInput, r *adminv1.ListOperationsResponse) string {
		live := xslices.Count(r.GetOperations(), func(op *adminv1.Operation) bool { return !client.Ended(op.GetState()) })
		return fmt.Sprintf("%s, %d live", plural.Count(len(r.GetOperations()), "operation"), live)
	},
})

// OperationInput names an operation of the controller.
type OperationInput struct {
	OperationID uint64 `arg:"ID" of:"operation" doc:"id of an operation, such as op-17"`
}

// ShowOperation reads one operation.
var ShowOperation = define(Op[OperationInput, *adminv1.GetOperationResponse]{
	Info: Info{
		Command: "cluster operations show ID", Tool: "operations_show", Risk: ReadOnly,
		Short: "Show one operation with its moves",
	},
	Send: func(ctx context.Context, c Cluster, in OperationInput) (*adminv1.GetOperationResponse, error) {
		return c.Operations.GetOperation(ctx, &adminv1.GetOperationRequest{OperationId: in.OperationID})
	},
	Wait: func(ctx context.Context, c Cluster, _ OperationInput, r *adminv1.GetOperationResponse) (err error) {
		r.Operation, err = c.Finish(ctx, r.GetOperation())
		return err
	},
	Summary: func(_ OperationInput, r *adminv1.GetOperationResponse) string {
		return describeOperation(r.GetOperation())
	},
})

// CancelInput names the operation to stop.
type CancelInput struct {
	OperationID uint64 `arg:"ID" of:"operation" doc:"id of an operation, such as op-17"`
	DryRun      bool
}

// CancelOperation stops an operation.
var CancelOperation = define(Op[CancelInput, *adminv1.CancelOperationResponse]{
	Info: Info{
		Command: "cluster operations cancel ID", Tool: "operations_cancel", Risk: Disruptive, IsRepeatable: true,
		Short: "Stop an operation",
		Long: `Stop an operation: planned moves are dropped, copying ones are reverted, and those
that have switched finish.`,
	},
	Send: func(ctx context.Context, c Cluster, in CancelInput) (*adminv1.CancelOperationResponse, error) {
		return c.Operations.CancelOperation(ctx, &adminv1.CancelOperationRequest{
			OperationId: in.OperationID, DryRun: in.DryRun,
		})
	},
	// The plan is bound to the operation, not to the placement, which its moves change all the time.
	Plan: func(_ context.Context, _ Cluster, in CancelInput, dry *adminv1.CancelOperationResponse) (*Plan, error) {
		op := dry.GetOperation()
		done, total := op.GetMovesDone(), op.GetMovesTotal()
		return &Plan{
			What: map[string]any{
				"cancels": OperationName(in.OperationID), "kind": op.GetKind().String(), "subject": op.GetSubject(),
			},
			Note:     map[string]any{"state": op.GetState().String(), "moves_done": done, "moves_total": total},
			Revision: op.GetRevision(),
			Summary:  fmt.Sprintf("%s stops with %d of %d moves done", nameOf(op), done, total),
		}, nil
	},
	Wait: func(ctx context.Context, c Cluster, in CancelInput, r *adminv1.CancelOperationResponse) error {
		ended, err := c.WaitOperation(ctx, in.OperationID, nil) // Finish would ask for its success.
		r.Operation = cmp.Or(ended, r.GetOperation())
		return err
	},
	Summary: func(_ CancelInput, r *adminv1.CancelOperationResponse) string {
		return describeOperation(r.GetOperation())
	},
})

// ListMovesInput chooses moves.
type ListMovesInput struct {
	All bool `doc:"also those that are done, of operations that have not ended"`
}

// ListMoves lists the moves under way.
var ListMoves = define(Op[ListMovesInput, *adminv1.ListMovesResponse]{
	Info: Info{
		Command: "cluster moves", Tool: "cluster_moves", Risk: ReadOnly,
		Short: "Show the moves of operations under way: how far, how fast, and what they wait for",
	},
	Send: func(ctx context.Context, c Cluster, in ListMovesInput) (*adminv1.ListMovesResponse, error) {
		return c.Operations.ListMoves(ctx, &adminv1.ListMovesRequest{All: in.All})
	},
	Summary: func(_ ListMovesInput, r *adminv1.ListMovesResponse) string {
		return plural.Count(len(r.GetMoves()), "move")
	},
})

// ThrottleInput is a replication throttle. The command and the tool each read it from an input of their own.
type ThrottleInput struct {
	Mode           adminv1.MoveThrottle_Mode
	BytesPerSecond int64
}

// Throttle sets the replication throttle.
var Throttle = define(Op[ThrottleInput, *adminv1.ThrottleMovesResponse]{
	Info: Info{
		Command: "cluster moves throttle auto|off|RATE", Tool: "cluster_moves_throttle", Risk: Additive, IsRepeatable: true,
		Short: "Set the replication throttle for replicas outside the ISR",
		Long: `Set the replication throttle for replicas outside the ISR.

With auto, the default, each broker gives them the bandwidth that its clients leave,
and about a fifth of it at least. RATE is in bytes per second and broker, such as
20MiB; off is no limit. Replicas in the ISR are never throttled. What producers write
meanwhile is not counted, so that a new replica always catches up.`,
		Example: "  ister admin cluster moves throttle 20MiB\n  ister admin cluster moves throttle auto",
	},
	Send: func(ctx context.Context, c Cluster, in ThrottleInput) (*adminv1.ThrottleMovesResponse, error) {
		return c.Operations.ThrottleMoves(ctx, &adminv1.ThrottleMovesRequest{
			Mode: in.Mode, BytesPerSecond: in.BytesPerSecond,
		})
	},
	Summary: func(_ ThrottleInput, r *adminv1.ThrottleMovesResponse) string {
		return DescribeThrottle(r.GetThrottle())
	},
})

// DescribeThrottle is a sentence without a full stop.
func DescribeThrottle(t *adminv1.MoveThrottle) string {
	switch t.GetMode() {
	case adminv1.MoveThrottle_FIXED:
		return fmt.Sprintf("The replication throttle is %s/s per broker", userinput.FormatSize(t.GetBytesPerSecond()))
	case adminv1.MoveThrottle_OFF:
		return "The replication throttle is off"
	}
	return "The replication throttle is automatic: moves get what clients leave"
}

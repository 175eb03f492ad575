package ops

import (
	"context"
	"fmt"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// RebalanceInput asks for a rebalance.
type RebalanceInput struct {
	MaxMoves          int32 `max:"1048576" doc:"the most partitions to touch (0: no bound)"`
	PlacementRevision uint64
	DryRun            bool
}

// Rebalance spreads replicas and leaders evenly.
var Rebalance = define(Op[RebalanceInput, *adminv1.RebalanceResponse]{
	Info: Info{
		Command: "brokers rebalance", Tool: "brokers_rebalance", Verb: "brokers.rebalance",
		Risk: Disruptive, IsRepeatable: true,
		Short: "Spread replicas and leaders evenly over the active brokers",
		Long: `Spread replicas and leaders evenly over the active brokers.

The plan is shown and then carried out as an operation that survives a change of
controller. While one is running, the same request attaches to it. With --wait it then
plans once more, for what that one has left out.

Partitions that are offline or at min ISR do not move. The others do, and the exit status is 4.`,
	},
	Send: rebalance,
	Plan: func(_ context.Context, _ Cluster, _ RebalanceInput, dry *adminv1.RebalanceResponse) (*Plan, error) {
		return planOfMoves(dry.GetPlan(), "rebalance", map[string]any{}), nil
	},
	Wait:    waitRebalanced,
	Judge:   judgeRebalance,
	Summary: func(_ RebalanceInput, r *adminv1.RebalanceResponse) string { return describeStarted("Rebalance", r) },
})

func rebalance(ctx context.Context, c Cluster, in RebalanceInput) (*adminv1.RebalanceResponse, error) {
	return c.Brokers.Rebalance(ctx, &adminv1.RebalanceRequest{
		MaxMoves: in.MaxMoves, PlacementRevision: in.PlacementRevision, DryRun: in.DryRun,
	})
}

func waitRebalanced(ctx context.Context, c Cluster, in RebalanceInput, r *adminv1.RebalanceResponse) (err error) {
	r.Operation, err = c.Finish(ctx, r.GetOperation())
	// A rebalance that was running may have skipped partitions in an outage that has ended since, and nothing records
	// that. A request for one plan or for a number of moves does not allow a second plan.
	mayPlanAgain := in.MaxMoves == 0 && in.PlacementRevision == 0
	if err != nil || !r.GetAttached() || !mayPlanAgain {
		return err
	}
	again, err := rebalance(ctx, c, in)
	if err != nil || again.GetOperation() == nil {
		return err
	}
	overwrite(r, again)
	r.Operation, err = c.Finish(ctx, r.GetOperation())
	return err
}

// ReasonRebalanceIncomplete is the reason of a rebalance that has left partitions out.
const ReasonRebalanceIncomplete = "REBALANCE_INCOMPLETE"

// judgeRebalance judges by the plan, since the operation succeeds when it has moved all that can move.
func judgeRebalance(
	ctx context.Context, c Cluster, in RebalanceInput, r *adminv1.RebalanceResponse, _ bool,
) client.Result {
	if r.GetAttached() { // The plan of a running operation has no findings.
		var err error
		if r, err = rebalance(ctx, c, RebalanceInput{MaxMoves: in.MaxMoves, DryRun: true}); err != nil {
			return client.Result{
				Extent: client.Unknown, Reason: ReasonRebalanceIncomplete, Advice: "repeat the command",
				Message: "it is unknown whether the rebalance leaves partitions out: " + err.Error(),
			}
		}
	}
	skipped, isPartial := xslices.Find(r.GetPlan().GetFindings(), isSkippedByOutage)
	if !isPartial {
		return client.Whole
	}
	result := resultOf(client.Partly, skipped)
	result.Reason = ReasonRebalanceIncomplete
	result.Message = fmt.Sprintf("the rebalance leaves partitions out: in %s, %s", result.Subject, result.Message)
	return result
}

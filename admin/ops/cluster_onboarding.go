package ops

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/internal/leaf/plural"
)

// BatchInput names a broker that joins or leaves by stages.
type BatchInput struct {
	NodeID   int32 `arg:"ID" of:"node" doc:"the broker"`
	MaxMoves int32 `default:"1" min:"1" max:"5" doc:"moves of a batch, 1 to 5"`
}

// Onboarding tells how far a new broker has its share, and plans the next batch.
var Onboarding = define(Op[BatchInput, *adminv1.Onboarding]{
	Info: Info{
		Command: "cluster onboarding status ID", Tool: "cluster_onboarding", Risk: ReadOnly,
		Short: "Show how many of its partitions the broker has",
	},
	Send: func(ctx context.Context, c Cluster, in BatchInput) (*adminv1.Onboarding, error) {
		return c.Scaling.GetOnboarding(ctx, &adminv1.GetOnboardingRequest{NodeId: in.NodeID, MaxMoves: in.MaxMoves})
	},
	Summary: func(in BatchInput, r *adminv1.Onboarding) string {
		return fmt.Sprintf("Node %d %s", in.NodeID, DescribeShare(r))
	},
})

// DescribeShare returns the end of a sentence that says whether a broker holds its share of the replicas. A cluster
// calls a broker balanced when no move to it is possible, which is also true of an empty one whose disk is full.
func DescribeShare(r *adminv1.Onboarding) string {
	holds := "has " + plural.Count(r.GetReplicas(), "replica")
	obstacles := Obstacles(slices.Concat(ShareObstacles(r), r.GetBlockers(), skippedByOutage(r)))
	switch {
	case !r.GetBalanced():
		return holds + obstacles
	case obstacles != "":
		return holds + ", and can get no more" + obstacles
	}
	return "has its share"
}

// OnboardInput asks for a step of an onboarding.
type OnboardInput struct {
	NodeID            int32 `arg:"ID" of:"node" doc:"the broker"`
	MaxMoves          int32 `default:"1" min:"1" max:"5" doc:"moves of a batch, 1 to 5"`
	PlacementRevision uint64
	Step              adminv1.OnboardRequest_Step // START if it is not given
}

// Onboard takes a step of an onboarding. The CLI has a command for each step.
var Onboard = define(Op[OnboardInput, *adminv1.Onboarding]{
	Info: Info{
		Tool: "cluster_onboard", Verb: "cluster.onboard", Risk: Disruptive,
		Short: "Give a new broker its share, a few moves at a time",
	},
	Send: func(ctx context.Context, c Cluster, in OnboardInput) (*adminv1.Onboarding, error) {
		return c.Scaling.Onboard(ctx, &adminv1.OnboardRequest{
			NodeId: in.NodeID, Step: cmp.Or(in.Step, adminv1.OnboardRequest_START), MaxMoves: in.MaxMoves,
			PlacementRevision: in.PlacementRevision,
		})
	},
	Plan: planOnboard,
	Wait: waitOnboarded,
	Summary: func(in OnboardInput, r *adminv1.Onboarding) string {
		if r.GetRunning() {
			return fmt.Sprintf("A batch of moves to node %d has begun", in.NodeID)
		}
		return fmt.Sprintf("Node %d %s", in.NodeID, DescribeShare(r))
	},
})

func planOnboard(ctx context.Context, c Cluster, in OnboardInput, _ *adminv1.Onboarding) (*Plan, error) {
	r, err := Onboarding.Send(ctx, c, BatchInput{in.NodeID, in.MaxMoves})
	if err != nil {
		return nil, err
	}
	batch := r.GetPlan()
	moves := len(batch.GetMoves())
	return &Plan{
		What: map[string]any{"to_node": in.NodeID, "moves": moves}, Note: batch.GetMoves(), Loads: loadsOfPlan(batch),
		Revision: batch.GetPlacementRevision(),
		Summary:  fmt.Sprintf("%s to node %d", plural.Count(moves, "move"), in.NodeID) + Obstacles(batch.GetFindings()),
		Blocked:  blockedBy("no batch can be started", r.GetBlockers()),
	}, nil
}

const batchUnfinished = "it has not ended yet, and the controller goes on"

func waitOnboarded(ctx context.Context, c Cluster, in OnboardInput, r *adminv1.Onboarding) error {
	if !r.GetRunning() {
		return nil
	}
	if in.Step != adminv1.OnboardRequest_CANCEL { // A batch that fails is no longer running either.
		if _, err := c.Finish(ctx, &adminv1.Operation{OperationId: r.GetOperationId()}); err != nil {
			return err
		}
	}
	return c.Until(ctx, batchUnfinished, func() (bool, string, error) {
		now, err := Onboarding.Send(ctx, c, BatchInput{in.NodeID, in.MaxMoves})
		if err == nil {
			overwrite(r, now)
		}
		return !r.GetRunning(), "", err
	})
}

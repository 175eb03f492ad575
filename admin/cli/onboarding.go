package cli

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/ops"
	"github.com/ister-mq/ister/internal/leaf/plural"
)

func onboardingGroup() *cobra.Command {
	return newGroup("onboarding", "Give a new broker its share, a few moves at a time",
		`Give a new broker its share, a few moves at a time.

plan shows the next batch of moves, start begins it, and advance begins the one after it,
once a batch has ended. It is over when the broker has its share. Every batch is an
ordinary operation: it goes on when the controller changes.

With --placement-revision, exactly the plan that was shown is started, or none.`)
}

const showsNextBatch = "Show the next batch of moves, and change nothing"

func init() {
	step := func(step adminv1.OnboardRequest_Step, short string, without ...string) {
		info := ops.Info{Command: "cluster onboarding " + lower(step) + " ID", Short: short}
		alsoAs(ops.Onboard, info, func(in *ops.OnboardInput) { in.Step = step }, without...)
	}
	step(adminv1.OnboardRequest_START, "Begin the first batch")
	step(adminv1.OnboardRequest_ADVANCE, "Begin the next batch")
	step(adminv1.OnboardRequest_CANCEL, "Stop the batch under way; what has moved stays", "max-moves", "placement-revision")
	printsWith(ops.Onboard, func(w io.Writer, _ *call, in ops.OnboardInput, r *adminv1.Onboarding) {
		printOnboarding(w, r, in.MaxMoves)
	})
	alsoAs(ops.Onboarding, ops.Info{Command: "cluster onboarding plan ID", Short: showsNextBatch}, nil)
	printsWith(ops.Onboarding, func(w io.Writer, _ *call, in ops.BatchInput, r *adminv1.Onboarding) {
		printOnboarding(w, r, in.MaxMoves)
	})
}

func printOnboarding(w io.Writer, r *adminv1.Onboarding, maxMoves int32) {
	fmt.Fprintf(w, "Broker %d is %s, with %s and %s.\n", r.GetNodeId(), lower(r.GetState()),
		plural.Count(r.GetReplicas(), "replica"), plural.Count(r.GetLeaders(), "leader"))
	printFindings(w, r.GetBlockers())
	// The cluster calls a broker balanced when no move to it is possible, which is also true if its disk is full.
	obstacles := ops.ShareObstacles(r)
	switch {
	case r.GetBalanced() && len(obstacles) > 0:
		printFindings(w, obstacles)
		fmt.Fprintln(w, "It can get no more replicas until that is mended.")
	case r.GetBalanced():
		fmt.Fprintln(w, "It has its share: nothing is left to move.")
	case r.GetRunning():
		fmt.Fprintf(w, "A batch is under way: watch %s with `cluster moves`.\n", ops.OperationName(r.GetOperationId()))
	case len(r.GetBlockers()) == 0:
		printMoves(w, r.GetPlan().GetMoves(), false)
		printPlanLoads(w, r.GetPlan())
		step := "advance"
		if r.GetOperationId() == 0 {
			step = "start"
		}
		fmt.Fprintf(w, "Next batch: %s; about %d more moves after it.\n", planSummary(r.GetPlan()), r.GetMoreMoves())
		fmt.Fprintf(w, "Next: `cluster onboarding %s %d --max-moves %d --placement-revision %d`\n",
			step, r.GetNodeId(), maxMoves, r.GetPlan().GetPlacementRevision())
	}
}

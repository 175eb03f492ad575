package cli

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/ops"
	"github.com/ister-mq/ister/internal/leaf/plural"
)

func (a *app) onboardingCommand() *cobra.Command {
	const start = adminv1.OnboardRequest_START
	return newGroup("onboarding", "Give a new broker its share, a few moves at a time",
		`Give a new broker its share, a few moves at a time.

plan shows the next batch of moves, start begins it, and advance begins the one after it,
once a batch has ended. It is over when the broker has its share. Every batch is an
ordinary operation: it goes on when the controller changes.

With --placement-revision, exactly the plan that was shown is started, or none.`,
		a.onboardingLook("plan", "Show the next batch of moves, and change nothing"),
		a.onboardingStep(start, "start", "Begin the first batch"),
		a.onboardingStep(adminv1.OnboardRequest_ADVANCE, "advance", "Begin the next batch"),
		a.onboardingLook("status", "Show how many of its partitions the broker has"),
		a.onboardingStep(adminv1.OnboardRequest_CANCEL, "cancel", "Stop the batch under way; what has moved stays"))
}

func (a *app) onboardingLook(use, short string) *cobra.Command {
	var request adminv1.GetOnboardingRequest
	c := &cobra.Command{
		Use: use + " ID", Short: short, Args: noArguments, PreRunE: requireID,
		RunE: a.run(func(c *call) error {
			return show(c, c.Scaling.GetOnboarding, &request, func(w io.Writer, r *adminv1.Onboarding) {
				printOnboarding(w, r, request.GetMaxMoves())
			})
		}),
	}
	a.nodeIDFlag(c, &request.NodeId, "the broker")
	maxMovesFlag(c, &request.MaxMoves)
	return c
}

func (a *app) onboardingStep(step adminv1.OnboardRequest_Step, use, short string) *cobra.Command {
	request := adminv1.OnboardRequest{Step: step}
	var waits bool
	c := &cobra.Command{
		Use: use + " ID", Short: short, Args: noArguments, PreRunE: requireID,
		RunE: a.run(func(c *call) error {
			r, err := c.Scaling.Onboard(c.context, &request)
			if err != nil {
				return err
			}
			if waits && r.GetRunning() {
				look := &adminv1.GetOnboardingRequest{NodeId: request.GetNodeId(), MaxMoves: request.GetMaxMoves()}
				if err := c.ops().Until(c.context, batchUnfinished, func() (bool, string, error) {
					r, err = c.Scaling.GetOnboarding(c.context, look)
					return !r.GetRunning(), "", err
				}); err != nil {
					return err
				}
			}
			return c.print(r, func(w io.Writer) { printOnboarding(w, r, request.GetMaxMoves()) })
		}),
	}
	a.nodeIDFlag(c, &request.NodeId, "the broker")
	if step != adminv1.OnboardRequest_CANCEL {
		maxMovesFlag(c, &request.MaxMoves)
		fenceFlag(c, &request.PlacementRevision)
	}
	waitFlag(c, &waits)
	return c
}

func maxMovesFlag(c *cobra.Command, value *int32) {
	c.Flags().Int32Var(value, "max-moves", 1, "moves of a batch, 1 to 5")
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
		fmt.Fprintf(w, "A batch is under way: watch %s with `cluster moves`.\n", operationName(r.GetOperationId()))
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

const batchUnfinished = "it has not ended yet, and the controller goes on"

package mcp

import (
	"context"
	"fmt"
	"slices"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/ops"
	"github.com/ister-mq/ister/internal/leaf/plural"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// A cluster accepts a change that it can make only in part, such as a rebalance onto a full disk, and says so in
// findings. An agent tells its user the summary, so the summary has to say it too.

// obstacleMax bounds the message of a finding in a summary, in bytes.
const obstacleMax = 300

// obstaclesOf continues a summary with the first warning or error among the findings. It is "" without one.
func obstaclesOf(findings []*adminv1.Finding) string {
	grave := xslices.Filter(findings, func(f *adminv1.Finding) bool {
		return f.GetSeverity() == adminv1.Finding_WARNING || f.GetSeverity() == adminv1.Finding_ERROR
	})
	if len(grave) == 0 {
		return ""
	}
	first := grave[0]
	out := fmt.Sprintf("; %s at %s: %s", first.GetCode(), first.GetObject(), abridgeTo(first.GetMessage(), obstacleMax))
	if len(grave) > 1 {
		out += " (and " + plural.Count(len(grave)-1, "more finding") + ")"
	}
	return out
}

// unloadBeforeLeaving is the plan of the moves that would empty a broker, or nil. A cluster accepts a decommission that
// it cannot finish, and only the plan of an unload shows that beforehand.
func (s *Server) unloadBeforeLeaving(ctx context.Context, id int32) *adminv1.Plan {
	r, err := s.admin.Brokers.Unload(ctx, &adminv1.UnloadRequest{BrokerId: id, DryRun: true})
	if err != nil { // The decommission has its own checks, and may still be allowed.
		return nil
	}
	if r.GetPlan() != nil { // The removal has this warning itself.
		isTold := func(f *adminv1.Finding) bool { return f.GetCode() == "CAPACITY_AT_RISK" }
		r.Plan.Findings = slices.DeleteFunc(r.Plan.Findings, isTold)
	}
	return r.GetPlan()
}

// describeShare returns the end of a sentence that says whether a broker holds its share of the replicas. A cluster
// calls a broker balanced when no move to it is possible, which is also true of an empty one whose disk is full.
func describeShare(r *adminv1.Onboarding) string {
	holds := "has " + plural.Count(r.GetReplicas(), "replica")
	obstacles := obstaclesOf(slices.Concat(ops.ShareObstacles(r), r.GetBlockers(), ops.SkippedByOutage(r)))
	switch {
	case !r.GetBalanced():
		return holds + obstacles
	case obstacles != "":
		return holds + ", and can get no more" + obstacles
	}
	return "has its share"
}

// describeAdded tells of a broker that has come into service.
func (s *Server) describeAdded(ctx context.Context, id int32) string {
	r, err := s.admin.Scaling.GetOnboarding(ctx, &adminv1.GetOnboardingRequest{NodeId: id, MaxMoves: 1})
	if err != nil { // The change is made all the same.
		return fmt.Sprintf("Broker %d is in service; what it holds could not be read", id)
	}
	return fmt.Sprintf("Broker %d is in service and %s", id, describeShare(r))
}

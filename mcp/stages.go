package mcp

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/ops"
	"github.com/ister-mq/ister/internal/leaf/plural"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

var (
	preflightChanges = map[string]adminv1.PreflightRequest_Change{
		"join": adminv1.PreflightRequest_JOIN, "decommission": adminv1.PreflightRequest_DECOMMISSION,
		"remove": adminv1.PreflightRequest_REMOVE, "upgrade": adminv1.PreflightRequest_UPGRADE,
	}
	scaleInSteps = map[string]adminv1.TakeScaleInStepRequest_Step{
		"start": adminv1.TakeScaleInStepRequest_START, "drain": adminv1.TakeScaleInStepRequest_DRAIN, "advance": adminv1.TakeScaleInStepRequest_ADVANCE,
		"cancel": adminv1.TakeScaleInStepRequest_CANCEL, "remove": adminv1.TakeScaleInStepRequest_REMOVE,
	}
	movesArgument = argument{name: "max_moves", kind: kindInteger, doc: "moves of a batch", min: 1, max: 5, fallback: int64(1)}
)

// stageTools bring brokers in and out by stages.
func stageTools() []tool {
	node := nodeArgument("node_id", "the broker")
	return []tool{
		{
			name: "cluster_preflight", title: "What stands in the way", toolset: toolsetScaling, risk: ReadOnly, list: "findings",
			doc: "Tell what stands in the way of a change of members, with the next action for each.",
			arguments: []argument{
				{name: "change", kind: kindString, doc: "the change", required: true, oneOf: slices.Sorted(maps.Keys(preflightChanges))},
				{name: "node_id", kind: kindInteger, doc: "the broker; of an upgrade none means all", min: 1, max: nodeIDMax},
			},
			result: messageSchema(&adminv1.PreflightResponse{}), run: preflight,
		},
		{
			name: "cluster_onboarding", title: "Share of a new broker", toolset: toolsetScaling, risk: ReadOnly,
			doc:       "Tell how far a new broker has got its share, and plan the next batch of moves.",
			arguments: []argument{node, movesArgument}, result: messageSchema(&adminv1.Onboarding{}), run: onboarding,
		},
		{
			name: "cluster_onboard", title: "Give a new broker more", toolset: toolsetScaling, risk: Disruptive,
			doc:       "Move the next batch of replicas to a new broker. Nothing is left to move once it has its share.",
			arguments: []argument{node, movesArgument}, result: messageSchema(&adminv1.Onboarding{}), run: onboard, plan: planOnboard,
		},
		{
			name: "cluster_scale_in_status", title: "Is a broker safe to remove", toolset: toolsetScaling, risk: ReadOnly,
			doc:       "Tell what a broker still holds, what keeps it from being removed, and the next step.",
			arguments: []argument{node, movesArgument}, result: messageSchema(&adminv1.ScaleIn{}), run: scaleInStatus,
		},
		{
			name: "cluster_scale_in", title: "Take a broker out by stages", toolset: toolsetScaling, risk: Destructive,
			doc: "Take the next step of a broker's way out, or cancel it.",
			arguments: []argument{
				node, {name: "step", kind: kindString, doc: "start, drain, then advance until it is empty, then remove", required: true, oneOf: slices.Sorted(maps.Keys(scaleInSteps))},
				movesArgument, reasonArgument,
			},
			result: messageSchema(&adminv1.ScaleIn{}), run: scaleIn, plan: planScaleIn,
		},
	}
}

func preflight(ctx context.Context, s *Server, in input) (*answer, error) {
	request := &adminv1.PreflightRequest{Change: preflightChanges[in.text("change")]}
	if id := in.id("node_id"); id != 0 {
		request.NodeIds = []int32{id}
	}
	r, err := s.admin.Scaling.Preflight(ctx, request)
	if err != nil {
		return nil, err
	}
	if r.GetReady() {
		return message(r, "Nothing stands in the way"+warningsOf(r.GetFindings()))
	}
	return message(r, fmt.Sprintf("The change would be refused: %s", ops.FirstError(r.GetFindings()).GetMessage()))
}

// blockedBy is what a plan says that cannot be carried out now; nil without a blocker.
func blockedBy(message string, blockers []*adminv1.Finding, in input) *failure {
	if len(blockers) == 0 {
		return nil
	}
	words := xslices.Map(ops.Causes(blockers), (*adminv1.Finding).GetMessage)
	r := ops.Blocked(message+": "+strings.Join(words, "; "), blockers)
	r.Blockers = blockers
	return refused(r, in)
}

func (s *Server) lookAtOnboarding(ctx context.Context, in input) (*adminv1.Onboarding, error) {
	return s.admin.Scaling.GetOnboarding(ctx, &adminv1.GetOnboardingRequest{NodeId: in.id("node_id"), MaxMoves: int32(in.number("max_moves"))})
}

func onboarding(ctx context.Context, s *Server, in input) (*answer, error) {
	r, err := s.lookAtOnboarding(ctx, in)
	switch {
	case err != nil:
		return nil, err
	case r.GetBalanced():
		return message(r, fmt.Sprintf("Node %d %s", r.GetNodeId(), describeShare(r)))
	}
	return message(r, fmt.Sprintf("Node %d %s", r.GetNodeId(), describeShare(r)),
		step{"cluster_onboard", map[string]any{"node_id": r.GetNodeId(), "max_moves": in.number("max_moves")}, "moves the next batch"})
}

func planOnboard(ctx context.Context, s *Server, in input) (*effect, error) {
	r, err := s.lookAtOnboarding(ctx, in)
	if err != nil {
		return nil, err
	}
	moves := len(r.GetPlan().GetMoves())
	return &effect{
		what: map[string]any{"to_node": r.GetNodeId(), "moves": moves}, note: r.GetPlan().GetMoves(), revision: r.GetPlan().GetPlacementRevision(),
		summary: fmt.Sprintf("%s to node %d", plural.Count(moves, "move"), r.GetNodeId()) +
			obstaclesOf(r.GetPlan().GetFindings()),
		loads:   loadsOfPlan(r.GetPlan()),
		blocked: blockedBy("no batch can be started", r.GetBlockers(), in),
	}, nil
}

func onboard(ctx context.Context, s *Server, in input) (*answer, error) {
	r, err := s.admin.Scaling.Onboard(ctx, &adminv1.OnboardRequest{
		NodeId: in.id("node_id"), Step: adminv1.OnboardRequest_START, MaxMoves: int32(in.number("max_moves")), PlacementRevision: in.revision,
	})
	if err != nil {
		return nil, err
	}
	return message(r, fmt.Sprintf("A batch of moves to node %d has begun", r.GetNodeId()), step{"cluster_onboarding", map[string]any{"node_id": r.GetNodeId()}, "see how far it is"})
}

func (s *Server) lookAtScaleIn(ctx context.Context, in input) (*adminv1.ScaleIn, error) {
	return s.admin.Scaling.GetScaleIn(ctx, &adminv1.GetScaleInRequest{NodeId: in.id("node_id"), MaxMoves: int32(in.number("max_moves"))})
}

func scaleInStatus(ctx context.Context, s *Server, in input) (*answer, error) {
	r, err := s.lookAtScaleIn(ctx, in)
	switch {
	case err != nil:
		return nil, err
	case r.GetRemoved():
		return message(r, fmt.Sprintf("Node %d is removed", r.GetNodeId()))
	case r.GetSafeToRemove():
		return message(r, fmt.Sprintf("Node %d is safe to remove", r.GetNodeId())+warningsOf(r.GetWarnings()),
			step{"cluster_scale_in", map[string]any{"node_id": r.GetNodeId(), "step": "remove"}, "removes it"})
	}
	return message(r, fmt.Sprintf("Node %d is not safe to remove: %s", r.GetNodeId(), ops.FirstError(r.GetBlockers()).GetMessage()))
}

// warningsOf continues a summary with what does not block a removal.
func warningsOf(findings []*adminv1.Finding) string {
	warnings := xslices.Filter(findings, func(f *adminv1.Finding) bool {
		return f.GetSeverity() == adminv1.Finding_WARNING
	})
	return strings.Join(xslices.Map(warnings, func(f *adminv1.Finding) string { return "; " + f.GetMessage() }), "")
}

func planScaleIn(ctx context.Context, s *Server, in input) (*effect, error) {
	r, err := s.lookAtScaleIn(ctx, in)
	if err != nil {
		return nil, err
	}
	e := &effect{what: map[string]any{"node": r.GetNodeId(), "step": in.text("step")}, revision: r.GetRevision()}
	switch in.text("step") {
	case "start":
		unload := s.unloadBeforeLeaving(ctx, r.GetNodeId())
		e.loads = loadsOfPlan(unload)
		e.summary = fmt.Sprintf("node %d takes no new replicas", r.GetNodeId()) + warningsOf(r.GetWarnings()) +
			obstaclesOf(unload.GetFindings())
	case "drain":
		e.summary = fmt.Sprintf("node %d gives away the lead of %s", r.GetNodeId(), plural.Count(r.GetLeaders(), "partition"))
	case "advance":
		e.note = r.GetPlan().GetMoves()
		e.loads = loadsOfPlan(r.GetPlan())
		e.summary = fmt.Sprintf("%s away from node %d", plural.Count(len(r.GetPlan().GetMoves()), "move"), r.GetNodeId())
	case "cancel":
		e.summary = fmt.Sprintf("node %d is active again", r.GetNodeId())
	case "remove":
		e.summary = fmt.Sprintf("node %d leaves the cluster and its id is retired for ever", r.GetNodeId()) +
			warningsOf(r.GetWarnings())
		e.blocked = blockedBy(fmt.Sprintf("node %d cannot be removed", r.GetNodeId()), r.GetBlockers(), in)
	}
	return e, nil
}

func scaleIn(ctx context.Context, s *Server, in input) (*answer, error) {
	r, err := s.admin.Scaling.TakeScaleInStep(ctx, &adminv1.TakeScaleInStepRequest{
		NodeId: in.id("node_id"), Step: scaleInSteps[in.text("step")], MaxMoves: int32(in.number("max_moves")), Revision: in.revision, Reason: in.text("reason"),
	})
	if err != nil {
		return nil, err
	}
	if r.GetRemoved() {
		return message(r, fmt.Sprintf("Node %d is removed", r.GetNodeId())+warningsOf(r.GetWarnings()))
	}
	return message(r, fmt.Sprintf("Node %d: %s is done or under way", r.GetNodeId(), in.text("step")),
		step{"cluster_scale_in_status", map[string]any{"node_id": r.GetNodeId()}, "see how far it is"})
}

package mcp

import (
	"context"

	"github.com/ister-mq/ister/admin/adminv1"
)

func (s *stub) Preflight(context.Context, *adminv1.PreflightRequest) (*adminv1.PreflightResponse, error) {
	return &adminv1.PreflightResponse{Ready: true, Findings: []*adminv1.Finding{{Code: "NOT_IN_SYNC", Severity: adminv1.Finding_WARNING, Object: "cluster", Message: "a copy is behind"}}}, nil
}

func (s *stub) nextBatch() *adminv1.Plan {
	s.mu.Lock()
	defer s.mu.Unlock()
	return &adminv1.Plan{PlacementRevision: s.revision, Moves: []*adminv1.Move{{Topic: "/default/orders", From: []int32{1, 2}, To: []int32{4, 2}}}}
}

func (s *stub) GetOnboarding(_ context.Context, r *adminv1.GetOnboardingRequest) (*adminv1.Onboarding, error) {
	if s.isFull { // A cluster calls a node balanced when no move is possible.
		return &adminv1.Onboarding{NodeId: r.GetNodeId(), State: adminv1.Node_ACTIVE, Balanced: true, Plan: s.plan()}, nil
	}
	return &adminv1.Onboarding{NodeId: r.GetNodeId(), State: adminv1.Node_ACTIVE, Plan: s.nextBatch()}, nil
}

func (s *stub) Onboard(_ context.Context, r *adminv1.OnboardRequest) (*adminv1.Onboarding, error) {
	if err := s.fenced(r.GetPlacementRevision()); err != nil {
		return nil, err
	}
	s.changed("onboard")
	return &adminv1.Onboarding{NodeId: r.GetNodeId(), Running: true, OperationId: 7}, nil
}

func (s *stub) GetScaleIn(_ context.Context, r *adminv1.GetScaleInRequest) (*adminv1.ScaleIn, error) {
	plan := s.nextBatch()
	return &adminv1.ScaleIn{NodeId: r.GetNodeId(), State: adminv1.Node_DRAINING, SafeToRemove: true, Revision: plan.GetPlacementRevision(), Plan: plan}, nil
}

func (s *stub) TakeScaleInStep(_ context.Context, r *adminv1.TakeScaleInStepRequest) (*adminv1.ScaleIn, error) {
	if err := s.fenced(r.GetRevision()); err != nil {
		return nil, err
	}
	s.changed("scale-in")
	if r.GetStep() == adminv1.TakeScaleInStepRequest_REMOVE {
		return &adminv1.ScaleIn{NodeId: r.GetNodeId(), Removed: true}, nil
	}
	return &adminv1.ScaleIn{NodeId: r.GetNodeId(), Moves: 3}, nil
}

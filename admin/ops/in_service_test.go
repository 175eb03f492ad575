package ops

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/adminv1/adminv1connect"
	"github.com/ister-mq/ister/admin/client"
)

type stuckJoiner struct {
	adminv1connect.ClusterServiceClient
}

func (stuckJoiner) ListMembers(context.Context, *adminv1.ListMembersRequest) (*adminv1.ListMembersResponse, error) {
	return &adminv1.ListMembersResponse{Members: []*adminv1.Member{{NodeId: 4, State: adminv1.Node_JOINING}}}, nil
}

type failedGate struct {
	adminv1connect.ScalingServiceClient
	code string
}

func (g failedGate) Preflight(context.Context, *adminv1.PreflightRequest) (*adminv1.PreflightResponse, error) {
	return &adminv1.PreflightResponse{Gates: []*adminv1.Gate{{Verdict: adminv1.Gate_FAILED, Code: g.code}}}, nil
}

func TestTheWaitForAJoinNamesAFullDisk(t *testing.T) {
	for code, want := range map[string]string{"DISK_FULL": "disk of broker 4 is full", "NODE_NOT_CAUGHT_UP": "metadata"} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			c := Cluster{Client: &client.Client{Cluster: stuckJoiner{}, Scaling: failedGate{code: code}}}
			if err := c.WaitActive(ctx, 4); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%s: got %v", code, err)
			}
		})
	}
}

// oneMember is a cluster whose broker 4 is in a state, and which lacks the capacity for any removal.
type oneMember struct {
	adminv1connect.ClusterServiceClient
	state adminv1.Node_State
	goal  string
}

func (m oneMember) ListMembers(context.Context, *adminv1.ListMembersRequest) (*adminv1.ListMembersResponse, error) {
	return &adminv1.ListMembersResponse{Members: []*adminv1.Member{{NodeId: 4, State: m.state, Goal: m.goal}}}, nil
}

func (oneMember) Decommission(context.Context, *adminv1.DecommissionRequest) (*adminv1.DecommissionResponse, error) {
	warnings := []*adminv1.Finding{{Code: "QUORUM_SMALL"}, {Code: "CAPACITY_AT_RISK"}}
	return &adminv1.DecommissionResponse{Warnings: warnings}, nil
}

func (oneMember) AddNode(context.Context, *adminv1.AddNodeRequest) (*adminv1.AddNodeResponse, error) {
	return &adminv1.AddNodeResponse{NodeId: 4}, nil
}

func (oneMember) GetDecommission(
	context.Context, *adminv1.GetDecommissionRequest,
) (*adminv1.GetDecommissionResponse, error) {
	return &adminv1.GetDecommissionResponse{}, nil
}

func TestTheWaitForAJoinEndsWhenTheBrokerIsTakenOutOfService(t *testing.T) {
	for _, state := range []adminv1.Node_State{adminv1.Node_CORDONED, adminv1.Node_DRAINING, adminv1.Node_DRAINED} {
		wants := map[string]string{"": "activate 4", "share": "activate 4", "leave": "--cancel", "stay": "yet"}
		for goal, want := range wants {
			synctest.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				c := Cluster{Client: &client.Client{Cluster: oneMember{state: state, goal: goal}, Scaling: failedGate{}}}
				if err := c.WaitActive(ctx, 4); err == nil || !strings.Contains(err.Error(), want) {
					t.Errorf("%s with the goal %q: got %v", state, goal, err)
				}
			})
		}
	}
}

// oneOperation is a cluster with a live operation in a state.
type oneOperation struct {
	adminv1connect.OperationsServiceClient
	state adminv1.Operation_State
}

func (o oneOperation) ListOperations(
	context.Context, *adminv1.ListOperationsRequest,
) (*adminv1.ListOperationsResponse, error) {
	return &adminv1.ListOperationsResponse{Operations: []*adminv1.Operation{{State: o.state}}}, nil
}

func TestAJoinWaitsForTheShareThatARunningOperationHolds(t *testing.T) {
	for _, state := range []adminv1.Operation_State{adminv1.Operation_RUNNING, adminv1.Operation_BLOCKED} {
		for _, isOwed := range []bool{false, true} {
			c := Cluster{Client: &client.Client{Operations: oneOperation{state: state}}}
			isDone := c.hasWholeShare(t.Context())(&adminv1.Member{State: adminv1.Node_ACTIVE, OwedShare: &isOwed})
			if waits := isOwed && state == adminv1.Operation_RUNNING; isDone == waits {
				t.Errorf("%s, owed %v: done is %v", state, isOwed, isDone)
			}
		}
	}
}

func TestAdditionWaitsOnlyForLearnersThatCanBePromoted(t *testing.T) {
	voter := &adminv1.Member{Role: adminv1.Member_VOTER, State: adminv1.Node_ACTIVE}
	added := &adminv1.Member{Role: adminv1.Member_LEARNER, State: adminv1.Node_ACTIVE}
	for other, waits := range map[*adminv1.Member]bool{
		{State: adminv1.Node_ACTIVE}:                  true,
		{State: adminv1.Node_DRAINED}:                 true,
		{State: adminv1.Node_ACTIVE, Fenced: true}:    false,
		{State: adminv1.Node_JOINING}:                 false,
		{State: adminv1.Node_LEAVING}:                 false,
		{State: adminv1.Node_DRAINING, Goal: "leave"}: false,
	} {
		other.Role = adminv1.Member_LEARNER
		if haveEnoughVoters([]*adminv1.Member{voter, voter, voter, added, other}, 5) == waits {
			t.Errorf("beside %v, want a wait: %v", other, waits)
		}
	}
}

// warnsBeforehand is a cluster that sees a lack of capacity only until the moves have begun.
type warnsBeforehand struct{ oneMember }

func (warnsBeforehand) AddNode(_ context.Context, r *adminv1.AddNodeRequest) (*adminv1.AddNodeResponse, error) {
	out := &adminv1.AddNodeResponse{NodeId: 4, Replaces: r.GetReplaces()}
	if r.GetDryRun() {
		warning := &adminv1.Finding{Code: "CAPACITY_AT_RISK", Severity: adminv1.Finding_WARNING}
		out.Forecast = &adminv1.Forecast{Warnings: []*adminv1.Finding{warning}}
	}
	return out, nil
}

func (warnsBeforehand) Decommission(
	context.Context, *adminv1.DecommissionRequest,
) (*adminv1.DecommissionResponse, error) {
	return &adminv1.DecommissionResponse{}, nil
}

func TestAReplacementWarnsOfTooLittleCapacity(t *testing.T) {
	c := Cluster{Client: &client.Client{Cluster: oneMember{state: adminv1.Node_ACTIVE}}}
	r, err := Replace.Send(t.Context(), c, ReplaceInput{BrokerID: 3, NodeAddr: "new:1"})
	if got := r.GetWarnings(); err != nil || len(got) != 1 || got[0].GetCode() != "CAPACITY_AT_RISK" {
		t.Errorf("got %v and %v", got, err)
	}
}

func TestAReplacementWarnsAsItsDryRunDoes(t *testing.T) {
	for _, state := range []adminv1.Node_State{adminv1.Node_ACTIVE, adminv1.Node_CORDONED} {
		c := Cluster{Client: &client.Client{Cluster: warnsBeforehand{oneMember{state: state}}}}
		if r, err := Replace.Send(t.Context(), c, ReplaceInput{BrokerID: 3, NodeAddr: "new:1"}); len(r.GetWarnings()) != 1 {
			t.Errorf("%s: got %v and %v", state, r, err)
		}
	}
}

// interruptedShare is a cluster in which broker 4 changes while its share, the operation 1, is being awaited. It has
// the states of later one after the other, and the last one stays. A nil member was removed.
type interruptedShare struct {
	adminv1connect.ClusterServiceClient
	adminv1connect.OperationsServiceClient
	later []*adminv1.Member
	// shares counts the rebalances that have begun, and awaited those that were followed to their end.
	shares, awaited uint64
}

func (s *interruptedShare) cluster() Cluster {
	follow := func(_ *client.Client, op *adminv1.Operation) (*adminv1.Operation, error) {
		s.awaited = op.GetOperationId()
		return op, nil
	}
	return Cluster{Client: &client.Client{Cluster: s, Operations: s}, Follow: follow}
}

func (s *interruptedShare) ListMembers(
	context.Context, *adminv1.ListMembersRequest,
) (*adminv1.ListMembersResponse, error) {
	m := &adminv1.Member{State: adminv1.Node_ACTIVE}
	if s.awaited > 0 {
		m = s.later[0]
		s.later = s.later[min(1, len(s.later)-1):]
	}
	if m == nil {
		return &adminv1.ListMembersResponse{}, nil
	}
	if m.GetGoal() == "share" {
		s.shares++
	}
	m.NodeId = 4
	return &adminv1.ListMembersResponse{Members: []*adminv1.Member{m}}, nil
}

func (s *interruptedShare) GetStatus(context.Context, *adminv1.GetStatusRequest) (*adminv1.GetStatusResponse, error) {
	return &adminv1.GetStatusResponse{}, nil
}

func (s *interruptedShare) ListOperations(
	context.Context, *adminv1.ListOperationsRequest,
) (*adminv1.ListOperationsResponse, error) {
	if s.awaited == s.shares {
		return &adminv1.ListOperationsResponse{}, nil
	}
	share := &adminv1.Operation{OperationId: s.shares, Kind: adminv1.Operation_REBALANCE}
	return &adminv1.ListOperationsResponse{Operations: []*adminv1.Operation{share}}, nil
}

func TestTheWaitForAShareFailsIfItsBrokerIsTakenOutMeanwhile(t *testing.T) {
	for want, member := range map[string]*adminv1.Member{
		"was removed": nil,
		"--cancel":    {State: adminv1.Node_DRAINING, Goal: "leave"},
		"activate 4":  {State: adminv1.Node_DRAINED},
		"is leaving":  {State: adminv1.Node_LEAVING, Goal: "leave"},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			c := (&interruptedShare{later: []*adminv1.Member{member}, shares: 1}).cluster()
			if err := c.WaitInService(ctx, 4); err == nil || !strings.Contains(err.Error(), want) {
				t.Fatalf("the wait: got %v, expected %q", err, want)
			}
			if err := c.ShareResult(ctx, 4).Err(); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("the result: got %v, expected %q", err, want)
			}
		})
	}
}

func TestTheWaitForAShareGoesOnAfterACancelledDecommission(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &interruptedShare{shares: 1, later: []*adminv1.Member{
			{State: adminv1.Node_DRAINING, Goal: "stay"},
			{State: adminv1.Node_ACTIVE, Goal: "share"},
			{State: adminv1.Node_ACTIVE},
		}}
		if err := s.cluster().WaitInService(t.Context(), 4); err != nil || s.awaited != 2 {
			t.Errorf("got %v after %d shares, expected a wait for the second", err, s.awaited)
		}
	})
}

package ops

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// Add has the controller admit the broker at an admin address and bring it into service.
func (c Cluster) Add(ctx context.Context, address string, dryRun bool) (*adminv1.AddNodeResponse, error) {
	return c.Cluster.AddNode(ctx, &adminv1.AddNodeRequest{NodeAddr: address, Serve: true, DryRun: dryRun})
}

// Replace has the controller add the broker at an admin address in the place of old. WaitReplacing comes next.
// The response has the forecast of a dry run in any case.
func (c Cluster) Replace(
	ctx context.Context, old int32, address string, dryRun bool,
) (added *adminv1.AddNodeResponse, err error) {
	send := func(dryRun bool) error {
		request := &adminv1.AddNodeRequest{NodeAddr: address, Serve: true, Replaces: old, DryRun: dryRun}
		return c.Insist(ctx, []string{"NODE_NOT_CAUGHT_UP", "MEMBERSHIP_CHANGE_PENDING"}, func() (err error) {
			added, err = c.Cluster.AddNode(ctx, request)
			return err
		})
	}
	// A controller of the first release ignores the field and only adds. The dry run shows that before anything is
	// changed, and the two checks that it lacks are then made here.
	if err := send(true); err != nil {
		return nil, err
	}
	if added.GetReplaces() == 0 {
		if _, err := c.Departures(ctx, old); err != nil {
			return nil, err
		}
		if added.GetNodeId() == old {
			return nil, &client.Refusal{
				Kind: adminv1.Refusal_INVALID, Reason: "INVALID_ARGUMENT", Subject: fmt.Sprintf("node %d", old),
				Message: fmt.Sprintf("the broker at %s is broker %d itself", address, old),
				Advice:  "start another one with --join",
			}
		}
	}
	if dryRun {
		return added, nil
	}
	forecast := added.GetForecast()
	if err := send(false); err != nil {
		return nil, err
	}
	added.Forecast = forecast
	return added, nil
}

// WaitReplacing waits until the broker that Replace added is active, and old is on its way out. If the wait fails,
// the response still has the warnings of the forecast, which may say why.
func (c Cluster) WaitReplacing(
	ctx context.Context, old int32, added *adminv1.AddNodeResponse,
) (*adminv1.DecommissionResponse, error) {
	warnings := added.GetForecast().GetWarnings()
	if err := c.waitMember(ctx, added.GetNodeId(), isActive); err != nil {
		return &adminv1.DecommissionResponse{Warnings: warnings}, err
	}
	if added.GetReplaces() == 0 { // The controller is of the first release.
		reason := fmt.Sprintf("replaced by broker %d", added.GetNodeId())
		return c.Cluster.Decommission(ctx, &adminv1.DecommissionRequest{NodeIds: []int32{old}, Reason: reason})
	}
	departures, err := c.Departures(ctx, old)
	if err != nil {
		return nil, err
	}
	if !slices.ContainsFunc(warnings, func(f *adminv1.Finding) bool { return f.GetSeverity() == adminv1.Finding_WARNING }) {
		warnings = slices.Concat(warnings, c.capacityWarnings(ctx, old))
	}
	return &adminv1.DecommissionResponse{Departures: departures, Warnings: warnings}, nil
}

// capacityWarnings says what the other brokers cannot take over from one that leaves. With earlier releases, the
// controller knows the disk and the limits of its successor only once that is active.
func (c Cluster) capacityWarnings(ctx context.Context, old int32) []*adminv1.Finding {
	const code = "CAPACITY_AT_RISK"
	r, err := c.Cluster.Decommission(ctx, &adminv1.DecommissionRequest{NodeIds: []int32{old}, DryRun: true})
	if err != nil && !client.IsReason(err, "NODE_REMOVED") { // The replacement goes on all the same.
		return []*adminv1.Finding{{
			Code: code, Severity: adminv1.Finding_WARNING, Object: fmt.Sprintf("node %d", old),
			Message: "it is unknown whether the other brokers can take its load: " + err.Error(),
		}}
	}
	return xslices.Filter(r.GetWarnings(), func(f *adminv1.Finding) bool { return f.GetCode() == code })
}

func isActive(m *adminv1.Member) bool { return m.GetState() == adminv1.Node_ACTIVE && !m.GetFenced() }

// isHeldBack reports that somebody has taken a member out of service, which the controller does not undo by itself.
func isHeldBack(m *adminv1.Member) bool {
	outOfService := []adminv1.Node_State{adminv1.Node_CORDONED, adminv1.Node_DRAINING, adminv1.Node_DRAINED}
	isComingBack := m.GetGoal() == "stay"
	return slices.Contains(outOfService, m.GetState()) && !isComingBack
}

func heldBack(m *adminv1.Member) error {
	id := m.GetNodeId()
	command := fmt.Sprintf("brokers activate %d", id)
	if m.GetGoal() == "leave" {
		command = fmt.Sprintf("cluster decommission %d --cancel", id)
	}
	return &client.Refusal{
		Kind: adminv1.Refusal_PRECONDITION, Reason: "NODE_STATE_CONFLICT", Subject: fmt.Sprintf("node %d", id),
		Message: fmt.Sprintf("broker %d is %s, so it does not come into service", id, strings.ToLower(m.GetState().String())),
		Advice:  fmt.Sprintf("if it is to serve, run `%s`, and repeat this command", command),
	}
}

// waitMember waits until a member is as wanted.
func (c Cluster) waitMember(ctx context.Context, id int32, is func(*adminv1.Member) bool) error {
	unfinished := fmt.Sprintf("broker %d is not in service yet, and the controller goes on", id)
	obstacle, askedAt := "", time.Now()
	return c.Until(ctx, unfinished, func() (bool, string, error) {
		r, err := c.Cluster.ListMembers(ctx, &adminv1.ListMembersRequest{})
		if err != nil {
			return false, "", err
		}
		switch at := slices.IndexFunc(r.GetMembers(), func(m *adminv1.Member) bool { return m.GetNodeId() == id }); {
		case at < 0:
			return false, "", fmt.Errorf("broker %d was removed meanwhile", id)
		case is(r.GetMembers()[at]):
			return true, "", nil
		case isHeldBack(r.GetMembers()[at]):
			return false, "", heldBack(r.GetMembers()[at])
		case isActive(r.GetMembers()[at]):
			return false, fmt.Sprintf("broker %d is active and waits for its share", id), nil
		}
		if time.Since(askedAt) >= gatesEvery {
			if found, err := c.DiskObstacle(ctx, id); err == nil { // The wait does not depend on the answer.
				obstacle = found
			}
			askedAt = time.Now()
		}
		return false, cmp.Or(obstacle, fmt.Sprintf("broker %d reads the metadata and registers", id)), nil
	})
}

// gatesEvery is how often, and for how long, a wait asks for the gates of a new broker. Each time asks all voters.
const gatesEvery = 2 * time.Second

// DiskObstacle says that a new broker's disk keeps it out of service, or is "". More time does not help then.
func (c Cluster) DiskObstacle(ctx context.Context, id int32) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, gatesEvery)
	defer cancel()
	r, err := c.Scaling.Preflight(ctx, &adminv1.PreflightRequest{Change: adminv1.PreflightRequest_JOIN, NodeIds: []int32{id}})
	for _, gate := range r.GetGates() {
		if gate.GetVerdict() == adminv1.Gate_FAILED && gate.GetCode() == "DISK_FULL" {
			return fmt.Sprintf("the disk of broker %d is full: %s", id, gate.GetRemedy()), nil
		}
	}
	return "", err
}

// WaitActive waits until a new broker is active and the controller has no more steps for it.
func (c Cluster) WaitActive(ctx context.Context, id int32) error {
	return c.waitMember(ctx, id, func(m *adminv1.Member) bool { return isActive(m) && m.GetGoal() == "" })
}

// owedShareGrace is how long the controller has to plan the rest of a share, once other operations have ended.
const owedShareGrace = 3 * time.Second

// hasWholeShare gives the condition of WaitActive, which also waits for the part of a share that other operations hold.
// It does not wait for the end of an outage.
func (c Cluster) hasWholeShare(ctx context.Context) func(*adminv1.Member) bool {
	var heldAt time.Time
	isRunning := func(op *adminv1.Operation) bool { return op.GetState() != adminv1.Operation_BLOCKED }
	return func(m *adminv1.Member) bool {
		isPlanned := isActive(m) && m.GetGoal() == ""
		if !isPlanned || !m.GetOwedShare() || m.GetUnreachable() {
			return isPlanned
		}
		live, err := c.Operations.ListOperations(ctx, &adminv1.ListOperationsRequest{Live: true})
		if err != nil || slices.ContainsFunc(live.GetOperations(), isRunning) {
			heldAt = time.Now()
		}
		return time.Since(heldAt) > owedShareGrace
	}
}

// WaitInService waits until a broker is active, the cluster is balanced with it, and as many vote as should.
func (c Cluster) WaitInService(ctx context.Context, id int32) error {
	if err := c.waitMember(ctx, id, c.hasWholeShare(ctx)); err != nil {
		return err
	}
	live, err := c.Operations.ListOperations(ctx, &adminv1.ListOperationsRequest{Live: true})
	if err != nil {
		return err
	}
	for _, op := range live.GetOperations() {
		if op.GetKind() == adminv1.Operation_REBALANCE {
			if _, err := c.Finish(ctx, op); err != nil {
				return err
			}
		}
	}
	const unfinished = "the broker is in service, and the controller still chooses who votes"
	return c.Until(ctx, unfinished, func() (bool, string, error) {
		s, err := c.Cluster.GetStatus(ctx, &adminv1.GetStatusRequest{})
		if err != nil {
			return false, "", err
		}
		r, err := c.Cluster.ListMembers(ctx, &adminv1.ListMembersRequest{})
		return haveEnoughVoters(r.GetMembers(), int(s.GetWantedVoters())) && !r.GetMembershipChangePending(), "", err
	})
}

// haveEnoughVoters reports that the controller has no learner left to promote.
func haveEnoughVoters(members []*adminv1.Member, wanted int) bool {
	voters, candidates := 0, 0
	for _, m := range members {
		switch {
		case m.GetGoal() == "leave" || m.GetState() == adminv1.Node_LEAVING:
		case m.GetRole() == adminv1.Member_VOTER:
			voters++
		case m.GetRole() == adminv1.Member_LEARNER && !m.GetFenced() && m.GetState() != adminv1.Node_JOINING:
			candidates++
		}
	}
	// An even number is no goal: it survives no more losses than the odd one below.
	reachable := min(wanted, voters+candidates)
	return voters >= reachable-(reachable+1)%2
}

// SkippedByOutage lists the findings about partitions that a new broker cannot get, since other replicas are down.
func SkippedByOutage(r *adminv1.Onboarding) []*adminv1.Finding {
	return xslices.Filter(r.GetPlan().GetFindings(), isSkippedByOutage)
}

// ShareObstacles lists the findings that keep replicas from a new broker itself, such as its disk or its rack.
func ShareObstacles(r *adminv1.Onboarding) []*adminv1.Finding {
	return xslices.Filter(r.GetPlan().GetFindings(), func(f *adminv1.Finding) bool {
		return f.GetAbout().GetBrokerId() == r.GetNodeId() && f.GetSeverity() != adminv1.Finding_INFO
	})
}

// WhyBelowShare returns the ShareObstacles of a broker in service. They cost a plan, which it asks for only if the
// broker has fewer replicas than the mean.
func (c Cluster) WhyBelowShare(ctx context.Context, id int32) ([]*adminv1.Finding, error) {
	list, err := c.Brokers.ListBrokers(ctx, &adminv1.ListBrokersRequest{})
	if err != nil {
		return nil, err
	}
	var own, all, holders int32
	for _, b := range list.GetBrokers() {
		if b.GetBrokerId() == id {
			own = b.GetReplicas()
		}
		if b.GetBrokerId() == id || b.GetReplicas() > 0 {
			all += b.GetReplicas()
			holders++
		}
	}
	if own >= all/max(1, holders) {
		return nil, nil
	}
	r, err := c.Scaling.GetOnboarding(ctx, &adminv1.GetOnboardingRequest{NodeId: id, MaxMoves: 1})
	return ShareObstacles(r), err
}

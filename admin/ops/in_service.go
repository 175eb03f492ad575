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
)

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
		m, err := c.member(ctx, id)
		switch {
		case err != nil:
			return false, "", err
		case m == nil:
			return false, "", fmt.Errorf("broker %d was removed meanwhile", id)
		case is(m):
			return true, "", nil
		case isHeldBack(m):
			return false, "", heldBack(m)
		case isActive(m):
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
	r, err := Preflight.Send(ctx, c, PreflightInput{Change: "join", NodeIDs: []int32{id}})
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
		live, err := ListOperations.Send(ctx, c, ListOperationsInput{Live: true})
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
	live, err := ListOperations.Send(ctx, c, ListOperationsInput{Live: true})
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
		s, err := Status.Send(ctx, c, None{})
		if err != nil {
			return false, "", err
		}
		r, err := Members.Send(ctx, c, None{})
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

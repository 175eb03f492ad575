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

func isActive(m *adminv1.Member) bool { return m.GetState() == adminv1.Node_ACTIVE && !m.GetFenced() }

// takenOut is the refusal for a broker that somebody has taken out of service, which the controller does not undo by
// itself. It is nil for any other. A nil member was removed.
func takenOut(id int32, m *adminv1.Member) *client.Refusal {
	state := strings.ToLower(m.GetState().String())
	r := &client.Refusal{
		Kind: adminv1.Refusal_PRECONDITION, Reason: "NODE_STATE_CONFLICT", Subject: fmt.Sprintf("node %d", id),
		Message: fmt.Sprintf("broker %d is %s, so it does not come into service", id, state),
		Advice:  "if another broker is needed, start one with --join and an empty data directory, and add that",
	}
	const toServe = "if it is to serve, run `%s`, and repeat this command"
	outOfService := []adminv1.Node_State{adminv1.Node_CORDONED, adminv1.Node_DRAINING, adminv1.Node_DRAINED}
	isComingBack := m.GetGoal() == "stay"
	switch {
	case m == nil:
		r.Message = fmt.Sprintf("broker %d was removed meanwhile", id)
	case m.GetState() == adminv1.Node_LEAVING: // Its decommission can no longer be cancelled.
	case isComingBack || !slices.Contains(outOfService, m.GetState()):
		return nil
	case m.GetGoal() == "leave":
		r.Advice = fmt.Sprintf(toServe, fmt.Sprintf("cluster decommission %d --cancel", id))
	default:
		r.Advice = fmt.Sprintf(toServe, fmt.Sprintf("brokers activate %d", id))
	}
	return r
}

// waitMember waits until a member is as wanted.
func (c Cluster) waitMember(ctx context.Context, id int32, is func(*adminv1.Member) bool) error {
	unfinished := fmt.Sprintf("broker %d is not in service yet, and the controller goes on", id)
	obstacle, askedAt := "", time.Now()
	return c.Until(ctx, unfinished, func() (bool, string, error) {
		m, err := c.member(ctx, id)
		switch refused := takenOut(id, m); {
		case err != nil:
			return false, "", err
		case refused != nil:
			return false, "", refused
		case is(m):
			return true, "", nil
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

// waitShare waits until a broker is active, and no rebalance runs.
//
// A share also ends cleanly if its broker is taken out meanwhile, and a broker that is then taken back gets another.
// So the member is read again after each rebalance.
func (c Cluster) waitShare(ctx context.Context, id int32) error {
	var latest uint64 // the id of the last rebalance that was awaited
	for {
		if err := c.waitMember(ctx, id, c.hasWholeShare(ctx)); err != nil {
			return err
		}
		live, err := ListOperations.Send(ctx, c, ListOperationsInput{Live: true})
		rebalances := xslices.Filter(live.GetOperations(), func(op *adminv1.Operation) bool {
			return op.GetKind() == adminv1.Operation_REBALANCE && op.GetOperationId() > latest
		})
		if err != nil || len(rebalances) == 0 {
			return err
		}
		for _, op := range rebalances {
			if _, err := c.Finish(ctx, op); err != nil {
				return err
			}
			latest = max(latest, op.GetOperationId())
		}
	}
}

// WaitInService waits until a broker is active, the cluster is balanced with it, and as many vote as should.
func (c Cluster) WaitInService(ctx context.Context, id int32) error {
	if err := c.waitShare(ctx, id); err != nil {
		return err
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

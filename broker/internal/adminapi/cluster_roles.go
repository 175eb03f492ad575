package adminapi

import (
	"context"
	"fmt"

	"github.com/ister-mq/ister/broker/internal/membership"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// setRole makes a member a voter or a learner, unless it is that already.
func (s *service) setRole(ctx context.Context, given int32, isVoter, dryRun bool) (already bool, err error) {
	isResumed := resumed(ctx, new(model.NodeID))
	status := s.backend.Status(ctx)
	hasRole := status.Has(model.NodeID(given), isVoter)
	if !hasRole && hasMovedOn(ctx, basisOf(status.MembersIndex)) {
		return false, errReceiptLost("the members of the quorum have changed since the request began")
	}
	id, err := s.member("node_id", given)
	switch {
	case err != nil:
		return false, err
	case hasRole && !status.Pending:
		return !isResumed, nil // An earlier attempt of this request may have made it so.
	case dryRun:
		return false, s.checkRole(ctx, id, isVoter)
	case !hasRole: // Otherwise the controller only waits for the commit.
		setBasis(ctx, basisOf(status.MembersIndex))
		if err := begin(ctx, id); err != nil {
			return false, err
		}
	}
	if isVoter {
		return false, s.backend.PromoteNode(withFence(ctx), id)
	}
	return false, s.backend.DemoteNode(withFence(ctx), id)
}

// checkRole is the dry run of a promotion or a demotion.
func (s *service) checkRole(ctx context.Context, id model.NodeID, isVoter bool) error {
	change, verb := membership.ChangeDemote, "demote"
	if isVoter {
		change, verb = membership.ChangeJoin, "promote"
	}
	check, err := s.backend.Check(ctx, change.Of(id))
	if blockers := check.Blockers(); len(blockers) > 0 {
		return refusal.Blocked(refusal.OfNode(id), fmt.Sprintf("%s node %d", verb, id), blockers)
	}
	return err
}

// passVoteOn promotes the learners that the controller needs if it is not to undo the demotion of a voter. It returns
// those that a gate has refused, which must not keep the voter from being demoted.
func (s *service) passVoteOn(ctx context.Context, id model.NodeID) (refused []model.NodeID, _ error) {
	isManaged := s.backend.Image().Voters > 0 && s.backend.Status(ctx).Has(id, true)
	if !isManaged || resumed(ctx, new(model.NodeID)) { // The plan of a demotion is written after this step.
		return nil, nil
	}
	if err := s.checkRole(ctx, id, false); err != nil {
		return nil, err
	}
	for successors := membership.Successors(s.backend.Standing(), id); len(successors) > 0; {
		err := s.backend.PromoteNode(withFence(ctx), successors[0])
		switch no := refusal.As(err); {
		case err == nil:
			successors = successors[1:]
		case no != nil && len(no.Blockers) > 0:
			refused = append(refused, successors[0])
			successors = membership.Successors(s.standingWithout(refused), id)
		default:
			return nil, err
		}
	}
	return refused, nil
}

// standingWithout is the standing of the quorum as if some learners were not there.
func (s *service) standingWithout(learners []model.NodeID) membership.Evidence {
	e := s.backend.Standing()
	e.Quorum.Learners = xslices.Filter(e.Quorum.Learners, func(m membership.MemberView) bool {
		return !model.HasNode(learners, m.Node)
	})
	return e
}

package adminapi

import (
	"context"

	"github.com/ister-mq/ister/broker/internal/group"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

// mayActOnGroup sets the basis of a plan for a group, and reports that no earlier attempt can have carried it out.
func (s groupsService) mayActOnGroup(ctx context.Context, id group.ID, planned []group.Changed) (bool, error) {
	isResumed := attemptOf(ctx).found != nil
	o, err := s.backend.Overview(ctx, id)
	if err != nil && isResumed {
		return false, unfinished(ctx, err)
	} else if err != nil {
		return false, err
	}
	// Consumers often come back to the same offset, but they commit it at another time.
	version := []any{o.Kind}
	for _, p := range o.Positions {
		if c := p.Committed; c != nil {
			version = append(version, p.Topic, p.Partition, c.Offset, c.CommittedAt)
		}
	}
	for _, c := range planned {
		version = append(version, c.TopicID)
	}
	now := basisOf(version...)
	setBasis(ctx, now)
	hasCommitTimes := o.Kind != group.Share
	return !isResumed || hasCommitTimes && !hasMovedOn(ctx, now), nil
}

// identifyTopics gives a resumed plan the present ids of its topics. Its basis tells whether they are the same.
func (s groupsService) identifyTopics(planned []group.Changed) {
	im := s.backend.Image()
	for i, c := range planned {
		if t := im.TopicByKafkaName(c.Topic); t != nil {
			planned[i].TopicID = t.ID
		}
	}
}

// confirmReset succeeds if every position is where a resumed reset was to put it. It changes nothing.
func (s groupsService) confirmReset(ctx context.Context, r group.Reset) error {
	r.DryRun = true
	left, err := s.backend.ResetOffsets(ctx, r)
	if no := refusal.As(err); len(left) > 0 || no != nil && !isPassing(no) {
		return errGroupMovedOn()
	}
	return unfinished(ctx, err)
}

func errGroupMovedOn() error {
	return errReceiptLost("the group may have been used since the request began")
}

package adminapi

import (
	"context"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

// Deleting records and recovering a topic take one step for each partition. A dry run fixes the steps, and is the plan
// in the receipt.

// deleteRecordsOnce fills the deletions in. Those of a resumed request are its plan. A repetition deletes before the
// same offsets, and so no record that has been written since.
func (s topicsService) deleteRecordsOnce(ctx context.Context, deletions []Deletion) error {
	now := lossBasis(s.backend.Image(), deletions)
	if hasMovedOn(ctx, now) {
		return errReceiptLost("the topic was recovered or deleted since the request began")
	}
	setBasis(ctx, now)
	// A partition that had no answer for an earlier attempt has no offset yet.
	isResumed := resumed(ctx, new([]Deletion))
	var dryRuns []Deletion
	var unplanned []*Deletion
	for i := range deletions {
		if d := &deletions[i]; !isResumed || d.Refusal != nil {
			dryRuns = append(dryRuns, Deletion{Partition: d.Partition, Before: d.Before, Time: d.Time, DryRun: true})
			unplanned = append(unplanned, d)
		}
	}
	s.backend.DeleteRecords(ctx, dryRuns)
	for i, dryRun := range dryRuns {
		*unplanned[i] = dryRun
	}
	if err := s.leaderChange(ctx, dryRuns); err != nil {
		return err
	}
	if err := begin(ctx, deletions); err != nil {
		return err
	}
	var steps []Deletion
	var planned []*Deletion
	for i := range deletions {
		if d := &deletions[i]; d.Refusal == nil && d.Start > d.Was {
			steps = append(steps, Deletion{Partition: d.Partition, Before: d.Start})
			planned = append(planned, d)
		}
	}
	s.backend.DeleteRecords(ctx, steps)
	for i, step := range steps {
		planned[i].Start, planned[i].Refusal = step.Start, step.Refusal
	}
	return s.leaderChange(ctx, steps)
}

// lossBasis changes when offsets may be given out again. It is empty for partitions that never had a loss.
func lossBasis(im *metadata.Image, deletions []Deletion) basis {
	var losses []any
	for _, d := range deletions {
		if p := im.Partition(d.Partition); p != nil && p.LossEpoch > 0 {
			losses = append(losses, p.ID.Index, p.LossEpoch)
		}
	}
	if len(losses) == 0 {
		return ""
	}
	return basisOf(losses...)
}

// leaderChange has a repetition repeated once more while a partition is passing to another leader: the controller
// that has just died has led partitions too. A partition without a leader is named in the answer instead.
func (s topicsService) leaderChange(ctx context.Context, deletions []Deletion) error {
	if attemptOf(ctx).firstSent.IsZero() {
		return nil
	}
	im := s.backend.Image()
	for _, d := range deletions {
		p := im.Partition(d.Partition)
		if d.Refusal != nil && isPassing(d.Refusal) && p != nil && p.Leader != model.NoNode {
			return unfinished(ctx, d.Refusal)
		}
	}
	return nil
}

// recoverOnce returns what became of the partitions that had no leader at the request's first attempt. The caller has
// accepted the loss of that outage only, so a partition is recovered only in the leader epoch that it had then.
func (s topicsService) recoverOnce(ctx context.Context, leaderless []Recovery) ([]Recovery, error) {
	var plan []Recovery
	isResumed := resumed(ctx, &plan)
	if !isResumed {
		plan = leaderless
	}
	// A later attempt plans the partitions again that were refused: the earlier one may have been cut off.
	var unplanned []*Recovery
	for i := range plan {
		if !isResumed || plan[i].Refusal != nil {
			unplanned = append(unplanned, &plan[i])
		}
	}
	s.recoverSome(ctx, unplanned, false, true)
	if err := begin(ctx, plan); err != nil {
		return nil, err
	}
	// From here on the commands of earlier attempts are refused, so the image has all that they will ever do.
	left, err := stillToRecover(s.backend.Image(), plan)
	if err != nil {
		return nil, err
	}
	s.recoverSome(withFence(ctx), left, !isResumed, false)
	for _, r := range left {
		if r.Refusal != nil && isPassing(r.Refusal) {
			return nil, unfinished(ctx, r.Refusal)
		}
	}
	if isResumed {
		return plan, s.awaitAllNodes(ctx)
	}
	return plan, nil
}

// recoverSome runs a part of a plan, and fills its results in.
func (s topicsService) recoverSome(ctx context.Context, some []*Recovery, hasWaited, dryRun bool) {
	steps := make([]Recovery, len(some))
	for i, r := range some {
		steps[i] = Recovery{
			Partition: r.Partition, MayBeginAgain: r.MayBeginAgain, LeaderEpoch: r.LeaderEpoch, HasWaited: hasWaited,
		}
	}
	s.backend.Recover(ctx, steps, dryRun)
	for i, step := range steps {
		*some[i] = step
	}
}

// stillToRecover lists the partitions that are in the outage which the plan was made for. It gives a refusal to those
// whose outage has ended without a recovery.
func stillToRecover(im *metadata.Image, plan []Recovery) (left []*Recovery, _ error) {
	for i := range plan {
		r := &plan[i]
		switch p := im.Partition(r.Partition); {
		case r.Refusal != nil:
		case p == nil:
			return nil, errReceiptLost("the topic was deleted since the request began")
		case r.LeaderEpoch == nil:
			return nil, errReceiptLost("a broker of an earlier release began it")
		case p.LossEpoch > *r.LeaderEpoch: // The recovery has recorded itself.
		case p.LeaderEpoch == *r.LeaderEpoch:
			left = append(left, r)
		default:
			no := refusal.New(refusal.StaleRevision, r.Partition.String(),
				"the partition has had a leader since the request began", "look at a dry run again")
			*r = Recovery{Partition: r.Partition, MayBeginAgain: r.MayBeginAgain, Refusal: no}
		}
	}
	return left, nil
}

package adminapi

import (
	"context"
	"slices"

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
	} else if err := markRecovered(ctx, s.backend.Image(), plan); err != nil {
		return nil, err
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
	left, err := stillToRecover(s.backend.Image(), plan, isResumed)
	if err != nil {
		return nil, err
	}
	s.recoverSome(withRecoveryProgress(ctx, plan), left, !isResumed, false)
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

// recoveryBasis names the partitions that the request itself has recovered. It is empty if there are none.
func recoveryBasis(plan []Recovery) basis {
	var done []any
	for _, r := range plan {
		if r.IsDone {
			done = append(done, r.Partition.Index)
		}
	}
	if len(done) == 0 {
		return ""
	}
	return basisOf(done...)
}

var errRecoveredSince = errReceiptLost("a partition was recovered since the request began, perhaps by another request")

// markRecovered sets IsDone in a resumed plan. A loss epoch does not say who has recovered a partition, so the
// partitions with a new one have to be those of the basis.
func markRecovered(ctx context.Context, im *metadata.Image, plan []Recovery) error {
	for i, r := range plan {
		p := im.Partition(r.Partition)
		plan[i].IsDone = r.Refusal == nil && r.LeaderEpoch != nil && p != nil && p.LossEpoch > *r.LeaderEpoch
	}
	now := recoveryBasis(plan)
	if hasMovedOn(ctx, now) {
		return errRecoveredSince
	}
	setBasis(ctx, now)
	return nil
}

// recoveryProgressMax bounds the partitions of a plan that is written again with each command. A tiered topic may take
// one command for each partition. A larger recovery that is cut short has an unknown outcome.
const recoveryProgressMax = 1000

// withRecoveryProgress returns the context for commands that each record what the request has recovered so far.
func withRecoveryProgress(ctx context.Context, plan []Recovery) context.Context {
	if len(plan) > recoveryProgressMax {
		return withFence(ctx)
	}
	before := slices.Clone(plan)
	return withProgress(ctx, func(d metadata.Decided) (any, basis) {
		after, done := slices.Clone(before), doneSteps(d)
		for i, r := range after {
			if step, isDone := done[r.Partition]; isDone {
				after[i] = step
			}
		}
		return after, recoveryBasis(after)
	})
}

// doneSteps returns the steps of Backend.Recover that are done once a command is committed. They may have found other
// replicas than the dry run did.
func doneSteps(d metadata.Decided) map[model.Partition]Recovery {
	isRecovered := map[model.Partition]bool{}
	switch c := d.Command.(type) {
	case *metadata.RecoverFromStore:
		isRecovered[c.Partition] = true
	case *metadata.BeginAgain:
		for i, leader := range d.Result.(*metadata.BeginAgainResult).Leaders {
			isRecovered[c.Partitions[i]] = leader != model.NoNode
		}
	case *metadata.ElectLeaders:
		for i, e := range c.Elections {
			isRecovered[e.Partition] = d.Result.(*metadata.ElectResult).Refusals[i] == ""
		}
	}
	_, beginsAgain := d.Command.(*metadata.BeginAgain)
	steps, _ := d.Plan.([]Recovery)
	done := map[model.Partition]Recovery{}
	for _, r := range steps {
		if isRecovered[r.Partition] {
			p := d.After.Partition(r.Partition)
			r.Leader, r.IsDone = p.Leader, true
			if beginsAgain {
				r.End, r.IsEmpty = p.LogStart, true
			}
		}
		if r.IsDone {
			done[r.Partition] = r
		}
	}
	return done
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
// whose outage has ended without this request.
func stillToRecover(im *metadata.Image, plan []Recovery, isResumed bool) (left []*Recovery, _ error) {
	for i := range plan {
		r := &plan[i]
		switch p := im.Partition(r.Partition); {
		case r.Refusal != nil:
		case p == nil:
			return nil, errReceiptLost("the topic was deleted since the request began")
		case r.LeaderEpoch == nil:
			return nil, errReceiptLost("a broker of an earlier release began it")
		case r.IsDone:
		case p.LossEpoch > *r.LeaderEpoch && isResumed: // The earlier attempt may have gone on until it was fenced.
			return nil, errRecoveredSince
		case p.LeaderEpoch == *r.LeaderEpoch:
			left = append(left, r)
		default:
			no := refusal.New(refusal.StaleRevision, r.Partition.String(),
				"the partition has had a leader since the request began", "look at a dry run again")
			*r = Recovery{Partition: r.Partition, MayBeginAgain: r.MayBeginAgain, LeaderEpoch: r.LeaderEpoch, Refusal: no}
		}
	}
	return left, nil
}

package adminapi

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/operation"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// SetReplication plans another number of replicas, and starts it unless on a dry run.
func (s topicsService) SetReplication(ctx context.Context, request *adminv1.SetReplicationRequest) (*adminv1.SetReplicationResponse, error) {
	t, err := s.topic(request.GetName())
	if err != nil {
		return nil, err
	}
	wanted := operation.Request{
		Kind:              metadata.OpResize,
		Topic:             t.Name,
		Factor:            int(request.GetReplicationFactor()),
		Actor:             actor(ctx),
		DryRun:            request.GetDryRun(),
		PlacementRevision: model.Revision(request.GetPlacementRevision()),
	}
	return startOperation(ctx, s.service, wanted, func(o startedOperation) *adminv1.SetReplicationResponse {
		return &adminv1.SetReplicationResponse{
			Plan: o.plan, Operation: o.operation, Attached: o.isAttached, DryRun: wanted.DryRun,
		}
	})
}

// DeleteRecords deletes the oldest records. Partitions that do not answer do not keep the others
// from it: the answer names them.
func (s topicsService) DeleteRecords(ctx context.Context, request *adminv1.DeleteRecordsRequest) (*adminv1.DeleteRecordsResponse, error) {
	var deletions []Deletion
	var err error
	if !resumed(ctx, &deletions) {
		if deletions, err = s.deletionsOf(request); err != nil {
			return nil, err
		}
	}
	if !hasReceipt(ctx) {
		s.backend.DeleteRecords(ctx, deletions)
	} else if err := s.deleteRecordsOnce(ctx, deletions); err != nil {
		return nil, err
	}
	return deletedRecords(deletions, request.GetDryRun()), nil
}

// deletionsOf checks a request, and lists its partitions.
func (s topicsService) deletionsOf(request *adminv1.DeleteRecordsRequest) ([]Deletion, error) {
	t, err := s.topic(request.GetName())
	if err != nil {
		return nil, err
	}
	if t.Name.IsInternal() {
		return nil, refusal.New(refusal.TopicProtected, t.Name, "the cluster keeps its own state in this topic", "")
	}
	if t.Restoring() {
		return nil, metadata.ErrRestoring(t)
	}
	which := Deletion{DryRun: request.GetDryRun()}
	if err := aimDeletion(&which, request); err != nil {
		return nil, err
	}
	partitions := slices.Compact(slices.Sorted(slices.Values(request.GetPartitions())))
	if len(partitions) == 0 {
		partitions = xslices.Map(t.Partitions, func(p *metadata.Partition) int32 { return p.ID.Index })
	}
	deletions := make([]Deletion, len(partitions))
	for i, index := range partitions {
		if index < 0 || int(index) >= len(t.Partitions) {
			return nil, refusal.New(refusal.PartitionNotFound, t.Name,
				fmt.Sprintf("the topic has no partition %d", index), fmt.Sprintf("it has partitions 0 to %d", len(t.Partitions)-1))
		}
		deletions[i] = which
		deletions[i].Partition = t.Partitions[index].ID
	}
	return deletions, nil
}

func deletedRecords(deletions []Deletion, dryRun bool) *adminv1.DeleteRecordsResponse {
	out := &adminv1.DeleteRecordsResponse{DryRun: dryRun}
	for _, d := range deletions {
		one := &adminv1.DeletedRecords{Partition: d.Partition.Index}
		if d.Refusal != nil {
			one.Error = d.Refusal.Error()
		} else {
			one.LogStartBefore, one.LogStartAfter = wrapperspb.Int64(int64(d.Was)), wrapperspb.Int64(int64(d.Start))
		}
		out.Partitions = append(out.Partitions, one)
	}
	return out
}

// adviseToBeginAgain tells the way out for partitions that were refused since all their replicas are down. The first of
// them gets the command for all.
func adviseToBeginAgain(im *metadata.Image, t *metadata.Topic, recoveries []Recovery) {
	var down []*Recovery
	var indexes []string
	for i := range recoveries {
		r := &recoveries[i]
		if r.Refusal != nil && !r.MayBeginAgain && im.AreReplicasDown(im.Partition(r.Partition)) {
			down = append(down, r)
			indexes = append(indexes, fmt.Sprint(r.Partition.Index))
		}
	}
	for i, r := range down {
		advice := "start one of the nodes " + fmt.Sprint(im.Partition(r.Partition).Replicas)
		if i == 0 {
			advice += fmt.Sprintf(". If they are lost for good, `topics recover %s --partition %s --accept-data-loss` "+
				"gives up all records of those partitions", t.Name, strings.Join(indexes, ","))
		}
		r.Refusal = refusal.New(refusal.UncleanRefused, r.Partition.String(), "all its replicas are down", advice)
	}
}

// RecoverTopic is for partitions whose leader is lost for ever.
func (s topicsService) RecoverTopic(ctx context.Context, request *adminv1.RecoverTopicRequest) (*adminv1.RecoverTopicResponse, error) {
	t, err := s.topic(request.GetName())
	if err != nil && resumed(ctx, new([]Recovery)) {
		return nil, errReceiptLost("the topic was deleted since the request began")
	}
	if err != nil {
		return nil, err
	}
	if !request.GetDryRun() && !request.GetAcceptDataLoss() {
		return nil, refusal.New(refusal.UncleanRefused, t.Name,
			"a copy that takes over may lack acknowledged records, which are lost then",
			fmt.Sprintf("`topics recover %s --dry-run` says what is lost; then give --accept-data-loss", t.Name))
	}
	for _, index := range request.GetPartitions() {
		if index < 0 || int(index) >= len(t.Partitions) {
			return nil, invalid("partition", fmt.Sprint(index), fmt.Sprintf("0 to %d", len(t.Partitions)-1))
		}
	}
	var recoveries []Recovery
	for _, p := range t.Partitions {
		isNamed := slices.Contains(request.GetPartitions(), p.ID.Index)
		if p.Leader == model.NoNode && (isNamed || len(request.GetPartitions()) == 0) {
			recoveries = append(recoveries, Recovery{
				Partition: p.ID, MayBeginAgain: isNamed, LeaderEpoch: new(p.LeaderEpoch),
			})
		}
	}
	if !hasReceipt(ctx) {
		s.backend.Recover(ctx, recoveries, request.GetDryRun())
	} else if recoveries, err = s.recoverOnce(ctx, recoveries); err != nil {
		return nil, err
	}
	adviseToBeginAgain(s.backend.Image(), t, recoveries)
	if !request.GetDryRun() {
		recoveries, err = s.awaitRecovered(ctx, t, request.GetPartitions(), recoveries)
		if err != nil {
			return nil, err
		}
	}
	out := &adminv1.RecoverTopicResponse{DryRun: request.GetDryRun()}
	for _, r := range recoveries {
		one := &adminv1.RecoveredPartition{Partition: r.Partition.Index, Leader: int32(r.Leader), KnownEndOffset: offset(r.KnownEnd)}
		one.StoredEndOffset = storedEnd(s.backend.Image(), r.Partition)
		one.Empty = r.IsEmpty
		if r.Leader != model.NoNode {
			one.LogEndOffset = wrapperspb.Int64(max(int64(r.End), one.GetStoredEndOffset()))
		}
		if r.Refusal != nil {
			one.Error = r.Refusal.Error()
		}
		out.Partitions = append(out.Partitions, one)
	}
	return out, nil
}

// awaitRecovered waits for the new leaders, and for those of earlier recoveries, whose salvage may still be running.
// Such a partition is added to the result only if its leader does not open the log. No names stand for all partitions.
func (s topicsService) awaitRecovered(
	ctx context.Context, t *metadata.Topic, named []int32, recoveries []Recovery,
) ([]Recovery, error) {
	all := slices.Clone(recoveries)
	for _, p := range t.Partitions {
		wasRecovered := p.LossEpoch > 0 && p.Leader != model.NoNode
		isAsked := len(named) == 0 || slices.Contains(named, p.ID.Index)
		isSame := func(r Recovery) bool { return r.Partition == p.ID }
		if wasRecovered && isAsked && !slices.ContainsFunc(recoveries, isSame) {
			all = append(all, Recovery{Partition: p.ID, Leader: p.Leader})
		}
	}
	if err := s.backend.AwaitRecovered(ctx, all); err != nil {
		return nil, err
	}
	own := copy(recoveries, all)
	for _, earlier := range all[own:] {
		if earlier.Refusal != nil {
			recoveries = append(recoveries, Recovery{Partition: earlier.Partition, Refusal: earlier.Refusal})
		}
	}
	return recoveries, nil
}

func aimDeletion(d *Deletion, request *adminv1.DeleteRecordsRequest) error {
	switch before := request.GetBefore().(type) {
	case *adminv1.DeleteRecordsRequest_Offset:
		if d.Before = model.Offset(before.Offset); before.Offset < 0 {
			return invalid("offset", "a negative number", "0 or more")
		}
	case *adminv1.DeleteRecordsRequest_Time:
		if d.Time = before.Time.AsTime().UnixMilli(); !before.Time.IsValid() || d.Time <= 0 {
			return invalid("time", before.Time.String(), "a time since 1970")
		}
	case *adminv1.DeleteRecordsRequest_Everything:
		if d.Before = -1; !before.Everything {
			return invalid("everything", "false", "true, or an offset or a time")
		}
	default:
		return invalid("before", "nothing", "one of offset, time and everything")
	}
	return nil
}

package adminapi

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/broker/internal/group"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/placement"
	"github.com/ister-mq/ister/broker/internal/record"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

// salvageBytes is how much of a log one read gives, unless a batch is larger.
const salvageBytes = 4 << 20

// ReplicaLog is the log of a replica on this node. What it says may change between two calls.
type ReplicaLog interface {
	LogStart() model.Offset
	LogEnd() model.Offset
	LastEpoch() model.LeaderEpoch
	Read(from model.Offset, maxBytes int, upTo model.Offset, atLeastOne bool) ([]byte, error)
}

// ReplicaLogs is implemented by a Backend that holds replicas.
type ReplicaLogs interface {
	// ReplicaLog returns nil if the node has no replica of the partition that works.
	ReplicaLog(id model.Partition) ReplicaLog
}

// salvageService needs no controller, and no leader: it reads what this node holds.
type salvageService struct {
	*service
	logOf func(model.Partition) ReplicaLog
}

// DescribeHoldings gives this node's view of the metadata, and its replicas.
func (s salvageService) DescribeHoldings(ctx context.Context,
	_ *adminv1.DescribeHoldingsRequest) (*adminv1.DescribeHoldingsResponse, error) {
	v := s.viewer(callerOf(ctx))
	im := v.im
	self, _ := s.backend.Self()
	out := &adminv1.DescribeHoldingsResponse{
		ClusterId: string(im.Cluster), NodeId: int32(self), Revision: uint64(im.Revision),
		AdminAddresses: map[int32]string{}, Namespaces: slices.Sorted(maps.Keys(im.Namespaces)),
	}
	for id, n := range im.Nodes {
		out.AdminAddresses[int32(id)] = n.Endpoints.Admin
	}
	for _, id := range slices.Sorted(maps.Keys(im.Groups)) {
		out.ConfiguredGroups = append(out.ConfiguredGroups, &adminv1.Group{GroupId: id, Config: maps.Clone(im.Groups[id])})
	}
	for _, t := range im.SortedTopics() {
		out.Topics = append(out.Topics, topic(t, seen{world: placement.World{Image: im}}, true))
		for _, p := range t.Partitions {
			log := s.logOf(p.ID)
			if log == nil {
				continue
			}
			held := &adminv1.HeldReplica{
				TopicId: t.ID.String(), Partition: p.ID.Index,
				LogStart: int64(log.LogStart()), LogEnd: int64(log.LogEnd()), LastEpoch: int32(log.LastEpoch()),
			}
			if t.Name == model.OffsetsTopic {
				state, err := replayGroups(ctx, log)
				if err != nil {
					return nil, fmt.Errorf("replay the groups of partition %v: %w", p.ID, err)
				}
				held.Groups = heldGroups(im, state)
			}
			for _, g := range held.GetGroups() {
				if err := v.needHeld(groupResource(g.GetGroupId())); err != nil {
					return nil, err
				}
			}
			out.Replicas = append(out.Replicas, held)
		}
	}
	return out, nil
}

// replayGroups builds the groups of a log as the coordinator would that took it over.
func replayGroups(ctx context.Context, log ReplicaLog) (*group.State, error) {
	state := group.New(group.DefaultLimits())
	for at, end := log.LogStart(), log.LogEnd(); at < end && ctx.Err() == nil; {
		batches, err := log.Read(at, salvageBytes, end, true)
		if err != nil || len(batches) == 0 {
			return state, err
		}
		for len(batches) > 0 {
			batch, rest, header, err := record.Next(batches)
			if err != nil {
				return nil, err
			}
			records, err := record.Decode(batch, len(batch)) // None is compressed.
			for i := 0; err == nil && i < len(records); i++ {
				if records[i].Offset >= at {
					err = state.ReplayBatch(header, records[i])
				}
			}
			if err != nil {
				return nil, err
			}
			at, batches = header.NextOffset(), rest
		}
	}
	return state, ctx.Err()
}

// heldGroups lists the positions of groups in the topics that exist.
func heldGroups(im *metadata.Image, state *group.State) []*adminv1.Group {
	var out []*adminv1.Group
	for _, g := range state.List() {
		one := &adminv1.Group{GroupId: string(g.ID), Type: string(g.Kind)}
		add := func(t *metadata.Topic, partition int32, at model.Offset, note string) {
			if t != nil && at >= 0 {
				one.Positions = append(one.Positions, &adminv1.GroupPosition{
					Topic: t.Name.String(), Partition: partition, Committed: wrapperspb.Int64(int64(at)), Metadata: note,
				})
			}
		}
		for _, c := range state.Offsets(g.ID) {
			if t := im.TopicByKafkaName(c.Topic); t != nil && (c.TopicID.IsZero() || c.TopicID == t.ID) {
				add(t, c.Partition, c.Offset.Offset, c.Metadata)
			}
		}
		for at, start := range state.SharedStarts(g.ID) {
			add(im.Topics.Get(at.Topic), at.Index, start, "")
		}
		out = append(out, one)
	}
	return out
}

// ReadReplica gives record batches of one replica, up to its log end.
func (s salvageService) ReadReplica(_ context.Context,
	request *adminv1.ReadReplicaRequest) (*adminv1.ReadReplicaResponse, error) {
	t, err := s.topic(request.GetName())
	if err != nil {
		return nil, err
	}
	log := s.logOf(model.Partition{Topic: t.ID, Index: request.GetPartition()})
	if log == nil || t.ID.String() != request.GetTopicId() {
		return nil, refusal.New(refusal.TopicNotFound, t.Name,
			fmt.Sprintf("this node holds no replica of partition %d of that topic", request.GetPartition()),
			"ask a node that DescribeHoldings names")
	}
	start, end := log.LogStart(), log.LogEnd()
	batches, err := log.Read(max(start, model.Offset(request.GetOffset())), salvageBytes, end, true)
	if err != nil {
		return nil, err
	}
	return &adminv1.ReadReplicaResponse{Batches: batches, LogStart: int64(start), LogEnd: int64(end)}, nil
}

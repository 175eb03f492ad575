package adminapi

import (
	"context"
	"fmt"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/leaf/names"
)

// Standbys tells how far the topics are that follow others.
type Standbys interface {
	// StandbyStatus asks the leaders of a standby topic and its source. It takes some seconds at most.
	StandbyStatus(ctx context.Context, t *metadata.Topic) StandbyStatus
	// CarryGroups gives every group the position in the standby that it has at the source now. The standby
	// also gets the schemas and the retention that the source has now, as far as they can be read.
	CarryGroups(ctx context.Context, t *metadata.Topic) error
}

// StandbyStatus is how far a standby is.
type StandbyStatus struct {
	// Partitions has those of the standby and of its source, by index.
	Partitions []StandbyPartition
	// IsSourceLost: the source is deleted, or nobody answers for any of its partitions. One that refuses is not lost.
	IsSourceLost bool
	// IsSourceDeleted narrows IsSourceLost: the source's cluster answers, and does not have the topic.
	IsSourceDeleted bool
	GroupsProblem   string
	// SchemasProblem says which schema ids in the records do not mean here what they mean at the source.
	SchemasProblem string
	// HasSchemaClash reports that an id of the source topic's subjects stands for another schema here.
	HasSchemaClash bool
}

// StandbyPartition is how far one partition is. An offset that is nil is unknown.
type StandbyPartition struct {
	Partition int32
	// Start is the log start offset of the standby, and End the offset after the last record that has arrived.
	Start, End *model.Offset
	// SourceEnd is the high watermark that the source told after End was read. It is never below End.
	SourceEnd *model.Offset
	// OpenTransaction is the first offset of the oldest transaction that is open at the source.
	OpenTransaction *model.Offset
	// Seen is when the source last answered a fetch; zero: not since this leader began.
	Seen          time.Time
	LastSourceEnd *model.Offset
	// SourceStart is the log start offset of the source at Seen.
	SourceStart model.Offset
	// Behind is for how long not everything has been there that was due.
	Behind time.Duration
	// Missed is how many offsets the source deleted before their records arrived.
	Missed int64
	// Expired is how many offsets before Start the source keeps.
	Expired int64
	// Problem says why it does not get on; "": it does.
	Problem string
	// IsStopped: the source has other records at the offsets of the standby, which follows no further.
	IsStopped bool
}

// lacks is how many offsets have not arrived.
func (p StandbyPartition) lacks() (offsets int64, isKnown bool) {
	if p.End == nil || p.SourceEnd == nil {
		return 0, false
	}
	return int64(*p.SourceEnd - *p.End), true
}

// FollowTopic creates a topic that follows another one.
func (s topicsService) FollowTopic(ctx context.Context, request *adminv1.FollowTopicRequest) (*adminv1.FollowTopicResponse, error) {
	name, err := s.topicName(request.GetName())
	if err != nil {
		return nil, err
	}
	from := request.GetSource()
	source := &metadata.Source{Topic: names.KafkaTopic(from.GetTopic()), Cluster: from.GetCluster(), DelayMs: from.GetDelay().AsDuration().Milliseconds(), Keys: from.GetKeys()}
	if n := request.GetReplicationFactor(); n < 0 {
		return nil, refusal.New(refusal.InvalidReplicas, name, fmt.Sprintf("replication_factor: got %d, expected 1 or more", n), "correct replication_factor")
	}
	command := &metadata.CreateTopic{
		Name: name, Replicas: int(request.GetReplicationFactor()), Config: request.GetConfig(), Follows: source, ValidateOnly: request.GetDryRun(),
	}
	return proposeAnswering(ctx, s.service, command, func(d metadata.Decided) *adminv1.FollowTopicResponse {
		return &adminv1.FollowTopicResponse{Topic: decidedTopic(d), DryRun: command.ValidateOnly}
	})
}

// GetStandby tells how far a standby topic is.
func (s topicsService) GetStandby(ctx context.Context, request *adminv1.GetStandbyRequest) (*adminv1.GetStandbyResponse, error) {
	t, err := s.standby(request.GetName())
	if err != nil {
		return nil, err
	}
	return &adminv1.GetStandbyResponse{Standby: standby(t, s.backend.StandbyStatus(ctx, t))}, nil
}

func (s *service) standby(name string) (*metadata.Topic, error) {
	t, err := s.topic(name)
	if err == nil && t.Follows == nil {
		err = refusal.New(refusal.InvalidArgument, t.Name, "the topic follows no other one",
			"see `topics list` for those that do").Then(refusal.ListTopics)
	}
	return t, err
}

func standby(t *metadata.Topic, status StandbyStatus) *adminv1.Standby {
	out := &adminv1.Standby{Name: t.Name.String(), Source: source(t.Follows), GroupsProblem: status.GroupsProblem}
	if status.SchemasProblem != "" {
		out.SchemasProblem = &status.SchemasProblem
	}
	for _, p := range status.Partitions {
		one := &adminv1.StandbyPartition{
			Partition: p.Partition, StartOffset: offset(p.Start), EndOffset: offset(p.End),
			SourceEndOffset: offset(p.SourceEnd), OpenTransactionOffset: offset(p.OpenTransaction),
			SourceSeenAt: timestamp(p.Seen), LastSourceEndOffset: offset(p.LastSourceEnd),
			Behind: durationpb.New(p.Behind), Missed: p.Missed, Expired: p.Expired, Problem: p.Problem,
		}
		if p.Start != nil && p.End != nil && *p.Start < min(p.SourceStart, *p.End) {
			one.SourceStartOffset = new(int64(p.SourceStart))
		}
		if lacks, isKnown := p.lacks(); isKnown {
			one.Lacks = wrapperspb.Int64(lacks)
		}
		out.Partitions = append(out.Partitions, one)
	}
	return out
}

func source(s *metadata.Source) *adminv1.Source {
	if s == nil {
		return nil
	}
	out := &adminv1.Source{Topic: s.Topic, Cluster: s.Cluster, Keys: s.Keys}
	if s.DelayMs > 0 {
		out.Delay = durationpb.New(time.Duration(s.DelayMs) * time.Millisecond)
	}
	return out
}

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
)

// Standbys tells how far the topics are that follow others.
type Standbys interface {
	// StandbyPartitions has every partition of a standby topic, by index.
	StandbyPartitions(ctx context.Context, t *metadata.Topic) []StandbyPartition
}

// StandbyPartition is how far one partition is.
type StandbyPartition struct {
	Partition int32 `json:"partition"`
	// End is the offset after the last record that has arrived, Known the one after the last that the source is known to have had. Nil is
	// unknown.
	End   *model.Offset `json:"end,omitempty"`
	Known *model.Offset `json:"known,omitempty"`
	// Seen is when the source last answered; zero: not since this leader began.
	Seen time.Time `json:"seen,omitzero"`
	// Behind is for how long not everything has been there that was due.
	Behind time.Duration `json:"behind"`
	// Missed is how many offsets the source deleted before their records arrived.
	Missed int64 `json:"missed,omitempty"`
	// Problem says why it does not get on; "": it does.
	Problem string `json:"problem,omitempty"`
}

// sourceAliveFor is how long after its last answer a source counts as alive.
const sourceAliveFor = 5 * time.Second

// FollowTopic creates a topic that follows another one.
func (s topicsService) FollowTopic(ctx context.Context, request *adminv1.FollowTopicRequest) (*adminv1.FollowTopicResponse, error) {
	name, err := topicName(request.GetName())
	if err != nil {
		return nil, err
	}
	from := request.GetSource()
	source := &metadata.Source{Topic: from.GetTopic(), Cluster: from.GetCluster(), DelayMs: from.GetDelay().AsDuration().Milliseconds(), Keys: from.GetKeys()}
	if source.Cluster == "" {
		if parsed, err := model.ParseTopicName(source.Topic); err == nil {
			source.Topic = parsed.Kafka()
		}
		who := callerOf(ctx)
		if err := s.backend.Access().CheckStandby(who.principal, who.host, name.Kafka(), source.Topic); err != nil {
			return nil, err
		}
	}
	if n := request.GetReplicationFactor(); n < 0 {
		return nil, refusal.New(refusal.InvalidReplicas, name.String(), fmt.Sprintf("replication_factor: got %d, expected 1 or more", n), "correct replication_factor")
	}
	result, err := s.backend.Propose(ctx, &metadata.CreateTopic{
		Name: name, Replicas: int(request.GetReplicationFactor()), Config: request.GetConfig(), Follows: source, ValidateOnly: request.GetDryRun(),
	})
	if err != nil {
		return nil, err
	}
	made, err := topicResult(result)
	if err != nil {
		return nil, err
	}
	return &adminv1.FollowTopicResponse{Topic: topic(made, seen{}, true), DryRun: request.GetDryRun()}, nil
}

// GetStandby tells how far a standby topic is.
func (s topicsService) GetStandby(ctx context.Context, request *adminv1.GetStandbyRequest) (*adminv1.GetStandbyResponse, error) {
	t, err := s.standby(request.GetName())
	if err != nil {
		return nil, err
	}
	return &adminv1.GetStandbyResponse{Standby: standby(t, s.backend.StandbyPartitions(ctx, t))}, nil
}

func (s *service) standby(name string) (*metadata.Topic, error) {
	t, err := s.topic(name)
	if err == nil && t.Follows == nil {
		err = refusal.New(refusal.InvalidArgument, t.Name.String(), "the topic follows no other one", "see `topics list` for those that do")
	}
	return t, err
}

// PromoteTopic lets clients write to a standby topic, which follows its source no longer.
func (s topicsService) PromoteTopic(ctx context.Context, request *adminv1.PromoteTopicRequest) (*adminv1.PromoteTopicResponse, error) {
	t, err := s.standby(request.GetName())
	if err != nil {
		return nil, err
	}
	partitions := s.backend.StandbyPartitions(ctx, t)
	if !request.GetForce() {
		if err := judgePromotion(t, partitions, time.Now()); err != nil {
			return nil, err
		}
	}
	out := &adminv1.PromoteTopicResponse{Standby: standby(t, partitions), DryRun: request.GetDryRun()}
	if !request.GetDryRun() {
		_, err = s.backend.Propose(ctx, &metadata.PromoteTopic{ID: t.ID})
	}
	return out, err
}

// judgePromotion refuses to promote a standby whose source may still be written to, and one of which not everything is known.
func judgePromotion(t *metadata.Topic, partitions []StandbyPartition, now time.Time) error {
	for _, p := range partitions {
		subject := fmt.Sprintf("%s/%d", t.Name, p.Partition)
		if p.End == nil {
			return refusal.New(refusal.UnknownHealth, subject, fmt.Sprintf("partition %d: %s", p.Partition, p.Problem),
				"wait until it has a leader that answers, or repeat with --force")
		}
		if p.Seen.IsZero() && p.Behind < sourceAliveFor {
			return refusal.New(refusal.UnknownHealth, subject, fmt.Sprintf("partition %d has a new leader, which does not know yet whether the source answers", p.Partition),
				"repeat in some seconds")
		}
		if !p.Seen.IsZero() && now.Sub(p.Seen) < sourceAliveFor {
			return refusal.New(refusal.SourceAlive, subject, fmt.Sprintf("%s answers, and its producers would write to two topics", t.Follows),
				"stop its producers, wait until the standby has everything, and repeat with --force")
		}
	}
	return nil
}

func standby(t *metadata.Topic, partitions []StandbyPartition) *adminv1.Standby {
	out := &adminv1.Standby{Name: t.Name.String(), Source: source(t.Follows)}
	for _, p := range partitions {
		one := &adminv1.StandbyPartition{
			Partition: p.Partition, SourceSeenAt: timestamp(p.Seen), Behind: durationpb.New(p.Behind), Missed: p.Missed, Problem: p.Problem,
		}
		if p.End != nil {
			one.EndOffset = wrapperspb.Int64(int64(*p.End))
		}
		if p.Known != nil {
			one.SourceEndOffset = wrapperspb.Int64(int64(*p.Known))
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

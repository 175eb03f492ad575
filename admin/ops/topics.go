package ops

import (
	"context"
	"fmt"
	"strings"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/internal/leaf/plural"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// ListTopicsInput chooses topics.
type ListTopicsInput struct {
	Namespace string `of:"namespace" doc:"only topics of this namespace"`
	BrokerID  int32  `flag:"broker" of:"node" doc:"only topics with a replica on this broker"`
}

// ListTopics lists topics.
var ListTopics = define(Op[ListTopicsInput, *adminv1.ListTopicsResponse]{
	Info: Info{Command: "topics list", Tool: "topics_list", Risk: ReadOnly, Short: "List topics"},
	Send: func(ctx context.Context, c Cluster, in ListTopicsInput) (*adminv1.ListTopicsResponse, error) {
		return c.Topics.ListTopics(ctx, &adminv1.ListTopicsRequest{Namespace: in.Namespace, BrokerId: in.BrokerID})
	},
	Summary: func(_ ListTopicsInput, r *adminv1.ListTopicsResponse) string {
		offline := xslices.Count(r.GetTopics(), func(t *adminv1.Topic) bool { return t.GetOfflinePartitions() > 0 })
		behind := xslices.Count(r.GetTopics(), func(t *adminv1.Topic) bool { return t.GetUnderReplicatedPartitions() > 0 })
		return fmt.Sprintf("%s; %d with offline and %d with under-replicated partitions",
			plural.Count(len(r.GetTopics()), "topic"), offline, behind)
	},
})

// TopicInput names a topic.
type TopicInput struct {
	Name string `arg:"NAME..." of:"topic" doc:"topic, or /namespace/topic"`
}

// DescribeTopic reads a topic with its partitions.
var DescribeTopic = define(Op[TopicInput, *adminv1.DescribeTopicResponse]{
	Info: Info{
		Command: "topics describe NAME...", Tool: "topics_describe", Risk: ReadOnly,
		Short: "Show topics with their configs, and the leader, replicas and ISR of each partition",
	},
	Send: func(ctx context.Context, c Cluster, in TopicInput) (*adminv1.DescribeTopicResponse, error) {
		return c.Topics.DescribeTopic(ctx, &adminv1.DescribeTopicRequest{Name: in.Name})
	},
	Summary: func(_ TopicInput, r *adminv1.DescribeTopicResponse) string {
		return topicSummary(r.GetTopic()) + "; " + topicSize(r.GetTopic())
	},
})

func (c Cluster) topic(ctx context.Context, name string) (*adminv1.Topic, error) {
	r, err := DescribeTopic.Send(ctx, c, TopicInput{name})
	return r.GetTopic(), err
}

func topicSummary(t *adminv1.Topic) string {
	return fmt.Sprintf("%s (Kafka name %s): %s, %d wanted replicas, leaders %v, %d offline, %d under-replicated",
		t.GetName(), t.GetKafkaName(), plural.Count(t.GetPartitionCount(), "partition"), t.GetReplicationFactor(),
		t.GetLeaders(), t.GetOfflinePartitions(), t.GetUnderReplicatedPartitions())
}

// topicSize adds up all partitions, of which a result may show only a page.
func topicSize(t *adminv1.Topic) string {
	size, unknown := int64(0), 0
	for _, p := range t.GetPartitions() {
		size += p.GetBytes().GetValue()
		if p.GetBytes() == nil {
			unknown++
		}
	}
	switch unknown {
	case len(t.GetPartitions()):
		return "its size is unknown"
	case 0:
		return fmt.Sprintf("%d bytes in one copy", size)
	}
	return fmt.Sprintf("%d bytes in one copy, without %s of unknown size", size, plural.Count(unknown, "partition"))
}

// CreateTopicInput describes a new topic. The cluster has a default for each zero.
type CreateTopicInput struct {
	Name              string `arg:"NAME..." of:"topic" doc:"topic, or /namespace/topic"`
	Partitions        int32  `doc:"number of partitions (default 1)"`
	ReplicationFactor int32  `max:"100" doc:"replicas of each partition (default 3, or 1 for non_reliable)"`
	DispatchStrategy  string `default:"reliable" enum:"reliable|non_reliable" doc:"durability class"`
	Config            map[string]string
	DryRun            bool
}

// CreateTopic creates a topic.
var CreateTopic = define(Op[CreateTopicInput, *adminv1.CreateTopicResponse]{
	Info: Info{
		Command: "topics create NAME...", Tool: "topics_create", Risk: Additive,
		Short: "Create topics",
		Long: `Create topics.

A reliable topic (the default) has three replicas and writes records to disk before
they are acknowledged. Without --replication-factor a smaller cluster starts with
fewer replicas, and more are added when it grows. A non_reliable topic has one
replica, and no fsync.

With --follow the topic is a standby of another one: it gets that one's records, at the
same offsets, and clients only read it, until "topics promote".`,
		Example: `  ister admin topics create /default/orders --partitions 12
  ister admin topic create orders payments -p 12 -r 3 -c cleanup.policy=compact --if-not-exists
  ister admin topics create /default/clicks --dispatch-strategy non_reliable --config retention.ms=3600000
  ister admin topics create orders --follow orders --source-cluster b1.example:6650`,
	},
	Send: func(ctx context.Context, c Cluster, in CreateTopicInput) (*adminv1.CreateTopicResponse, error) {
		return c.Topics.CreateTopic(ctx, &adminv1.CreateTopicRequest{
			Name: in.Name, Partitions: in.Partitions, ReplicationFactor: in.ReplicationFactor, Config: in.Config,
			Dispatch: adminv1.Dispatch(adminv1.Dispatch_value[strings.ToUpper(in.DispatchStrategy)]), DryRun: in.DryRun,
		})
	},
	Summary: func(in CreateTopicInput, r *adminv1.CreateTopicResponse) string {
		if in.DryRun {
			return "Dry run, nothing was changed: " + topicSummary(r.GetTopic())
		}
		return "Created " + topicSummary(r.GetTopic())
	},
})

// DeleteTopicInput names a topic to delete.
type DeleteTopicInput struct {
	Name              string `arg:"NAME..." of:"topic" doc:"topic, or /namespace/topic"`
	PlacementRevision uint64
	DryRun            bool
}

// DeleteTopic deletes a topic.
var DeleteTopic = define(Op[DeleteTopicInput, *adminv1.DeleteTopicResponse]{
	Info: Info{
		Command: "topics delete NAME...", Tool: "topics_delete", Verb: "topic.delete", Risk: Destructive,
		Short: "Delete topics and their records",
	},
	Send: func(ctx context.Context, c Cluster, in DeleteTopicInput) (*adminv1.DeleteTopicResponse, error) {
		return c.Topics.DeleteTopic(ctx, &adminv1.DeleteTopicRequest{
			Name: in.Name, PlacementRevision: in.PlacementRevision, DryRun: in.DryRun,
		})
	},
	Plan: planTopicDeletion,
	Summary: func(in DeleteTopicInput, r *adminv1.DeleteTopicResponse) string {
		return Deleted(r.GetName(), in.DryRun)
	},
})

func planTopicDeletion(
	ctx context.Context, c Cluster, in DeleteTopicInput, _ *adminv1.DeleteTopicResponse,
) (*Plan, error) {
	t, err := c.topic(ctx, in.Name)
	if err != nil {
		return nil, err
	}
	records, isKnown := int64(0), true
	for _, p := range t.GetPartitions() {
		isKnown = isKnown && p.GetLogEndOffset() != nil
		records += p.GetLogEndOffset().GetValue()
	}
	amount := "an unknown number of records"
	if isKnown {
		amount = fmt.Sprintf("up to %d records", records)
	}
	return &Plan{
		What:    map[string]any{"deletes": t.GetName(), "topic_id": t.GetTopicId(), "partitions": t.GetPartitionCount()},
		Note:    map[string]any{"holds": amount},
		Summary: fmt.Sprintf("topic %s is deleted with %s", t.GetName(), amount),
	}, nil
}

// Deleted is the summary of a deletion.
func Deleted(subject string, isDryRun bool) string {
	if isDryRun {
		return "Dry run: " + subject + " would be deleted; nothing was changed"
	}
	return "Deleted " + subject
}

package ops

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/internal/leaf/plural"
)

// AlterTopicInput changes the settings of a topic.
type AlterTopicInput struct {
	Name         string `arg:"NAME..." of:"topic" doc:"topic, or /namespace/topic"`
	Config       map[string]string
	DeleteConfig []string
	DryRun       bool
	// TopicID, if set, is the id that the topic must still have.
	TopicID string
}

// AlterTopic changes the settings of a topic.
var AlterTopic = define(Op[AlterTopicInput, *adminv1.AlterTopicResponse]{
	Info: Info{
		Command: "topics alter NAME...", Tool: "topics_alter", Risk: Destructive,
		Short: "Change the configs of topics",
		Long: `Change the configs of topics.

They take effect at once, on the records that are there too. Settings that are not
named stay as they are. flush.policy is given when a topic is created, and stays.`,
		Example: `  ister admin topics alter /default/orders --config retention.ms=86400000
  ister admin topics alter /default/orders --delete-config retention.ms`,
	},
	Send: func(ctx context.Context, c Cluster, in AlterTopicInput) (*adminv1.AlterTopicResponse, error) {
		return c.Topics.AlterTopic(ctx, &adminv1.AlterTopicRequest{
			Name: in.Name, TopicId: in.TopicID, Config: in.Config, DeleteConfig: in.DeleteConfig, DryRun: in.DryRun,
		})
	},
	Plan: planAlter,
	Summary: func(_ AlterTopicInput, r *adminv1.AlterTopicResponse) string {
		return fmt.Sprintf("Topic %s has the settings %s, and defaults for the rest",
			r.GetTopic().GetName(), settingsText(r.GetTopic().GetConfig()))
	},
})

func planAlter(ctx context.Context, c Cluster, in AlterTopicInput, dry *adminv1.AlterTopicResponse) (*Plan, error) {
	p, now, err := c.planOfTopic(ctx, in.Name)
	if err != nil {
		return nil, err
	}
	was, after := now.GetConfig(), dry.GetTopic().GetConfig()
	p.What["config_now"], p.What["config_after"] = was, after
	p.Summary = fmt.Sprintf("topic %s has the settings %s instead of %s, and defaults for the rest",
		in.Name, settingsText(after), settingsText(was))
	if maps.Equal(was, after) {
		p.Summary = fmt.Sprintf("topic %s has these settings already", in.Name)
	}
	if in.NamesTiering() && after[TieringSetting] != "true" && len(StoredOffsets(now)) > 0 {
		p.Summary += "; that deletes its records in the remote store, and only those stay that every replica has on disk"
	}
	return p, nil
}

// planOfTopic begins the plan of a change to a topic whose request has no fence, and returns the topic as it is.
func (c Cluster) planOfTopic(ctx context.Context, name string) (*Plan, *adminv1.Topic, error) {
	revision, err := c.placementRevision(ctx)
	if err != nil {
		return nil, nil, err
	}
	now, err := c.topic(ctx, name)
	return &Plan{What: map[string]any{"topic": name}, Revision: revision}, now, err
}

// TieringSetting switches tiered storage on for a topic. Switching it off deletes records.
const TieringSetting = "remote.storage.enable"

// NamesTiering reports whether the change sets or deletes TieringSetting.
func (in AlterTopicInput) NamesTiering() bool {
	_, isSet := in.Config[TieringSetting]
	return isSet || slices.Contains(in.DeleteConfig, TieringSetting)
}

// StoredOffsets says which offsets of each partition are in the remote store.
func StoredOffsets(t *adminv1.Topic) (ranges []string) {
	for _, p := range t.GetPartitions() {
		if s := p.GetStored(); s.GetStartOffset() < s.GetEndOffset() {
			ranges = append(ranges, fmt.Sprintf("partition %d: %d to %d", p.GetIndex(), s.GetStartOffset(), s.GetEndOffset()-1))
		}
	}
	return ranges
}

func settingsText(config map[string]string) string {
	var pairs []string
	for _, name := range slices.Sorted(maps.Keys(config)) {
		pairs = append(pairs, name+"="+config[name])
	}
	return cmp.Or(strings.Join(pairs, ", "), "(none)")
}

// AddPartitionsInput asks for more partitions.
type AddPartitionsInput struct {
	Name       string `arg:"NAME..." of:"topic" doc:"topic, or /namespace/topic"`
	Partitions int32  `required:"true" min:"2" max:"10000" doc:"the new total number of partitions"`
	DryRun     bool
}

// AddPartitions gives a topic more partitions.
var AddPartitions = define(Op[AddPartitionsInput, *adminv1.AddPartitionsResponse]{
	Info: Info{
		Command: "topics add-partitions NAME...", Tool: "topics_add_partitions", Risk: Disruptive,
		Short: "Increase the partition count of topics",
		Long: `Increase the partition count of topics.

Running producers and consumers find them within their metadata age, usually minutes.
Records stay where they are, so a key may go to another partition from then on.
Partitions are never taken away.`,
		Example: "  ister admin topics add-partitions /default/orders --partitions 24",
	},
	Send: func(ctx context.Context, c Cluster, in AddPartitionsInput) (*adminv1.AddPartitionsResponse, error) {
		return c.Topics.AddPartitions(ctx, &adminv1.AddPartitionsRequest{
			Name: in.Name, Partitions: in.Partitions, DryRun: in.DryRun,
		})
	},
	Plan: func(ctx context.Context, c Cluster, in AddPartitionsInput, _ *adminv1.AddPartitionsResponse) (*Plan, error) {
		p, now, err := c.planOfTopic(ctx, in.Name)
		if err != nil {
			return nil, err
		}
		p.What["partitions_now"], p.What["partitions_after"] = now.GetPartitionCount(), in.Partitions
		more := plural.Count(in.Partitions-now.GetPartitionCount(), "partition")
		p.Summary = fmt.Sprintf("topic %s gets %s more, for ever", in.Name, more)
		return p, nil
	},
	Summary: func(in AddPartitionsInput, r *adminv1.AddPartitionsResponse) string {
		name, count := r.GetTopic().GetName(), plural.Count(r.GetTopic().GetPartitionCount(), "partition")
		if in.DryRun {
			return fmt.Sprintf("Dry run: %s would have %s; nothing was changed", name, count)
		}
		return fmt.Sprintf("%s has %s now", name, count)
	},
})

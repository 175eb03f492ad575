package kafka

import (
	"cmp"
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/broker/internal/group"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

// createInternalTopics creates the repartition and changelog topics of a streams group as CreateTopics would for this
// client. It returns what to add to the status that says that they are missing. As in Kafka, none is created unless
// the client may create all. What takes longer than autoCreateWait is left to the next heartbeats.
func (k *call) createInternalTopics(ctx context.Context, topics []group.InternalTopic) (detail string) {
	c := k.connection
	var denied []string
	if !c.guard.has(mayCluster(access.Create, access.ClusterResource)) {
		for _, t := range topics {
			if c.guard.denies(access.Create, t.Name) {
				c.guard.report(kmsg.StreamsGroupHeartbeat, access.Create, access.Resource{Type: access.Topic, Name: t.Name})
				denied = append(denied, t.Name)
			}
		}
	}
	if len(denied) > 0 {
		return fmt.Sprintf("; this client is not authorized to create %s.", group.SummarizeTopics(denied))
	}
	ctx, cancel := context.WithTimeout(ctx, autoCreateWait)
	defer cancel()
	for _, t := range topics {
		err := k.createInternalTopic(ctx, t)
		if ctx.Err() != nil {
			break
		}
		if err != nil && detail == "" {
			detail = fmt.Sprintf("; %s cannot be created: %s", t.Name, *messageOf(err))
		}
	}
	return detail
}

func (k *call) createInternalTopic(ctx context.Context, t group.InternalTopic) error {
	c := k.connection
	view := c.backend.View()
	if view.Image.TopicByKafkaName(t.Name) != nil {
		return nil // The coordinator has yet to see it.
	}
	asked := kmsg.NewCreateTopicsRequestTopic()
	asked.Topic, asked.NumPartitions, asked.ReplicationFactor = t.Name, t.Partitions, cmp.Or(t.Replicas, -1)
	for _, kv := range t.Configs {
		asked.Configs = append(asked.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: kv.Key, Value: &kv.Value})
	}
	cmd, err := c.createTopicCommand(view, asked)
	if err != nil {
		return err
	}
	switch _, err := c.backend.Propose(ctx, cmd); {
	case err == nil:
		c.cfg.Logger.Info("topic created for a streams group", "topic", cmd.Name.String())
	case !refusal.Is(err, refusal.TopicExists): // Another member may have been faster.
		return err
	}
	return nil
}

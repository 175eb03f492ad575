package kafka

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/broker/internal/dataapi"
)

const (
	// topicWait is how long a request waits for a topic or partition that this node does not know, and topicPoll how
	// often it looks.
	topicWait = 250 * time.Millisecond
	topicPoll = 2 * time.Millisecond
	// missPause is how long a connection's requests do not wait after one has waited in vain.
	missPause = 5 * time.Second
)

// awaitTopics gives newer views to isComplete until that knows all that a request names, or topicWait has passed.
// The node that created a partition may have sent the client here before this one has heard of it.
func (c *connection) awaitTopics(ctx context.Context, v dataapi.View, isComplete func(dataapi.View) bool) {
	if v.Controller == v.Self || len(v.Image.Nodes) == 1 || time.Since(c.missedAt) < missPause {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, topicWait)
	defer cancel()
	tick := time.NewTicker(topicPoll)
	defer tick.Stop()
	for im := v.Image; ; {
		if v = c.backend.View(); v.Image != im && isComplete(v) {
			return
		}
		im = v.Image
		select {
		case <-tick.C:
		case <-ctx.Done():
			c.missedAt = time.Now()
			return
		}
	}
}

// awaitAdministered waits for the topics of an admin request, which often follows their creation at another node.
func (c *connection) awaitAdministered(ctx context.Context, v dataapi.View, req kmsg.Request) {
	names := administered(req)
	isComplete := func(v dataapi.View) bool {
		return !slices.ContainsFunc(names, func(name string) bool { return v.Image.TopicByKafkaName(name) == nil })
	}
	if !isComplete(v) {
		c.awaitTopics(ctx, v, isComplete)
	}
}

// administered lists the topics that an admin request names. Admin clients do not retry when one is unknown.
func administered(req kmsg.Request) (names []string) {
	resource := func(kind kmsg.ConfigResourceType, name string) {
		if kind == kmsg.ConfigResourceTypeTopic {
			names = append(names, name)
		}
	}
	switch r := req.(type) {
	case *kmsg.CreatePartitionsRequest:
		for _, t := range r.Topics {
			names = append(names, t.Topic)
		}
	case *kmsg.AlterPartitionAssignmentsRequest:
		for _, t := range r.Topics {
			names = append(names, t.Topic)
		}
	case *kmsg.DeleteTopicsRequest:
		names = append(names, r.TopicNames...)
		for _, t := range r.Topics {
			if t.Topic != nil {
				names = append(names, *t.Topic)
			}
		}
	case *kmsg.DescribeConfigsRequest:
		for _, one := range r.Resources {
			resource(one.ResourceType, one.ResourceName)
		}
	case *kmsg.AlterConfigsRequest:
		for _, one := range r.Resources {
			resource(one.ResourceType, one.ResourceName)
		}
	case *kmsg.IncrementalAlterConfigsRequest:
		for _, one := range r.Resources {
			resource(one.ResourceType, one.ResourceName)
		}
	}
	return names
}

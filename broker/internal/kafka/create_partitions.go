package kafka

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

func init() {
	register(api{
		key: kmsg.CreatePartitions, name: "CreatePartitions", min: 0, max: 3, flexible: 2, bytesMax: 2 << 20,
		rights: rights{each: all(may(access.Alter, access.Topic))},
		start:  small(createPartitions), isChange: true,
	})
}

// createPartitions gives topics that exist more partitions.
func createPartitions(ctx context.Context, l *listener, req *kmsg.CreatePartitionsRequest, resp *kmsg.CreatePartitionsResponse) {
	ctx, cancel := l.adminContext(ctx, req.TimeoutMillis)
	defer cancel()
	count := make(map[string]int, len(req.Topics))
	for _, t := range req.Topics {
		count[t.Topic]++
	}
	for _, t := range req.Topics {
		out := kmsg.NewCreatePartitionsResponseTopic()
		out.Topic = t.Topic
		switch n := count[t.Topic]; {
		case n == 0: // answered already
			continue
		case n > 1:
			message := "the request names this topic more than once"
			out.ErrorCode, out.ErrorMessage = kerr.InvalidRequest.Code, &message
		default:
			out.ErrorCode, out.ErrorMessage = l.addPartitions(ctx, t, req.ValidateOnly)
		}
		count[t.Topic] = 0
		resp.Topics = append(resp.Topics, out)
	}
}

func (l *listener) addPartitions(ctx context.Context, t kmsg.CreatePartitionsRequestTopic, validateOnly bool) (int16, *string) {
	topic := l.backend.View().Image.TopicByKafkaName(t.Topic)
	if topic == nil {
		return kerr.UnknownTopicOrPartition.Code, &kerr.UnknownTopicOrPartition.Description
	}
	switch {
	case t.Count > metadata.TopicPartitionsMax:
		err := errTooManyPartitions(t.Topic, t.Count)
		return codeOf(err), messageOf(err)
	case t.Assignment != nil && len(t.Assignment) == 0 && int(t.Count) > len(topic.Partitions):
		return kerr.InvalidReplicaAssignment.Code, errorMessage("the assignment is empty; null lets the broker choose")
	}
	cmd := &metadata.AddPartitions{ID: topic.ID, Partitions: int(t.Count), ValidateOnly: validateOnly}
	for _, a := range t.Assignment {
		cmd.Assignment = append(cmd.Assignment, nodesOf(a.Replicas))
	}
	_, err := l.backend.Propose(ctx, cmd)
	if len(t.Assignment) > 0 && refusal.Is(err, refusal.InvalidReplicas) {
		return kerr.InvalidReplicaAssignment.Code, messageOf(err)
	}
	return codeOf(err), messageOf(err)
}

package kafka

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/broker/internal/dataapi"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/leaf/names"
)

func init() {
	register(api{
		key: kmsg.CreateTopics, name: "CreateTopics", min: 2, max: 7, flexible: 5, bytesMax: 2 << 20,
		rights: rights{each: all(may(access.Create, access.Topic)), instead: mayCluster(access.Create, access.ClusterResource)},
		start:  small(createTopics), isChange: true,
	})
}

// createTopics gives each topic its own outcome. Placement follows the order asked for.
func createTopics(ctx context.Context, l *listener, req *kmsg.CreateTopicsRequest, resp *kmsg.CreateTopicsResponse) {
	ctx, cancel := l.adminContext(ctx, req.TimeoutMillis)
	defer cancel()
	count := make(map[string]int, len(req.Topics))
	for _, t := range req.Topics {
		count[t.Topic]++
	}
	var batch topicBatch
	resp.Topics = slices.Grow(resp.Topics, len(count)) // The batch keeps pointers to the elements.
	for _, t := range req.Topics {
		n := count[t.Topic]
		if n == 0 { // answered already
			continue
		}
		count[t.Topic] = 0
		resp.Topics = append(resp.Topics, kmsg.NewCreateTopicsResponseTopic())
		out := &resp.Topics[len(resp.Topics)-1]
		out.Topic, out.ReplicationFactor = t.Topic, -1
		if n > 1 {
			out.ErrorCode, out.ErrorMessage = kerr.InvalidRequest.Code, new("the request names this topic more than once")
			continue
		}
		l.createTopic(&batch, t, req.ValidateOnly, out)
	}
	batch.commit(ctx, l.backend)
}

func (l *listener) createTopic(
	batch *topicBatch, t kmsg.CreateTopicsRequestTopic, validateOnly bool, out *kmsg.CreateTopicsResponseTopic,
) {
	answer := func(created *metadata.Topic, err error) {
		if err == nil {
			describeCreated(l.backend.View(), out, created)
			return
		}
		out.ErrorCode, out.ErrorMessage = codeOf(err), messageOf(err)
		hasBadReplicas := refusal.Is(err, refusal.InvalidReplicas) || refusal.Is(err, refusal.NodeNotFound)
		if len(t.ReplicaAssignment) > 0 && (err == errAssignment || hasBadReplicas) {
			out.ErrorCode = kerr.InvalidReplicaAssignment.Code
		}
	}
	cmd, err := l.createTopicCommand(l.backend.View(), t)
	if err != nil {
		answer(nil, err)
		return
	}
	cmd.ValidateOnly = validateOnly
	batch.add(metadata.TopicChange{Create: cmd}, answer)
}

func describeCreated(v dataapi.View, out *kmsg.CreateTopicsResponseTopic, t *metadata.Topic) {
	out.TopicID = t.ID
	out.NumPartitions = int32(len(t.Partitions))
	if len(t.Partitions) > 0 {
		out.ReplicationFactor = int16(len(t.Partitions[0].Replicas))
	}
	for _, e := range topicConfig(v, v.Image.WithDefaults(t)) {
		c := kmsg.NewCreateTopicsResponseTopicConfig()
		c.Name, c.Value, c.Source = e.key.Name, e.value, int8(e.source)
		out.Configs = append(out.Configs, c)
	}
}

// errAssignment has a Kafka error of its own.
var errAssignment = refusal.New(refusal.InvalidArgument, "replica assignment",
	"the assignment must name partitions 0 to n-1 once each, with at least one broker", "list each partition once")

// errAssignmentAndCount is INVALID_REQUEST.
var errAssignmentAndCount = refusal.New(refusal.InvalidArgument, "replica assignment",
	"an assignment excludes a partition count and a replication factor", "leave both numbers at -1")

// errInternal keeps clients from creating what the cluster creates in its own form.
var errInternal = refusal.New(refusal.InvalidName, "topic", "the cluster creates this topic for itself, when it first needs it", "choose another name")

// metadataLogTopic is the name that Kafka's tools have for the metadata log.
const metadataLogTopic = "__cluster_metadata"

var errMetadataLog = refusal.New(refusal.InvalidArgument, "topic", "this name stands for the metadata log",
	"choose another name")

// errTooManyPartitions is POLICY_VIOLATION, which Kafka answers above the same number.
func errTooManyPartitions(topic string, count int32) error {
	return refusal.New(refusal.TooManyPartitions, topic,
		fmt.Sprintf("%d partitions were asked for, expected at most %d", count, metadata.TopicPartitionsMax),
		"ask for fewer")
}

// createTopicCommand translates one topic. It checks what the protocol encodes;
// the rest is judged where topics are decided.
func (l *listener) createTopicCommand(v dataapi.View, t kmsg.CreateTopicsRequestTopic) (*metadata.CreateTopic, error) {
	im := v.Image
	cmd := &metadata.CreateTopic{Name: topicName(im, t.Topic), Config: map[string]string{}}
	switch {
	case cmd.Name.IsInternal() && im.Topic(cmd.Name) != nil:
		return nil, refusal.New(refusal.TopicExists, t.Topic, "the cluster has this topic for itself", "")
	case cmd.Name.IsInternal():
		return nil, errInternal
	case t.Topic == metadataLogTopic && im.Topic(cmd.Name) == nil:
		return nil, errMetadataLog
	case t.NumPartitions > metadata.TopicPartitionsMax:
		return nil, errTooManyPartitions(t.Topic, t.NumPartitions)
	}
	for _, c := range t.Configs {
		if c.Value == nil {
			return nil, refusal.New(refusal.InvalidConfig, c.Name, "setting "+c.Name+" has no value",
				"give one, or leave the setting out to have its default")
		}
		cmd.Config[c.Name] = *c.Value
	}
	if len(t.ReplicaAssignment) > 0 {
		if t.NumPartitions != -1 || t.ReplicationFactor != -1 {
			return nil, errAssignmentAndCount
		}
		cmd.Assignment = make([][]model.NodeID, len(t.ReplicaAssignment))
		for _, a := range t.ReplicaAssignment {
			if a.Partition < 0 || int(a.Partition) >= len(cmd.Assignment) || cmd.Assignment[a.Partition] != nil || len(a.Replicas) == 0 {
				return nil, errAssignment
			}
			cmd.Assignment[a.Partition] = nodesOf(a.Replicas)
		}
		cmd.Partitions = len(cmd.Assignment)
		return cmd, nil
	}
	switch {
	case t.NumPartitions == 0 || t.NumPartitions < -1:
		return nil, refusal.New(refusal.InvalidPartition, t.Topic,
			fmt.Sprintf("%d partitions were asked for", t.NumPartitions), "ask for 1 or more, or -1 for the default")
	case t.ReplicationFactor == 0 || t.ReplicationFactor < -1:
		return nil, refusal.New(refusal.InvalidReplicas, t.Topic,
			fmt.Sprintf("a replication factor of %d was asked for", t.ReplicationFactor), "ask for 1 or more, or -1 for the default")
	}
	cmd.Partitions, cmd.Replicas = int(t.NumPartitions), int(t.ReplicationFactor)
	if cmd.Partitions < 0 {
		cmd.Partitions = im.BrokerInt(v.Self, metadata.BrokerPartitions, l.cfg.DefaultPartitions)
	}
	if cmd.Replicas < 0 {
		cmd.Replicas, cmd.DesiredReplicas = 0, im.BrokerInt(v.Self, metadata.BrokerReplicas, l.cfg.DefaultReplicas)
	}
	return cmd, nil
}

// topicName is the full name for a new topic that a Kafka client calls name:
// "namespace.topic" where that namespace exists, else a topic of the default
// namespace.
func topicName(im *metadata.Image, name string) model.TopicName {
	return model.TopicName(names.OfKafka(name, im.HasNamespace))
}

// adminContext bounds a topic change by the client's timeout, and by ours.
func (l *listener) adminContext(ctx context.Context, timeoutMillis int32) (context.Context, context.CancelFunc) {
	timeout := l.cfg.WaitMax
	if timeoutMillis > 0 {
		timeout = min(timeout, time.Duration(timeoutMillis)*time.Millisecond)
	}
	return context.WithTimeout(ctx, timeout)
}

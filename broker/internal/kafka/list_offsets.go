package kafka

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/broker/internal/dataapi"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/internal/recordage"
)

func init() {
	register(api{
		key: kmsg.ListOffsets, name: "ListOffsets", min: 1, max: 11, flexible: 6, bytesMax: 2 << 20,
		rights: rights{each: all(may(access.Describe, access.Topic))},
		start:  withCall(listOffsets),
	})
}

// timestampsSince has the first version that may ask for each special timestamp.
var timestampsSince = map[int64]int16{
	dataapi.TimestampLatest: 1, dataapi.TimestampEarliest: 1, dataapi.TimestampMax: 7,
	dataapi.TimestampEarliestLocal: 8, dataapi.TimestampLatestTiered: 9, dataapi.TimestampPendingUpload: 11,
}

// listOffsets answers ListOffsets.
func listOffsets(ctx context.Context, k *call, req *kmsg.ListOffsetsRequest, resp *kmsg.ListOffsetsResponse) {
	l, isRestore, afterWrites := k.connection.listener, k.isRestore(), k.connection.takeProduced()
	if v := k.view; !knowsAll(v.Image, req.Topics) {
		k.connection.awaitTopics(ctx, v, func(v dataapi.View) bool { return knowsAll(v.Image, req.Topics) })
	}
	im := l.backend.View().Image
	twice := repeated(im, req.Topics)
	var answered partitionSet // of those named twice
	var queries []dataapi.OffsetQuery
	var targets []*kmsg.ListOffsetsResponseTopicPartition
	resp.Topics = make([]kmsg.ListOffsetsResponseTopic, len(req.Topics))
	for i, t := range req.Topics {
		topic := im.TopicByKafkaName(t.Topic)
		resp.Topics[i].Topic = t.Topic
		parts := make([]kmsg.ListOffsetsResponseTopicPartition, 0, len(t.Partitions)) // Targets point into it.
		for _, p := range t.Partitions {
			if len(twice) > 0 && topic != nil && twice[model.Partition{Topic: topic.ID, Index: p.Partition}] &&
				!answered.add(topic, p.Partition) {
				continue
			}
			parts = append(parts, kmsg.NewListOffsetsResponseTopicPartition())
			out := &parts[len(parts)-1]
			out.Partition, out.Offset, out.Timestamp, out.LeaderEpoch = p.Partition, -1, -1, int32(model.NoEpoch)
			q := dataapi.OffsetQuery{
				Timestamp: p.Timestamp, LeaderEpoch: model.LeaderEpoch(p.CurrentLeaderEpoch), AfterWrites: afterWrites,
				Committed: req.IsolationLevel == readCommitted, Ages: recordage.Asked(&p.UnknownTags),
			}
			isLocal := topic == nil || !topic.Tiered()
			if isLocal && q.Timestamp == dataapi.TimestampEarliestLocal {
				q.Timestamp = dataapi.TimestampEarliest
			}
			since, isSpecial := timestampsSince[p.Timestamp]
			switch {
			case topic == nil || p.Partition < 0 || int(p.Partition) >= len(topic.Partitions):
				out.ErrorCode = kerr.UnknownTopicOrPartition.Code
			case twice[model.Partition{Topic: topic.ID, Index: p.Partition}]:
				out.ErrorCode = kerr.InvalidRequest.Code
			case topic.IsClosed() && !isRestore:
				out.ErrorCode = kerr.NotLeaderForPartition.Code
			case p.Timestamp < 0 && (!isSpecial || req.Version < since):
				out.ErrorCode = kerr.UnsupportedVersion.Code
			case isLocal && q.Timestamp <= dataapi.TimestampLatestTiered:
			default:
				q.ID = model.Partition{Topic: topic.ID, Index: p.Partition}
				queries, targets = append(queries, q), append(targets, out)
			}
		}
		resp.Topics[i].Partitions = parts
	}
	if len(queries) == 0 {
		return
	}
	// Look-ups by time unpack batches, which can take long for many partitions.
	ctx, cancel := context.WithTimeout(ctx, l.cfg.WaitMax)
	defer cancel()
	watch := k.watchRead(0, len(queries), func(i int) model.Partition { return queries[i].ID })
	defer watch.stop()
	for i, a := range l.backend.ListOffsets(ctx, queries) {
		out := targets[i]
		if out.ErrorCode = offsetsCode(a.Err, req.Version); out.ErrorCode == 0 {
			out.Offset, out.Timestamp, out.LeaderEpoch = int64(a.Offset), a.Timestamp, int32(a.LeaderEpoch)
			if len(a.Ages) > 0 {
				out.UnknownTags.Set(recordage.Tag, a.Ages.Encode())
			}
		}
	}
}

// knowsAll reports whether the image has every partition of a request.
func knowsAll(im *metadata.Image, topics []kmsg.ListOffsetsRequestTopic) bool {
	for _, t := range topics {
		topic := im.TopicByKafkaName(t.Topic)
		for _, p := range t.Partitions {
			if topic == nil || int(p.Partition) >= len(topic.Partitions) {
				return false
			}
		}
	}
	return true
}

// takeProduced reports whether the client has produced since the last call.
func (c *connection) takeProduced() bool {
	had := c.hasProduced
	c.hasProduced = false
	return had
}

// repeated lists the partitions that a request names more than once. Each is refused
// once, as in Kafka.
func repeated(im *metadata.Image, topics []kmsg.ListOffsetsRequestTopic) map[model.Partition]bool {
	var named partitionSet
	var out map[model.Partition]bool
	for _, t := range topics {
		topic := im.TopicByKafkaName(t.Topic)
		for _, p := range t.Partitions {
			if topic == nil || p.Partition < 0 || int(p.Partition) >= len(topic.Partitions) || named.add(topic, p.Partition) {
				continue
			}
			if out == nil {
				out = make(map[model.Partition]bool)
			}
			out[model.Partition{Topic: topic.ID, Index: p.Partition}] = true
		}
	}
	return out
}

// offsetsCode maps an outcome. OFFSET_NOT_AVAILABLE is known to clients from
// version 5 on (KIP-207); older ones retry on LEADER_NOT_AVAILABLE.
func offsetsCode(err error, version int16) int16 {
	code := dataCodeOf(err)
	if code == kerr.OffsetNotAvailable.Code && version < 5 {
		return kerr.LeaderNotAvailable.Code
	}
	return code
}

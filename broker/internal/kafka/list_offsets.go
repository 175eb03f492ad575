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
		key: kmsg.ListOffsets, name: "ListOffsets", min: 1, max: 10, flexible: 6, bytesMax: 2 << 20,
		rights: rights{each: all(may(access.Describe, access.Topic))},
		start: byClient(func(isRestore bool) starter {
			return small(func(ctx context.Context, l *listener, req *kmsg.ListOffsetsRequest,
				resp *kmsg.ListOffsetsResponse) {
				listOffsets(ctx, l, req, resp, isRestore)
			})
		}),
	})
}

// Special timestamps for tiered storage (KIP-405, KIP-1005), which is not there.
const (
	timestampEarliestLocal int64 = -4 // what is local is everything
	timestampLatestTiered  int64 = -5 // nothing is tiered
)

// listOffsets answers ListOffsets.
func listOffsets(ctx context.Context, l *listener, req *kmsg.ListOffsetsRequest, resp *kmsg.ListOffsetsResponse,
	isRestore bool) {
	im := l.backend.View().Image
	twice := repeated(im, req.Topics)
	var queries []dataapi.OffsetQuery
	var targets []*kmsg.ListOffsetsResponseTopicPartition
	resp.Topics = make([]kmsg.ListOffsetsResponseTopic, len(req.Topics))
	for i, t := range req.Topics {
		topic := im.TopicByKafkaName(t.Topic)
		resp.Topics[i].Topic = t.Topic
		parts := make([]kmsg.ListOffsetsResponseTopicPartition, len(t.Partitions))
		resp.Topics[i].Partitions = parts
		for j, p := range t.Partitions {
			parts[j] = kmsg.NewListOffsetsResponseTopicPartition()
			out := &parts[j]
			out.Partition, out.Offset, out.Timestamp, out.LeaderEpoch = p.Partition, -1, -1, int32(model.NoEpoch)
			q := dataapi.OffsetQuery{
				Timestamp: p.Timestamp, LeaderEpoch: epoch(p.CurrentLeaderEpoch), Committed: req.IsolationLevel == readCommitted,
				Ages: recordage.Asked(&p.UnknownTags),
			}
			if q.Timestamp == timestampEarliestLocal {
				q.Timestamp = dataapi.TimestampEarliest
			}
			switch {
			case topic == nil || p.Partition < 0 || int(p.Partition) >= len(topic.Partitions):
				out.ErrorCode = kerr.UnknownTopicOrPartition.Code
			case twice[model.Partition{Topic: topic.ID, Index: p.Partition}]:
				out.ErrorCode = kerr.InvalidRequest.Code
			case topic.IsClosed() && !isRestore:
				out.ErrorCode = kerr.NotLeaderForPartition.Code
			case q.Timestamp == timestampLatestTiered:
			case q.Timestamp < dataapi.TimestampMax:
				out.ErrorCode = kerr.UnsupportedVersion.Code
			default:
				q.ID = model.Partition{Topic: topic.ID, Index: p.Partition}
				queries, targets = append(queries, q), append(targets, out)
			}
		}
	}
	if len(queries) == 0 {
		return
	}
	// Look-ups by time unpack batches, which can take long for many partitions.
	ctx, cancel := context.WithTimeout(ctx, l.cfg.WaitMax)
	defer cancel()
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

// repeated lists the partitions that a request names more than once; all of their
// entries are refused, as in Kafka.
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

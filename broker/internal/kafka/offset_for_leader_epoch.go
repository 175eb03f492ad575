package kafka

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/broker/internal/dataapi"
	"github.com/ister-mq/ister/broker/internal/model"
)

func init() {
	// librdkafka sends exactly version 2.
	register(api{
		key: kmsg.OffsetForLeaderEpoch, name: "OffsetForLeaderEpoch", min: 2, max: 4, flexible: 4, bytesMax: 2 << 20,
		rights: rights{
			each:     all(may(access.Describe, access.Topic)),
			implying: mayCluster(access.ClusterAction, access.ClusterResource),
		},
		start: small(offsetForLeaderEpoch),
	})
}

// offsetForLeaderEpoch answers OffsetForLeaderEpoch: how consumers find out that
// the log they read was truncated (KIP-320).
func offsetForLeaderEpoch(ctx context.Context, l *listener, req *kmsg.OffsetForLeaderEpochRequest, resp *kmsg.OffsetForLeaderEpochResponse) {
	im := l.backend.View().Image
	var queries []dataapi.EpochQuery
	var targets []*kmsg.OffsetForLeaderEpochResponseTopicPartition
	resp.Topics = make([]kmsg.OffsetForLeaderEpochResponseTopic, len(req.Topics))
	for i, t := range req.Topics {
		topic := im.TopicByKafkaName(t.Topic)
		resp.Topics[i].Topic = t.Topic
		parts := make([]kmsg.OffsetForLeaderEpochResponseTopicPartition, len(t.Partitions))
		resp.Topics[i].Partitions = parts
		for j, p := range t.Partitions {
			out := &parts[j]
			out.Partition, out.LeaderEpoch, out.EndOffset = p.Partition, int32(model.NoEpoch), -1
			if topic == nil || p.Partition < 0 || int(p.Partition) >= len(topic.Partitions) {
				out.ErrorCode = kerr.UnknownTopicOrPartition.Code
				continue
			}
			queries = append(queries, dataapi.EpochQuery{
				ID:           model.Partition{Topic: topic.ID, Index: p.Partition},
				CurrentEpoch: model.LeaderEpoch(p.CurrentLeaderEpoch),
				Epoch:        epoch(p.LeaderEpoch),
			})
			targets = append(targets, out)
		}
	}
	if len(queries) == 0 {
		return
	}
	for i, a := range l.backend.OffsetForLeaderEpoch(ctx, queries) {
		out := targets[i]
		if out.ErrorCode = dataCodeOf(a.Err); out.ErrorCode == 0 {
			if queries[i].Epoch != model.NoEpoch { // a client without an epoch learns nothing
				out.LeaderEpoch, out.EndOffset = int32(a.Epoch), int64(a.End)
			}
		}
	}
}

package kafka

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/broker/internal/group"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/share"
)

func init() {
	register(api{
		key: kmsg.AlterShareGroupOffsets, name: "AlterShareGroupOffsets", min: 0, max: 0, flexible: 0, bytesMax: 1 << 20,
		rights: rights{whole: all(may(access.Read, access.Group)), each: all(may(access.Read, access.Topic))},
		start:  later(alterShareGroupOffsets), isChange: true,
	})
}

// alterShareGroupOffsets has a share group without members go on elsewhere.
func alterShareGroupOffsets(_ context.Context, k *call, req *kmsg.AlterShareGroupOffsetsRequest,
	resp *kmsg.AlterShareGroupOffsetsResponse, answered func()) {
	im := k.connection.backend.View().Image
	starts := map[model.Partition]model.Offset{}
	for _, t := range req.Topics {
		topic := im.TopicByKafkaName(t.Topic)
		out := kmsg.AlterShareGroupOffsetsResponseTopic{Topic: t.Topic}
		isKnown := topic != nil && k.mayCommitFor(topic)
		if isKnown {
			out.TopicID = topic.ID
		}
		for _, p := range t.Partitions {
			one := kmsg.AlterShareGroupOffsetsResponseTopicPartition{Partition: p.Partition}
			start := model.Offset(p.StartOffset)
			if start < share.NoStart { // Like every offset before the log start, it stands for the first record.
				start = 0
			}
			if isKnown && p.Partition >= 0 && int(p.Partition) < len(topic.Partitions) {
				starts[model.Partition{Topic: topic.ID, Index: p.Partition}] = start
			} else {
				one.ErrorCode = kerr.UnknownTopicOrPartition.Code
			}
			out.Partitions = append(out.Partitions, one)
		}
		resp.Topics = append(resp.Topics, out)
	}
	if len(starts) == 0 && k.isRestore() { // This node does not know the topics yet, and the restore asks again.
		answered()
		return
	}
	k.connection.backend.SetShareStarts(group.ID(req.GroupID), starts, func(err error) {
		if resp.ErrorCode, resp.ErrorMessage = codeOf(err), messageOf(err); err != nil {
			resp.Topics = nil
		}
		answered()
	})
}

package kafka

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/broker/internal/group"
)

func init() {
	// No version has compact types.
	register(api{
		key: kmsg.OffsetDelete, name: "OffsetDelete", min: 0, max: 0, flexible: 1, bytesMax: 1 << 20,
		rights: rights{whole: all(may(access.Delete, access.Group)), each: all(may(access.Read, access.Topic))},
		start:  later(offsetDelete), isChange: true,
	})
}

func offsetDelete(_ context.Context, k *call, req *kmsg.OffsetDeleteRequest, resp *kmsg.OffsetDeleteResponse,
	answered func()) {
	im := k.connection.backend.View().Image
	var positions []group.TopicPartition
	var targets []*kmsg.OffsetDeleteResponseTopicPartition
	resp.Topics = make([]kmsg.OffsetDeleteResponseTopic, len(req.Topics))
	for i, t := range req.Topics {
		topic := im.TopicByKafkaName(t.Topic)
		parts := make([]kmsg.OffsetDeleteResponseTopicPartition, len(t.Partitions))
		resp.Topics[i] = kmsg.OffsetDeleteResponseTopic{Topic: t.Topic, Partitions: parts}
		for j, p := range t.Partitions {
			parts[j].Partition = p.Partition
			if topic == nil || p.Partition < 0 || int(p.Partition) >= len(topic.Partitions) {
				parts[j].ErrorCode = kerr.UnknownTopicOrPartition.Code
				continue
			}
			positions, targets = append(
				positions,
				group.TopicPartition{Topic: t.Topic, Partition: p.Partition},
			), append(
				targets,
				&parts[j],
			)
		}
	}
	k.connection.backend.DeleteOffsets(group.ID(req.Group), positions, func(errs []error, err error) {
		if resp.ErrorCode = codeOf(err); err != nil {
			resp.Topics = nil
		} else {
			for i, t := range targets {
				t.ErrorCode = codeOf(errs[i])
			}
		}
		answered()
	})
}

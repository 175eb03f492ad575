package kafka

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/broker/internal/group"
	"github.com/ister-mq/ister/broker/internal/model"
)

func init() {
	register(api{
		key: kmsg.DeleteShareGroupOffsets, name: "DeleteShareGroupOffsets", min: 0, max: 0, flexible: 0, bytesMax: 1 << 20,
		rights: rights{whole: all(may(access.Delete, access.Group)), each: all(may(access.Read, access.Topic))},
		start:  later(deleteShareGroupOffsets), isChange: true,
	})
}

// deleteShareGroupOffsets has a share group without members begin anew in some topics.
func deleteShareGroupOffsets(_ context.Context, k *call, req *kmsg.DeleteShareGroupOffsetsRequest,
	resp *kmsg.DeleteShareGroupOffsetsResponse, answered func()) {
	im := k.connection.backend.View().Image
	resp.Topics = make([]kmsg.DeleteShareGroupOffsetsResponseTopic, len(req.Topics))
	var topics []model.TopicID
	var targets []*kmsg.DeleteShareGroupOffsetsResponseTopic
	for i, t := range req.Topics {
		resp.Topics[i].Topic = t.Topic
		if topic := im.TopicByKafkaName(t.Topic); topic == nil {
			resp.Topics[i].ErrorCode = kerr.UnknownTopicOrPartition.Code
		} else {
			topics, targets = append(topics, topic.ID), append(targets, &resp.Topics[i])
		}
	}
	k.connection.backend.DeleteShareStarts(group.ID(req.GroupID), topics, func(errs []error, err error) {
		if resp.ErrorCode, resp.ErrorMessage = codeOf(err), messageOf(err); err != nil {
			resp.Topics, targets = nil, nil
		}
		for i, t := range targets {
			if t.ErrorCode, t.ErrorMessage = codeOf(errs[i]), messageOf(errs[i]); errs[i] == nil {
				t.TopicID = topics[i]
			}
		}
		answered()
	})
}

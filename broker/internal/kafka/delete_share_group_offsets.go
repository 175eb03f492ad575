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
		key: kmsg.DeleteShareGroupOffsets, name: "DeleteShareGroupOffsets", min: 0, max: 0, flexible: 0, bytesMax: 1 << 20,
		rights: rights{whole: all(may(access.Delete, access.Group)), each: all(may(access.Read, access.Topic))},
		start:  later(deleteShareGroupOffsets), isChange: true,
	})
}

// deleteShareGroupOffsets has a share group without members begin anew in some topics.
func deleteShareGroupOffsets(_ context.Context, k *call, req *kmsg.DeleteShareGroupOffsetsRequest,
	resp *kmsg.DeleteShareGroupOffsetsResponse, answered func()) {
	im := k.connection.backend.View().Image
	starts := map[model.Partition]model.Offset{}
	for _, t := range req.Topics {
		out := kmsg.DeleteShareGroupOffsetsResponseTopic{Topic: t.Topic}
		if topic := im.TopicByKafkaName(t.Topic); topic == nil {
			out.ErrorCode = kerr.UnknownTopicOrPartition.Code
		} else {
			out.TopicID = topic.ID
			for _, p := range topic.Partitions {
				starts[p.ID] = share.NoStart
			}
		}
		resp.Topics = append(resp.Topics, out)
	}
	k.connection.backend.SetShareStarts(group.ID(req.GroupID), starts, func(err error) {
		if resp.ErrorCode, resp.ErrorMessage = codeOf(err), messageOf(err); err != nil {
			resp.Topics = nil
		}
		answered()
	})
}

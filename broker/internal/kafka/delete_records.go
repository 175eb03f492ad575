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
	register(api{
		key: kmsg.DeleteRecords, name: "DeleteRecords", min: 0, max: 2, flexible: 2, bytesMax: 2 << 20,
		rights: rights{each: all(may(access.Delete, access.Topic))},
		start: byClient(func(isRestore bool) starter {
			return small(func(ctx context.Context, l *listener, req *kmsg.DeleteRecordsRequest,
				resp *kmsg.DeleteRecordsResponse) {
				deleteRecords(ctx, l, req, resp, isRestore)
			})
		}),
		isChange: true,
	})
}

// deleteRecords answers once all replicas in sync have deleted, so that the records do not come
// back with the next leader.
func deleteRecords(ctx context.Context, l *listener, req *kmsg.DeleteRecordsRequest, resp *kmsg.DeleteRecordsResponse,
	isRestore bool) {
	ctx, cancel := l.adminContext(ctx, req.TimeoutMillis)
	defer cancel()
	im := l.backend.View().Image
	var named partitionSet
	var deletions []dataapi.Deletion
	var answers []*kmsg.DeleteRecordsResponseTopicPartition
	resp.Topics = make([]kmsg.DeleteRecordsResponseTopic, len(req.Topics))
	for i, t := range req.Topics {
		topic := im.TopicByKafkaName(t.Topic)
		resp.Topics[i].Topic, resp.Topics[i].Partitions = t.Topic, make([]kmsg.DeleteRecordsResponseTopicPartition, len(t.Partitions))
		for j, p := range t.Partitions {
			out := &resp.Topics[i].Partitions[j]
			out.Partition, out.LowWatermark = p.Partition, -1
			switch {
			case topic == nil || p.Partition < 0 || int(p.Partition) >= len(topic.Partitions):
				out.ErrorCode = kerr.UnknownTopicOrPartition.Code
			case topic.Name.IsInternal():
				out.ErrorCode = kerr.InvalidTopicException.Code
			case topic.IsClosed() && !isRestore:
				out.ErrorCode = kerr.PolicyViolation.Code
			case !named.add(topic, p.Partition):
				out.ErrorCode = kerr.InvalidRequest.Code
			default:
				deletions = append(deletions, dataapi.Deletion{ID: model.Partition{Topic: topic.ID, Index: p.Partition}, Before: model.Offset(p.Offset)})
				answers = append(answers, out)
			}
		}
	}
	l.backend.DeleteRecords(ctx, deletions)
	for i, d := range deletions {
		if answers[i].ErrorCode = offsetsCode(d.Err, 0); d.Err == nil {
			answers[i].LowWatermark = int64(d.Start)
		}
	}
}

package kafka

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/broker/internal/dataapi"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
)

func init() {
	register(api{
		key: kmsg.DeleteRecords, name: "DeleteRecords", min: 0, max: 2, flexible: 2, bytesMax: 2 << 20,
		rights:   rights{each: all(may(access.Delete, access.Topic))},
		start:    withCall(deleteRecords),
		isChange: true,
	})
}

// deleteRecords answers once all replicas in sync have deleted, so that the records do not come
// back with the next leader.
func deleteRecords(ctx context.Context, k *call, req *kmsg.DeleteRecordsRequest, resp *kmsg.DeleteRecordsResponse) {
	l, isRestore, afterWrites := k.connection.listener, k.isRestore(), k.connection.takeProduced()
	ctx, cancel := l.adminContext(ctx, req.TimeoutMillis)
	defer cancel()
	im := l.backend.View().Image
	slots := map[model.Partition]int{} // in deletions
	var deletions []dataapi.Deletion
	var answers []*kmsg.DeleteRecordsResponseTopicPartition
	resp.Topics = make([]kmsg.DeleteRecordsResponseTopic, len(req.Topics))
	for i, t := range req.Topics {
		topic := im.TopicByKafkaName(t.Topic)
		parts := make([]kmsg.DeleteRecordsResponseTopicPartition, 0, len(t.Partitions)) // Answers point into it.
		for _, p := range t.Partitions {
			out := kmsg.DeleteRecordsResponseTopicPartition{Partition: p.Partition, LowWatermark: -1}
			if refused := refuseDeletion(topic, p.Partition, isRestore); refused != nil {
				out.ErrorCode = refused.Code
				parts = append(parts, out)
				continue
			}
			id := model.Partition{Topic: topic.ID, Index: p.Partition}
			if slot, isRepeated := slots[id]; isRepeated { // The last entry counts, as in Kafka.
				deletions[slot].Before = model.Offset(p.Offset)
				continue
			}
			slots[id], parts = len(deletions), append(parts, out)
			deletions = append(deletions, dataapi.Deletion{ID: id, Before: model.Offset(p.Offset), AfterWrites: afterWrites})
			answers = append(answers, &parts[len(parts)-1])
		}
		resp.Topics[i].Topic, resp.Topics[i].Partitions = t.Topic, parts
	}
	l.backend.DeleteRecords(ctx, deletions)
	for i, d := range deletions {
		if answers[i].ErrorCode = offsetsCode(d.Err, 0); d.Err == nil {
			answers[i].LowWatermark = int64(d.Start)
		}
	}
}

// refuseDeletion is why a client may not delete records of a partition, or nil.
func refuseDeletion(topic *metadata.Topic, index int32, isRestore bool) *kerr.Error {
	switch {
	case topic == nil || index < 0 || int(index) >= len(topic.Partitions):
		return kerr.UnknownTopicOrPartition
	case topic.Name.IsInternal():
		return kerr.InvalidTopicException
	case isRestore && topic.IsClosed():
		return nil
	case topic.IsClosed(), !topic.Deletes(): // A topic that is only compacted would lose the last value of keys.
		return kerr.PolicyViolation
	}
	return nil
}

package kafka

import (
	"cmp"
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/broker/internal/dataapi"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

func init() {
	register(api{
		key: kmsg.DescribeTopicPartitions, name: "DescribeTopicPartitions", min: 0, max: 0, flexible: 0, bytesMax: 2 << 20,
		rights: rights{each: all(may(access.Describe, access.Topic)), emptyIsAll: true},
		start:  sized(topicPartitionsBytes, describeTopicPartitions),
	})
}

// answeredPartitionsMax bounds the partitions of one answer, whatever the client asks for, as Kafka's
// max.request.partition.size.limit does.
const answeredPartitionsMax = 2000

func topicPartitionsBytes(_ *listener, req *kmsg.DescribeTopicPartitionsRequest) int {
	return answeredPartitionsMax*partitionAnswerBytes + len(req.Topics)*topicAnswerBytes
}

// describeTopicPartitions is Metadata in pages: topics by name, all of them when none is named, up
// to a number of partitions. The cursor says where the next page begins.
func describeTopicPartitions(_ context.Context, l *listener, req *kmsg.DescribeTopicPartitionsRequest, resp *kmsg.DescribeTopicPartitionsResponse) {
	v := l.backend.View()
	im := v.Image
	if !hasValidCursor(req) {
		for _, t := range req.Topics {
			refused := kmsg.NewDescribeTopicPartitionsResponseTopic()
			refused.Topic, refused.ErrorCode = &t.Topic, kerr.InvalidRequest.Code
			resp.Topics = append(resp.Topics, refused)
		}
		return
	}
	left := min(answeredPartitionsMax, max(1, int(req.ResponsePartitionLimit)))
	for _, name := range askedNames(im, req) {
		first := 0
		if req.Cursor != nil && req.Cursor.Topic == name {
			first = int(req.Cursor.Partition)
		}
		t := im.TopicByKafkaName(name)
		if t == nil {
			missing := kmsg.NewDescribeTopicPartitionsResponseTopic()
			missing.Topic, missing.ErrorCode = &name, errNoTopic(name).Code
			resp.Topics = append(resp.Topics, missing)
			continue
		}
		if left == 0 {
			resp.NextCursor = &kmsg.DescribeTopicPartitionsResponseNextCursor{Topic: name, Partition: int32(first)}
			return
		}
		first = min(first, len(t.Partitions))
		end := min(len(t.Partitions), first+left)
		resp.Topics = append(resp.Topics, describePage(v, t, name, t.Partitions[first:end]))
		if left -= end - first; end < len(t.Partitions) {
			resp.NextCursor = &kmsg.DescribeTopicPartitionsResponseNextCursor{Topic: name, Partition: int32(end)}
			return
		}
	}
}

// hasValidCursor reports false for a cursor before the first partition, or outside the topics that are named.
func hasValidCursor(req *kmsg.DescribeTopicPartitionsRequest) bool {
	if req.Cursor == nil {
		return true
	}
	isAt := func(t kmsg.DescribeTopicPartitionsRequestTopic) bool { return t.Topic == req.Cursor.Topic }
	return req.Cursor.Partition >= 0 && (len(req.Topics) == 0 || slices.ContainsFunc(req.Topics, isAt))
}

// askedNames are the topics from the cursor on, by name, each once.
func askedNames(im *metadata.Image, req *kmsg.DescribeTopicPartitionsRequest) []string {
	names := xslices.Map(req.Topics, func(t kmsg.DescribeTopicPartitionsRequestTopic) string { return t.Topic })
	if len(req.Topics) == 0 {
		for _, t := range im.Topics.All() {
			names = append(names, t.Name.Kafka())
		}
	}
	slices.SortFunc(names, cmp.Compare[string])
	names = slices.Compact(names)
	if req.Cursor != nil {
		names = slices.DeleteFunc(names, func(name string) bool { return name < req.Cursor.Topic })
	}
	return names
}

func describePage(v dataapi.View, t *metadata.Topic, name string, partitions []*metadata.Partition) kmsg.DescribeTopicPartitionsResponseTopic {
	out := kmsg.NewDescribeTopicPartitionsResponseTopic()
	out.Topic, out.TopicID, out.IsInternal = &name, t.ID, t.Name.IsInternal()
	for _, p := range partitions {
		as := describePartition(v, p)
		one := kmsg.NewDescribeTopicPartitionsResponseTopicPartition()
		one.ErrorCode, one.Partition, one.LeaderID, one.LeaderEpoch = as.ErrorCode, as.Partition, as.Leader, as.LeaderEpoch
		one.Replicas, one.ISR, one.OfflineReplicas = as.Replicas, as.ISR, as.OfflineReplicas
		one.EligibleLeaderReplicas = nodeIDs(p.Eligible)
		out.Partitions = append(out.Partitions, one)
	}
	return out
}

package kafka

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/broker/internal/group"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/broker/internal/share"
)

func init() {
	register(api{
		key: kmsg.DescribeShareGroupOffsets, name: "DescribeShareGroupOffsets", min: 0, max: 1, flexible: 0, bytesMax: 1 << 20,
		rights: rights{each: all(may(access.Describe, access.Group), may(access.Describe, access.Topic))},
		start:  later(describeShareGroupOffsets),
	})
}

// describeShareGroupOffsets tells where share groups are. It asks other nodes for the ends of partitions.
func describeShareGroupOffsets(ctx context.Context, k *call, req *kmsg.DescribeShareGroupOffsetsRequest,
	resp *kmsg.DescribeShareGroupOffsetsResponse, answered func()) {
	k.connection.fetches.Go(func() {
		for _, g := range req.Groups {
			resp.Groups = append(resp.Groups, shareOffsets(ctx, k.connection.backend, g))
		}
		answered()
	})
}

func shareOffsets(
	ctx context.Context, backend Backend, asked kmsg.DescribeShareGroupOffsetsRequestGroup,
) kmsg.DescribeShareGroupOffsetsResponseGroup {
	out := kmsg.NewDescribeShareGroupOffsetsResponseGroup()
	starts, err := backend.ShareStarts(ctx, group.ID(asked.GroupID))
	if refusal.Is(err, refusal.GroupNotFound) { // As with OffsetFetch, a group that does not exist has no positions.
		err = nil
	}
	out.GroupID, out.ErrorCode, out.ErrorMessage = asked.GroupID, codeOf(err), messageOf(err)
	if err != nil {
		return out
	}
	if asked.Topics != nil {
		starts = askedShareStarts(backend.View().Image, asked.Topics, starts)
	}
	for _, s := range starts { // those of one topic are neighbours
		if n := len(out.Topics); n == 0 || out.Topics[n-1].Topic != s.Topic {
			topic := kmsg.DescribeShareGroupOffsetsResponseGroupTopic{Topic: s.Topic, TopicID: s.ID.Topic}
			out.Topics = append(out.Topics, topic)
		}
		p := kmsg.NewDescribeShareGroupOffsetsResponseGroupTopicPartition()
		// Where no leader has served the group yet, Kafka says epoch 0.
		p.Partition, p.StartOffset, p.LeaderEpoch = s.Partition, int64(s.Start), max(0, int32(s.Epoch))
		if p.Lag = -1; s.Lag != nil {
			p.Lag = *s.Lag
		}
		last := &out.Topics[len(out.Topics)-1]
		last.Partitions = append(last.Partitions, p)
	}
	return out
}

// askedShareStarts lists the partitions that were asked for, also those in which the group has no position.
func askedShareStarts(
	im *metadata.Image, topics []kmsg.DescribeShareGroupOffsetsRequestGroupTopic, known []group.ShareStart,
) []group.ShareStart {
	byPartition := make(map[group.TopicPartition]group.ShareStart, len(known))
	for _, s := range known {
		byPartition[s.TopicPartition] = s
	}
	var out []group.ShareStart
	for _, t := range topics {
		var id model.TopicID
		if topic := im.TopicByKafkaName(t.Topic); topic != nil {
			id = topic.ID
		}
		for _, index := range t.Partitions {
			at := group.TopicPartition{Topic: t.Topic, Partition: index}
			s, isKnown := byPartition[at]
			if !isKnown {
				s = group.ShareStart{TopicPartition: at, ID: model.Partition{Topic: id}, Start: share.NoStart}
			}
			out = append(out, s)
		}
	}
	return out
}

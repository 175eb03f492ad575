package kafka

import (
	"context"
	"maps"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/broker/internal/group"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
)

func init() {
	register(api{
		key: kmsg.OffsetFetch, name: "OffsetFetch", min: 1, max: 10, flexible: 6, bytesMax: 2 << 20,
		rights: rights{each: all(may(access.Describe, access.Group), may(access.Describe, access.Topic)), check: mayFetchOffsets},
		start:  later(offsetFetch),
	})
}

// Versions of OffsetFetch that change what is done.
const (
	offsetFetchError = 2 // before: an error for each partition only
	offsetFetchMany  = 8 // several groups (KIP-709)
)

// offsetFetch answers for each group by itself. A request for one group is turned into one
// for several, and its answer back.
func offsetFetch(_ context.Context, k *call, req *kmsg.OffsetFetchRequest, resp *kmsg.OffsetFetchResponse,
	answered func()) {
	groups := req.Groups
	if req.Version < offsetFetchMany {
		one := kmsg.NewOffsetFetchRequestGroup()
		one.Group = req.Group
		for _, t := range req.Topics {
			one.Topics = append(one.Topics, kmsg.OffsetFetchRequestGroupTopic{Topic: t.Topic, Partitions: t.Partitions})
		}
		if req.Topics != nil && one.Topics == nil {
			one.Topics = []kmsg.OffsetFetchRequestGroupTopic{}
		}
		groups = []kmsg.OffsetFetchRequestGroup{one}
	}
	im := k.connection.backend.View().Image
	results := make([]kmsg.OffsetFetchResponseGroup, len(groups))
	all := newCountdown(len(groups), func() {
		if resp.Groups = results; req.Version < offsetFetchMany {
			resp.Groups = nil
			fillSingle(resp, &results[0])
		}
		answered()
	})
	for i := range groups {
		g := &groups[i]
		caller := group.Caller{Group: group.ID(g.Group), Generation: group.Generation(g.MemberEpoch)}
		if g.MemberID != nil {
			caller.Member = group.MemberID(*g.MemberID)
		}
		positions := positionsOf(im, req.Version, g.Topics)
		// Looked at first: what becomes stable in between has its new offset below.
		unstable := unstableOffsets{}
		if req.RequireStable {
			unstable = findUnstable(k.connection.backend, caller.Group, positions)
		}
		k.connection.backend.GroupOffsets(
			caller,
			positions,
			func(found []group.Commit, err error) {
				results[i] = kmsg.OffsetFetchResponseGroup{Group: g.Group, ErrorCode: codeOf(err)}
				if awaited := awaitedFromRestore(im, positions, found); err == nil && len(awaited) > 0 {
					if !req.RequireStable { // Such a client does not know UNSTABLE_OFFSET_COMMIT.
						results[i].ErrorCode = kerr.CoordinatorLoadInProgress.Code
					}
					maps.Copy(awaited, unstable.some)
					unstable.some = awaited
				}
				if err == nil || req.Version < offsetFetchError {
					results[i].Topics = offsetTopics(im, req.Version, g.Topics, found, unstable)
				}
				all.answered()
			},
		)
	}
	all.answered()
}

// awaitedFromRestore finds the positions in closed topics that the restore has not set, and may still set. A consumer
// that was told that there is none would start where its auto.offset.reset says.
func awaitedFromRestore(im *metadata.Image, asked []group.TopicPartition,
	found []group.Commit) map[group.TopicPartition]bool {
	var awaited map[group.TopicPartition]bool
	for _, at := range asked {
		if t := im.TopicByKafkaName(at.Topic); t != nil && t.IsClosed() {
			if awaited == nil {
				awaited = map[group.TopicPartition]bool{}
			}
			awaited[at] = true
		}
	}
	if awaited == nil {
		return nil
	}
	for _, c := range found {
		if t := im.TopicByKafkaName(c.Topic); t != nil && t.IsBeingFilled() && c.TopicID == t.ID {
			delete(awaited, c.TopicPartition)
		}
	}
	return awaited
}

// positionsOf lists the partitions asked for; nil asks for all.
func positionsOf(im *metadata.Image, version int16, topics []kmsg.OffsetFetchRequestGroupTopic) []group.TopicPartition {
	if topics == nil {
		return nil
	}
	out := []group.TopicPartition{}
	for _, t := range topics {
		if topic, _ := topicOf(im, version, t.Topic, t.TopicID); topic != nil {
			for _, p := range t.Partitions {
				out = append(out, group.TopicPartition{Topic: topic.Name.Kafka(), Partition: p})
			}
		}
	}
	return out
}

// offsetTopics arranges what was found as it was asked for. Without a commit the offset is
// -1. A commit for a topic that was since deleted and created anew does not count.
func offsetTopics(im *metadata.Image, version int16, asked []kmsg.OffsetFetchRequestGroupTopic,
	found []group.Commit, unstable unstableOffsets) []kmsg.OffsetFetchResponseGroupTopic {
	isAll := asked == nil
	byPosition := make(map[group.TopicPartition]*group.Commit, len(found))
	for i := range found {
		c := &found[i]
		topic := im.TopicByKafkaName(c.Topic)
		if topic == nil || c.TopicID != (model.TopicID{}) && c.TopicID != topic.ID {
			continue
		}
		byPosition[c.TopicPartition] = c
		if isAll { // they come sorted
			if n := len(asked); n == 0 || asked[n-1].Topic != c.Topic {
				asked = append(asked, kmsg.OffsetFetchRequestGroupTopic{Topic: c.Topic, TopicID: topic.ID})
			}
			last := &asked[len(asked)-1]
			last.Partitions = append(last.Partitions, c.Partition)
		}
	}
	out := make([]kmsg.OffsetFetchResponseGroupTopic, 0, len(asked))
	for _, t := range asked {
		topic, missing := topicOf(im, version, t.Topic, t.TopicID)
		one := kmsg.OffsetFetchResponseGroupTopic{Topic: t.Topic, TopicID: t.TopicID}
		for _, index := range t.Partitions {
			p := kmsg.NewOffsetFetchResponseGroupTopicPartition()
			p.Partition, p.Offset, p.LeaderEpoch, p.Metadata = index, -1, -1, new(string)
			if topic == nil && version >= topicsByID {
				p.ErrorCode = missing.Code
			} else if topic != nil {
				at := group.TopicPartition{Topic: topic.Name.Kafka(), Partition: index}
				if unstable.all || unstable.some[at] {
					p.ErrorCode = kerr.UnstableOffsetCommit.Code
				} else if c := byPosition[at]; c != nil {
					p.Offset, p.LeaderEpoch, p.Metadata = int64(c.Offset.Offset), int32(c.LeaderEpoch), &c.Metadata
				}
			}
			one.Partitions = append(one.Partitions, p)
		}
		out = append(out, one)
	}
	return out
}

// unstableOffsets are those that an open transaction may change.
type unstableOffsets struct {
	all  bool
	some map[group.TopicPartition]bool
}

// findUnstable looks at the positions that are asked for; nil are all. After an error they count as unstable,
// because a coordinator that is still loading now may be ready when it is asked for the offsets.
func findUnstable(backend Backend, id group.ID, positions []group.TopicPartition) unstableOffsets {
	var out unstableOffsets
	if positions == nil {
		is, err := backend.IsUnstable(id, nil)
		out.all = is || err != nil
		return out
	}
	for _, at := range positions {
		if is, err := backend.IsUnstable(id, &at); is || err != nil {
			if out.some == nil {
				out.some = map[group.TopicPartition]bool{}
			}
			out.some[at] = true
		}
	}
	return out
}

// fillSingle answers for one group in the older form.
func fillSingle(resp *kmsg.OffsetFetchResponse, g *kmsg.OffsetFetchResponseGroup) {
	resp.ErrorCode = g.ErrorCode
	for _, t := range g.Topics {
		one := kmsg.OffsetFetchResponseTopic{Topic: t.Topic}
		for _, p := range t.Partitions {
			out := kmsg.OffsetFetchResponseTopicPartition{
				Partition:   p.Partition,
				Offset:      p.Offset,
				LeaderEpoch: p.LeaderEpoch,
				Metadata:    p.Metadata,
				ErrorCode:   p.ErrorCode,
			}
			if resp.Version < offsetFetchError && g.ErrorCode != 0 {
				out.ErrorCode = g.ErrorCode
			}
			one.Partitions = append(one.Partitions, out)
		}
		resp.Topics = append(resp.Topics, one)
	}
}

// mayFetchOffsets looks at the only group of an older request.
func mayFetchOffsets(q *question) *access.Permission {
	req := q.asked.(*kmsg.OffsetFetchRequest)
	if req.Version >= offsetFetchMany {
		return nil
	}
	return q.missing(access.Permission{Action: access.Describe, Type: access.Group, Name: req.Group})
}

package kafka

import (
	"context"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/broker/internal/group"
)

func init() {
	register(api{
		key: kmsg.StreamsGroupDescribe, name: "StreamsGroupDescribe", min: 0, max: 1, flexible: 0, bytesMax: 1 << 20,
		rights: rights{each: all(may(access.Describe, access.Group)), note: "and describe topic for each of the topology"},
		start:  withCall(streamsGroupDescribe),
	})
}

// descriptionNotStored says that there is no description of the topology's processors (KIP-1331).
const descriptionNotStored = 1

func streamsGroupDescribe(_ context.Context, k *call, req *kmsg.StreamsGroupDescribeRequest,
	resp *kmsg.StreamsGroupDescribeResponse) {
	for _, id := range req.Groups {
		d, err := k.connection.backend.DescribeStreamsGroup(group.ID(id))
		if err == nil && k.connection.guard.refusesGroupOf(kmsg.StreamsGroupDescribe, d.Topology.Topics()) {
			err = kerr.TopicAuthorizationFailed
		}
		out := kmsg.NewStreamsGroupDescribeResponseGroup()
		out.Group, out.ErrorCode, out.ErrorMessage = id, codeOf(err), messageOf(err)
		if err == nil {
			out.State, out.Epoch, out.AssignmentEpoch = string(d.Phase), int32(d.Generation), int32(d.Assigned)
			out.AssignorName, out.Topology = &d.Protocol, describedTopology(d.Topology)
			for i, m := range d.Members {
				out.Members = append(out.Members, describedStreamsMember(m, d.Tasks[i]))
			}
			if req.IncludeTopologyDescription {
				out.TopologyDescriptionStatus = descriptionNotStored
			}
		}
		resp.Groups = append(resp.Groups, out)
	}
}

func describedTopology(t group.Topology) *kmsg.StreamsGroupDescribeResponseGroupTopology {
	topics := func(list []group.InternalTopic) []kmsg.TopicInfo {
		out := convertEach(list, func(t group.InternalTopic) kmsg.TopicInfo {
			return kmsg.TopicInfo{
				Topic: t.Name, NumPartitions: t.Partitions, ReplicationFactor: t.Replicas,
				Configs: convertEach(t.Configs, func(kv group.KeyValue) kmsg.TopicInfoConfig {
					return kmsg.TopicInfoConfig{Key: kv.Key, Value: kv.Value}
				}),
			}
		})
		slices.SortFunc(out, func(a, b kmsg.TopicInfo) int { return strings.Compare(a.Topic, b.Topic) })
		return out
	}
	out := &kmsg.StreamsGroupDescribeResponseGroupTopology{Epoch: t.Epoch}
	emptyIfNil(&out.Subtopologies)
	for _, s := range t.Subtopologies {
		out.Subtopologies = append(out.Subtopologies, kmsg.StreamsGroupDescribeResponseGroupTopologySubtopology{
			SubtopologyID:           s.ID,
			SourceTopics:            slices.Sorted(slices.Values(s.Sources)),
			RepartitionSinkTopics:   slices.Sorted(slices.Values(s.RepartitionSinks)),
			StateChangelogTopics:    topics(s.Changelogs),
			RepartitionSourceTopics: topics(s.RepartitionSources),
		})
	}
	return out
}

func describedStreamsMember(m group.MemberDescription, t group.MemberTasks) kmsg.StreamsGroupDescribeResponseGroupMember {
	offset := func(o group.TaskOffset) kmsg.TaskOffset {
		return kmsg.TaskOffset{SubtopologyID: o.Subtopology, Partition: o.Partition, Offset: o.Offset}
	}
	assignment := func(a group.TaskAssignment) kmsg.StreamsAssignment {
		return kmsg.StreamsAssignment{ActiveTasks: taskIDs(a.Active), StandbyTasks: taskIDs(a.Standby)}
	}
	out := kmsg.StreamsGroupDescribeResponseGroupMember{
		MemberID: string(m.Member), MemberEpoch: int32(m.Epoch), InstanceID: optional(m.Instance),
		RackID: optional(m.Rack), ClientID: m.ClientID, ClientHost: m.ClientHost,
		TopologyEpoch: t.TopologyEpoch, ProcessID: t.Process,
		ClientTags: convertEach(t.Tags, func(kv group.KeyValue) kmsg.StreamsGroupDescribeResponseGroupMemberClientTag {
			return kmsg.StreamsGroupDescribeResponseGroupMemberClientTag{Key: kv.Key, Value: kv.Value}
		}),
		TaskOffsets: convertEach(t.Offsets, offset), TaskEndOffsets: convertEach(t.EndOffsets, offset),
		Assignment: assignment(t.Assigned), TargetAssignment: assignment(t.Target),
	}
	if e := t.Endpoint; e != nil {
		out.UserEndpoint = &kmsg.StreamsGroupDescribeResponseGroupMemberUserEndpoint{Host: e.Host, Port: e.Port}
	}
	return out
}

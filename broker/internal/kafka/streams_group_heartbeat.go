package kafka

import (
	"cmp"
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/broker/internal/group"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

func init() {
	register(api{
		key: kmsg.StreamsGroupHeartbeat, name: "StreamsGroupHeartbeat", min: 0, max: 1, flexible: 0, bytesMax: 2 << 20,
		rights: rights{
			whole: all(may(access.Read, access.Group)), check: maySeeTopology,
			note: "and describe topic for each of the topology; " +
				"create topic, or create cluster, for internal topics that are missing",
		},
		start: withCall(streamsGroupHeartbeat),
	})
}

// maySeeTopology lets a member name only topics that it may see.
func maySeeTopology(q *question) *access.Permission {
	asked := q.asked.(*kmsg.StreamsGroupHeartbeatRequest).Topology
	if asked == nil {
		return nil
	}
	for _, topic := range topologyOf(asked).Topics() {
		if p := q.missing(access.Permission{Action: access.Describe, Type: access.Topic, Name: topic}); p != nil {
			return p
		}
	}
	return nil
}

var errHeartbeatUnanswered = refusal.New(refusal.CoordinatorUnavailable, "group",
	"the coordinator has not committed the heartbeat in time", "send it again")

// streamsGroupHeartbeat serves the members of streams groups. It waits on the connection's reader, which owns the
// client's rights: the topics that the coordinator misses are created with them.
func streamsGroupHeartbeat(ctx context.Context, k *call, req *kmsg.StreamsGroupHeartbeatRequest,
	resp *kmsg.StreamsGroupHeartbeatResponse) {
	a, err := k.askStreams(ctx, req)
	if resp.ErrorCode, resp.ErrorMessage = codeOf(err), messageOf(err); err != nil {
		return
	}
	resp.MemberID, resp.MemberEpoch = string(a.Member), int32(a.Epoch)
	if a.Epoch < 0 {
		return
	}
	resp.HeartbeatIntervalMillis = int32(a.Interval.Milliseconds())
	resp.TaskOffsetIntervalMillis = int32(a.Settings.TaskOffsetInterval.Milliseconds())
	resp.AcceptableRecoveryLag = a.Settings.RecoveryLag
	for _, s := range a.Status {
		if s.Code == group.MissingInternalTopics {
			s.Detail += k.createInternalTopics(ctx, a.Create)
		}
		if s.Code != group.MissingClientTags || req.Version >= 1 { // Clients of version 0 fail on that code.
			resp.Status = append(resp.Status, kmsg.StreamsGroupHeartbeatResponseStatus{
				StatusCode: int8(s.Code), StatusDetail: *errorMessage(s.Detail),
			})
		}
	}
	if a.Assigned != nil {
		resp.ActiveTasks, resp.StandbyTasks = taskIDs(a.Assigned.Active), taskIDs(a.Assigned.Standby)
		resp.WarmupTasks = taskIDs(nil)
	}
	resp.EndpointInformationEpoch, resp.PartitionsByUserEndpoint = a.EndpointEpoch, convertEach(a.Endpoints, endpointOf)
}

// askStreams waits for the coordinator's response. A client retries only after the errors of coordinators.
func (k *call) askStreams(ctx context.Context, req *kmsg.StreamsGroupHeartbeatRequest) (
	none group.StreamsHeartbeatResponse, _ error) {
	if err := checkStreamsHeartbeat(req); err != nil {
		return none, err
	}
	type answer struct {
		response group.StreamsHeartbeatResponse
		err      error
	}
	answered := make(chan answer, 1)
	k.connection.backend.StreamsHeartbeat(k.streamsHeartbeat(req), func(r group.StreamsHeartbeatResponse, err error) {
		answered <- answer{r, err}
	})
	ctx, cancel := k.connection.adminContext(ctx, 0)
	defer cancel()
	select {
	case a := <-answered:
		return a.response, a.err
	case <-ctx.Done():
		return none, errHeartbeatUnanswered
	}
}

// checkStreamsHeartbeat refuses what a group.StreamsHeartbeat cannot say. The coordinator judges the rest.
func checkStreamsHeartbeat(req *kmsg.StreamsGroupHeartbeatRequest) error {
	invalid := func(what, advice string) error {
		return refusal.New(refusal.InvalidArgument, "heartbeat", what, advice)
	}
	hasPattern := func(s kmsg.StreamsGroupHeartbeatRequestTopologySubtopology) bool { return len(s.SourceTopicRegex) > 0 }
	switch {
	case req.Group == "":
		return invalid("the heartbeat names no group", "set application.id")
	case (req.ActiveTasks == nil) != (req.StandbyTasks == nil), (req.ActiveTasks == nil) != (req.WarmupTasks == nil):
		return invalid("the heartbeat lists tasks of some roles only", "send active, standby and warm-up tasks, or none")
	case req.MemberEpoch == 0 && len(req.WarmupTasks) > 0:
		return invalid("a member that joins has warm-up tasks", "give them up first")
	case req.Topology != nil && slices.ContainsFunc(req.Topology.Subtopologies, hasPattern):
		return invalid("the streams protocol does not take source topics by a regular expression",
			"name the topics, or set group.protocol=classic")
	}
	return cmp.Or(checkNotBlank("instance id", req.InstanceID), checkNotBlank("rack", req.RackID))
}

func (k *call) streamsHeartbeat(req *kmsg.StreamsGroupHeartbeatRequest) *group.StreamsHeartbeat {
	taskOffset := func(o kmsg.TaskOffset) group.TaskOffset {
		return group.TaskOffset{Task: group.Task{Subtopology: o.SubtopologyID, Partition: o.Partition}, Offset: o.Offset}
	}
	h := &group.StreamsHeartbeat{
		Caller:   callerOf(req.Group, req.MemberEpoch, req.MemberID, req.InstanceID),
		ClientID: k.clientID(), ClientHost: k.clientHost(),
		RebalanceTimeout: milliseconds(max(req.RebalanceTimeoutMillis, 0)),
		Tags: convertEach(req.ClientTags, func(t kmsg.StreamsGroupHeartbeatRequestClientTag) group.KeyValue {
			return group.KeyValue{Key: t.Key, Value: t.Value}
		}),
		Offsets: convertEach(req.TaskOffsets, taskOffset), EndOffsets: convertEach(req.TaskEndOffsets, taskOffset),
		EndpointEpoch: req.EndpointInformationEpoch, Shutdown: req.ShutdownApplication,
	}
	h.Rack = orEmpty(req.RackID)
	h.Process = orEmpty(req.ProcessID)
	if e := req.UserEndpoint; e != nil {
		h.Endpoint = &group.Endpoint{Host: e.Host, Port: e.Port}
	}
	if req.Topology != nil {
		h.Topology = topologyOf(req.Topology)
	}
	if req.ActiveTasks != nil { // No warm-up task is ever assigned, so none has to be given up.
		h.Owned = &group.TaskAssignment{Active: tasksOf(req.ActiveTasks), Standby: tasksOf(req.StandbyTasks)}
	}
	return h
}

func tasksOf(list []kmsg.TaskIDs) group.Tasks {
	out := group.Tasks{}
	for _, ids := range list {
		for _, p := range ids.Partitions {
			out[group.Task{Subtopology: ids.SubtopologyID, Partition: p}] = 0
		}
	}
	return out
}

func topologyOf(asked *kmsg.StreamsGroupHeartbeatRequestTopology) *group.Topology {
	topic := func(t kmsg.TopicInfo) group.InternalTopic {
		return group.InternalTopic{
			Name: t.Topic, Partitions: t.NumPartitions, Replicas: t.ReplicationFactor,
			Configs: convertEach(t.Configs, func(c kmsg.TopicInfoConfig) group.KeyValue {
				return group.KeyValue{Key: c.Key, Value: c.Value}
			}),
		}
	}
	t := &group.Topology{Epoch: asked.Epoch}
	for _, s := range asked.Subtopologies {
		sub := group.Subtopology{
			ID: s.SubtopologyID, Sources: s.SourceTopics, Changelogs: convertEach(s.StateChangelogTopics, topic),
			RepartitionSinks: s.RepartitionSinkTopics, RepartitionSources: convertEach(s.RepartitionSourceTopics, topic),
		}
		for _, c := range s.CopartitionGroups {
			sub.Copartitions = append(sub.Copartitions, group.Copartition{
				Sources: c.SourceTopics, RepartitionSources: c.RepartitionSourceTopics,
			})
		}
		t.Subtopologies = append(t.Subtopologies, sub)
	}
	t.Normalize()
	return t
}

func endpointOf(e group.EndpointPartitions) kmsg.StreamsGroupHeartbeatResponsePartitionsByUserEndpoint {
	type (
		active  = kmsg.StreamsGroupHeartbeatResponsePartitionsByUserEndpointActivePartition
		standby = kmsg.StreamsGroupHeartbeatResponsePartitionsByUserEndpointStandbyPartition
	)
	byTopic := func(sorted []group.TopicPartition) (out []active) {
		for _, at := range sorted {
			if len(out) == 0 || out[len(out)-1].Topic != at.Topic {
				out = append(out, active{Topic: at.Topic})
			}
			last := &out[len(out)-1]
			last.Partitions = append(last.Partitions, at.Partition)
		}
		return out
	}
	return kmsg.StreamsGroupHeartbeatResponsePartitionsByUserEndpoint{
		UserEndpoint:      kmsg.Endpoint{Host: e.Host, Port: e.Port},
		ActivePartitions:  byTopic(e.Active),
		StandbyPartitions: convertEach(byTopic(e.Standby), func(a active) standby { return standby(a) }),
	}
}

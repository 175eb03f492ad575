package realnode

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/broker/internal/model"
)

const (
	// GroupSession is after how long without a heartbeat a member counts as dead. It is longer than any request of a
	// member, so that an answer that comes late never tells of partitions that others have by then.
	GroupSession = 6 * time.Second
	// GroupHeartbeat is the heartbeat interval that goes with GroupSession.
	GroupHeartbeat = 2 * time.Second

	classicRebalance = 10 * time.Second
	// groupResource is the type of a group's settings.
	groupResource kmsg.ConfigResourceType = 32
)

// GroupClient sends the requests of one member of a group that reads one topic. It speaks the protocols by hand, so
// that its caller can judge each response.
type GroupClient struct {
	// Client must not retry, since a request that is sent again by itself could come after a later one.
	Client        *kgo.Client
	Group, Member string
	// Epoch is the generation in the classic protocol, and else the member epoch.
	Epoch   int32
	Topic   string
	TopicID model.TopicID

	heartbeats *coordinatorClient
}

// coordinator is where the heartbeats of the consumer and share protocols go.
func (g *GroupClient) coordinator() kmsg.Requestor {
	if g.heartbeats == nil {
		g.heartbeats = &coordinatorClient{client: g.Client, group: g.Group}
	}
	return g.heartbeats
}

// send sends one request that the broker may hold for a time, and waits a little longer than that for its response.
func send[R any](ctx context.Context, to kmsg.Requestor, request kmsg.Request, held time.Duration) (R, error) {
	ctx, cancel := context.WithTimeout(ctx, held+requestTimeout)
	defer cancel()
	response, err := to.Request(ctx, request)
	if err != nil {
		var none R
		return none, err
	}
	return response.(R), nil
}

// Configure changes settings of the group.
func (g *GroupClient) Configure(ctx context.Context, settings map[string]string) error {
	one := kmsg.NewIncrementalAlterConfigsRequestResource()
	one.ResourceType, one.ResourceName = groupResource, g.Group
	for _, key := range slices.Sorted(maps.Keys(settings)) {
		value := settings[key]
		one.Configs = append(one.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: key, Value: &value})
	}
	request := kmsg.NewPtrIncrementalAlterConfigsRequest()
	request.Resources = []kmsg.IncrementalAlterConfigsRequestResource{one}
	response, err := send[*kmsg.IncrementalAlterConfigsResponse](ctx, g.Client, request, requestTimeout)
	if err != nil {
		return err
	}
	if len(response.Resources) != 1 {
		return fmt.Errorf("got a response for %d resources, expected one", len(response.Resources))
	}
	return kerr.ErrorForCode(response.Resources[0].ErrorCode)
}

// Join takes part in a generation of the classic protocol. One of its members owns the whole topic.
func (g *GroupClient) Join(ctx context.Context) (isOwner bool, _ error) {
	join := kmsg.NewPtrJoinGroupRequest()
	join.Group, join.MemberID, join.ProtocolType = g.Group, g.Member, "consumer"
	join.SessionTimeoutMillis = int32(GroupSession.Milliseconds())
	join.RebalanceTimeoutMillis = int32(classicRebalance.Milliseconds())
	join.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: "turns"}}
	joined, err := send[*kmsg.JoinGroupResponse](ctx, g.Client, join, classicRebalance)
	if err != nil {
		return false, err
	}
	err = kerr.ErrorForCode(joined.ErrorCode)
	if errors.Is(err, kerr.MemberIDRequired) {
		g.Member = joined.MemberID
		return g.Join(ctx)
	}
	if err != nil {
		return false, err
	}
	g.Member, g.Epoch = joined.MemberID, joined.Generation
	sync := kmsg.NewPtrSyncGroupRequest()
	sync.Group, sync.MemberID, sync.Generation = g.Group, g.Member, g.Epoch
	sync.ProtocolType, sync.Protocol = kmsg.StringPtr("consumer"), kmsg.StringPtr("turns")
	if joined.LeaderID == g.Member {
		owner := joined.Members[int(g.Epoch)%len(joined.Members)].MemberID
		sync.GroupAssignment = []kmsg.SyncGroupRequestGroupAssignment{{
			MemberID: owner, MemberAssignment: []byte("owns"),
		}}
	}
	synced, err := send[*kmsg.SyncGroupResponse](ctx, g.Client, sync, classicRebalance)
	if err != nil {
		return false, err
	}
	return string(synced.MemberAssignment) == "owns", kerr.ErrorForCode(synced.ErrorCode)
}

// Heartbeat is that of the classic protocol.
func (g *GroupClient) Heartbeat(ctx context.Context) error {
	request := kmsg.NewPtrHeartbeatRequest()
	request.Group, request.MemberID, request.Generation = g.Group, g.Member, g.Epoch
	response, err := send[*kmsg.HeartbeatResponse](ctx, g.Client, request, 0)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(response.ErrorCode)
}

// Leave leaves a group of the classic protocol. The member forgets its id once the coordinator has answered.
func (g *GroupClient) Leave(ctx context.Context) {
	request := kmsg.NewPtrLeaveGroupRequest()
	request.Group, request.Members = g.Group, []kmsg.LeaveGroupRequestMember{{MemberID: g.Member}}
	if _, err := send[*kmsg.LeaveGroupResponse](ctx, g.Client, request, 0); err == nil {
		g.Member = ""
	}
}

// ConsumerReport is what a heartbeat of the consumer protocol (KIP-848) tells the coordinator.
type ConsumerReport struct {
	Owned []int32
	// IsFull has the heartbeat say everything, as the first one must, and one after a lost response.
	IsFull bool
	// HasChanged says that Owned is not what the last heartbeat had.
	HasChanged bool
}

// ConsumerAssignment is what the response to such a heartbeat tells the member.
type ConsumerAssignment struct {
	// Partitions are those that the member is to own from now on.
	Partitions    []int32
	NextHeartbeat time.Time
}

// ConsumerHeartbeat joins a group of the consumer protocol, or stays in it.
func (g *GroupClient) ConsumerHeartbeat(ctx context.Context, report ConsumerReport) (ConsumerAssignment, error) {
	request := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	request.Group, request.MemberID, request.MemberEpoch = g.Group, g.Member, g.Epoch
	if report.IsFull {
		request.RebalanceTimeoutMillis = int32(GroupSession.Milliseconds())
		request.SubscribedTopicNames = []string{g.Topic}
	}
	if report.IsFull || report.HasChanged {
		request.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{} // Null would mean that nothing has changed.
		if len(report.Owned) > 0 {
			request.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{{TopicID: g.TopicID, Partitions: report.Owned}}
		}
	}
	response, err := send[*kmsg.ConsumerGroupHeartbeatResponse](ctx, g.coordinator(), request, 0)
	if err == nil {
		err = kerr.ErrorForCode(response.ErrorCode)
	}
	if err != nil {
		return ConsumerAssignment{}, err
	}
	g.Epoch = response.MemberEpoch
	interval := time.Duration(response.HeartbeatIntervalMillis) * time.Millisecond
	told := ConsumerAssignment{Partitions: report.Owned, NextHeartbeat: time.Now().Add(interval)}
	if response.Assignment != nil {
		told.Partitions = nil
		for _, t := range response.Assignment.Topics {
			told.Partitions = append(told.Partitions, t.Partitions...)
		}
	}
	return told, nil
}

// ConsumerLeave leaves a group of the consumer protocol. If that fails, the member's session runs out.
func (g *GroupClient) ConsumerLeave(ctx context.Context) {
	request := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	request.Group, request.MemberID, request.MemberEpoch = g.Group, g.Member, -1
	_, _ = send[*kmsg.ConsumerGroupHeartbeatResponse](ctx, g.Client, request, 0)
}

// Committed reads the group's offset in a partition, or 0 if it has none. Only members of the consumer protocol name
// themselves in that request.
func (g *GroupClient) Committed(ctx context.Context, index int32, namesMember bool) (int64, error) {
	who := kmsg.OffsetFetchRequestGroup{Group: g.Group, MemberEpoch: -1}
	if namesMember {
		who.MemberID, who.MemberEpoch = &g.Member, g.Epoch
	}
	who.Topics = []kmsg.OffsetFetchRequestGroupTopic{{Topic: g.Topic, TopicID: g.TopicID, Partitions: []int32{index}}}
	request := kmsg.NewPtrOffsetFetchRequest()
	request.Groups = []kmsg.OffsetFetchRequestGroup{who}
	response, err := send[*kmsg.OffsetFetchResponse](ctx, g.Client, request, 0)
	if err != nil {
		return 0, err
	}
	if len(response.Groups) != 1 || response.Groups[0].ErrorCode != 0 {
		return 0, fmt.Errorf("answer %+v", response.Groups)
	}
	p := response.Groups[0].Topics[0].Partitions[0]
	return max(0, p.Offset), kerr.ErrorForCode(p.ErrorCode)
}

// Commit commits an offset in a partition.
func (g *GroupClient) Commit(ctx context.Context, index int32, offset int64) error {
	request := kmsg.NewPtrOffsetCommitRequest()
	request.Group, request.MemberID, request.Generation = g.Group, g.Member, g.Epoch
	request.Topics = []kmsg.OffsetCommitRequestTopic{{
		Topic: g.Topic, TopicID: g.TopicID,
		Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Partition: index, Offset: offset, LeaderEpoch: -1}},
	}}
	response, err := send[*kmsg.OffsetCommitResponse](ctx, g.Client, request, 0)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(response.Topics[0].Partitions[0].ErrorCode)
}

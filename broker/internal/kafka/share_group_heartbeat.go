package kafka

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/broker/internal/group"
)

func init() {
	register(api{
		key: kmsg.ShareGroupHeartbeat, name: "ShareGroupHeartbeat", min: 1, max: 1, flexible: 0, bytesMax: 1 << 20,
		rights: rights{whole: all(may(access.Read, access.Group)), check: maySubscribe, note: "and describe topic for each that is subscribed"},
		start:  later(shareGroupHeartbeat),
	})
}

// shareGroupHeartbeat serves members of share groups (KIP-932).
func shareGroupHeartbeat(_ context.Context, k *call, req *kmsg.ShareGroupHeartbeatRequest,
	resp *kmsg.ShareGroupHeartbeatResponse, answered func()) {
	if err := checkNotBlank("rack", req.RackID); err != nil {
		resp.ErrorCode, resp.ErrorMessage = codeOf(err), messageOf(err)
		answered()
		return
	}
	b := &group.Beat{
		Caller: callerOf(req.GroupID, req.MemberEpoch, req.MemberID, nil), Kind: group.Share,
		ClientID: k.clientID(), ClientHost: k.clientHost(), Topics: req.SubscribedTopicNames,
	}
	b.Rack = orEmpty(req.RackID)
	k.connection.backend.Beat(b, func(a group.Beaten, err error) {
		resp.ErrorCode, resp.ErrorMessage = codeOf(err), messageOf(err)
		if err == nil {
			resp.MemberID, resp.MemberEpoch = optional(a.Member), int32(a.Epoch)
			resp.HeartbeatIntervalMillis = int32(a.Interval.Milliseconds())
		}
		if a.IsAssigned {
			resp.Assignment = &kmsg.ShareGroupHeartbeatResponseAssignment{}
			for _, t := range assignedTopics(a.Assigned) {
				one := kmsg.ShareGroupHeartbeatResponseAssignmentTopicPartition(t)
				resp.Assignment.TopicPartitions = append(resp.Assignment.TopicPartitions, one)
			}
		}
		answered()
	})
}

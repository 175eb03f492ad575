package kafka

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/broker/internal/group"
)

func init() {
	register(api{
		key: kmsg.ShareGroupDescribe, name: "ShareGroupDescribe", min: 1, max: 1, flexible: 0, bytesMax: 1 << 20,
		rights: rights{each: all(may(access.Describe, access.Group))},
		start:  small(shareGroupDescribe),
	})
}

// shareGroupDescribe shows share groups with their members.
func shareGroupDescribe(_ context.Context, l *listener, req *kmsg.ShareGroupDescribeRequest,
	resp *kmsg.ShareGroupDescribeResponse) {
	for _, id := range req.GroupIDs {
		d, err := l.describeOfKind(id, group.Share)
		out := kmsg.NewShareGroupDescribeResponseGroup()
		out.GroupID, out.ErrorCode, out.ErrorMessage = id, codeOf(err), messageOf(err)
		if err == nil {
			out.GroupState, out.GroupEpoch, out.AssignmentEpoch = string(d.Phase), int32(d.Generation), int32(d.Assigned)
			out.Assignor = d.Protocol
			for _, m := range d.Members {
				one := kmsg.NewShareGroupDescribeResponseGroupMember()
				one.MemberID, one.RackID, one.MemberEpoch = string(m.Member), optional(m.Rack), int32(m.Epoch)
				one.ClientID, one.ClientHost, one.SubscribedTopicNames = m.ClientID, m.ClientHost, m.Topics
				for _, t := range assignmentOf(m.Owned).TopicPartitions {
					one.Assignment.TopicPartitions = append(
						one.Assignment.TopicPartitions,
						kmsg.ShareGroupDescribeResponseGroupMemberAssignmentTopicPartition{
							TopicID: t.TopicID, Topic: t.Topic, Partitions: t.Partitions,
						},
					)
				}
				out.Members = append(out.Members, one)
			}
		}
		resp.Groups = append(resp.Groups, out)
	}
}

package kafka

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/broker/internal/group"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

func init() {
	register(api{
		key: kmsg.DescribeGroups, name: "DescribeGroups", min: 0, max: 6, flexible: 5, bytesMax: 1 << 20,
		rights: rights{each: all(may(access.Describe, access.Group))},
		start:  small(describeGroups),
	})
}

// describeMissing is the version from which a group that does not exist is an error
// (KIP-1043); before, it is only dead.
const describeMissing = 6

func describeGroups(_ context.Context, l *listener, req *kmsg.DescribeGroupsRequest,
	resp *kmsg.DescribeGroupsResponse) {
	for _, id := range req.Groups {
		d, err := l.backend.DescribeGroup(group.ID(id))
		if d = d.AsClassic(); err == nil && d.Phase == group.Dead {
			err = errNotOfKind(id, group.Classic)
		}
		if req.Version < describeMissing && refusal.Is(err, refusal.GroupNotFound) {
			err = nil
		}
		out := kmsg.NewDescribeGroupsResponseGroup()
		out.Group, out.ErrorCode, out.ErrorMessage = id, codeOf(err), messageOf(err)
		out.State, out.ProtocolType, out.Protocol = string(d.Phase), d.ProtocolType, d.Protocol
		for _, m := range d.Members {
			out.Members = append(out.Members, kmsg.DescribeGroupsResponseGroupMember{
				MemberID: string(
					m.Member,
				), InstanceID: optional(m.Instance), ClientID: m.ClientID, ClientHost: m.ClientHost,
				ProtocolMetadata: m.Metadata, MemberAssignment: m.Assignment,
			})
		}
		resp.Groups = append(resp.Groups, out)
	}
}

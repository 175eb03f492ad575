package mcp

import (
	"context"

	"google.golang.org/protobuf/proto"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/ops"
)

func scalingTools() []tool {
	return []tool{
		{
			op: ops.CreateJoinToken.Entry, title: "Make a join token", toolset: toolsetScaling,
			doc: "Make a token with which brokers join by themselves: ister broker --auto-join --seed-nodes ADDRESSES --join-token-file FILE. They are admitted, activated and given their share.",
		},
		{
			op: ops.Decommission.Entry, title: "Decommission a broker", toolset: toolsetScaling, isDefault: true,
			doc:  "Drain a broker, remove it and retire its id for ever, also a dead one. Returns at once.",
			next: then("cluster_departures", "see how far it is"),
		},
		{
			op: ops.CancelDecommission.Entry, title: "Take a decommission back", toolset: toolsetScaling,
			doc: "Take a broker back that is being decommissioned. It is refused once the broker is empty and leaves the quorum.",
			finish: func(ctx context.Context, s *Server, in input, report *ops.Report) error {
				if report.HasEnded {
					report.Summary = s.describeAdded(ctx, in.id("node_id"))
				}
				return nil
			},
		},
		{
			op: ops.Departures.Entry, title: "Brokers on their way out", toolset: toolsetScaling, list: "departures", isDefault: true,
			doc: "List brokers being decommissioned, with what they hold and what blocks them.",
			next: func(_ input, r proto.Message) []step {
				if len(ops.Blockers(r.(*adminv1.GetDecommissionResponse).GetDepartures())) > 0 {
					return nil
				}
				return []step{awaitRest()}
			},
		},
		{
			op: ops.UpgradeStatus.Entry, title: "Format levels", toolset: toolsetScaling, list: "members",
			doc: "Tell at which format level the cluster writes and which levels each broker reads. After an upgrade of all brokers a person raises it with: ister admin cluster upgrade finalize.",
		},
	}
}

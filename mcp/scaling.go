package mcp

import (
	"context"
	"fmt"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/internal/leaf/plural"
)

func scalingTools() []tool {
	return []tool{
		{
			name: "cluster_join_token", title: "Make a join token", toolset: toolsetScaling, risk: Additive,
			doc: "Make a token with which brokers join by themselves: ister broker --auto-join --seed-nodes ADDRESSES --join-token-file FILE. They are admitted, activated and given their share.",
			arguments: []argument{
				{name: "uses", kind: kindInteger, doc: "how many brokers may join with it", min: 1, max: 1000, fallback: int64(1)},
				{name: "valid_s", kind: kindInteger, doc: "seconds that it is good", min: 1, max: 30 * 24 * 3600, fallback: int64(3600)},
			},
			result: messageSchema(&adminv1.CreateJoinTokenResponse{}), run: createJoinToken,
		},
		{
			name: "cluster_decommission", title: "Decommission a broker", toolset: toolsetScaling, risk: Destructive, repeatable: true,
			isDefault: true,
			doc:       "Drain a broker, remove it and retire its id for ever, also a dead one. Returns at once.",
			arguments: []argument{nodeArgument("node_id", "the broker"), reasonArgument},
			result:    messageSchema(&adminv1.DecommissionResponse{}), run: decommission, plan: planDecommission,
		},
		{
			name: "cluster_decommission_cancel", title: "Take a decommission back", toolset: toolsetScaling, risk: Additive, repeatable: true,
			doc:       "Take a broker back that is being decommissioned. It is refused once the broker is empty and leaves the quorum.",
			arguments: []argument{nodeArgument("node_id", "the broker")},
			result:    messageSchema(&adminv1.DecommissionResponse{}), run: cancelDecommission,
		},
		{
			name: "cluster_departures", title: "Brokers on their way out", toolset: toolsetScaling, risk: ReadOnly, list: "departures",
			isDefault: true,
			doc:       "List brokers being decommissioned, with what they hold and what blocks them.",
			result:    messageSchema(&adminv1.GetDecommissionResponse{}), run: departures,
		},
		{
			name: "cluster_upgrade_status", title: "Format levels", toolset: toolsetScaling, risk: ReadOnly, list: "members",
			doc:    "Tell at which format level the cluster writes and which levels each broker reads. After an upgrade of all brokers a person raises it with: ister admin cluster upgrade finalize.",
			result: messageSchema(&adminv1.GetUpgradeResponse{}), run: upgradeStatus,
		},
	}
}

func createJoinToken(ctx context.Context, s *Server, in input) (*answer, error) {
	r, err := s.admin.Cluster.CreateJoinToken(ctx, &adminv1.CreateJoinTokenRequest{Uses: int32(in.number("uses")), ValidSeconds: in.number("valid_s")})
	if err != nil {
		return nil, err
	}
	return message(r, fmt.Sprintf("Join token %s is good for %s; its text is told only now", r.GetInfo().GetId(), plural.Count(int(r.GetInfo().GetUsesLeft()), "broker")))
}

func planDecommission(ctx context.Context, s *Server, in input) (*effect, error) {
	id := in.id("node_id")
	status, err := s.admin.Cluster.GetStatus(ctx, &adminv1.GetStatusRequest{})
	if err != nil {
		return nil, err
	}
	r, err := s.admin.Cluster.Decommission(ctx, &adminv1.DecommissionRequest{NodeIds: []int32{id}, DryRun: true})
	if err != nil {
		return nil, err
	}
	note := map[string]any{}
	e := &effect{
		what: map[string]any{"decommissions": id}, revision: status.GetPlacementRevision(), note: note,
		loads: loadsOfForecast(r.GetForecast()),
		summary: fmt.Sprintf("node %d is drained, leaves the cluster, and its id is retired for ever", id) +
			warningsOf(r.GetWarnings()),
		blocked: blockedBy(fmt.Sprintf("node %d cannot be decommissioned", id), r.GetObstacles(), in),
	}
	for _, d := range r.GetDepartures() {
		note["replicas"], note["leaders"] = d.GetReplicas(), d.GetLeaders()
	}
	if unload := s.unloadBeforeLeaving(ctx, id); unload != nil {
		e.summary += "; " + planOf(unload, "for that", map[string]any{}).summary
		note["bytes_moved"] = fmt.Sprint(unload.GetBytesMoved())
	} else {
		e.summary += "; how many bytes move for that is not known"
	}
	return e, nil
}

func decommission(ctx context.Context, s *Server, in input) (*answer, error) {
	r, err := s.admin.Cluster.Decommission(ctx, &adminv1.DecommissionRequest{NodeIds: []int32{in.id("node_id")}, Reason: in.text("reason"), PlacementRevision: in.revision})
	if err != nil {
		return nil, err
	}
	summary := fmt.Sprintf("Node %d is being decommissioned", in.id("node_id")) + warningsOf(r.GetWarnings())
	return message(r, summary, step{"cluster_departures", map[string]any{}, "see how far it is"})
}

func cancelDecommission(ctx context.Context, s *Server, in input) (*answer, error) {
	r, err := s.admin.Cluster.Decommission(ctx, &adminv1.DecommissionRequest{NodeIds: []int32{in.id("node_id")}, Cancel: true})
	if err != nil {
		return nil, err
	}
	return message(r, fmt.Sprintf("Node %d stays; it is activated and gets its share again", in.id("node_id")))
}

func departures(ctx context.Context, s *Server, _ input) (*answer, error) {
	r, err := s.admin.Cluster.GetDecommission(ctx, &adminv1.GetDecommissionRequest{})
	if err != nil {
		return nil, err
	}
	var blocking []*adminv1.Finding
	for _, d := range r.GetDepartures() {
		blocking = append(blocking, d.GetBlockers()...)
	}
	summary := plural.Count(len(r.GetDepartures()), "broker") + " on the way out" + obstaclesOf(blocking)
	if len(blocking) > 0 {
		return message(r, summary)
	}
	return message(r, summary, awaitRest())
}

func upgradeStatus(ctx context.Context, s *Server, _ input) (*answer, error) {
	r, err := s.admin.Cluster.GetUpgrade(ctx, &adminv1.GetUpgradeRequest{})
	if err != nil {
		return nil, err
	}
	return message(r, fmt.Sprintf("The cluster writes format level %d; every broker reads level %d, the newest is %d", r.GetLevel(), r.GetCommonLevel(), r.GetNewestLevel()))
}

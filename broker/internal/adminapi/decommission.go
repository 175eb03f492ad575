package adminapi

import (
	"context"
	"fmt"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/broker/internal/membership"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// departuresMax bounds the nodes that one request names.
const departuresMax = 100

// named reads the ids of a request, each once.
func (s clusterService) named(wanted []int32) ([]model.NodeID, error) {
	if len(wanted) > departuresMax {
		return nil, invalid("node_ids", fmt.Sprintf("%d nodes", len(wanted)), fmt.Sprintf("at most %d at a time", departuresMax))
	}
	var out []model.NodeID
	for _, one := range wanted {
		id, err := nodeID("node_ids", one)
		if err != nil {
			return nil, err
		}
		if !model.HasNode(out, id) {
			out = append(out, id)
		}
	}
	return out, nil
}

// Decommission has nodes drained and removed, or taken back.
func (s clusterService) Decommission(ctx context.Context, request *adminv1.DecommissionRequest) (*adminv1.DecommissionResponse, error) {
	nodes, err := s.named(request.GetNodeIds())
	if err != nil {
		return nil, err
	}
	var plan struct{ Warnings refusal.Findings }
	var obstacles []refusal.Finding
	if !resumed(ctx, &plan) {
		if !request.GetCancel() {
			plan.Warnings = membership.QuorumWarnings(s.backend.Standing(), membership.ChangeDecommission, nodes...)
			plan.Warnings = append(plan.Warnings, s.capacityWarnings(nodes...)...)
		}
		obstacles, err = s.backend.Decommission(withPlan(ctx, plan), membership.DecommissionRequest{
			Nodes: nodes, Cancel: request.GetCancel(), DryRun: request.GetDryRun(), Reason: request.GetReason(),
			PlacementRevision: model.Revision(request.GetPlacementRevision()),
		})
		if err != nil {
			return nil, err
		}
	}
	out := &adminv1.DecommissionResponse{
		Departures: s.departures(ctx, nodes), Obstacles: findings(obstacles), DryRun: request.GetDryRun(),
		Warnings: findings(plan.Warnings),
	}
	if request.GetDryRun() && !request.GetCancel() && len(obstacles) == 0 {
		out.Forecast = forecast(s.loaded(s.backend.World()), nil, nodes...)
	}
	return out, nil
}

// GetDecommission tells how far nodes are on their way out.
func (s clusterService) GetDecommission(ctx context.Context, request *adminv1.GetDecommissionRequest) (*adminv1.GetDecommissionResponse, error) {
	nodes, err := s.named(request.GetNodeIds())
	if err != nil {
		return nil, err
	}
	im := s.backend.Image()
	if len(nodes) == 0 {
		nodes = im.Decommissioning()
	}
	for _, id := range nodes {
		if im.Tombstones[id] == nil {
			if _, err := registered(im, id); err != nil {
				return nil, err
			}
		}
	}
	return &adminv1.GetDecommissionResponse{Departures: s.departures(ctx, nodes)}, nil
}

func (s clusterService) departures(ctx context.Context, nodes []model.NodeID) []*adminv1.Departure {
	var stores map[model.NodeID]*membership.StoreCheck
	if store, isKnown := s.backend.(RemoteStore); isKnown {
		im := s.backend.Image() // Only a node that is not being unloaded can be waiting for the store.
		waiting := xslices.Filter(nodes, func(id model.NodeID) bool { return im.LiveUnload(id) == nil })
		stores = store.CheckStores(ctx, waiting...)
	}
	e := s.backend.Standing()
	e.Stores = stores
	var out []*adminv1.Departure
	for _, id := range nodes {
		d := membership.DepartureOf(e, id)
		out = append(out, &adminv1.Departure{
			NodeId: int32(id), State: nodeStates[d.State], Leaving: d.Leaving, Removed: d.Removed, Emptied: d.Emptied,
			Leaders: int32(d.Leaders), Replicas: int32(d.Replicas),
			Moves: int32(d.Moves), OperationId: uint64(d.Operation), Blockers: findings(d.Blockers),
			Copy: s.copySize(id),
		})
	}
	return out
}

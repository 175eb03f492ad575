package adminapi

import (
	"context"
	"fmt"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/operation"
	"github.com/ister-mq/ister/broker/internal/placement"
	"github.com/ister-mq/ister/broker/internal/refusal"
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
	obstacles, err := s.backend.Decommission(ctx, DecommissionRequest{
		Nodes: nodes, Cancel: request.GetCancel(), DryRun: request.GetDryRun(), Reason: request.GetReason(),
		PlacementRevision: model.Revision(request.GetPlacementRevision()),
	})
	if err != nil {
		return nil, err
	}
	return &adminv1.DecommissionResponse{Departures: s.departures(ctx, nodes), Obstacles: findings(obstacles), DryRun: request.GetDryRun()}, nil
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
	im, quorum := s.backend.Image(), quorumView(s.backend.Status(ctx))
	var out []*adminv1.Departure
	for _, id := range nodes {
		out = append(out, departure(im, quorum, id))
	}
	return out
}

func departure(im *metadata.Image, quorum operation.QuorumView, id model.NodeID) *adminv1.Departure {
	out := &adminv1.Departure{NodeId: int32(id)}
	n := im.Nodes[id]
	if n == nil {
		out.Removed = im.Tombstones[id] != nil
		out.Emptied = out.Removed && im.Tombstones[id].Emptied
		return out
	}
	c := operation.CertificateOf(im, id)
	out.State, out.Leaving = nodeStates[n.State], n.Goal == metadata.GoalLeave || n.State == metadata.NodeLeaving
	out.Leaders, out.Replicas, out.Moves = int32(c.Leaders), int32(c.Replicas), int32(c.Moves)
	var unload *metadata.Operation
	for _, o := range im.LiveOperations() {
		if o.Kind == metadata.OpUnload && o.Node == id {
			unload = o
		}
	}
	switch {
	case !out.Leaving:
	case unload != nil:
		out.OperationId = uint64(unload.ID)
		if unload.State == metadata.OpBlocked {
			out.Blockers = findings([]placement.Finding{{
				Code: refusal.Reason(unload.Reason), Severity: placement.SeverityError, Object: unload.ID.String(), Message: unload.Message,
				Remedy: "it goes on by itself as soon as that has changed",
			}})
		}
	case c.Empty:
		_, blockers := operation.SafeToRemove(im, id, quorum)
		out.Blockers = findings(blockers)
	case n.Fenced && c.LastCopy > 0:
		// No unload is under way that could say so.
		out.Blockers = findings([]placement.Finding{{
			Code: refusal.NotEnoughReplicas, Severity: placement.SeverityError, Object: fmt.Sprintf("node %d", id),
			Message: fmt.Sprintf("node %d holds the only in-sync copy of a partition and does not answer", id),
			Remedy:  "start it again; if it is lost for ever, `cluster health` names the topics and what helps",
		}})
	case n.State == metadata.NodeDrained:
		out.Blockers = findings([]placement.Finding{{
			Code: refusal.NoPlacement, Severity: placement.SeverityError, Object: fmt.Sprintf("node %d", id),
			Message: fmt.Sprintf("node %d holds %d replicas that no other broker can take: they would be on fewer racks, or a disk is full", id, c.Replicas),
			Remedy:  "add a broker, in a rack of its own where there are racks, or free disk space on the others",
		}})
	}
	return out
}

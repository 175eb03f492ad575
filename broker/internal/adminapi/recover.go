package adminapi

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"net/http"
	"slices"
	"sync/atomic"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/adminv1/adminv1connect"
	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

// ClusterRecovery is how a cluster can go on that lost the majority of its voters for ever.
type ClusterRecovery struct {
	// Node has the newest metadata of all that answer. Only there the rest is known.
	Node model.NodeID
	// Image is the metadata of the node that was asked.
	Image     *metadata.Image
	Survivors []model.NodeID
	Lost      []model.NodeID
	// Damaged partitions have no copy left that is known to be complete.
	Damaged []Recovery
}

// confirmation is a short text that stands for what is lost. Another loss has another one.
func (r ClusterRecovery) confirmation() string {
	h := sha256.New()
	fmt.Fprint(h, r.Image.Cluster, r.Image.Lineage, r.Node, r.Lost)
	for _, d := range r.Damaged {
		fmt.Fprint(h, d.Partition, d.Leader)
	}
	return "lose-" + hex.EncodeToString(h.Sum(nil)[:4])
}

// empty reports that no survivor has a copy of a partition.
func (r ClusterRecovery) empty(id model.Partition) bool {
	return !slices.ContainsFunc(r.Image.Partition(id).Replicas, func(node model.NodeID) bool { return !model.HasNode(r.Lost, node) })
}

// recovery serves RecoverCluster. Callers are judged by the metadata that the node holds: one that was started
// without a quorum has applied none of it, and would take everybody for an administrator.
func (s *service) recovery() http.Handler {
	judge := &service{backend: &holder{Backend: s.backend}, logger: s.logger, now: s.now, wait: s.wait, remote: s.remote, passwords: s.passwords, audited: s.audited}
	judge.tokens = s.tokens
	_, handler := adminv1connect.NewClusterServiceHandler(clusterService{judge}, judge.options()...)
	return handler
}

// holder is a backend whose image is never older than what its disk holds.
type holder struct {
	Backend
	held atomic.Pointer[metadata.Image]
}

// Image implements Backend.
func (h *holder) Image() *metadata.Image {
	if im := h.Backend.Image(); im.Cluster != "" {
		return im
	}
	if h.held.Load() == nil {
		if im := h.HeldImage(); im.Cluster != "" {
			h.held.Store(im)
		}
	}
	if im := h.held.Load(); im != nil {
		return im
	}
	return h.Backend.Image()
}

// Access implements Backend. The rules that the disk holds count as soon as they say that authorization is on.
func (h *holder) Access() *access.State {
	if held := h.Image().Access; held.Enabled && h.Backend.Image().Cluster == "" {
		return held
	}
	return h.Backend.Access()
}

// RecoverCluster has the node with the newest metadata begin a new quorum. It is served without a controller.
func (s clusterService) RecoverCluster(ctx context.Context, request *adminv1.RecoverClusterRequest) (*adminv1.RecoverClusterResponse, error) {
	plan, err := s.backend.PlanRecovery(ctx)
	if err != nil {
		return nil, err
	}
	self, _ := s.backend.Self()
	im := plan.Image
	if newest := im.Nodes[plan.Node]; plan.Node != self {
		if forwarded(ctx) || newest == nil {
			return nil, refusal.New(refusal.NodeNotReady, plan.Node.String(), fmt.Sprintf("node %v has newer metadata by now", plan.Node), "repeat the request")
		}
		return s.remote.RecoverCluster(context.WithValue(ctx, statusAddressKey{}, newest.Endpoints.Admin), request)
	}
	out := &adminv1.RecoverClusterResponse{NodeId: int32(plan.Node), Survivors: ids(plan.Survivors)}
	out.DryRun, out.Confirmation = request.GetDryRun(), plan.confirmation()
	out.Revision, out.Partitions = uint64(im.Revision), int32(im.PartitionCount())
	for _, id := range plan.Lost {
		out.Lost = append(out.Lost, &adminv1.LostBroker{NodeId: int32(id), RaftAddress: im.Nodes[id].Endpoints.Raft})
	}
	for _, d := range plan.Damaged {
		out.Damaged = append(out.Damaged, &adminv1.DamagedPartition{
			Topic: im.Topics.Get(d.Partition.Topic).Name.String(), Partition: d.Partition.Index, Leader: int32(d.Leader), LogEndOffset: int64(d.End),
			Empty: plan.empty(d.Partition), StoredEndOffset: storedEnd(im, d.Partition),
		})
	}
	switch {
	case request.GetDryRun():
		return out, nil
	case request.GetConfirmation() == "":
		return nil, refusal.New(refusal.UncleanRefused, "confirmation", "changes of the metadata may be lost, and records of partitions without a complete copy",
			"see on a dry run what is lost; it gives the confirmation")
	case request.GetConfirmation() != out.GetConfirmation():
		return nil, refusal.New(refusal.StaleRevision, "confirmation", "other brokers or partitions are lost than those that were confirmed", "look at a dry run again")
	case len(plan.Damaged) > 0 && !request.GetAcceptDataLoss():
		return nil, refusal.New(refusal.UncleanRefused, "accept_data_loss",
			"some partitions have no complete copy left, and would lose acknowledged records",
			"see on a dry run which; to give their records up, add --accept-data-loss")
	}
	return out, s.backend.RecoverCluster(ctx, plan)
}

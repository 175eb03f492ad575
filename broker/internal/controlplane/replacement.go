package controlplane

import (
	"context"
	"fmt"

	"github.com/ister-mq/ister/broker/internal/membership"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
)

// ReplaceNode adds the node at an admin address, brings it into service, and has old decommissioned once it is active.
// Repeating it is fine. Only this node's term takes the request: elsewhere it is refused with NOT_CONTROLLER, and the
// admin API sends its request on.
func (p *Plane) ReplaceNode(
	ctx context.Context, old model.NodeID, adminAddress string, dryRun bool,
) (membership.NodeInfo, error) {
	ctx, cancel := withTimeout(ctx, askTimeout)
	defer cancel()
	term := p.term.Load()
	if term == nil {
		return membership.NodeInfo{}, p.notController()
	}
	info, err := term.readInfo(ctx, adminAddress)
	if err != nil {
		return info, err
	}
	question := membership.Question{Change: membership.ChangeReplace, Nodes: []model.NodeID{old}, Candidate: info}
	if err := term.probeStoring(ctx, question); err != nil {
		return info, err
	}
	if err := term.allow(p.Image(), question); err != nil {
		return info, err
	}
	if dryRun {
		return info, term.tryCandidate(ctx, info)
	}
	if info, err = term.admitCandidate(ctx, info, nil); err != nil {
		return info, err
	}
	return info, term.replace(ctx, old, info.Node)
}

// replace brings a member into service in the place of old.
func (term *controllerTerm) replace(ctx context.Context, old, id model.NodeID) error {
	m, err := term.members()
	if err != nil {
		return err
	}
	// The replacement is recorded first. Otherwise healing could take the new node for one more broker, and give it
	// replicas beside those of the old one, which then would have nowhere to go.
	if err := term.submit(ctx, &metadata.ReplaceNode{Old: old, New: id}).err; err != nil {
		return err
	}
	return term.submit(ctx, &metadata.Serve{Nodes: []model.NodeID{id}, Voters: votersNow(m)}).err
}

// supersede begins the decommission of a node whose successor is active.
func (term *controllerTerm) supersede(ctx context.Context, old, by model.NodeID, fence model.Revision) error {
	_, err := term.decommission(ctx, membership.DecommissionRequest{
		Nodes: []model.NodeID{old}, Reason: fmt.Sprintf("replaced by broker %d", by), PlacementRevision: fence,
	})
	return err
}

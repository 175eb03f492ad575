package adminapi

import (
	"context"
	"fmt"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/broker/internal/membership"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
)

// addition is how far a request that adds a node has come.
type addition struct {
	// NextNode is the next id when the request began. A node with a lower one was a member already.
	NextNode model.NodeID
	// Added is the node that the request has changed, and IsServed says that its last command is committed.
	Added    membership.NodeInfo
	IsServed bool
}

// after is the addition once one of its commands is decided.
func (a addition) after(d metadata.Decided) (any, basis) {
	var id model.NodeID
	switch c := d.Command.(type) {
	case *metadata.AddNode:
		id = d.Result.(*metadata.NodeResult).ID
	case *metadata.ReplaceNode:
		id = c.New
	case *metadata.Serve:
		id = c.Nodes[0]
		a.IsServed = true
	}
	if n := d.After.Nodes[id]; n != nil {
		a.Added = membership.NodeInfo{Node: id, Incarnation: n.Incarnation, Endpoints: n.Endpoints}
	}
	return a, nodeBasis(d.After, id)
}

// nodeBasis covers what operators decide about a node.
func nodeBasis(im *metadata.Image, id model.NodeID) basis {
	n := im.Nodes[id]
	if n == nil {
		return basisOf("no node")
	}
	return basisOf(n.State, n.Goal, n.Replaces)
}

// addOnce takes the steps of an addition that no earlier attempt has taken.
func (s clusterService) addOnce(
	ctx context.Context, address string, request *adminv1.AddNodeRequest, plan *addition,
) (membership.NodeInfo, error) {
	if !resumed(ctx, plan) {
		return s.add(withProgress(ctx, plan.after), address, request)
	}
	hasChanged := hasMovedOn(ctx, nodeBasis(s.backend.Image(), plan.Added.Node))
	onlyAdmits := !request.GetServe() && request.GetReplaces() == 0
	switch {
	case plan.IsServed, hasChanged && onlyAdmits && plan.Added.Node != model.NoNode:
		return plan.Added, nil
	case hasChanged:
		return plan.Added, errReceiptLost("the broker may have been changed since the request began")
	}
	there, err := s.backend.AddNode(ctx, address, true)
	if err != nil {
		return there, err
	}
	if there.Incarnation != plan.Added.Incarnation {
		return there, errReceiptLost(fmt.Sprintf("broker %d was added, and another has its address", plan.Added.Node))
	}
	return s.add(withProgress(ctx, plan.after), address, request)
}

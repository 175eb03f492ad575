package metadata

import (
	"fmt"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

func init() {
	registerCommand(&ReplaceNode{}, "replace_node", Repeatable, ControllerOnly)
}

// ReplaceNode has the controller decommission Old once New is active. Until then a Decommission that names either of
// them takes this back. New must not have been active before.
type ReplaceNode struct {
	Old model.NodeID `json:"old"`
	New model.NodeID `json:"new"`
}

func (c *ReplaceNode) decide(im *Image, _ Env) (Decision, error) {
	old, n := im.Nodes[c.Old], im.Nodes[c.New]
	isOldLeaving := old == nil || !old.Stays()
	switch {
	case n == nil:
		return Decision{}, nodeNotFound(c.New)
	case old == nil && im.Tombstones[c.Old] == nil:
		return Decision{}, nodeNotFound(c.Old)
	case c.Old == c.New:
		return Decision{}, refusal.New(refusal.InvalidArgument, refusal.OfNode(c.Old),
			fmt.Sprintf("the broker at %s is broker %d itself", n.Endpoints.Admin, c.Old), "start another one with --join")
	case n.Replaces == c.Old:
		return Decision{}, nil
	case isOldLeaving && (n.State == NodeJoining || n.State == NodeActive):
		return Decision{}, nil // The request may be a repetition, and it removes nobody.
	case n.Replaces != model.NoNode:
		return Decision{}, refusal.New(refusal.NodeStateConflict, refusal.OfNode(c.New),
			fmt.Sprintf("broker %d is to take the place of broker %d already", c.New, n.Replaces),
			fmt.Sprintf("start another one with --join, or run `cluster decommission %d --cancel` first", n.Replaces))
	case n.State != NodeJoining:
		return Decision{}, refusal.New(refusal.NodeStateConflict, refusal.OfNode(c.New),
			fmt.Sprintf("the broker at %s is broker %d, a member already, and the cluster would be one broker smaller",
				n.Endpoints.Admin, c.New),
			fmt.Sprintf("give the address of a new broker that was started with --join; "+
				"to remove broker %[1]d without a successor, use `brokers remove %[1]d`", c.Old))
	}
	changed := *n
	changed.Replaces = c.Old
	return Decision{Records: []Record{&NodeChanged{Node: &changed}}}, nil
}

// Successor is the node that is to take the place of another whose decommission has not begun, or nil.
func (im *Image) Successor(old model.NodeID) *Node {
	found, _ := xslices.Find(im.SortedNodes(), func(n *Node) bool { return n.Replaces == old })
	return found
}

// endReplacements forgets the replacements that a decommission begins, takes back, or makes impossible.
func (im *Image) endReplacements(c *Decommission) []Record {
	var out []Record
	for _, n := range im.SortedNodes() {
		if n.Replaces != model.NoNode && (model.HasNode(c.Nodes, n.Replaces) || !n.Stays()) {
			changed := *n
			changed.Replaces = model.NoNode
			out = append(out, &NodeChanged{Node: &changed})
		}
	}
	return out
}

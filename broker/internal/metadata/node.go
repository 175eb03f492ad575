package metadata

import (
	"fmt"
	"slices"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

func init() {
	registerCommand(&RegisterNode{}, "register_node", Repeatable)
	registerCommand(&FenceNode{}, "fence_node", Repeatable, ControllerOnly)
	registerCommand(&UnfenceNode{}, "unfence_node", Repeatable, ControllerOnly)
	registerRecord(&NodeChanged{}, "node_changed")
}

func removedRefusal(t *Tombstone) error {
	return refusal.New(refusal.NodeRemoved, t.ID,
		fmt.Sprintf("node %d was removed from this cluster and its id is retired", t.ID),
		refusal.JoinAnew)
}

func nodeNotFound(id model.NodeID) error {
	return refusal.New(refusal.NodeNotFound, id, fmt.Sprintf("node %d is not a member", id), "see `cluster members`")
}

// addressIn names an address that two nodes have in common, and what it is for.
func addressIn(a, b Endpoints) (kind, address string) {
	for _, pair := range [][3]string{{"broker", a.Kafka, b.Kafka}, {"admin", a.Admin, b.Admin}, {"raft", a.Raft, b.Raft}} {
		if pair[1] == pair[2] && pair[1] != "" {
			return pair[0], pair[1]
		}
	}
	return "", ""
}

// without returns the endpoints less the addresses that another node has taken.
func (e Endpoints) without(taken Endpoints) Endpoints {
	for _, address := range []*string{&e.Kafka, &e.Admin, &e.Raft} {
		if slices.Contains(taken.All(), *address) {
			*address = ""
		}
	}
	return e
}

func endpointTaken(kind, address string, by *Node) error {
	return refusal.New(refusal.EndpointInUse, address,
		fmt.Sprintf("%s address %s is advertised by node %d already", kind, address, by.ID),
		"give this node its own advertised addresses")
}

// RegisterNode is what every node sends at each start. It gives a new epoch.
// Unless Clean, the node leaves the ISR of partitions whose topic does not sync
// before ack, except where it is the last member. It starts fenced.
// Result: NodeResult.
type RegisterNode struct {
	ID          model.NodeID      `json:"id"`
	Cluster     model.ClusterID   `json:"cluster"`
	Incarnation model.Incarnation `json:"incarnation"`
	Endpoints   Endpoints         `json:"endpoints"`
	Rack        string            `json:"rack,omitempty"`
	Version     string            `json:"version,omitempty"`
	Clean       bool              `json:"clean"` // the last stop was orderly
	ReplicasMax int               `json:"replicas_max,omitempty"`
	Levels      Levels            `json:"levels,omitzero"`
}

func (c *RegisterNode) decide(im *Image, _ Env) (Decision, error) {
	if c.Cluster != im.Cluster {
		return Decision{}, refusal.New(refusal.WrongCluster, string(c.Cluster),
			fmt.Sprintf("the node belongs to cluster %s, this is %s", c.Cluster, im.Cluster), "check the seed addresses and the data directory")
	}
	if t := im.Tombstones[c.ID]; t != nil {
		return Decision{}, removedRefusal(t)
	}
	n := im.Nodes[c.ID]
	if n == nil {
		return Decision{}, nodeNotFound(c.ID)
	}
	if n.Lost {
		return Decision{}, lostRefusal(n)
	}
	if n.Incarnation != c.Incarnation {
		return Decision{}, refusal.New(refusal.WrongIncarnation, c.ID,
			fmt.Sprintf("node %d has incarnation %s, got %s: its data directory is not the one it joined with", c.ID, n.Incarnation, c.Incarnation),
			refusal.UseOwnDirectory)
	}
	if err := im.unreadable(c.ID.String(), c.Levels); err != nil {
		return Decision{}, err
	}
	// Nodes may have swapped their addresses. One that is fenced gives up those at which this one answers, and tells
	// its new ones when it registers.
	var freed []Record
	for _, known := range im.SortedNodes() {
		kind, address := addressIn(c.Endpoints, known.Endpoints)
		switch {
		case address == "" || known.ID == c.ID:
		case !known.Fenced || known.Epoch == 0: // one that was just added is told its place there
			return Decision{}, endpointTaken(kind, address, known)
		default:
			other := *known
			other.Endpoints = known.Endpoints.without(c.Endpoints)
			freed = append(freed, &NodeChanged{Node: &other})
		}
	}
	if err := mustBePropagated(n); err != nil {
		return Decision{}, err
	}
	changed := *n
	changed.Epoch = model.NodeEpoch(im.Revision + 1)
	changed.Fenced, changed.Propagation = true, PropagateRestart
	if !c.Clean {
		changed.Propagation = PropagateLoss
	}
	changed.Endpoints, changed.Rack, changed.Version, changed.ReplicasMax = c.Endpoints, c.Rack, c.Version, c.ReplicasMax
	changed.Levels = c.Levels
	return Decision{Records: append(freed, im.changeNode(&changed)...), Result: &NodeResult{ID: c.ID, Epoch: changed.Epoch}}, nil
}

// mustBePropagated refuses a change of a fenced node while its partitions have not been
// told of the one before: until then an ISR may list a copy that has lost records.
func mustBePropagated(n *Node) error {
	if !n.Fenced || n.Propagation == Propagated {
		return nil
	}
	return refusal.New(refusal.NodeNotReady, n.ID,
		fmt.Sprintf("the partitions of node %d are still being handed to others", n.ID), "wait a moment; it goes on by itself")
}

// withNode is the image with one node replaced, for choosing leaders; it is
// never published.
func (im *Image) withNode(n *Node) *Image {
	d := newDraft(im).own()
	own(&d.nodes, &d.image.Nodes)[n.ID] = n
	return d.image
}

// FenceNode takes a node out of leadership and of every ISR where it is not the
// last member, and elects new leaders, in one batch. No-op when already fenced
// or when Epoch is not current. StopLeading alone (controlled shutdown) does the
// same for a live node.
type FenceNode struct {
	ID     model.NodeID    `json:"id"`
	Epoch  model.NodeEpoch `json:"epoch"`
	Reason string          `json:"reason"`
}

func (c *FenceNode) decide(im *Image, _ Env) (Decision, error) {
	n := im.Nodes[c.ID]
	if n == nil {
		return Decision{}, nodeNotFound(c.ID)
	}
	if n.Fenced || n.Epoch != c.Epoch {
		return Decision{}, nil
	}
	changed := *n
	changed.Fenced, changed.Propagation = true, PropagateFence
	return Decision{Records: im.changeNode(&changed)}, nil
}

// UnfenceNode lets a node with this epoch lead and join ISRs; offline
// partitions whose ISR holds it get it as leader.
type UnfenceNode struct {
	ID    model.NodeID    `json:"id"`
	Epoch model.NodeEpoch `json:"epoch"`
}

func (c *UnfenceNode) decide(im *Image, _ Env) (Decision, error) {
	n := im.Nodes[c.ID]
	switch {
	case n == nil && im.Tombstones[c.ID] != nil:
		return Decision{}, removedRefusal(im.Tombstones[c.ID])
	case n == nil:
		return Decision{}, nodeNotFound(c.ID)
	case n.Epoch != c.Epoch:
		return Decision{}, refusal.New(refusal.StaleNodeEpoch, c.ID,
			fmt.Sprintf("node %d is at epoch %d, got %d", c.ID, n.Epoch, c.Epoch), "register again")
	case !n.Fenced:
		return Decision{}, nil
	}
	if err := mustBePropagated(n); err != nil {
		return Decision{}, err
	}
	changed := *n
	changed.Fenced, changed.Propagation = false, PropagateReturn
	return Decision{Records: im.changeNode(&changed)}, nil
}

// CheckPlacement refuses a fence that is not at the present placement, with
// STALE_REVISION. 0 is no fence.
func (im *Image) CheckPlacement(fence model.Revision) error {
	if fence == 0 || fence == im.PlacementRevision {
		return nil
	}
	return staleRevision(im, fence)
}

func staleRevision(im *Image, got model.Revision) error {
	return refusal.New(refusal.StaleRevision, "placement",
		fmt.Sprintf("the placement changed since revision %d (now %d)", got, im.PlacementRevision), "read again and plan again")
}

// NodeChanged is a node admitted or changed.
type NodeChanged struct {
	Node *Node `json:"node"`
}

func (r *NodeChanged) apply(d *draft) {
	im := d.image
	old := im.Nodes[r.Node.ID]
	own(&d.nodes, &im.Nodes)[r.Node.ID] = r.Node
	im.NextNode = max(im.NextNode, r.Node.ID+1)
	if old == nil || old.State != r.Node.State || old.Replaces != r.Node.Replaces ||
		(old.Goal == GoalLeave) != (r.Node.Goal == GoalLeave) || old.IsUnreachable != r.Node.IsUnreachable {
		d.placementChanged()
	}
}

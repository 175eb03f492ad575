package metadata

import (
	"fmt"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

func init() {
	registerCommand(&AddNode{}, "add_node", Repeatable, ControllerOnly)
	registerResult(&NodeResult{}, "node")
}

// AddNode admits a node in state joining. Repeating it with the same
// incarnation returns the same id. Result: NodeResult.
type AddNode struct {
	Node NewNode
	// Token is given by a node that joins by itself. The controller then activates it, too.
	Token *JoinProof `json:",omitempty"`
	// Voters is the wanted number from now on, when Token is given and nobody has set one.
	Voters int `json:",omitempty"`
}

// ClusterNodesMax bounds the brokers that are not leaving. The controller sends every change to each of them.
const ClusterNodesMax = 256

// NewNode is a node to be admitted.
type NewNode struct {
	// ID 0 asks for the next free one. A tombstoned or taken id is refused.
	ID          model.NodeID      `json:"id,omitempty"`
	Incarnation model.Incarnation `json:"incarnation"`
	Endpoints   Endpoints         `json:"endpoints"`
	Rack        string            `json:"rack,omitempty"`
	Version     string            `json:"version,omitempty"`
	Levels      Levels            `json:"levels,omitzero"` // that its build reads
	Key         []byte            `json:"key,omitempty"`   // see Node.Key
	// Replaces is a dead node that is decommissioned when this one joins; NoNode: none.
	Replaces model.NodeID `json:"replaces,omitempty"`
}

// NodeResult is the node as admitted or registered.
type NodeResult struct {
	ID    model.NodeID    `json:"id"`
	Epoch model.NodeEpoch `json:"epoch"`
}

func tombstoned(im *Image, inc model.Incarnation) *Tombstone {
	for _, t := range im.Tombstones {
		if t.Incarnation == inc {
			return t
		}
	}
	return nil
}

func (c *AddNode) decide(im *Image, env Env) (Decision, error) {
	n := c.Node
	if im.Security != nil && im.Security.Mode == SecurityRequired && len(n.Key) == 0 {
		return Decision{}, refusal.New(refusal.CertificateRefused, n.Endpoints.Admin, "the cluster speaks TLS, and the node was started without it", "start it with --secure")
	}
	if n.Incarnation == "" || n.Endpoints.Kafka == "" || n.Endpoints.Admin == "" || n.Endpoints.Raft == "" {
		return Decision{}, refusal.New(refusal.InvalidArgument, "node", "a node needs an incarnation and its three addresses", "")
	}
	if t := tombstoned(im, n.Incarnation); t != nil {
		return Decision{}, removedRefusal(t)
	}
	if err := im.unreadable(n.Endpoints.Admin, n.Levels); err != nil {
		return Decision{}, err
	}
	// The token comes first, also for a member's incarnation: that is no secret.
	if c.Token != nil && !im.joinedWith(c.Token, n.Incarnation, env.Now) {
		if _, err := im.useToken(c.Token, n.ID, env.Now); err != nil {
			return Decision{}, err
		}
	}
	for _, known := range im.SortedNodes() {
		if known.Incarnation == n.Incarnation {
			return Decision{Result: &NodeResult{ID: known.ID, Epoch: known.Epoch}}, nil
		}
	}
	id := n.ID
	switch {
	case id == model.NoNode:
		id = im.NextNode
	case im.Tombstones[id] != nil:
		return Decision{}, removedRefusal(im.Tombstones[id])
	case im.Nodes[id] != nil:
		return Decision{}, refusal.New(refusal.NodeExists, id,
			fmt.Sprintf("node id %d belongs to another node (incarnation %s)", id, im.Nodes[id].Incarnation),
			"leave --node-id out, or remove that node first")
	case id < 0:
		return Decision{}, refusal.New(refusal.InvalidArgument, id, fmt.Sprintf("node id is %d, expected 1 or more", id), "")
	}
	if err := im.mayReplace(n.Replaces); err != nil {
		return Decision{}, err
	}
	if len(im.staying()) >= ClusterNodesMax && n.Replaces == model.NoNode {
		return Decision{}, refusal.New(refusal.NodeStateConflict, n.Endpoints.Admin,
			fmt.Sprintf("the cluster has %d brokers, and takes at most %d", len(im.staying()), ClusterNodesMax),
			"decommission a broker first, or use a second cluster")
	}
	d := Decision{Result: &NodeResult{ID: id}}
	for _, known := range im.SortedNodes() {
		changed := *known
		kind, address := addressIn(n.Endpoints, known.Endpoints)
		switch {
		case address == "":
		case !known.Fenced:
			return Decision{}, endpointTaken(kind, address, known)
		default:
			// The new node answers there, so the old one does not: its machine came back
			// with an empty disk. The old node stays a member, without an address, until
			// its replicas have moved to others and it is removed.
			changed.Endpoints = Endpoints{}
			changed.Reason = fmt.Sprintf("node %d has its addresses", id)
		}
		replaced := known.ID == n.Replaces
		if replaced {
			changed.Goal, changed.Reason = GoalLeave, fmt.Sprintf("node %d takes its place", id)
			if known.State == NodeActive {
				changed.State = NodeCordoned
			}
		}
		if replaced || address != "" {
			d.Records = append(d.Records, &NodeChanged{Node: &changed})
		}
	}
	node := &Node{
		ID: id, Incarnation: n.Incarnation, State: NodeJoining, Fenced: true,
		Endpoints: n.Endpoints, Rack: n.Rack, Version: n.Version, Levels: n.Levels, Key: n.Key,
	}
	d.Records = append(d.Records, &NodeChanged{Node: node})
	d.Records = append(d.Records, im.regrowInternal()...)
	if c.Token == nil {
		return d, nil
	}
	token, err := im.useToken(c.Token, id, env.Now)
	if err != nil {
		return Decision{}, err
	}
	node.Goal = GoalServe
	d.Records = append(d.Records, &JoinTokenChanged{Token: token})
	return im.handVoters(d, c.Voters), nil
}

// mayReplace judges the node whose place a new one takes; NoNode: none. One that was removed has made room.
func (im *Image) mayReplace(id model.NodeID) error {
	old := im.Nodes[id]
	switch {
	case id == model.NoNode || im.Tombstones[id] != nil:
		return nil
	case old == nil:
		return nodeNotFound(id)
	case !old.Fenced:
		return refusal.New(refusal.NodeStateConflict, id, fmt.Sprintf("node %d is alive, and only a dead one is replaced without being drained first", id),
			fmt.Sprintf("start the new node without --replace, then run `cluster decommission %d`", id))
	}
	return nil
}

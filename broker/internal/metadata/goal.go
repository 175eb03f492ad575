package metadata

import (
	"fmt"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

func init() {
	registerCommand(&Decommission{}, "decommission", Repeatable, ControllerOnly)
	registerCommand(&Serve{}, "serve", Repeatable)
	registerCommand(&PursueGoal{}, "pursue_goal", Repeatable, ControllerOnly)
}

// NodeGoal is where the controller brings a node by itself. Each step on the way is an ordinary
// change, and the goal stays in the metadata until it is reached. So whoever is the controller goes on.
type NodeGoal string

// The goals. A node without one is left as it is.
const (
	// GoalServe: the node joined by itself, or was added to serve, and becomes active as soon as it is alive.
	GoalServe NodeGoal = "serve"
	// GoalShare: the node is active and gets its share of leaders and replicas.
	GoalShare NodeGoal = "share"
	// GoalLeave: the node is being decommissioned: drained, taken out of the quorum and removed.
	GoalLeave NodeGoal = "leave"
	// GoalStay: its decommission was cancelled, or it is wanted again after a drain. It becomes active again and
	// gets its share.
	GoalStay NodeGoal = "stay"
)

// Decommission has the controller drain nodes, take them out of the quorum and remove them, or
// with Cancel take them back, which is possible until they are leaving. Repeating it is fine.
type Decommission struct {
	Nodes  []model.NodeID `json:"nodes"`
	Cancel bool           `json:"cancel,omitempty"`
	Reason string         `json:"reason,omitempty"`
	// Voters is the wanted number from now on, when nobody has set one.
	Voters int `json:"voters,omitempty"`
	// PlacementRevision, when not zero, must be current.
	PlacementRevision model.Revision `json:"placement_revision,omitempty"`
}

func (c *Decommission) decide(im *Image, _ Env) (Decision, error) {
	if len(c.Nodes) == 0 {
		return Decision{}, refusal.New(refusal.InvalidArgument, "nodes", "no node was named", "give the ids that `cluster members` shows")
	}
	if err := im.CheckPlacement(c.PlacementRevision); err != nil {
		return Decision{}, err
	}
	var d Decision
	for _, id := range c.Nodes {
		n, gone := im.Nodes[id], im.Tombstones[id]
		switch {
		case n == nil && gone == nil:
			return Decision{}, nodeNotFound(id)
		case gone != nil && c.Cancel:
			return Decision{}, removedRefusal(gone)
		case gone != nil:
			continue
		}
		changed := *n
		switch {
		case c.Cancel && n.State == NodeLeaving:
			return Decision{}, refusal.New(refusal.NodeStateConflict, id,
				fmt.Sprintf("node %d is empty and is leaving the quorum: its decommission can no longer be cancelled", id), "let it finish; then join as a new node")
		case c.Cancel && n.Lost:
			return Decision{}, lostRefusal(n)
		case c.Cancel && n.Goal != GoalLeave, !c.Cancel && (n.Goal == GoalLeave || n.State == NodeLeaving):
			continue
		case c.Cancel:
			changed.Goal, changed.Reason = GoalStay, c.Reason
		default:
			changed.Goal, changed.Reason = GoalLeave, c.Reason
			if n.State == NodeActive {
				changed.State = NodeCordoned // so that no node on its way out gets what leaves another
			}
		}
		d.Records = append(d.Records, &NodeChanged{Node: &changed})
	}
	after := im
	if len(d.Records) > 0 {
		after, _ = im.Apply(Batch{Base: im.Revision, Records: d.Records})
	}
	if !c.Cancel && len(after.staying()) == 0 {
		return Decision{}, refusal.New(refusal.LastVoter, c.Nodes[0], "no node would be left",
			fmt.Sprintf("start another broker with --join and run `brokers replace %d --with ADDRESS --wait`, "+
				"or stop the cluster instead", c.Nodes[0]))
	}
	d.Records = append(d.Records, after.endReplacements(c)...)
	return im.handVoters(d, c.Voters), nil
}

// Serve has the controller make nodes active and give them their share of leaders and replicas. It is for
// new nodes and for those that were drained or cordoned. Repeating it is fine.
type Serve struct {
	Nodes []model.NodeID `json:"nodes"`
	// Voters is how many voters the controller keeps from now on, if nobody has set a number.
	Voters int `json:"voters,omitempty"`
}

func (c *Serve) decide(im *Image, _ Env) (Decision, error) {
	var d Decision
	for _, id := range c.Nodes {
		n := im.Nodes[id]
		switch {
		case n == nil && im.Tombstones[id] != nil:
			return Decision{}, removedRefusal(im.Tombstones[id])
		case n == nil:
			return Decision{}, nodeNotFound(id)
		case n.Goal == GoalLeave || n.State == NodeLeaving:
			return Decision{}, refusal.New(refusal.NodeStateConflict, id, fmt.Sprintf("node %d is being decommissioned", id),
				fmt.Sprintf("take it back with `ister admin cluster decommission %d --cancel`", id))
		case n.Goal != "" || n.State == NodeActive && !n.IsOwedShare:
			continue
		}
		changed := *n
		if changed.Goal = GoalStay; n.State == NodeJoining {
			changed.Goal = GoalServe
		}
		d.Records = append(d.Records, &NodeChanged{Node: &changed})
	}
	return im.handVoters(d, c.Voters), nil
}

// Stays reports a node that is not on its way out.
func (n *Node) Stays() bool { return n.Goal != GoalLeave && n.State != NodeLeaving }

// staying are the nodes that are not on their way out.
func (im *Image) staying() []*Node {
	return xslices.Filter(im.SortedNodes(), (*Node).Stays)
}

// PursueGoal takes the next step of a node towards its goal, if From is still the goal.
type PursueGoal struct {
	ID   model.NodeID `json:"id"`
	From NodeGoal     `json:"from"`
	// IsShareOwed, with GoalShare, says that the node may not have got all of it.
	IsShareOwed bool `json:"share_owed,omitempty"`
}

// decide takes the part of a goal's next step that is a change of the node alone.
func (c *PursueGoal) decide(im *Image, _ Env) (Decision, error) {
	n := im.Nodes[c.ID]
	if n == nil {
		return Decision{}, nodeNotFound(c.ID)
	}
	if n.Goal != c.From {
		return Decision{}, nil
	}
	changed := *n
	switch {
	case n.Goal == GoalServe && n.State == NodeActive, n.Goal == GoalStay && n.State == NodeActive:
		changed.Goal = GoalShare
	case n.Goal == GoalServe && n.State == NodeJoining && n.Epoch != 0 && !n.Fenced,
		n.Goal == GoalStay && n.State != NodeLeaving && im.LiveUnload(n.ID) == nil:
		changed.Goal, changed.State = GoalShare, NodeActive
		if n.Epoch == 0 {
			changed.State = NodeJoining
		}
	case n.Goal == GoalShare:
		changed.Goal = ""
		changed.IsOwedShare = c.IsShareOwed
	case n.Goal == "" && n.IsOwedShare && n.State == NodeActive:
		changed.Goal = GoalShare
	default:
		return Decision{}, refusal.New(refusal.NodeStateConflict, c.ID, fmt.Sprintf("node %d is %s and cannot go on towards %q yet", c.ID, n.State, n.Goal), "wait")
	}
	return Decision{Records: []Record{&NodeChanged{Node: &changed}}}, nil
}

// Decommissioning are the nodes that the controller is removing, by id.
func (im *Image) Decommissioning() []model.NodeID {
	var out []model.NodeID
	for _, n := range im.SortedNodes() {
		if n.Goal == GoalLeave {
			out = append(out, n.ID)
		}
	}
	return out
}

package metadata

import (
	"fmt"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

func init() {
	registerCommand(&SetNodeState{}, "set_node_state", Repeatable)
}

// SetNodeState activates, cordons or marks a node. Refused where the present
// state does not allow it.
// PlacementRevision, when not zero, must be current.
type SetNodeState struct {
	ID                model.NodeID   `json:"id"`
	State             NodeState      `json:"state"`
	PlacementRevision model.Revision `json:"placement_revision,omitempty"`
	Reason            string         `json:"reason,omitempty"`
}

func (c *SetNodeState) decide(im *Image, _ Env) (Decision, error) {
	n := im.Nodes[c.ID]
	if n == nil {
		if t := im.Tombstones[c.ID]; t != nil {
			return Decision{}, removedRefusal(t)
		}
		return Decision{}, nodeNotFound(c.ID)
	}
	if n.Remains(c.State) {
		return Decision{}, nil
	}
	if err := im.CheckPlacement(c.PlacementRevision); err != nil {
		return Decision{}, err
	}
	conflict := func(message, advice string) (Decision, error) {
		return Decision{}, refusal.New(refusal.NodeStateConflict, c.ID, message, advice)
	}
	if n.State == NodeLeaving && c.State != NodeLeaving {
		return conflict(fmt.Sprintf("node %d is leaving", c.ID), "let the removal finish; then join as a new node")
	}
	if n.Goal == GoalLeave && c.State == NodeActive {
		return conflict(fmt.Sprintf("node %d is being decommissioned", c.ID), fmt.Sprintf("run `cluster decommission %d --cancel`", c.ID))
	}
	// The later request holds, or the controller would activate the node right after it.
	overrulesGoal := n.Goal == GoalStay && (c.State == NodeCordoned || c.State == NodeDraining)
	if overrulesGoal && (n.State == NodeJoining || im.LiveUnload(c.ID) != nil) {
		return Decision{}, returningRefusal(n)
	}
	switch c.State {
	case NodeActive:
		if n.Epoch == 0 {
			return conflict(fmt.Sprintf("node %d has not registered yet", c.ID), "start it and wait until `cluster members` shows it alive")
		}
		if o := im.LiveUnload(c.ID); o != nil {
			return Decision{}, refusal.New(refusal.OperationConflict, c.ID,
				fmt.Sprintf("node %d is being unloaded by %s", c.ID, o.ID), fmt.Sprintf("cancel it first: `cluster operations cancel %s`", o.ID),
			).ThenDo(refusal.ShowOperation.OnOperation(o.ID))
		}
	case NodeCordoned:
		if n.State != NodeActive && !overrulesGoal {
			return conflict(fmt.Sprintf("node %d is %s; only an active node can be cordoned", c.ID, n.State),
				fmt.Sprintf("nothing has to be done, since it takes no new replicas; `brokers activate --broker-id %d` changes that", c.ID))
		}
	case NodeDraining:
		if n.State == NodeActive || n.State == NodeJoining {
			return conflict(fmt.Sprintf("node %d is %s; only a cordoned node can be drained", c.ID, n.State), fmt.Sprintf("run `cluster scale-in start --node-id %d` first", c.ID))
		}
	case NodeLeaving:
		if err := im.mustBeEmpty(n); err != nil {
			return Decision{}, err
		}
	default:
		return Decision{}, refusal.New(refusal.InvalidArgument, string(c.State),
			fmt.Sprintf("state %q cannot be set by hand, expected active, cordoned, draining or leaving", c.State), "use `brokers unload` to drain")
	}
	changed := *n
	changed.State, changed.Reason = c.State, c.Reason
	if overrulesGoal {
		changed.Goal = ""
	}
	return Decision{Records: []Record{&NodeChanged{Node: &changed}}}, nil
}

func returningRefusal(n *Node) error {
	return refusal.New(refusal.NodeStateConflict, n.ID,
		fmt.Sprintf("node %d is %s, and on its way back into service", n.ID, n.State),
		"wait until `cluster members` shows it active, and try again")
}

// CheckAttach refuses a request that would attach to an unload which the controller is taking back.
func (im *Image) CheckAttach(o *Operation) error {
	if n := im.Nodes[o.Node]; o.Kind == OpUnload && n != nil && n.Goal == GoalStay {
		return returningRefusal(n)
	}
	return nil
}

// Remains reports that a node is in a state, and that the controller is not about to activate it instead.
func (n *Node) Remains(state NodeState) bool {
	isReturning := n.Goal == GoalStay && n.State != NodeActive && n.State != NodeLeaving
	return n.State == state && !isReturning
}

// LiveUnload is the unload of a node that has not ended, or nil.
func (im *Image) LiveUnload(id model.NodeID) *Operation {
	found, _ := xslices.Find(im.LiveOperations(), func(o *Operation) bool { return o.Kind == OpUnload && o.Node == id })
	return found
}

package operation

import (
	"maps"
	"time"

	"github.com/ister-mq/ister/broker/internal/membership"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// A node that joined by itself, or that is being decommissioned, has a goal in the metadata. Pursue
// looks at the cluster and names the next steps towards all goals. It keeps nothing: after a crash, or
// under another controller, the same cluster gives the same steps.

// Action is what the controller does for a node next.
type Action string

// The actions. Each is an ordinary change that a person could ask for as well.
const (
	ActAdvance Action = "advance" // the metadata's own next step: metadata.PursueGoal
	ActShare   Action = "share"   // balance the cluster, then ActAdvance
	ActOwe     Action = "owe"     // end its goal, and give it its share later
	ActPromote Action = "promote" // make it a voter
	ActUnload  Action = "unload"  // drain it
	ActCancel  Action = "cancel"  // end its unload
	ActReplace Action = "replace" // decommission the node whose place it takes
	ActRemove  Action = "remove"  // take it out of the quorum and retire its id
)

// Pursuit is one step.
type Pursuit struct {
	Node      model.NodeID
	Goal      metadata.NodeGoal // at the time
	Do        Action
	Operation model.OperationID // to cancel
	Replaces  model.NodeID
}

// unloadPause is how long a node that could not be drained is left alone before the next attempt.
const unloadPause = 10 * time.Second

// Pursue names the steps that can be taken now, at most one for each node's goal.
func Pursue(im *metadata.Image, q membership.QuorumView, now time.Time) []Pursuit {
	var out []Pursuit
	next, promoting := membership.NextVoter(im, q)
	if promoting {
		out = append(out, Pursuit{Node: next, Do: ActPromote})
	}
	for _, n := range im.SortedNodes() {
		if n.Replaces != model.NoNode && n.Stays() && n.State == metadata.NodeActive && !n.Fenced {
			out = append(out, Pursuit{Node: n.ID, Do: ActReplace, Replaces: n.Replaces})
		}
	}
	for _, n := range im.SortedNodes() {
		p := Pursuit{Node: n.ID, Goal: n.Goal}
		switch n.Goal {
		case "":
			if IsShareDue(im, n) {
				p.Do = ActAdvance
			}
		case metadata.GoalServe:
			if n.State == metadata.NodeActive || n.Epoch != 0 && !n.Fenced {
				p.Do = ActAdvance
			}
		case metadata.GoalShare:
			switch {
			case im.Balancing.Mode == metadata.BalancingOff:
				p.Do = ActAdvance // it gets its share when a person rebalances
			case n.IsUnreachable:
				p.Do = ActOwe
			default:
				p.Do = ActShare
			}
		case metadata.GoalLeave:
			p.Do = leave(im, n, now)
			if p.Do == ActRemove && q.IsVoter(n.ID) && (promoting || q.Pending) {
				p.Do = "" // its successor comes first
			}
		case metadata.GoalStay:
			if p.Do = ActAdvance; im.LiveUnload(n.ID) != nil {
				p.Do, p.Operation = ActCancel, im.LiveUnload(n.ID).ID
				if im.LiveUnload(n.ID).State == metadata.OpCancelling {
					p.Do = ""
				}
			}
		}
		if p.Do != "" {
			out = append(out, p)
		}
	}
	return out
}

// arrivalWait bounds how long steps wait for a node that is on its way into service.
const arrivalWait = 10 * time.Second

// Arrivals are the nodes with a rack that are on their way into service, with when the controller first saw each so.
type Arrivals map[model.NodeID]time.Time

// Hold drops the steps that choose among racks while such a node is about to be active. Otherwise the vote and the
// replicas of the node that it replaces would go to another rack a moment before its own is back. It updates a.
func (a Arrivals) Hold(steps []Pursuit, im *metadata.Image, now time.Time) []Pursuit {
	isArriving := func(n *metadata.Node) bool {
		return n != nil && n.Rack != "" && n.Goal == metadata.GoalServe && n.State == metadata.NodeJoining
	}
	maps.DeleteFunc(a, func(id model.NodeID, _ time.Time) bool { return !isArriving(im.Nodes[id]) })
	for id, n := range im.Nodes {
		if _, isKnown := a[id]; !isKnown && isArriving(n) {
			a[id] = now
		}
	}
	if !xslices.Any(maps.Values(a), func(seen time.Time) bool { return since(seen, now) < arrivalWait }) {
		return steps
	}
	return xslices.Filter(steps, func(p Pursuit) bool {
		return p.Do != ActPromote && p.Do != ActUnload && p.Do != ActRemove
	})
}

// isAnyJoining reports whether a node is on its way into service. An unload that began before it is active would find
// no room for the replicas, and the next one would have to wait for unloadPause.
func isAnyJoining(im *metadata.Image) bool {
	return xslices.Any(maps.Values(im.Nodes), func(n *metadata.Node) bool { return n.Goal == metadata.GoalServe })
}

// leave drains a node, and removes it once it is empty.
func leave(im *metadata.Image, n *metadata.Node, now time.Time) Action {
	if n.State == metadata.NodeLeaving || im.LiveUnload(n.ID) != nil {
		return "" // under way
	}
	c := membership.CertificateOf(im, n.ID)
	switch {
	case c.Empty:
		return ActRemove
	case c.Movable == 0 && c.Leaders == 0 && (n.State == metadata.NodeDrained || isAnyJoining(im)):
		return "" // what it holds has no other home until the cluster changes
	}
	for _, o := range im.Operations {
		if o.Kind == metadata.OpUnload && o.Node == n.ID && since(o.EndedAt, now) < unloadPause {
			return ""
		}
	}
	return ActUnload
}

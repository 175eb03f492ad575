package operation

import (
	"maps"
	"slices"
	"time"

	"github.com/ister-mq/ister/broker/internal/membership"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/internal/xslices"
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
	next, promoting := wantedVoter(im, q)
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
		case metadata.GoalServe:
			if n.State == metadata.NodeActive || n.Epoch != 0 && !n.Fenced {
				p.Do = ActAdvance
			}
		case metadata.GoalShare:
			switch {
			case im.Balancing.Mode == metadata.BalancingOff:
				p.Do = ActAdvance // it gets its share when a person rebalances
			case !Busy(im) && !newcomer(im):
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

// newcomer reports whether another node will be active in a moment: then one balancing does for both.
func newcomer(im *metadata.Image) bool {
	return xslices.Any(maps.Values(im.Nodes), func(n *metadata.Node) bool {
		return n.Goal == metadata.GoalServe && n.Epoch != 0 && !n.Fenced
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

// wantedVoter is the learner to promote next, when the controller keeps the voters and too few will stay.
// An even number of them survives no more losses than the odd one below, so one is promoted only where
// that leads to an odd number.
func wantedVoter(im *metadata.Image, q membership.QuorumView) (model.NodeID, bool) {
	if im.Voters == 0 || q.Pending || q.Controller == model.NoNode {
		return model.NoNode, false
	}
	staying, racks := 0, map[string]bool{}
	for _, m := range q.Voters {
		if n := im.Nodes[m.Node]; n != nil && n.Stays() {
			staying++
			racks[n.Rack] = true
		}
	}
	var fit []*metadata.Node
	for _, m := range q.Learners {
		n := im.Nodes[m.Node]
		if n == nil || !n.Stays() || n.Fenced || n.State == metadata.NodeJoining {
			continue
		}
		if membership.Allow(membership.Standing(im, q), membership.ChangePromote.Of(n.ID)) == nil {
			fit = append(fit, n)
		}
	}
	reachable := min(im.Voters, staying+len(fit))
	if reachable%2 == 0 {
		reachable--
	}
	if staying >= reachable || len(fit) == 0 {
		return model.NoNode, false
	}
	best := slices.IndexFunc(fit, func(n *metadata.Node) bool { return !racks[n.Rack] })
	return fit[max(best, 0)].ID, true
}

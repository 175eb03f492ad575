package operation

import (
	"fmt"
	"slices"
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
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
	ActRemove  Action = "remove"  // take it out of the quorum and retire its id
)

// Pursuit is one step.
type Pursuit struct {
	Node      model.NodeID
	Goal      metadata.NodeGoal // at the time
	Do        Action
	Operation model.OperationID // to cancel
}

// unloadPause is how long a node that could not be drained is left alone before the next attempt.
const unloadPause = 10 * time.Second

// Pursue names the steps that can be taken now, at most one for each node.
func Pursue(im *metadata.Image, q QuorumView, now time.Time) []Pursuit {
	var out []Pursuit
	next, promoting := wantedVoter(im, q)
	if promoting {
		out = append(out, Pursuit{Node: next, Do: ActPromote})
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
			if _, voter := find(q.Voters, n.ID); p.Do == ActRemove && voter && (promoting || q.Pending) {
				p.Do = "" // its successor comes first
			}
		case metadata.GoalStay:
			if p.Do = ActAdvance; unloadOf(im, n.ID) != nil {
				p.Do, p.Operation = ActCancel, unloadOf(im, n.ID).ID
				if unloadOf(im, n.ID).State == metadata.OpCancelling {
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
	for _, n := range im.Nodes {
		if n.Goal == metadata.GoalServe && n.Epoch != 0 && !n.Fenced {
			return true
		}
	}
	return false
}

// isAnyJoining reports whether a node is on its way into service. An unload that began before it is active would find
// no room for the replicas, and the next one would have to wait for unloadPause.
func isAnyJoining(im *metadata.Image) bool {
	for _, n := range im.Nodes {
		if n.Goal == metadata.GoalServe {
			return true
		}
	}
	return false
}

func unloadOf(im *metadata.Image, node model.NodeID) *metadata.Operation {
	for _, o := range im.LiveOperations() {
		if o.Kind == metadata.OpUnload && o.Node == node {
			return o
		}
	}
	return nil
}

// leave drains a node, and removes it once it is empty.
func leave(im *metadata.Image, n *metadata.Node, now time.Time) Action {
	if n.State == metadata.NodeLeaving || unloadOf(im, n.ID) != nil {
		return "" // under way
	}
	c := CertificateOf(im, n.ID)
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
func wantedVoter(im *metadata.Image, q QuorumView) (model.NodeID, bool) {
	if im.Voters == 0 || q.Pending || q.Controller == model.NoNode {
		return model.NoNode, false
	}
	staying, racks := 0, map[string]bool{}
	for _, m := range q.Voters {
		if n := im.Nodes[m.Node]; n != nil && stays(n) {
			staying++
			racks[n.Rack] = true
		}
	}
	var fit []*metadata.Node
	for _, m := range q.Learners {
		n := im.Nodes[m.Node]
		if n == nil || !stays(n) || n.Fenced || n.State == metadata.NodeJoining {
			continue
		}
		if safe, _ := SafeToPromote(im, n.ID, q); safe {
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

// stays reports a node that is not on its way out.
func stays(n *metadata.Node) bool {
	return n.Goal != metadata.GoalLeave && n.State != metadata.NodeLeaving
}

// Obstacles say what keeps nodes from being decommissioned together, by the code of the run itself. What
// the run takes care of, such as replicas that have another home, is none.
func Obstacles(im *metadata.Image, nodes []model.NodeID, q QuorumView) []Finding {
	l := &list{}
	leaving := func(id model.NodeID) bool { return slices.Contains(nodes, id) }
	homes, today := 0, 0
	for _, n := range im.Nodes {
		switch {
		case leaving(n.ID) && n.State != metadata.NodeJoining:
			today++
		case !leaving(n.ID) && stays(n) && !n.Fenced && n.State == metadata.NodeActive:
			homes, today = homes+1, today+1
		}
	}
	for _, t := range im.SortedTopics() {
		// A topic that wants more than there are nodes now loses nothing by this.
		if wants := min(t.DesiredReplicas, today); wants > homes {
			l.block(refusal.InvalidReplicas, "topic "+t.Name.String(),
				fmt.Sprintf("topic %s wants %s, and %s would be left to hold them", t.Name, count(t.DesiredReplicas, "replica"), count(homes, "active node")),
				replaceAdvice(nodes[0])+", or give the topic fewer replicas")
		}
	}
	l.racks(im, leaving)
	if l.knowQuorum(q) {
		live, left := 0, 0
		for _, m := range q.Voters {
			if leaving(m.Node) {
				continue
			}
			left++
			if m.alive() {
				live++
			}
		}
		switch heir := successor(im, nodes, q); {
		case heir: // it is promoted before a voter leaves
		case left == 0:
			l.block(refusal.LastVoter, "quorum", "every voter would leave", "promote another node first")
		case live < quorum(left):
			l.block(refusal.QuorumAtRisk, "quorum", count(live, "voter")+" of the "+count(left, "voter")+" left would be alive, fewer than are needed to commit",
				"bring back the voters that do not answer, or promote another node first")
		}
	}
	return l.findings
}

// racks names topics with copies on live nodes that leave, and which the others would hold in fewer racks.
// Such a copy stays where it is, and its node with it.
func (l *list) racks(im *metadata.Image, leaving func(model.NodeID) bool) {
	for _, t := range im.SortedTopics() {
		for _, p := range t.Partitions {
			now, after, moves := map[string]bool{}, map[string]bool{}, false
			for _, id := range p.Replicas {
				if n := im.Nodes[id]; n != nil {
					now[n.Rack] = true
					if leaving(id) {
						moves = moves || !n.Fenced
					} else {
						after[n.Rack] = true
					}
				}
			}
			for _, n := range im.Nodes {
				if !leaving(n.ID) && im.CanPlace(n.ID) {
					after[n.Rack] = true
				}
			}
			racks := min(len(now), t.DesiredReplicas) // a partition that moves has more replicas for a while
			if moves && len(after) < racks {
				l.block(refusal.NoPlacement, "topic "+t.Name.String(),
					fmt.Sprintf("the replicas of topic %s are in %s, and the brokers left are in %d", t.Name, count(racks, "rack"), len(after)),
					"add a broker in a rack of its own first")
				break
			}
		}
	}
}

// successor reports whether a learner that stays can be made a voter.
func successor(im *metadata.Image, leaving []model.NodeID, q QuorumView) bool {
	return slices.ContainsFunc(q.Learners, func(m Member) bool {
		n := im.Nodes[m.Node]
		return n != nil && stays(n) && !slices.Contains(leaving, m.Node) && m.alive()
	})
}

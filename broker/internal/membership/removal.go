package membership

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/placement"
	"github.com/ister-mq/ister/broker/internal/refusal"
	steps "github.com/ister-mq/ister/internal/leaf/advice"
	"github.com/ister-mq/ister/internal/leaf/plural"
	"github.com/ister-mq/ister/internal/leaf/text"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// Every way to take a broker away is judged by the same three rules: the topics keep enough brokers (homes), the quorum
// can still commit (keepQuorum), and the broker is empty (removeHoldings). A decommission drains by itself, so it asks
// whether the replicas could leave instead of whether they have left.

// namedTopics bounds how many topics a blocker names.
const namedTopics = 3

// remove judges whether node can leave the quorum and the cluster now, and
// names every blocker. It is fail-closed: a voter whose liveness is unknown, a
// missing view of the quorum or a pending change makes it unsafe.
//
// A node that the quorum no longer has (a removal that was cut short) is judged
// by what it holds alone, so that repeating the removal completes it.
func (l *list) remove(e Evidence, node model.NodeID, drain advice) {
	leaving := []model.NodeID{node}
	var homes list
	homes.homes(e.Image, leaving, replaceAdvice(node))
	for _, f := range homes.findings {
		if f.Next.Do == refusal.Uncordon { // A drain would stop short of empty.
			drain = advice{f.Remedy, f.Next}
			break
		}
	}
	l.removeHoldings(e.Image, node, drain)
	l.store(e, node)
	l.findings = append(l.findings, homes.findings...)
	if l.knowQuorum(e.Quorum) {
		l.keepQuorum(e.Quorum, leaving)
	}
}

// decommission judges whether nodes can be drained and removed, together with the nodes that are already leaving.
// Whatever the decommission handles by itself, such as replicas that can move elsewhere, is not an obstacle. grow says
// how to get one more broker.
func (l *list) decommission(e Evidence, nodes []model.NodeID, grow advice) {
	leaving := model.SortNodes(append(e.Image.Decommissioning(), nodes...))
	leaving = slices.Compact(leaving)
	l.homes(e.Image, leaving, grow)
	l.store(e, nodes...)
	l.racks(e.Image, func(id model.NodeID) bool { return model.HasNode(leaving, id) })
	// A successor is promoted before a voter leaves.
	if l.knowQuorum(e.Quorum) && !successor(e.Image, leaving, e.Quorum) {
		l.keepQuorum(e.Quorum, leaving)
	}
}

// addAdvice is what helps where a replacement is not enough, or has begun already.
var addAdvice = advice{
	"start one more broker with --join and run `brokers add ADDRESS --wait` first", refusal.Next{Do: refusal.Add},
}

// replaceAdvice is what helps where the copies of a node have no other home.
func replaceAdvice(node model.NodeID) advice {
	return onNode(refusal.Replace, node,
		"start another broker with --join, then run `brokers replace %d --with ADDRESS --wait`")
}

// drainAdvice is what empties a node.
func drainAdvice(im *metadata.Image, node model.NodeID) advice {
	switch c := CertificateOf(im, node); {
	case c.Movable == 0 && c.Moves == 0 && c.Replicas > 0: // a drain would leave it as it is
		return replaceAdvice(node)
	case !im.Unfenced(node):
		return onNode(refusal.Decommission, node, "run `brokers remove %d --wait`, which does not need its answer")
	}
	return onNode(refusal.Drain, node, "run `brokers unload --broker-id %d --wait` first")
}

// homes adds a blocker if a partition has more replicas than the remaining brokers can hold. Replicas that a topic
// wants but does not have yet do not count, since a cluster that is too small for the topic loses nothing when one
// broker replaces another.
func (l *list) homes(im *metadata.Image, leaving []model.NodeID, grow advice) {
	var cordoned []model.NodeID
	active, gone, isAnyDown := 0, 0, false
	for _, n := range im.SortedNodes() {
		switch {
		case n.State == metadata.NodeJoining:
		case model.HasNode(leaving, n.ID):
			gone++
		case !n.Stays():
		case n.Fenced:
			isAnyDown = true
		case n.State == metadata.NodeActive:
			active++
		case n.State == metadata.NodeCordoned:
			cordoned = append(cordoned, n.ID)
		}
	}
	planned := plannedReplicas(im)
	for _, t := range im.SortedTopics() {
		for _, p := range t.Partitions {
			// A cordoned broker keeps the replicas that it has, but takes none from a broker that leaves.
			moves := slices.ContainsFunc(p.Replicas, func(id model.NodeID) bool { return model.HasNode(leaving, id) })
			idle := slices.DeleteFunc(slices.Clone(cordoned), func(id model.NodeID) bool {
				return !moves || model.HasNode(p.Replicas, id)
			})
			left := active + len(cordoned) - len(idle)
			needed := cmp.Or(planned[p.ID], len(p.Replicas))
			// If a topic wants more replicas than there are nodes now, it loses nothing when a node without any of its
			// replicas leaves.
			if needed <= left || gone == 0 || !moves && needed > left+gone {
				continue
			}
			remedy := grow
			switch {
			case len(idle) > 0:
				remedy = onNode(refusal.Uncordon, idle[0],
					"broker %[1]d is cordoned and takes no replicas: run `brokers uncordon --broker-id %[1]d` first")
			case isAnyDown:
				remedy.text += ", or bring back one that is down"
			case left > 0:
				remedy.text += ", or give the topic fewer replicas: " + shrinkCommands(t, left)
			}
			l.advise(refusal.InvalidReplicas, refusal.OfTopic(t.Name),
				fmt.Sprintf("topic %s wants %s and %s would be left that can hold them",
					t.Name, plural.Count(max(t.DesiredReplicas, needed), "replica"), plural.Count(left, "node")),
				remedy)
			break
		}
	}
}

// plannedReplicas is how many replicas each partition has after its planned move.
func plannedReplicas(im *metadata.Image) map[model.Partition]int {
	out := map[model.Partition]int{}
	for _, o := range im.LiveOperations() {
		for m := range o.Moves.All() {
			if !m.State.Done() {
				out[m.Partition] = max(out[m.Partition], len(m.To))
			}
		}
	}
	return out
}

// shrinkCommands returns the commands that lower a topic to this number of replicas.
func shrinkCommands(t *metadata.Topic, replicas int) string {
	resize := fmt.Sprintf("`topics set-replication %s %d --wait`", t.Name, replicas)
	if metadata.JudgeShrink(t, replicas) == nil {
		return resize
	}
	return fmt.Sprintf("`topics alter %s --config %s=%d`, then %s", t.Name, metadata.KeyMinISR, replicas, resize)
}

// removeHoldings adds a blocker for the replicas that the node holds, leads, moves or gives up.
func (l *list) removeHoldings(im *metadata.Image, node model.NodeID, unload advice) {
	object := refusal.OfNode(node)
	c := CertificateOf(im, node)
	if c.Replicas > 0 {
		f := l.advise(refusal.NodeHoldsReplicas, object, fmt.Sprintf("node %d holds %s of %s", node, plural.Count(c.Replicas, "replica"), heldTopics(im, node)), unload)
		name(f, im, func(p *metadata.Partition) bool { return model.HasNode(p.Replicas, node) })
	}
	if c.Leaders > 0 {
		f := l.advise(refusal.NodeHoldsLeaders, object, fmt.Sprintf("node %d leads %s", node, plural.Count(c.Leaders, "partition")), unload)
		name(f, im, func(p *metadata.Partition) bool { return p.Leader == node })
	}
	for _, o := range im.LiveOperations() {
		for m := range o.Moves.Unfinished() {
			if model.HasNode(m.From, node) || model.HasNode(m.To, node) {
				l.advise(refusal.NodeHasMoves, refusal.OfOperation(o.ID), fmt.Sprintf("node %d takes part in moves of %s (%s)", node, o.ID, o.Kind),
					await(o.ID, fmt.Sprintf("wait for it, or `cluster operations cancel %s`", o.ID)))
				break
			}
		}
		if o.Kind == metadata.OpUnload && o.Node == node {
			l.advise(refusal.NodeNotDrained, refusal.OfOperation(o.ID), fmt.Sprintf("the unload %s of node %d has not finished", o.ID, node), await(o.ID, "wait for it"))
		}
	}
	if c.Retiring > 0 && im.Unfenced(node) {
		l.block(refusal.NodeHoldsReplicas, object, fmt.Sprintf("node %d has not confirmed to have given up %s", node, plural.Count(c.Retiring, "copy")), "wait a moment and repeat")
	}
}

// heldTopics names the topics with a replica on node, a few of them.
func heldTopics(im *metadata.Image, node model.NodeID) string {
	var names []string
	for _, t := range im.SortedTopics() {
		for _, p := range t.Partitions {
			if model.HasNode(p.Replicas, node) {
				names = append(names, t.Name.String())
				break
			}
		}
	}
	return plural.Few(names, namedTopics)
}

// racks names the topics that have replicas on live, leaving nodes, and that the remaining nodes would hold in fewer
// racks. Such a replica does not move, so its node cannot leave.
func (l *list) racks(im *metadata.Image, leaving func(model.NodeID) bool) {
	for _, t := range im.SortedTopics() {
		for _, p := range t.Partitions {
			now, after := map[string]bool{}, map[string]bool{}
			var moving []*metadata.Node
			for _, id := range p.Replicas {
				if n := im.Nodes[id]; n != nil {
					now[n.Rack] = true
					if !leaving(id) {
						after[n.Rack] = true
					} else if !n.Fenced {
						moving = append(moving, n)
					}
				}
			}
			for _, n := range im.Nodes {
				if !leaving(n.ID) && im.CanPlace(n.ID) {
					after[n.Rack] = true
				}
			}
			racks := min(len(now), t.DesiredReplicas) // a partition that moves has more replicas for a while
			last, isLost := xslices.Find(moving, func(n *metadata.Node) bool { return !after[n.Rack] })
			if isLost && len(after) < racks {
				l.findings.Advise(refusal.SeverityError, refusal.NoPlacement, refusal.OfTopic(t.Name),
					fmt.Sprintf("the replicas of topic %s are in %s, and the brokers left are in %d", t.Name, plural.Count(racks, "rack"), len(after)),
					rackAdvice(im, last, leaving))
				break
			}
		}
	}
}

// rackAdvice says how to keep a rack whose last node that takes replicas is leaving.
func rackAdvice(im *metadata.Image, last *metadata.Node, leaving func(model.NodeID) bool) steps.Step {
	for _, n := range im.SortedNodes() {
		if n.Rack == last.Rack && !leaving(n.ID) && n.Stays() && !n.Fenced {
			return steps.Run("broker "+n.ID.String()+" is in the same rack: run %s first",
				"brokers", "activate", "--broker-id", n.ID.String())
		}
	}
	flags := "--join"
	if last.Rack != "" {
		flags += " --rack " + text.Word(last.Rack)
	}
	return steps.Run("start another broker with "+flags+" and run %s first", "brokers", "add", "ADDRESS", "--wait").
		AfterAdding(last.Rack)
}

// successor reports whether the controller can promote a learner that is not leaving.
func successor(im *metadata.Image, leaving []model.NodeID, q QuorumView) bool {
	return slices.ContainsFunc(q.Learners, func(m MemberView) bool {
		n := im.Nodes[m.Node]
		isServing := n != nil && n.Stays() && (n.State != metadata.NodeJoining || n.Goal == metadata.GoalServe)
		return isServing && !slices.Contains(leaving, m.Node) && m.alive()
	})
}

// drain judges an unload. What it would move is judged by its plan.
func (l *list) drain(im *metadata.Image, node model.NodeID, q QuorumView) {
	n := im.Nodes[node]
	if n.State == metadata.NodeLeaving || n.State == metadata.NodeJoining {
		l.advise(refusal.NodeStateConflict, refusal.OfNode(node), fmt.Sprintf("node %d is %s and cannot be unloaded", node, n.State),
			advice{"activate it first, or remove it as it is", refusal.Activate.OnNode(node)})
	}
	if o := im.LiveUnload(node); o != nil {
		l.findings.Add(placement.SeverityInfo, refusal.OperationConflict, refusal.OfOperation(o.ID), fmt.Sprintf("node %d is being unloaded by %s; the request joins it", node, o.ID), "")
	}
	if q.Controller == node {
		l.findings.Add(placement.SeverityInfo, refusal.NotController, refusal.OfNode(node), fmt.Sprintf("node %d is the controller and stays so while it is unloaded", node), "run `cluster transfer-leadership` to move that too")
	}
}

package membership

import (
	"fmt"
	"slices"
	"strings"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/placement"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/leaf/plural"
)

// Change is a change of the cluster's members that can be judged before it is made.
type Change string

// The changes. The first four are those of a preflight, which nodes send to the controller.
const (
	ChangeJoin         Change = "join"         // a member becomes active, or gets a vote
	ChangeDecommission Change = "decommission" // nodes are drained and removed
	ChangeScaleIn      Change = "remove"       // an empty node is removed, on fresh word from every node
	ChangeUpgrade      Change = "upgrade"      // nodes are stopped and started again, one after the other

	ChangeAdd     Change = "add"         // the candidate becomes a learner
	ChangeReplace Change = "replace"     // the candidate is added, and a node is decommissioned once that is active
	ChangePromote Change = "promote"     // a learner that has passed its gates becomes a voter
	ChangeDemote  Change = "demote"      // a voter becomes a learner
	ChangeDrain   Change = "drain"       // a node is unloaded
	ChangeRemove  Change = "remove-node" // an empty node is removed, and need not answer
)

// IsPreflight reports a change that is judged on fresh reports of the nodes. The others need only the image and the
// quorum.
func (c Change) IsPreflight() bool {
	return slices.Contains([]Change{ChangeJoin, ChangeDecommission, ChangeScaleIn, ChangeUpgrade}, c)
}

// Question asks what stands in the way of a change.
type Question struct {
	Change Change         `json:"change"`
	Nodes  []model.NodeID `json:"nodes,omitempty"` // of an upgrade: none means all
	// Skip lists codes that do not count this time. Each is named by itself.
	Skip []refusal.Reason `json:"skip,omitempty"`
	// Candidate is what the node that is to be added said of itself.
	Candidate NodeInfo `json:"-"`
}

// Of is the question about this change of these nodes.
func (c Change) Of(nodes ...model.NodeID) Question { return Question{Change: c, Nodes: nodes} }

// Check is the answer: the change can be made when no finding is an error.
type Check struct {
	Findings refusal.Findings `json:"findings"`
	// Gates of the node that joins.
	Gates []Gate `json:"gates,omitempty"`
	// Clients of the node that is removed; nil: not known.
	Clients *Clients `json:"clients,omitempty"`
	// PlacementRevision is what this was judged by.
	PlacementRevision model.Revision `json:"placement_revision"`
}

// Blockers are the findings that keep the change from being made.
func (c Check) Blockers() []refusal.Finding { return c.Findings.Errors() }

// Allow is Judge for a change that is about to be made: it refuses with every blocker.
func Allow(e Evidence, q Question) error {
	check, err := Judge(e, q)
	if blockers := check.Blockers(); len(blockers) > 0 {
		return refusal.Blocked(q.Nodes[0], "", blockers)
	}
	return err
}

// Judge tells what stands in the way of a change. Dry runs, preflights and the change itself all ask it. The error is a
// refusal of the question, or of a candidate.
func Judge(e Evidence, q Question) (Check, error) {
	if err := judgeQuestion(e.Image, q); err != nil {
		return Check{}, err
	}
	l := &list{}
	out := Check{PlacementRevision: e.Image.PlacementRevision, Clients: e.Clients}
	switch q.Change {
	case ChangeAdd:
		return out, judgeCandidate(e.Image, q.Candidate)
	case ChangeReplace:
		if err := l.replace(e, q.Nodes[0], q.Candidate); err != nil {
			return Check{}, err
		}
	case ChangeJoin:
		node := q.Nodes[0]
		if _, learner := find(e.Quorum.Learners, node); learner || e.Quorum.Pending {
			l.promote(e.Image, node, e.Quorum)
		}
		out.Gates = Gates(e, node)
		l.findings = append(Shut(node, out.Gates), l.findings...)
		l.replication(e, placement.SeverityWarning)
		l.underWay(e.Image, placement.SeverityInfo)
	case ChangePromote:
		l.promote(e.Image, q.Nodes[0], e.Quorum)
	case ChangeDemote: // A learner may hold replicas and lead.
		if l.knowQuorum(e.Quorum) {
			l.keepQuorum(e.Quorum, q.Nodes)
		}
		l.findings = append(l.findings, QuorumWarnings(e, q.Change, q.Nodes...)...)
	case ChangeDrain:
		l.drain(e.Image, q.Nodes[0], e.Quorum)
	case ChangeRemove:
		l.remove(e, q.Nodes[0], drainAdvice(e.Image, q.Nodes[0]))
		l.findings = append(l.findings, QuorumWarnings(e, q.Change, q.Nodes...)...)
	case ChangeScaleIn:
		in := JudgeScaleIn(e, q.Nodes[0], BatchMovesMax)
		l.findings = append(in.Blockers, in.Warnings...)
	case ChangeDecommission:
		l.decommission(e, q.Nodes, replaceAdvice(q.Nodes[0]))
		l.findings = append(l.findings, QuorumWarnings(e, q.Change, q.Nodes...)...)
		l.moves(e, q.Nodes)
		l.replication(e, placement.SeverityWarning, q.Nodes...)
		l.clocks(e, placement.SeverityWarning)
		l.underWay(e.Image, placement.SeverityInfo)
	case ChangeUpgrade:
		l.restarts(e, q.Nodes)
	default:
		return Check{}, refusal.New(refusal.InvalidArgument, "change", fmt.Sprintf("change is %q, expected join, decommission, remove or upgrade", q.Change), "name one of them")
	}
	out.Findings = Skip(l.findings, q.Skip)
	out.Findings.Sort()
	return out, nil
}

func judgeQuestion(im *metadata.Image, q Question) error {
	one := !slices.Contains([]Change{"", ChangeAdd, ChangeDecommission, ChangeUpgrade}, q.Change)
	switch {
	case one && len(q.Nodes) != 1:
		return refusal.New(refusal.InvalidArgument, "nodes", fmt.Sprintf("%s is about one node, got %d", q.Change, len(q.Nodes)), "name one id that `cluster members` shows")
	case q.Change == ChangeDecommission && len(q.Nodes) == 0:
		return refusal.New(refusal.InvalidArgument, "nodes", "no node was named", "give the ids that `cluster members` shows")
	}
	if err := CheckSkip(q.Skip); err != nil {
		return err
	}
	l := &list{}
	for _, id := range q.Nodes {
		// A replacement that is repeated finds the node removed.
		if (q.Change != ChangeReplace || im.Tombstones[id] == nil) && !l.knowNode(im, id) {
			return refusal.Blocked(refusal.OfNode(id), "", l.findings)
		}
	}
	return nil
}

// underWay names the operations that take part in the same moves.
func (l *list) underWay(im *metadata.Image, s refusal.Severity) {
	for _, o := range im.LiveOperations() {
		l.findings.Add(s, refusal.OperationConflict, refusal.OfOperation(o.ID), fmt.Sprintf("%s (%s) is %s", o.ID, o.Kind, o.State), fmt.Sprintf("wait for it, or `cluster operations cancel %s`", o.ID))
	}
}

// moves adds what the plans of the unloads find: racks, disk room with both copies, min ISR. The run
// begins all the same and waits at that point, so these are warnings.
func (l *list) moves(e Evidence, nodes []model.NodeID) {
	for _, node := range nodes {
		plan, err := placement.Unload(e.World, node)
		if err != nil {
			continue // the obstacles name it
		}
		for _, f := range plan.Findings {
			if f.Severity == placement.SeverityError {
				f.Severity = placement.SeverityWarning
			}
			l.findings = append(l.findings, f)
		}
	}
}

// restarts judges whether nodes can be stopped one after the other: who is left must be a quorum, and
// each partition must keep a leader and min ISR.
func (l *list) restarts(e Evidence, nodes []model.NodeID) {
	l.others(e)
	for _, n := range e.Image.SortedNodes() {
		if e.Nodes[n.ID].IsDamaged {
			l.block(refusal.NodeNotReady, refusal.OfNode(n.ID),
				fmt.Sprintf("node %d has lost files that its next start needs", n.ID),
				"restart no broker; `cluster health` says what to do")
		}
	}
	l.clocks(e, placement.SeverityWarning)
	l.replication(e, placement.SeverityError)
	l.underWay(e.Image, placement.SeverityError)
	if l.knowQuorum(e.Quorum) {
		live, total := l.knowVoters(e.Quorum)
		if total > 1 && live-1 < quorum(total) {
			l.block(refusal.QuorumAtRisk, theQuorum, fmt.Sprintf("%d of %s are alive: while one restarts, nothing can be changed and nobody elected", live, plural.Count(total, "voter")),
				"bring back the voters that do not answer, or promote another node first")
		}
	}
	asked := func(id model.NodeID) bool { return len(nodes) == 0 || slices.Contains(nodes, id) }
	pauses := func(p *metadata.Partition) bool {
		return len(p.Replicas) > 1 && slices.ContainsFunc(p.ISR, asked) && p.InSync()-1 < e.Image.MinISR(p)
	}
	single := func(p *metadata.Partition) bool { return len(p.Replicas) == 1 && asked(p.Replicas[0]) }
	l.some(e.Image, placement.SeverityError, pauses, refusal.MinISRAtRisk, "that would take no writes while a broker restarts", "wait until its copies are in sync, or give the topic more replicas")
	l.some(e.Image, placement.SeverityWarning, single, refusal.NotEnoughReplicas, "with one copy, which is away while its broker restarts", "give the topic more replicas, if it must be served meanwhile")
	var levels []string
	for _, n := range e.Image.SortedNodes() {
		if words := n.Levels.String(); !slices.Contains(levels, words) {
			levels = append(levels, words)
		}
	}
	if len(levels) > 1 {
		l.findings.Add(placement.SeverityInfo, refusal.LevelNotReadByAll, theCluster, fmt.Sprintf("the brokers run different builds, which read levels %s", strings.Join(levels, " and ")),
			"finish this upgrade, then `cluster upgrade finalize`")
	}
}

func (l *list) knowNode(im *metadata.Image, node model.NodeID) bool {
	switch {
	case im.Nodes[node] != nil:
		return true
	case im.Tombstones[node] != nil:
		l.block(refusal.NodeRemoved, refusal.OfNode(node), fmt.Sprintf("node %d was removed already", node), "nothing is left to do")
	default:
		l.block(refusal.NodeNotFound, refusal.OfNode(node), fmt.Sprintf("node %d is not a member", node), "see `cluster members`")
	}
	return false
}

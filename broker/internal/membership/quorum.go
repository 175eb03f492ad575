package membership

import (
	"fmt"
	"slices"
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/leaf/plural"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// QuorumView is what the controller knows about the metadata quorum. The zero
// value knows nothing, and nothing is safe under it.
type QuorumView struct {
	Controller model.NodeID // NoNode when unknown
	Voters     []MemberView
	Learners   []MemberView
	// Pending says that a membership change is not committed yet.
	Pending bool
}

// MemberView is one member of the quorum as the controller sees it.
type MemberView struct {
	Node model.NodeID
	// Known says that Alive is up to date. No change counts as safe while it is false.
	Known       bool
	Alive       bool          // answered within its lease, seen from the controller
	LastContact time.Duration // since the latest answer
	AppliedLag  uint64        // metadata entries it is behind the commit index
	// IsStalled says that it sends heartbeats, but does not store the controller's entries.
	IsStalled bool
}

const (
	// promoteLagMax is how many metadata entries a learner may be behind the
	// commit index and still count as caught up.
	promoteLagMax = 100
	// contactAgeMax is how old the latest answer of a member may be.
	contactAgeMax = 5 * time.Second
)

// quorum is the number of voters that a set of n needs to commit.
func quorum(n int) int { return n/2 + 1 }

func (m MemberView) alive() bool {
	return m.Known && m.Alive && !m.IsStalled && m.LastContact <= contactAgeMax
}

func find(members []MemberView, node model.NodeID) (MemberView, bool) {
	return xslices.Find(members, func(m MemberView) bool { return m.Node == node })
}

// IsVoter reports whether a node votes.
func (q QuorumView) IsVoter(node model.NodeID) bool {
	_, voter := find(q.Voters, node)
	return voter
}

// ReliedOn lists the live members that have to store entries if a change is to be as safe as it looks.
func (q QuorumView) ReliedOn(question Question) (nodes []model.NodeID) {
	isNamed := func(m MemberView) bool { return model.HasNode(question.Nodes, m.Node) }
	var members []MemberView
	switch {
	case question.Change == ChangeUpgrade:
		members = q.Voters
	case question.Change == ChangeJoin, question.Change == ChangePromote:
		members = slices.Concat(q.Voters, xslices.Filter(q.Learners, isNamed))
	case slices.ContainsFunc(q.Voters, isNamed):
		members = slices.DeleteFunc(slices.Clone(q.Voters), isNamed)
	}
	for _, m := range members {
		if m.alive() && m.Node != q.Controller {
			nodes = append(nodes, m.Node)
		}
	}
	return nodes
}

// knowQuorum adds a blocker for each unknown fact about the quorum. It reports whether there is a view to judge by.
func (l *list) knowQuorum(q QuorumView) bool {
	if len(q.Voters) == 0 {
		l.block(refusal.UnknownHealth, theQuorum, "the voters of the metadata quorum are unknown", "ask again when a controller is elected")
		return false
	}
	if q.Controller == model.NoNode {
		l.block(refusal.NoController, theQuorum, "no controller is known", "wait until one is elected")
	}
	if q.Pending {
		l.block(refusal.MembershipPending, theQuorum, "a membership change is not committed yet", "wait for it and repeat")
	}
	return true
}

// knowVoters adds a blocker for each voter of unknown liveness, and counts the live voters. It leaves out the voters in
// except, which are leaving.
func (l *list) knowVoters(q QuorumView, except ...model.NodeID) (live, total int) {
	for _, m := range q.Voters {
		if model.HasNode(except, m.Node) {
			continue
		}
		total++
		switch {
		case !m.Known:
			l.block(refusal.UnknownHealth, refusal.OfNode(m.Node), fmt.Sprintf("whether voter %d is alive is unknown", m.Node), "wait for its report")
		case m.alive():
			live++
		}
	}
	return live, total
}

// promote judges whether a learner can become a voter now. The live voters, including the new voter, must be a majority
// of the grown set, since the new voter counts from the moment it is added. The learner must also answer the controller
// and be caught up. Promoting a voter again is safe: there is nothing to do.
func (l *list) promote(im *metadata.Image, node model.NodeID, q QuorumView) {
	if im.Nodes[node].State == metadata.NodeLeaving {
		l.block(refusal.NodeStateConflict, refusal.OfNode(node), fmt.Sprintf("node %d is leaving", node), "let the removal finish; then join as a new node")
	}
	if !l.knowQuorum(q) || q.IsVoter(node) && len(l.findings) == 0 {
		return
	}
	l.learner(node, q)
	live, total := l.knowVoters(q, node)
	if live+1 < quorum(total+1) {
		l.block(refusal.QuorumAtRisk, theQuorum,
			fmt.Sprintf("%d of %d voters are alive; with node %d the quorum would be %d of %d", live, total, node, quorum(total+1), total+1),
			"bring back the voters that do not answer, or remove them, first")
	}
}

func (l *list) learner(node model.NodeID, q QuorumView) {
	object := refusal.OfNode(node)
	m, ok := find(q.Learners, node)
	switch {
	case !ok:
		l.block(refusal.NodeStateConflict, object, fmt.Sprintf("node %d is not a learner of the quorum", node), "run `cluster add-node` first")
	case !m.Known:
		l.block(refusal.UnknownHealth, object, fmt.Sprintf("whether node %d answers is unknown", node), "wait for its report")
	case m.IsStalled:
		l.block(refusal.NodeNotCaughtUp, object, fmt.Sprintf("node %d has not stored the latest metadata entries", node),
			"wait; if it lasts, check its disk and that its --raft-addr can be reached from the controller")
	case !m.alive():
		l.block(refusal.NodeUnreachable, object, fmt.Sprintf("node %d does not answer the controller", node), "check that it runs and that its --raft-addr can be reached from the controller")
	case m.AppliedLag > promoteLagMax:
		l.block(refusal.NodeNotCaughtUp, object, fmt.Sprintf("node %d is %d metadata entries behind, at most %d are allowed", node, m.AppliedLag, promoteLagMax), "wait until it has caught up")
	}
}

// keepQuorum adds a blocker if the remaining voters could not commit: a majority of them must be alive. With fewer than
// three remaining voters, all must be alive.
func (l *list) keepQuorum(q QuorumView, leaving []model.NodeID) {
	live, left := l.knowVoters(q, leaving...)
	promote := "start another broker with --join and run `brokers add ADDRESS --wait` first"
	if m, ok := xslices.Find(q.Learners, func(m MemberView) bool {
		return m.alive() && !model.HasNode(leaving, m.Node)
	}); ok {
		promote = fmt.Sprintf("run `cluster promote-node --node-id %d` first", m.Node)
	}
	switch {
	case left == len(q.Voters): // only learners leave
	case left == 0 && len(leaving) == 1:
		l.block(refusal.LastVoter, refusal.OfNode(leaving[0]), fmt.Sprintf("node %d is the last voter", leaving[0]), promote)
	case left == 0:
		l.block(refusal.LastVoter, theQuorum, "every voter would leave", promote)
	case live < quorum(left):
		l.block(refusal.QuorumAtRisk, theQuorum,
			fmt.Sprintf("%d of the %s left would be alive, %d are needed to commit", live, plural.Count(left, "voter"), quorum(left)),
			"bring back the voters that do not answer, or "+promote)
	}
}

package membership

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/leaf/plural"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// The codes of warnings about who votes.
const (
	// QuorumSmall: fewer than three voters are left, so the quorum cannot survive the loss of any voter.
	QuorumSmall refusal.Reason = "QUORUM_SMALL"
	// VotersShareRack: one rack has more voters than it should.
	VotersShareRack refusal.Reason = "VOTERS_SHARE_RACK"
)

// votersSafe is the least number of voters that survives the loss of one.
const votersSafe = 3

// voterSet is a choice of voters. Nodes without a rack count as one rack.
type voterSet []*metadata.Node

// nodesOf returns the members' nodes for which keep is true, sorted by id.
func nodesOf(im *metadata.Image, members []MemberView, keep func(*metadata.Node) bool) []*metadata.Node {
	return xslices.Filter(im.SortedNodes(), func(n *metadata.Node) bool {
		_, isMember := find(members, n.ID)
		return isMember && keep(n)
	})
}

func anyNode(*metadata.Node) bool { return true }

// mayVote reports a learner that the controller would promote once it has caught up.
func mayVote(n *metadata.Node) bool { return n.Stays() && !n.Fenced && n.State != metadata.NodeJoining }

func (v voterSet) inRack(rack string) int {
	return xslices.Count(v, func(n *metadata.Node) bool { return n.Rack == rack })
}

// mostCrowded picks a voter from the rack with the most voters: the voter with the highest id that is not the
// controller.
func (v voterSet) mostCrowded(controller model.NodeID) *metadata.Node {
	rank := func(n *metadata.Node) model.NodeID {
		if n.ID == controller {
			return model.NoNode
		}
		return n.ID
	}
	return slices.MaxFunc(v, func(a, b *metadata.Node) int {
		return cmp.Or(cmp.Compare(v.inRack(a.Rack), v.inRack(b.Rack)), cmp.Compare(rank(a), rank(b)))
	})
}

// bestOf picks the learner to promote. It prefers the rack with the fewest voters, and then a learner that is not being
// drained.
func (v voterSet) bestOf(learners []*metadata.Node) *metadata.Node {
	rank := func(n *metadata.Node) int {
		if n.State == metadata.NodeActive {
			return 0
		}
		return 1
	}
	return slices.MinFunc(learners, func(a, b *metadata.Node) int {
		return cmp.Or(cmp.Compare(v.inRack(a.Rack), v.inRack(b.Rack)), cmp.Compare(rank(a), rank(b)))
	})
}

// survivesRack reports whether a quorum is left whichever rack is lost.
func (v voterSet) survivesRack() bool {
	return len(v) > 0 && len(v)-v.inRack(v.mostCrowded(model.NoNode).Rack) >= quorum(len(v))
}

func (v voterSet) racks() int {
	names := xslices.Map(v, func(n *metadata.Node) string { return n.Rack })
	slices.Sort(names)
	return len(slices.Compact(names))
}

// crowding says how many voters the fullest rack has, and what follows from that.
func (v voterSet) crowding() string {
	rack := v.mostCrowded(model.NoNode).Rack
	where := fmt.Sprintf("in rack %q", rack)
	if rack == "" {
		where = "on brokers without a rack"
	}
	words := fmt.Sprintf("%d of %d voters are %s", v.inRack(rack), len(v), where)
	if !v.survivesRack() {
		words += ", and the quorum is lost with them"
	}
	return words
}

func without(nodes []*metadata.Node, n *metadata.Node) []*metadata.Node {
	return xslices.Filter(nodes, func(other *metadata.Node) bool { return other != n })
}

// filled adds learners until there are as many voters as wanted. An even number survives no more losses than the odd
// number below it, so learners are added only where that leads to an odd number.
func (v voterSet) filled(learners []*metadata.Node, wanted int) voterSet {
	reachable := min(wanted, len(v)+len(learners))
	reachable -= (reachable + 1) % 2
	for v = slices.Clone(v); len(v) < reachable; {
		next := v.bestOf(learners)
		v, learners = append(v, next), without(learners, next)
	}
	return v
}

// NextVoter is the learner to promote next, if the controller manages the number of voters and too few will stay.
func NextVoter(im *metadata.Image, q QuorumView) (model.NodeID, bool) {
	if im.Voters == 0 || q.Pending || q.Controller == model.NoNode {
		return model.NoNode, false
	}
	staying := voterSet(nodesOf(im, q.Voters, (*metadata.Node).Stays))
	if after := staying.filled(fitLearners(im, q), im.Voters); len(after) > len(staying) {
		return after[len(staying)].ID, true
	}
	return model.NoNode, false
}

// fitLearners are those that the controller could promote now.
func fitLearners(im *metadata.Image, q QuorumView) []*metadata.Node {
	return nodesOf(im, q.Learners, func(n *metadata.Node) bool {
		return mayVote(n) && Allow(Standing(im, q), ChangePromote.Of(n.ID)) == nil
	})
}

// QuorumWarnings says what the quorum no longer survives after a change that takes votes away: the loss of a voter, or
// of a rack. The warnings block nothing, since a small cluster may be what is wanted.
func QuorumWarnings(e Evidence, change Change, nodes ...model.NodeID) refusal.Findings {
	im, q := e.Image, e.Quorum
	var out refusal.Findings
	if change == ChangeDemote {
		out = demotionWarnings(e, nodes[0])
	}
	if !slices.ContainsFunc(nodes, q.IsVoter) {
		return out
	}
	remains := func(n *metadata.Node) bool { return n.Stays() && !model.HasNode(nodes, n.ID) }
	before, after := voterSet(nodesOf(im, q.Voters, anyNode)), voterSet(nodesOf(im, q.Voters, remains))
	spare := nodesOf(im, q.Learners, func(n *metadata.Node) bool { return remains(n) && mayVote(n) })
	wanted, brokers := im.Voters, len(after)+len(spare)
	switch change {
	case ChangeDecommission: // The controller keeps the voters from then on, and promotes successors first.
		wanted = cmp.Or(wanted, metadata.VotersKept(len(before)))
		after = after.filled(spare, wanted)
	case ChangeRemove, ChangeScaleIn: // If the controller keeps the voters, it promotes a learner by itself.
		after = after.filled(spare, wanted)
	case ChangeDemote:
		brokers += len(nodes)
		successors, _ := succession(e, nodes[0])
		after = append(after, successors...)
	}
	switch {
	case len(after) == 0: // It is refused.
	case len(after) < votersSafe:
		remedy := moreVoters(wanted, brokers)
		if change != ChangeDecommission && len(spare) > 0 {
			remedy = fmt.Sprintf("`cluster promote-node --node-id %d` lets another broker vote", after.bestOf(spare).ID)
		}
		out.Add(refusal.SeverityWarning, QuorumSmall, theQuorum,
			fmt.Sprintf("this leaves %d of %d voters: %s", len(after), len(before), noSpareVoter), remedy)
	case before.survivesRack() && !after.survivesRack():
		out.Add(refusal.SeverityWarning, VotersShareRack, theQuorum, "after this, "+after.crowding(),
			"`cluster health` then names a better choice of voters, if the brokers that are left allow one")
	}
	return out
}

const noSpareVoter = "with fewer than three, the loss of any one stops elections and every change of the cluster"

// moreVoters is the advice that leads to three voters, given how many the controller keeps and how many brokers could
// vote.
func moreVoters(wanted, brokers int) string {
	const keep = "`cluster voters set 3` has the controller keep three"
	switch {
	case brokers >= votersSafe && wanted >= votersSafe:
		return fmt.Sprintf("the controller is to keep %d voters, and promotes a learner by itself", wanted)
	case brokers >= votersSafe:
		return keep
	}
	add := fmt.Sprintf("for three voters, start %s with --join and run `brokers add ADDRESS --wait`",
		plural.Count(votersSafe-brokers, "more broker"))
	if wanted == 1 {
		add += "; " + keep
	}
	return add
}

// SmallQuorum is the warning about a quorum that has fewer than three voters now. It is for the result of a removal,
// after which it is no longer known whether the node was a voter.
func SmallQuorum(e Evidence) refusal.Findings {
	var out refusal.Findings
	if voters := len(e.Quorum.Voters); voters > 0 && voters < votersSafe {
		brokers := voters + len(nodesOf(e.Image, e.Quorum.Learners, mayVote))
		if min(brokers, e.Image.Voters) >= votersSafe { // The controller is about to promote a learner.
			return nil
		}
		out.Add(refusal.SeverityWarning, QuorumSmall, theQuorum,
			fmt.Sprintf("the cluster has %s: %s", plural.Count(voters, "voter"), noSpareVoter),
			moreVoters(e.Image.Voters, brokers))
	}
	return out
}

// WantedVotersWarnings warns of a wanted number of voters below three. That setting takes no vote away, but a voter
// that leaves later gets no successor.
func WantedVotersWarnings(wanted int) refusal.Findings {
	var out refusal.Findings
	if wanted > 0 && wanted < votersSafe {
		out.Add(refusal.SeverityWarning, QuorumSmall, theQuorum,
			fmt.Sprintf("the controller keeps only %s from now on: %s", plural.Count(wanted, "voter"), noSpareVoter),
			moreVoters(wanted, votersSafe))
	}
	return out
}

// VoterRackFindings says when the voters could be spread better over the racks, with the commands that do it. While a
// voter is down or leaving there is no finding: the choice is about to change, and other findings tell of that.
func VoterRackFindings(e Evidence) refusal.Findings {
	im, q := e.Image, e.Quorum
	isSettled := func(n *metadata.Node) bool { return n.Stays() && !n.Fenced && im.Successor(n.ID) == nil }
	now := voterSet(nodesOf(im, q.Voters, isSettled))
	if len(now) < max(len(q.Voters), votersSafe) {
		return nil
	}
	best := now.spread(nodesOf(im, q.Learners, func(n *metadata.Node) bool {
		return isSettled(n) && n.State == metadata.NodeActive
	}), q.Controller)
	var commands []string
	if len(best) < len(now) && len(best) < im.Voters { // Otherwise the controller would promote them again.
		commands = append(commands, fmt.Sprintf("`cluster voters set %d`", len(best)))
	}
	for _, n := range best {
		if !slices.Contains(now, n) {
			commands = append(commands, fmt.Sprintf("`cluster promote-node --node-id %d`", n.ID))
		}
	}
	for _, n := range now {
		if !slices.Contains(best, n) {
			commands = append(commands, fmt.Sprintf("`cluster demote-node --node-id %d`", n.ID))
		}
	}
	var out refusal.Findings
	if len(commands) > 0 {
		out.Add(refusal.SeverityWarning, VotersShareRack, refusal.Object{Name: "voters"}, now.crowding(),
			"run "+strings.Join(commands, ", then "))
	}
	return out
}

// spread exchanges voters for learners from racks with fewer voters. Where the loss of a rack would still lose the
// quorum, and fewer voters would survive it, it takes votes away from the fullest rack.
func (v voterSet) spread(learners []*metadata.Node, controller model.NodeID) voterSet {
	for len(learners) > 0 {
		out, in := v.mostCrowded(controller), v.bestOf(learners)
		if v.inRack(out.Rack)-v.inRack(in.Rack) < 2 {
			break
		}
		v, learners = append(without(v, out), in), without(learners, in)
	}
	for v.racks() >= votersSafe && !v.survivesRack() {
		v = without(v, v.mostCrowded(controller))
	}
	return v
}

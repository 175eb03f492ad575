package controlplane

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/quorum"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// witnesses are a restored node and the nodes that have answered it.
type witnesses map[model.NodeID]introduction

// judgeWitnesses decides whether a restored node may vote while there is no controller. It waits if the others can
// elect one without it. Otherwise all must be there that may hold what it has forgotten. It returns the shortest log
// that the node may elect, or else why it waits.
func judgeWitnesses(self introduction, answers map[model.NodeID]introduction) (least quorum.Reach, why string) {
	all := witnesses{self.From.Node: self}
	for node, other := range answers {
		if len(other.Voters) == 0 { // An older release does not name the members.
			other.Voters, other.Learners = self.Voters, self.Learners
		}
		all[node] = other
	}
	nodes := slices.Sorted(maps.Keys(all))
	if slices.ContainsFunc(nodes, all.canWinWithoutRestored) {
		return least, "it waits for the other voters to elect a controller"
	}

	// The restored node's own members are as old as its disk. The longest log has the newest. Its latest change may
	// not have reached any of its voters, so those of the longest log among them count too.
	newest := all.longest(nodes)
	earlierVoters := all.longest(newest.Voters).Voters
	voters := slices.Concat(newest.Voters, earlierVoters)
	needed := voters
	if len(newest.Voters) == 2 {
		// One of two voters can promote a learner and go on with it, and the other voter never hears of that.
		needed = slices.Concat(voters, newest.Learners)
	}
	if missing := all.missing(needed); len(missing) > 0 {
		return least, fmt.Sprintf("it waits for a controller, or for node %s, which may hold what it has forgotten; "+
			"if that is lost for ever, see `ister admin cluster recover --unsafe --dry-run`",
			strings.Join(xslices.Map(missing, model.NodeID.String), " and "))
	}

	// What only a learner has was never committed, unless a whole majority has forgotten it.
	mayHaveForgotten := all.areMostRestored(newest.Voters) || all.areMostRestored(earlierVoters)
	held := all.longest(newest.Voters).Revision
	for _, node := range nodes {
		if mayHaveForgotten && !slices.Contains(newest.Voters, node) && all[node].Revision > held {
			return least, fmt.Sprintf("node %v has newer metadata than every voter: restore that node from the same "+
				"moment too, or see `ister admin cluster recover --unsafe --dry-run`", node)
		}
	}
	return all.longest(voters).Reach, ""
}

// canWinWithoutRestored reports that a majority of the voters that a node knows would elect it.
func (w witnesses) canWinWithoutRestored(node model.NodeID) bool {
	candidate := w[node]
	granting := xslices.Filter(candidate.Voters, func(id model.NodeID) bool {
		voter, hasAnswered := w[id]
		return hasAnswered && !voter.Restored && voter.Reach.Compare(candidate.Reach) <= 0
	})
	return slices.Contains(granting, node) && 2*len(granting) > len(candidate.Voters)
}

// longest is the one of these nodes whose log reaches farthest.
func (w witnesses) longest(nodes []model.NodeID) (found introduction) {
	for _, node := range nodes {
		if w[node].Reach.Compare(found.Reach) > 0 {
			found = w[node]
		}
	}
	return found
}

// missing are those of the nodes that have not answered, in order.
func (w witnesses) missing(nodes []model.NodeID) []model.NodeID {
	return xslices.Filter(slices.Compact(slices.Sorted(slices.Values(nodes))), func(node model.NodeID) bool {
		_, hasAnswered := w[node]
		return !hasAnswered
	})
}

func (w witnesses) areMostRestored(voters []model.NodeID) bool {
	restored := xslices.Filter(voters, func(node model.NodeID) bool { return w[node].Restored })
	return 2*len(restored) > len(voters)
}

package placement

import (
	"github.com/ister-mq/ister/broker/internal/placement/tuning"
	"github.com/ister-mq/ister/internal/leaf/plural"
)

// countsGoal gives each node the same number of replicas, and then of leaders.
var countsGoal = goal{
	name:   "counts",
	pursue: (*balancer).levelCounts,
	figures: func(s *state, st step) string {
		switch {
		case s.isDownhill(st, replicaCount):
			return st.contrast("holds", plural.Count(st.from.replicas(), "replica"), st.to.replicas())
		case s.isDownhill(st, leaderCount):
			return st.contrast("leads", plural.Count(st.from.leaders(), "partition"), st.to.leaders())
		}
		return ""
	},
}

func (b *balancer) levelCounts() {
	replicas, leaders := b.of[replicaCount], b.of[leaderCount]
	b.levelCount(aim{gauge: replicas, copies: true, chains: true})
	b.keep(replicas)
	b.levelCount(aim{gauge: leaders, handsOver: true, chains: true, exchanges: true})
	if b.hasCopied || !b.isLoaded() {
		b.levelCount(aim{gauge: leaders, handsOver: true, copies: true, exchanges: true})
	}
	b.keep(leaders)
}

func (b *balancer) levelCount(a aim) {
	a.wasteMax = tuning.SideWeight
	a.isUneven = func(from, to *node) bool { return a.load(from)-a.load(to) >= 2 }
	b.levelIfWorth(a)
}

package placement

import (
	"fmt"

	"github.com/ister-mq/ister/broker/internal/placement/tuning"
)

// trafficInGoal evens out what the nodes receive.
var trafficInGoal = goal{
	name: "traffic",
	pursue: func(b *balancer) {
		if in := b.of[trafficIn]; b.ranksHigh(in) {
			b.levelTraffic(in)
		}
		b.shiftRackReads()
	},
	figures: func(s *state, st step) string {
		if !s.isDownhill(st, trafficIn) {
			return ""
		}
		return st.contrast("receives", perSecond(st.from.load[trafficIn]), perSecond(st.to.load[trafficIn]))
	},
}

// trafficOutGoal evens out what they send.
var trafficOutGoal = goal{
	name: trafficInGoal.name,
	pursue: func(b *balancer) {
		if out := b.of[trafficOut]; b.ranksHigh(out) {
			b.levelTraffic(out)
		}
	},
	figures: func(s *state, st step) string {
		if !s.isDownhill(st, trafficOut) {
			return ""
		}
		fill := s.gauged().of[trafficOut].fill
		return st.contrast("serves", fmt.Sprintf("%.2f times the mean", fill(st.from)), fmt.Sprintf("%.2f", fill(st.to)))
	},
}

func (b *balancer) levelTraffic(g *gauge) {
	b.levelLoad(aim{gauge: g, usesLeeway: g.matters(), wasteMax: tuning.WasteMax})
	b.keep(g)
}

// ranksHigh reports whether traffic has its usual rank. Light traffic ranks below the counts instead, but not in an
// unasked plan, where each night would undo the day.
func (b *balancer) ranksHigh(g *gauge) bool { return g.matters() || b.isUnasked && g.isNoticed() }

func (b *balancer) goesByTraffic() bool {
	return b.ranksHigh(b.of[trafficIn]) || b.ranksHigh(b.of[trafficOut]) || b.isAsleep()
}

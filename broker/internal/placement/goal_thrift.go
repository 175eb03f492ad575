package placement

import (
	"cmp"
	"slices"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// thriftGoal only takes steps back, so no move bears its name.
var thriftGoal = goal{pursue: (*balancer).dropNeedless}

// dropNeedless takes back the copies and hand-overs that later steps have made unnecessary, the largest first.
func (b *balancer) dropNeedless() {
	if !b.hasChanged {
		return
	}
	takeBack := func(p *part, from, to model.NodeID) {
		if !b.isTarget(from) || !b.isTarget(to) || from == to {
			return
		}
		st, exists := stepOf(p, b.byID.get(from), b.byID.get(to))
		if exists && (st.copies() < 0 || !st.isCopy && st.elections() < 0) && b.isAllowed(st) {
			b.goal = p.goal
			b.take(st)
		}
	}
	changed := xslices.Filter(b.parts, (*part).isChanged)
	slices.SortStableFunc(changed, func(p, q *part) int { return cmp.Compare(q.toCopy, p.toCopy) })
	for _, p := range changed {
		for _, in := range p.arrivals() {
			for _, out := range p.departures() {
				takeBack(p, in, out)
			}
		}
		takeBack(p, p.leader, p.Leader)
	}
}

package placement

import (
	"cmp"
	"slices"

	"github.com/ister-mq/ister/broker/internal/model"
)

// heirsGoal shares the leaders of each node among the others, in case it fails. The heir of a partition is its first
// follower. Only the followers of partitions that move anyway are put in order, so no move bears its name.
var heirsGoal = goal{
	pursue: func(b *balancer) {
		if b.hasChanged {
			b.chooseHeirs()
		}
	},
}

func (b *balancer) chooseHeirs() {
	type succession struct{ leader, heir model.NodeID }
	inherited := map[succession]float64{}
	var open []*part
	for _, p := range b.parts {
		switch at := p.heirAt(); {
		case at < 0:
		case p.isChanged() && b.mayLead(p, p.replicas[at], false):
			open = append(open, p)
		default:
			inherited[succession{p.leader, p.replicas[at]}] += b.stake(p)
		}
	}
	burden := func(p *part, heir model.NodeID) float64 {
		sum := inherited[succession{p.leader, heir}]
		if b.of[trafficOut].isNoticed() {
			sum += b.byID.get(heir).load[trafficOut]
		}
		return sum
	}
	// The heaviest choose first, and the light ones fill the gaps.
	slices.SortStableFunc(open, func(p, q *part) int { return cmp.Compare(b.stake(q), b.stake(p)) })
	for _, p := range open {
		heir := &p.replicas[p.heirAt()]
		for i, id := range p.replicas {
			if id != p.leader && b.mayLead(p, id, false) && burden(p, id) < burden(p, *heir) {
				p.replicas[i], *heir = *heir, id
			}
		}
		inherited[succession{p.leader, *heir}] += b.stake(p)
	}
}

// heirAt is the place of the first follower among the replicas, or -1.
func (p *part) heirAt() int {
	return slices.IndexFunc(p.replicas, func(id model.NodeID) bool { return id != p.leader })
}

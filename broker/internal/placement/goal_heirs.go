package placement

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/placement/tuning"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// heirsGoal shares the leaders of each node among the others, in case it fails. The heir of a partition is its first
// follower, so this only reorders replicas. It begins no plan.
var heirsGoal = goal{
	name: "failover",
	pursue: func(b *balancer) {
		if b.hasCopied {
			b.chooseHeirs()
		}
	},
	figures: func(_ *state, st step) string {
		return fmt.Sprintf("if node %d failed, too much of its traffic would go to one follower", st.from.ID)
	},
}

// legacies has the stakes that each heir would get from each leader.
type legacies map[succession]float64

type succession struct{ leader, heir model.NodeID }

func (b *balancer) chooseHeirs() {
	left := legacies{}
	book := func(p *part) { left[succession{p.leader, p.replicas[p.heirAt()]}] += b.stake(p) }
	var open []*part
	for _, p := range b.parts {
		at := p.heirAt()
		if at < 0 {
			continue
		}
		// Without load, the turns that followers took at creation do for a partition that is on nearly all nodes.
		isOpen := p.isChanged() && (b.of[trafficOut].matters() || len(b.nodes) > len(p.replicas)+1)
		if (isOpen || b.isWorthReordering(p)) && b.mayLead(p, p.replicas[at], false) {
			open = append(open, p)
		} else {
			book(p)
		}
	}
	slices.SortStableFunc(open, func(p, q *part) int { return cmp.Compare(b.stake(q), b.stake(p)) })
	for _, p := range open { // The heaviest choose before the light ones are in their way.
		book(p)
		b.improveHeir(p, left)
	}
	for range tuning.Few {
		if xslices.Count(open, func(p *part) bool { return b.improveHeir(p, left) }) == 0 {
			return
		}
	}
}

// isWorthReordering reports whether a partition may get a move only for its heir. Apache Kafka's plans have none.
func (b *balancer) isWorthReordering(p *part) bool {
	out := b.of[trafficOut]
	isHeavy := out.matters() && p.load[trafficOut] > tuning.Slack*out.mean
	isFree := p.movable() && !p.isLeftOut && p.leader == p.replicas[0] && !b.world.Foreign.ElectsFirstOnly
	return isHeavy && isFree
}

// improveHeir puts a follower first that would have less to do than the heir, if there is one.
func (b *balancer) improveHeir(p *part, left legacies) (changed bool) {
	out, stake := b.of[trafficOut], b.stake(p)
	burden := func(id model.NodeID) float64 {
		if out.isNoticed() {
			return left[succession{p.leader, id}] + out.load(b.byID.get(id))
		}
		return left[succession{p.leader, id}]
	}
	heir := &p.replicas[p.heirAt()]
	least := stake
	if !p.isChanged() {
		least += tuning.EvenGap * out.mean
	}
	at := slices.IndexFunc(p.replicas, func(id model.NodeID) bool {
		return id != p.leader && b.mayLead(p, id, false) && burden(*heir)-burden(id) > least
	})
	if at < 0 {
		return false
	}
	if !p.isChanged() {
		p.goal, p.isReordered = b.goal, true
	}
	left[succession{p.leader, *heir}] -= stake
	*heir, p.replicas[at] = p.replicas[at], *heir
	left[succession{p.leader, *heir}] += stake
	return true
}

// heirAt is the place of the first follower among the replicas, or -1.
func (p *part) heirAt() int {
	return slices.IndexFunc(p.replicas, func(id model.NodeID) bool { return id != p.leader })
}

package placement

import (
	"math"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/placement/tuning"
)

// overlap is how much each two nodes have in common. The mates of a node take over its leaders when it fails, and feed
// it when it returns, so it should have many, and share little with each.
type overlap struct {
	// shared sums the stakes of the common partitions, by the node.index of both.
	shared [][]float64
	// mates counts the nodes that each shares something with.
	mates []int
}

// stake is what a partition asks of a mate. It is a whole number, and an idle partition has some too.
func (all *gauges) stake(p *part) float64 {
	if out := all.of[trafficOut]; out.isNoticed() {
		return p.load[trafficOut] + math.Ceil(tuning.SideWeight*out.grain)
	}
	return 1
}

func (b *balancer) measureOverlap() {
	b.overlap = overlap{make([][]float64, len(b.nodes)), make([]int, len(b.nodes))}
	for i := range b.nodes {
		b.overlap.shared[i] = make([]float64, len(b.nodes))
	}
	b.meanStake = 0
	for _, p := range b.parts {
		b.meanStake += b.stake(p) / float64(len(b.parts))
		for i, id := range p.replicas {
			b.bookOverlap(b.byID.get(id), p.replicas[:i], b.stake(p))
		}
	}
}

// bookOverlap adds a stake between a node and each of the others. A negative one takes it off.
func (b *balancer) bookOverlap(n *node, others []model.NodeID, stake float64) {
	add := func(i, j int) {
		shared := &b.overlap.shared[i][j]
		b.overlap.mates[i] += compareBool(*shared+stake > 0, *shared > 0)
		*shared += stake
	}
	for _, id := range others {
		if mate := b.byID.get(id); n != nil && mate != nil && mate != n {
			add(n.index, mate.index)
			add(mate.index, n.index)
		}
	}
}

// shift moves a replica, and keeps the overlap and the sources up to date.
func (b *balancer) shift(p *part, from, to *node) {
	b.bookOverlap(from, p.replicas, -b.stake(p))
	if b.world.IsSaturated {
		b.sources.book(step{p, from, to, true})
	}
	b.place(p, from.ID, to.ID)
	b.bookOverlap(to, p.replicas, b.stake(p))
}

// widening rates a copy from -1 to 1 for each other replica. It is positive if the receiver has less in common with that
// replica's node than the giver has, unless it gives a further mate to a node that has enough.
func (b *balancer) widening(st step) (sum float64) {
	o, stake := &b.overlap, b.stake(st.p)
	for _, id := range st.p.replicas {
		mate := b.byID.get(id)
		if mate == nil || mate == st.from {
			continue
		}
		left, joined := o.shared[st.from.index][mate.index]-stake, o.shared[st.to.index][mate.index]
		if joined == 0 && max(o.mates[st.to.index], o.mates[mate.index]) >= tuning.Width {
			sum--
		} else {
			sum += (left - joined) / (left + joined + stake)
		}
	}
	return sum
}

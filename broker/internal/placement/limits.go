package placement

import (
	"math"

	"github.com/ister-mq/ister/broker/internal/placement/tuning"
)

// limit is the range of each node's load that a finished goal leaves to the goals below it.
type limit struct {
	kind        kind
	mean        float64
	least, most []float64 // by node.index
}

func (b *balancer) limit(g *gauge, bounds func(*node) (least, most float64)) {
	l := limit{g.kind, g.mean, make([]float64, len(b.nodes)), make([]float64, len(b.nodes))}
	for _, n := range b.nodes {
		l.most[n.index] = math.Inf(1)
	}
	for _, n := range g.nodes {
		l.least[n.index], l.most[n.index] = bounds(n)
	}
	b.limits = append(b.limits, l)
}

// keep lets later goals move each node towards its share, and away from it only a little.
func (b *balancer) keep(g *gauge) {
	leave := b.leave(g)
	b.limit(g, func(n *node) (least, most float64) {
		load, share := g.load(n), g.share(n)
		if g.kind.isCount() {
			return min(load, math.Floor(share)), max(load, math.Ceil(share))
		}
		return min(load, share) - leave*share, max(load, share) + leave*share
	})
}

// leave is the part of a node's share that lower goals may cost. It is smaller before a plan has begun, so that a
// repeat cannot take a step that the finished plan had to leave out.
func (b *balancer) leave(g *gauge) float64 {
	if b.hasBegun(aim{copies: !g.kind.isOfLeader()}) {
		return tuning.Slack * g.peak
	}
	return tuning.Negligible * g.peak
}

// strain is how far the two nodes would be outside their limits after a step, in parts of a node's mean.
func (b *balancer) strain(st step) (sum float64) {
	for i := range b.limits {
		l := &b.limits[i]
		moved := st.carries(l.kind)
		sum += l.outside(st.from, -moved) + l.outside(st.to, moved)
	}
	return sum
}

func (l *limit) outside(n *node, more float64) float64 {
	switch load := n.load[l.kind] + more; {
	case load > l.most[n.index]:
		return (load - l.most[n.index]) / l.mean
	case load < l.least[n.index]:
		return (l.least[n.index] - load) / l.mean
	}
	return 0
}

// debt is what steps have taken from finished goals, and further steps have to give back.
type debt struct {
	// The skews are by strictness. Evening out one topic does not make up for taking another beyond its leeway.
	replicaSkews, leaderSkews [2]int
	copies                    int
	strain                    float64
}

// owing adds a step to a debt. All steps of one debt must be between the same two nodes.
func (b *balancer) owing(d debt, st step) debt {
	for how := b.strictness; how <= withLeeway && st.p.siblings.held != nil; how++ {
		if b.keepsTopicReplicas && st.isCopy {
			d.replicaSkews[how] += st.skew(replicaCount, how)
		}
		if b.keepsTopicLeaders && st.leads() {
			d.leaderSkews[how] += st.skew(leaderCount, how)
		}
	}
	if b.keepsCopies {
		d.copies += st.copies()
	}
	d.strain = b.strain(st)
	return d
}

func (d debt) size() float64 {
	worst := func(skews [2]int) int { return max(0, skews[exactly], skews[withLeeway]) }
	return float64(worst(d.replicaSkews)+worst(d.leaderSkews)+max(0, d.copies)) + d.strain
}

// isAllowed reports whether a step by itself keeps the hard goals and all finished goals.
func (b *balancer) isAllowed(st step) bool {
	return b.owing(debt{}, st).size() == 0 && b.isSafe(st)
}

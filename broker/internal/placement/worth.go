package placement

import (
	"cmp"
	"math"
	"slices"

	"github.com/ister-mq/ister/broker/internal/placement/tuning"
)

// A goal begins a plan only if it achieves much. Once a plan has begun, each goal goes on to a narrow gap.

// standing is a node's fill and the part of it that may be noise.
type standing struct{ fill, noise float64 }

// standings are sorted by fill and name no node, so two nodes that only trade places show no change.
func (b *balancer) standings(g *gauge) []standing {
	squares := make([]float64, len(b.nodes))
	for _, p := range b.parts {
		if load := p.load[g.kind]; g.kind.isTraffic() && load > 0 {
			for _, id := range p.replicas {
				if n := b.byID.get(id); n != nil && p.loadsNode(n, g.kind) {
					squares[n.index] += load * load
				}
			}
		}
	}
	noise := tuning.NoiseAsked
	if b.isUnasked || b.world.Foreign.IsTrafficSampled {
		noise = tuning.NoiseUnasked
	}
	var out []standing
	for _, n := range g.nodes {
		out = append(out, standing{g.fill(n), noise * math.Sqrt(squares[n.index]) / g.share(n)})
	}
	slices.SortStableFunc(out, func(x, y standing) int { return cmp.Compare(x.fill, y.fill) })
	return out
}

// levelIfWorth pursues an aim, and keeps the result if the plan has begun or the result is worth beginning one.
func (b *balancer) levelIfWorth(a aim) {
	if len(a.nodes) < 2 {
		return
	}
	if b.hasBegun(a) {
		b.level(a)
		return
	}
	before := b.standings(a.gauge)
	least := b.leastRelief(a)
	if b.isThorough {
		least /= 2
	}
	isEvenEnough := before[len(before)-1].fill-before[0].fill <= least || a.kind == replicaCount && b.isInDeadBand()
	if isEvenEnough || b.mustWait(a) {
		return
	}
	b.attempt(func() bool { return b.level(a) && isRelieved(before, b.standings(a.gauge), least, a.kind) })
}

// mustWait reports that too much traffic is unknown to begin a plan for this aim. Copies for a lower goal could undo
// what was placed by traffic, so they wait too, unless a node is nearly empty. Dormant traffic never begins one.
func (b *balancer) mustWait(a aim) bool {
	return a.kind.isDormant() || b.isTrafficGuessed && (a.kind.isTraffic() || a.copies && !b.hasEmptyNode())
}

func (all *gauges) hasEmptyNode() bool {
	in, replicas := all.of[trafficIn], all.of[replicaCount]
	return slices.ContainsFunc(in.nodes, func(n *node) bool { return max(in.fill(n), replicas.fill(n)) < tuning.IdleFill/2 })
}

func (b *balancer) hasBegun(a aim) bool { return b.hasCopied || b.hasChanged && !a.copies }

// leastRelief is the change in a node's fill that is worth a plan.
func (b *balancer) leastRelief(a aim) float64 {
	switch {
	case !a.kind.isCount():
		return max(tuning.Tolerance*a.peak, a.worth/2/a.mean)
	case b.isLoaded():
		return tuning.Tolerance
	}
	return 0
}

// isLoaded reports whether some load outranks the counts.
func (all *gauges) isLoaded() bool {
	return all.of[trafficIn].matters() || all.of[trafficOut].matters() || all.of[diskBytes].matters() || all.isAsleep()
}

func isRelieved(before, after []standing, least float64, k kind) bool {
	leastGained := least
	if k.isTraffic() {
		leastGained *= 2 // An idle node harms nobody.
	}
	for i, was := range before {
		now := after[i]
		// Only a change towards the share counts, since a lower goal may take any other back.
		isEased := was.fill-max(now.fill, 1) > max(least, was.noise)
		isFilled := min(now.fill, 1)-was.fill > max(leastGained, now.noise)
		if isEased || isFilled {
			return true
		}
	}
	return false
}

func (all *gauges) isInDeadBand() bool {
	g := all.of[replicaCount]
	least, most := g.extremes()
	return most.replicas()-least.replicas() <= max(1, int(g.mean*tuning.Tolerance))
}

// extremes returns the nodes with the lowest and the highest fill. The gauge must have nodes.
func (g *gauge) extremes() (least, most *node) {
	byFill := func(m, n *node) int { return cmp.Compare(g.fill(m), g.fill(n)) }
	return slices.MinFunc(g.nodes, byFill), slices.MaxFunc(g.nodes, byFill)
}

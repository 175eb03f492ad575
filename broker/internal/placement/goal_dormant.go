package placement

import (
	"math"

	"github.com/ister-mq/ister/broker/internal/placement/tuning"
)

// dormantGoal evens out the traffic that partitions had in the last day and lack now, so that a plan which is made in a
// pause holds at the next peak. That is a load of its own, below the present traffic: a partition that is busy now has
// none of it, and so never makes way for one that only was.
var dormantGoal = goal{
	name: "daily peak",
	pursue: func(b *balancer) {
		for _, g := range []*gauge{b.of[dormantIn], b.of[dormantOut]} {
			if !b.ranksHigh(g) {
				continue
			}
			if b.recalls {
				b.levelLoad(aim{gauge: g, wasteMax: tuning.WasteMax})
			}
			// Only receivers are limited. Otherwise it could keep the counts from beginning to fill a new node.
			b.limit(g, func(n *node) (least, most float64) {
				return 0, max(g.load(n), g.peak*g.mean) + b.leave(g)*g.mean
			})
		}
	},
	figures: func(s *state, st step) string {
		more := func(n *node, k kind) string { return perSecond(n.load[k]) + " more" }
		switch {
		case s.isDownhill(st, dormantIn):
			return st.contrast("would receive", more(st.from, dormantIn), more(st.to, dormantIn))
		case s.isDownhill(st, dormantOut):
			return st.contrast("would serve", more(st.from, dormantOut), more(st.to, dormantOut))
		}
		return ""
	},
}

// recall lets dormant traffic choose the steps. The plan must have begun without it.
func (b *balancer) recall() {
	b.recalls = true
	b.chooseSides()
}

// redoWithDormant takes back a pass that has begun a plan, and makes it again with the dormant traffic.
func (b *balancer) redoWithDormant(opts Options) {
	if !b.of[dormantIn].isNoticed() && !b.of[dormantOut].isNoticed() {
		return
	}
	b.rollBack(0)
	for _, p := range b.parts {
		p.isReordered = false
		if !p.locked && !p.isChanged() {
			copy(p.replicas, p.base) // The order of the followers is in no journal.
		}
	}
	again := b.newPass(opts)
	again.hasChanged, again.hasCopied = true, b.hasCopied
	again.recall()
	again.run()
}

// weighDormant gives each partition that is far below its peak the difference as a load. A topic whose peak is far above
// all others is taken for a bulk load, and scaled down to the next, or it would have its nodes to itself.
func (s *state) weighDormant(dormant, present kind) {
	if len(s.world.Peaks) == 0 {
		return
	}
	peakOf := func(p *part) float64 {
		if present.isOfLeader() {
			return s.world.Peaks[p.ID].served(len(p.replicas))
		}
		return float64(s.world.Peaks[p.ID].Written)
	}
	top, first, second := s.highestTopics(peakOf)
	second = max(second, tuning.TrafficNoticed)
	for _, p := range s.parts {
		peak := peakOf(p)
		if p.siblings == top && first > tuning.Contrast*second {
			peak = math.Floor(peak * second / first)
		}
		if peak > tuning.Contrast*p.load[present] {
			p.load[dormant] = peak - p.load[present]
		}
	}
}

// highestTopics returns the topic of the partition with the highest value, that value, and the highest of other topics.
func (s *state) highestTopics(value func(*part) float64) (top *siblings, first, second float64) {
	for _, t := range s.topics {
		highest := 0.0
		for _, p := range t.parts {
			highest = max(highest, value(p))
		}
		second = max(second, min(first, highest))
		if highest > first {
			top, first = t, highest
		}
	}
	return top, first, second
}

// isAsleep reports whether there is enough dormant traffic to have shaped the placement.
func (all *gauges) isAsleep() bool {
	return all.of[dormantIn].matters() || all.of[dormantOut].matters()
}

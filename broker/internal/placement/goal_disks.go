package placement

import (
	"slices"

	"github.com/ister-mq/ister/broker/internal/placement/tuning"
)

// disksGoal fills all disks to the same percentage.
var disksGoal = goal{
	name: "disk use",
	pursue: func(b *balancer) {
		if b.isUnasked && !b.hasCopied && !b.closesDiskGap() {
			b.pinTraffic()
		}
		if disks := b.of[diskBytes]; disks.matters() {
			b.levelDisks()
			b.keep(disks)
		}
	},
	figures: func(s *state, st step) string {
		if !s.isDownhill(st, diskBytes) {
			return ""
		}
		return st.contrast("holds", diskUse(st.from), diskUse(st.to))
	},
}

// levelDisks allows twice the waste, since an exchange copies in both directions.
func (b *balancer) levelDisks() {
	b.levelLoad(aim{gauge: b.of[diskBytes], wasteMax: 2 * tuning.WasteMax})
}

// closesDiskGap evens out disks that are far apart, or changes nothing.
func (b *balancer) closesDiskGap() bool {
	disks := b.of[diskBytes]
	sizes := b.diskSizes(disks.nodes)
	if sizes == nil || !disks.matters() {
		return false
	}
	gap := func() float64 {
		used := make([]float64, len(sizes))
		for i, n := range disks.nodes {
			used[i] = disks.load(n) / sizes[i]
		}
		return slices.Max(used) - slices.Min(used)
	}
	before := gap()
	if before < tuning.WideDiskGap {
		return false
	}
	b.attempt(func() bool {
		b.levelDisks()
		return gap() <= tuning.DiskGapLeft*before
	})
	return b.hasCopied
}

// pinTraffic lets the lower goals copy only quiet replicas. The limits on traffic shift with its noise, so a plan that is
// made again and again would in time find a moment that allows other copies.
func (b *balancer) pinTraffic() {
	in, out := b.of[trafficIn], b.of[trafficOut]
	// Light traffic begins no plan by itself, so the counts must be free to fill an empty node.
	if !in.isNoticed() || b.hasEmptyNode() && !in.matters() {
		return
	}
	b.forbid(func(st step) bool {
		return st.isCopy && (st.carries(trafficIn) > tuning.Slack*in.grain || st.carries(trafficOut) > tuning.Slack*out.grain)
	})
}

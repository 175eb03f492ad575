package placement

// lightTrafficGoal lets traffic that is too light to be worth a copy choose which partitions are copied anyway.
var lightTrafficGoal = goal{
	name: trafficInGoal.name,
	pursue: func(b *balancer) {
		if !b.hasCopied {
			return
		}
		b.keepsCopies = true
		for _, g := range b.sides {
			if g.kind.isTraffic() && !b.ranksHigh(g) {
				b.levelTraffic(g)
			}
		}
	},
}

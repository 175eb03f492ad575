package placement

// userLeadersGoal keeps a new node from leading only internal topics. It begins no plan.
var userLeadersGoal = goal{
	name: countsGoal.name,
	pursue: func(b *balancer) {
		if g := b.of[userLeaderCount]; b.hasCopied {
			b.levelCount(aim{gauge: g, handsOver: true, exchanges: true})
			b.keep(g)
		}
	},
}

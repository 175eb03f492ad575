package placement

// ranking has the goals from the highest rank down. A pass takes each once.
//
// To add a goal, write its value in a file of its own, and add one line here. goal_reach.go is the shortest, and
// goal_counts.go evens out a load.
var ranking = []goal{
	racksGoal,
	reachGoal,
	roomGoal,
	topicReplicasGoal,
	trafficInGoal, // It does not depend on who leads, so it is settled before a goal on leaders can stand in its way.
	topicLeadersGoal,
	trafficOutGoal,
	dormantGoal,
	disksGoal,
	countsGoal,
	userLeadersGoal,
	lightTrafficGoal,
	heirsGoal,
}

// Goal is what a move is for, as a plan names it.
type Goal string

// goal is one thing that a plan wants.
type goal struct {
	name Goal
	// pursue first improves the placement, and then protects the result from the lower goals.
	//
	//	to improve                                   to protect
	//	b.try: one step, from stepOf                 b.forbid: any rule on single steps
	//	b.levelLoad, b.levelCount: a gauge of b.of   b.keep: each node's load of that gauge
	//
	// These keep the hard goals (goals.go) and all that higher goals protect. It must change nothing in a placement
	// that it has already improved, or plans never come to rest. If a higher goal takes its steps back, they are lost.
	pursue func(b *balancer)
	// figures, if set, describes the imbalance that a step mends, for --explain. The state is that before the plan.
	// It returns "" if the two nodes show none, as for the second half of an exchange.
	figures func(s *state, st step) string
	// skipsDrains leaves it out of the plans that only empty a node.
	skipsDrains bool
}

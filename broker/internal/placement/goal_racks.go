package placement

import "github.com/ister-mq/ister/broker/internal/placement/tuning"

// GoalRacks names the moves that spread a partition over the racks.
const GoalRacks Goal = "racks"

// racksGoal needs no protection, since a hard goal keeps the racks.
var racksGoal = goal{
	name:        GoalRacks,
	skipsDrains: true,
	pursue: func(b *balancer) {
		if b.spreadRacks() {
			b.hasChanged, b.hasCopied = true, true
			b.survey()
		}
	},
	figures: func(*state, step) string { return "the partition has more replicas in one rack than it needs to" },
}

// spreadRacks spreads every partition that can move. It tolerates no imbalance, because racks are about safety, not
// load.
func (s *state) spreadRacks() (changed bool) {
	racks := s.targetsByRack()
	repairs := 0
	for _, p := range s.parts {
		if s.spreadPartition(p, racks) {
			repairs++
		}
		if repairs*len(s.nodes) > tuning.LooksMax { // Each repair compares all nodes.
			s.isTired = true
			break
		}
	}
	return repairs > 0
}

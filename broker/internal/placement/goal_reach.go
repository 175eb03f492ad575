package placement

import (
	"fmt"

	"github.com/ister-mq/ister/broker/internal/model"
)

// reachGoal hands over what is led by nodes that clients cannot reach.
var reachGoal = goal{
	name:        "reachability",
	skipsDrains: true,
	pursue: func(b *balancer) {
		for _, p := range b.parts {
			if !b.world.Unreachable[p.leader] {
				continue
			}
			if next := b.bestLeader(p, p.leader, false); next != model.NoNode {
				b.try(step{p: p, from: b.byID.get(p.leader), to: b.byID.get(next)})
			}
		}
		if b.hasChanged {
			b.survey() // A cordoned node's leaders were in no gauge.
		}
	},
	figures: func(_ *state, st step) string { return fmt.Sprintf("clients cannot reach node %d", st.p.Leader) },
}

package placement

import (
	"fmt"

	"github.com/ister-mq/ister/broker/internal/placement/tuning"
)

// GoalRoom names the moves that relieve a node which runs out of disk space or open files.
const GoalRoom Goal = "room"

var roomGoal = goal{
	name:   GoalRoom,
	pursue: (*balancer).makeRoom,
	figures: func(_ *state, st step) string {
		if n := st.from; n.ReplicasMax > 0 && float64(n.replicas()) > tuning.FilesAlarm*float64(n.ReplicasMax) {
			return fmt.Sprintf("node %d holds %d of the %d replicas that it can open", n.ID, n.replicas(), n.ReplicasMax)
		}
		return st.contrast("holds", diskUse(st.from), diskUse(st.to))
	},
}

// makeRoom relieves the nodes that are past an alarm, and keeps all later goals below the ceilings.
func (b *balancer) makeRoom() {
	b.limitRooms()
	for i := range b.rooms {
		r := &b.rooms[i]
		isAlarmed := map[*node]bool{}
		for _, n := range r.nodes {
			isAlarmed[n] = r.fill(n) > r.alarm
		}
		b.level(aim{
			gauge: &r.gauge, copies: true,
			isUneven: func(from, to *node) bool {
				return isAlarmed[from] && r.fill(from) > r.ceiling && r.fill(to) < r.ceiling
			},
		})
	}
	b.limits = nil // The relieved nodes get lower limits.
	b.limitRooms()
}

func (b *balancer) limitRooms() {
	for i := range b.rooms {
		r := &b.rooms[i]
		b.limit(&r.gauge, func(n *node) (least, most float64) {
			most = max(r.load(n), r.ceiling*r.share(n))
			if r.kind == diskBytes {
				most += tuning.Negligible * r.share(n)
			}
			return 0, most
		})
	}
}

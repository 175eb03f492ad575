package quorum

import (
	"errors"
	"time"
)

// Campaign makes a member that has not heard from a leader start an election now, not after its heartbeat timeout.
// It is meant for the only voter, which has nobody to wait for.
//
// Raft has no call for that, but a follower checks its last contact whenever the timeout is shortened. So the timeout
// is lengthened by the least amount, and set back.
func (q *Quorum) Campaign() {
	usual := q.raft.ReloadableConfig()
	longer := usual
	longer.HeartbeatTimeout += time.Nanosecond
	longer.ElectionTimeout += time.Nanosecond
	if err := errors.Join(q.raft.ReloadConfig(longer), q.raft.ReloadConfig(usual)); err != nil {
		q.log.Warn("the election waits for the heartbeat timeout", "reason", err)
	}
}

package replication

import (
	"slices"
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
)

// A member of the ISR that has not asked in this epoch may be an earlier leader that has not heard of it. Such a leader
// answers by its lease, which is right only while nothing is committed or deleted without it (decision 37).

// AwaitLeases is called as the epoch begins. No member falls behind before it has asked, or its lease has passed.
func (l *Leader) AwaitLeases(leaseOf func(model.NodeID) time.Duration, now time.Time) {
	for _, id := range l.assigned.ISR {
		if f := l.followers[id]; f != nil {
			f.leasedUntil = now.Add(leaseOf(id))
		}
	}
}

// IsLeaseAwaited reports that a member may still answer as an earlier leader.
func (l *Leader) IsLeaseAwaited(now time.Time) bool {
	return slices.ContainsFunc(l.assigned.ISR, func(id model.NodeID) bool {
		f := l.followers[id]
		return f != nil && now.Before(f.leasedUntil)
	})
}

// joinsAfterLeases reports a new replica that has to stay outside the ISR for now. Once it is inside, its move may end,
// and remove the member that is awaited.
func (l *Leader) joinsAfterLeases(id model.NodeID, now time.Time) bool {
	return model.HasNode(l.assigned.Adding, id) && !model.HasNode(l.assigned.ISR, id) && l.IsLeaseAwaited(now)
}

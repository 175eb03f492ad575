package replication

import (
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
)

// AwaitLeases is called as the epoch begins. It keeps each member of the ISR from falling behind until it has asked, or
// its lease has passed. Such a member may be an earlier leader that has not heard of this epoch, and answers by its
// lease. Those answers are right only while nothing is committed without it (decision 37).
func (l *Leader) AwaitLeases(leaseOf func(model.NodeID) time.Duration, now time.Time) {
	for _, id := range l.assigned.ISR {
		if f := l.followers[id]; f != nil {
			f.leasedUntil = now.Add(leaseOf(id))
		}
	}
}

package replication

import "github.com/ister-mq/ister/broker/internal/model"

// Starts records a follower's log start, and is called after Fetched. A follower that keeps its own start has its older
// records in the remote store, so its local start does not show which records are deleted.
func (l *Leader) Starts(node model.NodeID, start model.Offset, keepsOwn bool) {
	if f := l.followers[node]; f != nil {
		f.start, f.keepsOwnStart = start, keepsOwn
	}
}

// RequireStart keeps followers out of the ISR until their logs begin at an offset or later. Otherwise a follower could
// be elected with records that are deleted.
func (l *Leader) RequireStart(start model.Offset) { l.start = start }

// HasStart reports whether a follower has said, in this leader epoch, that its log begins at an offset or later.
func (l *Leader) HasStart(node model.NodeID, start model.Offset) bool {
	f := l.followers[node]
	return f != nil && f.start >= start
}

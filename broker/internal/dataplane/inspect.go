package dataplane

import (
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/replica"
	"github.com/ister-mq/ister/broker/internal/segment"
)

// ReplicaState is one replica of this node at one moment.
type ReplicaState struct {
	Partition     model.Partition
	Leads         bool
	LeaderEpoch   model.LeaderEpoch
	LogStart      model.Offset // of the local log
	Earliest      model.Offset // the log start that clients see
	LogEnd        model.Offset
	HighWatermark model.Offset
	Offline       error // why it serves nothing; nil while it works
}

// Replicas describes every open replica, in no order. Each is consistent in itself;
// together they are not of one moment.
func (p *Plane) Replicas() []ReplicaState {
	locals := p.snapshot()
	out := make([]ReplicaState, 0, len(locals))
	for _, l := range locals {
		l.mu.Lock()
		if !l.dropped && l.log != nil {
			out = append(out, ReplicaState{
				Partition: l.id, Leads: l.offline == nil && l.replica.Role() == replica.RoleLeader, LeaderEpoch: l.replica.LeaderEpoch(),
				LogStart: l.replica.LogStart(), LogEnd: l.replica.LogEnd(), HighWatermark: l.replica.HighWatermark(), Offline: l.offline,
				Earliest: l.earliest(),
			})
		}
		l.mu.Unlock()
	}
	return out
}

// MayBeInSync reports that this node leads a partition, and that the controller may have the other node in its ISR.
func (p *Plane) MayBeInSync(id model.Partition, other model.NodeID) bool {
	l := p.local(id)
	if l == nil {
		return false
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return !l.dropped && l.log != nil && l.replica.MayBeInSync(other)
}

// LogOf returns the log of this node's replica of a partition, for reading, or nil if it has none that works. Behind
// the high watermark the log may be cut at any time.
func (p *Plane) LogOf(id model.Partition) *segment.Log {
	l := p.local(id)
	if l == nil {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.dropped || l.offline != nil {
		return nil
	}
	return l.log
}

// DelayedRounds counts the rounds of replication that this node has put off because it was busy.
func (p *Plane) DelayedRounds() int64 {
	p.gathering.mu.Lock()
	defer p.gathering.mu.Unlock()
	return p.gathering.delayed
}

package dataplane

import (
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/replica"
	"github.com/ister-mq/ister/broker/internal/telemetry"
)

// assign hands a replica its newest metadata and follows what comes of it.
func (r *reconciler) assign(im *metadata.Image, state *metadata.Partition, epochs map[model.NodeID]model.NodeEpoch) {
	p := r.plane
	l := p.local(state.ID)
	if l == nil {
		return
	}
	now := time.Now()
	self, _ := p.control.Self()
	if !l.ownForAssignment() {
		return
	}
	l.activate()
	l.assigned, l.minISR = state, im.MinISR(state)
	l.ledger.setRoute(l.assignedRoute(self))
	if l.loss != nil {
		l.judgeLoss(state, self)
	}
	able := !l.dropped && l.offline == nil && l.mayTakePart(state, self)
	if !state.Member(self) || l.condition.decided {
		l.atStart.witnesses = nil // it has to catch up, or the controller compares it
	}
	_, unreported := l.unreported(state, self)
	if unreported {
		p.isr.add(l)
	}
	var err error
	if able {
		var isWaiting bool
		isWaiting, err = l.awaitsProducers(state, self)
		able = !isWaiting
	}
	if !able {
		l.mu.Unlock()
		p.fetchers.unfollow(l)
		return
	}
	var change replica.Change
	if err == nil && state.Leader == self {
		err = l.replica.TakeStart(state.LogStart)
	}
	if err == nil {
		change, err = l.replica.Assign(l.awaitStore(im, state, self), epochs, now)
	}
	if err != nil {
		l.mu.Unlock()
		l.fault("append", err)
		return
	}
	if change.NewEpoch {
		l.epochAt = now
	}
	if change.NewEpoch || change.Before != replica.RoleLeader {
		l.replica.AwaitLeases(im.LongestLease, now)
	}
	var finished []waiter
	switch {
	case change.After != replica.RoleLeader:
		finished = l.failWaiters(nil, errNotLeading(l.id))
	case change.NewEpoch || change.HighWatermarkChanged:
		finished = l.advanced(nil) // waiters of epochs that another node led in between fail
	}
	leading := change.After == replica.RoleLeader
	if leading && state.LogStart > l.replica.LogStart() {
		l.beginDeletion(state.LogStart, false) // Its own note may have arrived after it had given up.
	} else if leading && change.Before != replica.RoleLeader {
		l.inheritDeletion()
	}
	if _, isDeleting := l.replica.Deletion(); isDeleting {
		p.deletions.add(l)
	}
	if l.leads.Swap(leading) && !leading {
		l.steppedDown.Store(now.UnixNano())
	}
	for _, f := range l.follows {
		if f.ahead {
			f.session.mark(f, true)
		}
	}
	end, logAt := l.replica.LogEnd(), l.log
	needSync := leading && change.NewEpoch && l.settings.Load().flushSync && logAt.Durable() < end && l.wantFlush(now)
	l.mu.Unlock()

	p.finish(finished)
	if needSync {
		p.flusher.Request(logAt, end, l.flushDone)
	}
	if leading {
		p.fetchers.unfollow(l)
		p.serveEarly(l.id)
		p.isr.add(l)
		if change.NewEpoch {
			p.metrics.LeaderChanges.Inc()
			p.log(telemetry.BecameLeader{Partition: l.id, Epoch: state.LeaderEpoch, LogEnd: end})
		}
		return
	}
	if change.After == replica.RoleFollower {
		p.fetchers.follow(l, change.Leader, change.NewEpoch)
		if change.Before == replica.RoleNone || change.Before == replica.RoleOffline {
			p.agesWanted.add(l)
		}
	} else {
		p.fetchers.unfollow(l)
	}
	if change.NewEpoch {
		p.log(telemetry.BecameFollower{Partition: l.id, Epoch: state.LeaderEpoch, Leader: state.Leader})
	}
}

// ownForAssignment is own for the reconciler, for which all other replicas of the node wait. It gives up, and returns
// without the lock, once a change of the log counts as hung. The replica then keeps its assignment, as it would while
// the reconciler waited, and is assigned again when the change ends.
func (l *local) ownForAssignment() (isOwned bool) {
	p := l.plane
	l.mu.Lock()
	for l.changing != nil {
		if p.awake.Between(l.began, time.Now()) > p.cfg.stallAfter() {
			l.awaitsAssignment = true
			l.mu.Unlock()
			return false
		}
		ended := l.changing
		l.mu.Unlock()
		select {
		case <-ended:
		case <-time.After(tickInterval):
		}
		l.mu.Lock()
	}
	l.awaitsAssignment = false
	return true
}

// isElected reports that the newest image has this node as the leader, whatever role the replica has.
func (l *local) isElected() bool {
	self, _ := l.plane.control.Self()
	state := l.plane.control.Image().Partition(l.id)
	return state != nil && state.Leader == self
}

package dataplane

import (
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
)

// A replica is active or idle (decision 105). The loops that run on a tick visit only active replicas, so an idle one
// costs nothing. Whoever changes a replica calls activate before releasing local.mu. Housekeeping makes it idle again
// once it has not been activated for a whole round and has no work pending. Work that only time brings, such as closing
// an old segment, activates it by a timer.

// The values of local.activity.
const (
	stateIdle    = iota
	stateActive  // and not activated since the latest round of deactivateIdle
	stateTouched // active, and activated since then
)

// activity has the active replicas of a node.
type activity struct {
	// visits counts the replicas that loops and the reconciler were given. Tests bound it.
	visits atomic.Int64

	// mu makes a replica's move from active into the feeds one step. It may be taken under any other lock.
	mu     sync.Mutex
	active replicaSet
	feeds  []*feed
}

// feed serves a loop that must see every change, and may sleep through a replica's whole active time. The zero value
// is ready for Plane.changed.
type feed struct {
	isRegistered bool       // guarded by activity.mu
	pending      replicaSet // that have become idle since the loop's latest round, or that it has kept
}

// keep has the next round include a replica, also if it is idle.
func (f *feed) keep(l *local) { f.pending.add(l) }

// feeds has one feed for each of the plane's own loops that needs one.
type feeds struct {
	ages, checkpoint, compaction, gauges, producers, report, retention, transactions feed
}

// activate notes that a replica has changed. It never waits.
func (l *local) activate() {
	if l.activity.Load() == stateTouched || l.activity.Swap(stateTouched) != stateIdle {
		return
	}
	a := &l.plane.activity
	a.mu.Lock()
	defer a.mu.Unlock()
	a.active.add(l)
}

// active lists the active replicas, which include those that were just dropped. The slice must not be changed.
func (p *Plane) active() []*local { return p.activity.count(p.activity.active.list()) }

// changed lists the replicas that have been active at any time since the previous call for a feed, and those that it
// has kept. They include dropped replicas. The first call lists all.
func (p *Plane) changed(f *feed) []*local {
	a := &p.activity
	a.mu.Lock()
	if !f.isRegistered {
		f.isRegistered = true
		a.feeds = append(a.feeds, f)
		f.pending.add(p.all.list()...)
	}
	pending := slices.DeleteFunc(f.pending.take(), a.active.has)
	active := a.active.list()
	a.mu.Unlock()
	return a.count(append(pending, active...))
}

func (a *activity) count(locals []*local) []*local {
	a.visits.Add(int64(len(locals)))
	return locals
}

// deactivateIdle makes the replicas idle that were not activated since its previous call, and have nothing to do.
func (p *Plane) deactivateIdle() {
	for _, l := range p.active() {
		if l.activity.CompareAndSwap(stateTouched, stateActive) || !l.mu.TryLock() {
			continue
		}
		l.deactivate()
		l.mu.Unlock()
	}
}

// deactivate makes a replica idle, unless it has work. Under mu.
func (l *local) deactivate() {
	l.stopTimer()
	if l.dropped {
		l.plane.activity.remove(l)
		return
	}
	if l.pendingWork() != "" {
		return
	}
	wait := l.untilDue()
	if wait <= 0 {
		return
	}
	if wait != never {
		l.dueTimer = time.AfterFunc(wait, l.activate)
	}
	l.idleAs = l.fingerprint()
	l.plane.activity.remove(l)
}

// remove hands a replica over to the feeds, unless it has just been activated again.
func (a *activity) remove(l *local) {
	a.mu.Lock()
	defer a.mu.Unlock()
	// An activate that follows this swap waits for mu, and so adds the replica after it is removed here.
	if !l.activity.CompareAndSwap(stateActive, stateIdle) {
		return
	}
	a.active.remove(l)
	for _, f := range a.feeds {
		f.keep(l)
	}
}

// stopTimer is for housekeeping, and for whoever has waited for its end.
func (l *local) stopTimer() {
	if l.dueTimer != nil {
		l.dueTimer.Stop()
		l.dueTimer = nil
	}
}

// pendingWork says why the loops that run on a tick have to visit a replica, and is empty if they need not. Under mu.
func (l *local) pendingWork() string {
	self, _ := l.plane.control.Self()
	switch {
	case l.offline != nil || l.log.Failed() != nil:
		return "it is offline"
	case l.awaitsAssignment:
		return "it waits for the newest metadata"
	case l.assigned == nil || l.assigned.Leader == self && !l.leads.Load() || l.log.LacksProducers():
		return "it waits for its role"
	case l.condition.state != metadata.CopyWhole || l.assigned.Impairment(self) != nil || l.marked.Load() || l.refused:
		return "it is impaired"
	case l.changing != nil || l.flushing || l.dirty && l.settings.Load().flushInterval != 0:
		return "it waits for the disk"
	case l.waiting.Load() != 0 || l.isGathered || l.ledger.isCharged.Load():
		return "producers wait for it"
	case !l.replica.IsSettled():
		return "its ISR or its high watermark may change"
	}
	return ""
}

// never is the wait for work that time does not bring.
const never = time.Duration(math.MaxInt64)

// untilDue is the time until a segment has to be closed or deleted for its age. Under mu.
func (l *local) untilDue() time.Duration {
	s, times, now := l.settings.Load(), l.log.AppendTimes(), l.plane.clock.now()
	untilAge := func(appended time.Time, age time.Duration) time.Duration {
		if appended.IsZero() || age < 0 {
			return never
		}
		return age - max(now.Sub(appended), 0)
	}
	wait := untilAge(times.ActiveFirst, s.segmentAge)
	if l.leads.Load() && !s.isRestoring && s.tiering == nil {
		wait = min(wait, untilAge(times.ActiveFirst, s.retention), untilAge(times.OldestSealed, s.retention))
	}
	return wait
}

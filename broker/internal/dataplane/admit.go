package dataplane

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/ister-mq/ister/broker/internal/admission"
	"github.com/ister-mq/ister/broker/internal/dataapi"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

const (
	// runBytes is up to how many bytes consecutive batches of a request are admitted together. A request may have
	// many megabytes, which must not be appended at once; a turn for each small batch would cost a wake-up.
	runBytes = 128 << 10
	// A request waits for admission for three quarters of its timeout, so that the rest is left for the commit. A
	// shorter time than admitWaitMin would refuse batches during any pause of a follower.
	admitWaitMin = 3 * time.Second
)

var errNotAdmitted = refusal.New(refusal.OutcomeUnknown, "",
	"the broker is saturated, and had no room for the batch within the request's timeout; it was not appended",
	"send it again, or send less; `ister admin cluster health` says what the broker is short of")

// Admitter owns the admission state of a node. Other code of the package uses its methods and those of ledger, and
// touches no field of either.
type Admitter struct {
	plane *Plane

	mu         sync.Mutex // guards controller; it comes after local.mu, and no lock is taken under it
	controller admission.Controller

	// excused repeats what the controller has decided for the present period, to be read without the lock.
	excused atomic.Pointer[[]model.NodeID] // nil: no follower is

	// throttledAt is when a throttle last held back a replica outside the ISR.
	throttledAt atomic.Pointer[time.Time]
	// saturatedAt is when the node was last saturated for longer than a burst.
	saturatedAt atomic.Pointer[time.Time]
	// asked has the followers for which askInflow is under way. mu guards it.
	asked []model.NodeID
	// produced has a lock of its own.
	produced inflow
}

// Admitter is what admits the bytes of producers here.
func (p *Plane) Admitter() *Admitter { return &p.admitter }

// locked runs use as the only user of the controller.
func (a *Admitter) locked(use func(*admission.Controller)) {
	a.mu.Lock()
	defer a.mu.Unlock()
	use(&a.controller)
}

// permit is what one produce request may append now. It belongs to the goroutine of Produce.
type permit struct {
	now   time.Time // read anew after each wait
	lease bool      // the same
	// end is the index of the first partition that the permit does not cover.
	end   int
	route *admission.Route
	grant admission.Grant
	left  int // bytes of the grant that no append has used

	waited    time.Duration
	isRefused bool // the request has waited too long or was given up, and none of its further batches is appended
}

func sizeOf(part *dataapi.ProducePartition) int { return part.Batch.Size() + len(part.Restored) }

// routeOf is nil unless this node leads the partition.
func (a *Admitter) routeOf(id model.Partition) *admission.Route {
	if l := a.plane.local(id); l != nil && l.leads.Load() {
		return l.ledger.route.Load()
	}
	return nil
}

// assignedRoute is the route by the newest assignment, or nil if that has another leader. Under mu.
func (l *local) assignedRoute(self model.NodeID) *admission.Route {
	if l.assigned.Leader != self {
		return nil
	}
	return admission.NewRoute(l.assigned.ISR, admission.RouteKind{
		IsSynced: l.settings.Load().flushSync,
		HasSpare: len(l.assigned.ISR) > l.minISR,
	})
}

func isGivenUp(request *dataapi.ProduceRequest) bool {
	return request.IsGivenUp != nil && request.IsGivenUp()
}

// admit renews a permit for the partitions of a request from index on, and waits if their route is saturated. A
// partition that cannot be appended to anyway gets a permit without bytes, so that it is refused at once.
func (a *Admitter) admit(call *produceCall, index int, pm *permit) {
	parts := call.request.Partitions
	a.returnUnused(pm)
	for {
		pm.end = index + 1
		pm.route = a.routeOf(parts[index].ID)
		if pm.route == nil {
			return
		}
		bytes := sizeOf(&parts[index])
		for ; pm.end < len(parts); pm.end++ {
			next := &parts[pm.end]
			if bytes+sizeOf(next) > runBytes || !pm.route.Equal(a.routeOf(next.ID)) {
				break
			}
			bytes += sizeOf(next)
		}
		a.mu.Lock()
		grant, isAdmitted := a.controller.TryAdmit(pm.now, pm.route, *call.request.Client, bytes)
		if isAdmitted {
			a.mu.Unlock()
			pm.grant = grant
			pm.left = bytes
			return
		}
		granted := make(chan struct{})
		w, isBulk := a.controller.Enqueue(pm.now, pm.route, *call.request.Client, bytes, func() { close(granted) })
		a.mu.Unlock()
		if isBulk {
			a.announceBulk(parts[index:pm.end], pm.now)
		}
		a.plane.beginRound() // The request's earlier batches may be what fills the window.
		isGranted := a.awaitGrant(call, parts[index].ID, pm, granted)

		a.mu.Lock()
		if isGranted {
			pm.grant = w.Grant
			pm.left = bytes
			call.request.Throttle = a.controller.Throttle(pm.now, w.Grant, pm.waited)
		} else {
			a.controller.Cancel(pm.now, w)
		}
		a.mu.Unlock()
		if isGranted || pm.isRefused {
			return
		}
		if pm.route.Equal(a.routeOf(parts[index].ID)) {
			pm.end = index + 1
			return // This node may not act as the leader, or it stops.
		}
	}
}

// awaitGrant waits for a place in the window of a partition's route. It ends without one when the request has waited
// too long or was given up, or the partition has another route or cannot be written here any more.
func (a *Admitter) awaitGrant(call *produceCall, id model.Partition, pm *permit, granted <-chan struct{}) bool {
	p, request := a.plane, call.request
	waitMax := max(request.Timeout*3/4, admitWaitMin)
	tick := time.NewTicker(tickInterval)
	defer tick.Stop()
	for {
		isGranted, isEnded := false, false
		select {
		case <-granted:
			isGranted = true
		case <-tick.C:
		case <-request.Ended:
			isEnded = true
		case <-p.ctx.Done():
		}
		now := time.Now()
		p.metrics.AdmissionWait.Add(now.Sub(pm.now).Seconds())
		pm.waited = now.Sub(call.started)
		pm.now = now
		pm.lease = p.control.LeaseValid()
		// This comes before the grant: the client may have hung up since the latest tick, and sent newer batches.
		if isGivenUp(request) {
			pm.isRefused = true
			return false
		}
		// So does this: a partition that stalls makes room in its former window, and must not get that room itself.
		if !pm.route.Equal(a.routeOf(id)) {
			return false
		}
		if isGranted {
			return true
		}
		if p.ctx.Err() != nil || !pm.lease && a.isCutOff(id, now) {
			return false
		}
		// A client with acks=0 would not hear of a refusal.
		if isEnded || request.Acks != dataapi.AcksNone && pm.waited >= waitMax {
			pm.isRefused = true
			return false
		}
	}
}

// isCutOff reports that the followers of a partition do not vouch for a leader that has no lease. Its clients have to
// look for another one.
func (a *Admitter) isCutOff(id model.Partition, now time.Time) bool {
	l := a.plane.local(id)
	if l == nil || !l.mu.TryLock() {
		return false // The next tick looks again.
	}
	defer l.mu.Unlock()
	return !l.followed(now)
}

// returnUnused gives back the bytes of batches that were refused, or that the log had already.
func (a *Admitter) returnUnused(pm *permit) {
	if pm.left == 0 {
		return
	}
	a.locked(func(c *admission.Controller) { c.Return(pm.now, pm.grant, pm.left) })
	pm.left = 0
}

// announceBulk tells the followers that a heavy client waits to write to these partitions. They can then move them to
// the bulk lane before the batches come.
func (a *Admitter) announceBulk(parts []dataapi.ProducePartition, now time.Time) {
	for i := range parts {
		l := a.plane.local(parts[i].ID)
		if l == nil || !l.mu.TryLock() {
			continue // The batch itself tells them.
		}
		l.ledger.markBulk(now)
		for _, f := range l.follows {
			if !f.knowsBulk {
				f.session.mark(f, true)
			}
		}
		l.mu.Unlock()
	}
}

// tick lets time pass. lateness is how long after its time the tick has run.
func (a *Admitter) tick(lateness time.Duration) {
	p, now := a.plane, time.Now()
	var needsObserving bool
	a.locked(func(c *admission.Controller) { needsObserving = c.NeedsObserving() })
	if needsObserving {
		for _, l := range p.active() {
			if l.ledger.isCharged.Load() && l.mu.TryLock() {
				l.ledger.observe(l.replica, now)
				l.mu.Unlock()
			}
		}
	}
	self, _ := p.control.Self()
	facts := admission.Facts{Self: self, LagMax: p.lagMax(), RoundTrip: p.peers.SlowestRoundTrip(), Lateness: lateness}
	facts.HasBackground = p.pacer.hasBackground()
	a.mu.Lock()
	isNew := a.controller.Tick(now, facts)
	report, excused := a.controller.Report(), a.controller.Excused()
	doubted := a.controller.Doubted()
	a.mu.Unlock()
	for _, follower := range doubted {
		a.askInflow(follower)
	}
	if !isNew {
		return
	}
	if isLasting(report) {
		a.saturatedAt.Store(new(now))
	}
	if len(excused) > 0 {
		a.excused.Store(new(excused))
	} else {
		a.excused.Store(nil)
	}
	p.metrics.SetSaturation(report)
}

// Saturation says whether producers have to wait for admission, and why.
func (a *Admitter) Saturation() (report admission.Report) {
	a.locked(func(c *admission.Controller) { report = c.Report() })
	return report
}

// InFlight is the number of bytes that were admitted and wait for their replicas.
func (a *Admitter) InFlight() (bytes int) {
	a.locked(func(c *admission.Controller) { bytes = c.InFlight() })
	return bytes
}

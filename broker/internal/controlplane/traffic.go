package controlplane

import (
	"context"
	"sync"
	"time"

	"github.com/ister-mq/ister/broker/internal/membership"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/placement"
	"github.com/ister-mq/ister/broker/internal/traffic"
)

// meters is the controller's ledger of traffic. The zero value begins to watch at its first use.
type meters struct {
	// mu guards ledger and recent. It is never taken under term.mu, since estimating a large cluster takes a while.
	mu     sync.Mutex
	ledger *traffic.Ledger
	recent estimate

	// queueMu guards queue, the reports that the ledger has yet to take in. It may be taken under mu.
	queueMu sync.Mutex
	queue   []func(*traffic.Ledger)
}

// estimate is the recent traffic. Its maps are shared by all readers.
type estimate struct {
	traffic    map[model.Partition]placement.Traffic
	unmeasured map[model.Partition]bool
	validUntil time.Time
}

// An estimate is used for estimateReuse times as long as it took, up to estimateAgeMax. So clients that poll a large
// cluster take little of the controller's time.
const estimateReuse, estimateAgeMax = 30, 10 * time.Second

// with calls use under the lock.
func (m *meters) with(use func(ledger *traffic.Ledger, now time.Time)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.takeQueue()
	use(m.ledger, time.Now())
}

// takeQueue is called under mu.
func (m *meters) takeQueue() {
	if m.ledger == nil {
		m.ledger = traffic.NewLedger(time.Now())
	}
	m.queueMu.Lock()
	queue := m.queue
	m.queue = nil
	m.queueMu.Unlock()
	for _, add := range queue {
		add(m.ledger)
	}
}

// note takes in the report of a heartbeat.
func (m *meters) note(h heartbeat) {
	sample := h.Report.Traffic
	if sample == nil {
		return
	}
	arrived := time.Now()
	m.queueMu.Lock()
	m.queue = append(m.queue, func(ledger *traffic.Ledger) { ledger.Add(h.Node, h.Epoch, *sample, arrived) })
	m.queueMu.Unlock()
	// A heartbeat must not wait for readers, or its node is fenced. The next holder of the lock takes the report in.
	if m.mu.TryLock() {
		defer m.mu.Unlock()
		m.takeQueue()
	}
}

// addTo gives a world its recent traffic.
func (m *meters) addTo(w *placement.World) {
	m.with(func(ledger *traffic.Ledger, now time.Time) {
		if !now.Before(m.recent.validUntil) {
			m.recent = estimate{traffic: ledger.Recent(w.Image), unmeasured: ledger.Unmeasured(w.Image, now)}
			m.recent.validUntil = now.Add(min(estimateReuse*time.Since(now), estimateAgeMax))
		}
		w.Traffic, w.Unmeasured = m.recent.traffic, m.recent.unmeasured
	})
}

// awaitTraffic gives a new controller the time to measure. A plan goes on without what is still unmeasured then.
func (term *controllerTerm) awaitTraffic(ctx context.Context) {
	bound := traffic.WarmUp + term.plane.timing.Report
	if deadline, hasDeadline := ctx.Deadline(); hasDeadline {
		bound = min(bound, time.Until(deadline)/2)
	}
	term.pollFor(ctx, bound, func() (isMeasured bool) {
		term.meters.with(func(ledger *traffic.Ledger, now time.Time) {
			isMeasured = ledger.IsMeasured(term.plane.Image(), now)
			term.meters.recent = estimate{} // It may be from before the traffic was known.
		})
		return isMeasured
	})
}

func (m *meters) isIdle() (isIdle bool) {
	m.with(func(ledger *traffic.Ledger, _ time.Time) { isIdle = ledger.IsIdle() })
	return isIdle
}

// reportWithTraffic is for the heartbeat loop, which owns p.told.
func (p *Plane) reportWithTraffic() membership.Report {
	r := p.report()
	r.Traffic = p.told.samples.Next(time.Now(), p.told.replicasMax(), p.drainTraffic)
	return r
}

// drainTraffic is Config.Traffic, which may be nil.
func (p *Plane) drainTraffic() traffic.Counts {
	if p.cfg.Traffic == nil {
		return nil
	}
	return p.cfg.Traffic()
}

package dataplane

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/ister-mq/ister/broker/internal/admission"
	"github.com/ister-mq/ister/broker/internal/bandwidth"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
)

// pacer owns the node's bandwidth budget. Only the files pacer*.go touch its fields.
type pacer struct {
	plane *Plane

	// The bytes of clients gather here, so that they take no lock.
	sent, received atomic.Int64
	commits, syncs meanWait
	// hasWriters repeats the budget's, for fetches.
	hasWriters atomic.Bool

	// throttle is the operator's bound on what replicas outside the ISR get. isAuto says that the budget binds them too.
	throttle throttle
	isAuto   atomic.Bool
	users    users
	uploads  uploads

	mu       sync.Mutex // guards what follows; it comes after local.mu
	budget   *bandwidth.Budget
	partners map[model.NodeID]*partner
	phase    time.Duration // of the latest probes, within their tick
}

func newPacer(p *Plane) *pacer {
	a := &pacer{
		plane: p, budget: bandwidth.NewBudget(time.Now(), p.cfg.CapacityBytesPerSecond),
		partners: map[model.NodeID]*partner{},
	}
	a.uploads.next = make(chan struct{}, 1)
	a.uploads.flow.Class = bandwidth.Tiering
	a.setThrottle(metadata.MoveThrottle{})
	return a
}

// locked runs use as the only user of the budget, which then knows of all bytes. The time is read under the lock,
// so that it never goes back.
func (a *pacer) locked(use func(b *bandwidth.Budget, now time.Time)) {
	a.mu.Lock()
	defer a.mu.Unlock()
	now := time.Now()
	a.budget.Sent(bandwidth.Client, int(a.sent.Swap(0)))
	a.budget.Received(now, bandwidth.Client, int(a.received.Swap(0)))
	use(a.budget, now)
}

func (a *pacer) noteSent(bytes int)            { a.sent.Add(int64(bytes)) }
func (a *pacer) noteCommit(took time.Duration) { a.commits.add(took) }

// noteCopied is told what a fetch response had for replicas in and outside the ISR, and how long its sync took.
func (a *pacer) noteCopied(inSync, outside int, sync time.Duration) {
	if inSync > 0 && sync > 0 {
		a.syncs.add(sync)
	}
	if outside > 0 {
		a.users.noteCopies(0, outside)
		a.locked(func(b *bandwidth.Budget, now time.Time) { b.Received(now, bandwidth.Background, outside) })
	}
}

// turn is bandwidth.Budget.Turn.
func (a *pacer) turn(flow *bandwidth.Flow, fresh int) (bytes int, wait time.Duration) {
	a.locked(func(b *bandwidth.Budget, now time.Time) { bytes, wait = b.Turn(now, flow, fresh) })
	return bytes, wait
}

// firstBatchBytes is the size of the first of some whole batches, or 0.
func firstBatchBytes(batches []byte) int {
	first, _, _, _ := record.Next(batches)
	return len(first)
}

func (a *pacer) setThrottle(t metadata.MoveThrottle) {
	rate := t.BytesPerSecond
	if t.Mode == metadata.ThrottleAuto {
		rate = a.plane.cfg.MoveBytesPerSecond
	}
	a.throttle.rate.Store(rate)
	a.isAuto.Store(t.Mode == metadata.ThrottleAuto)
}

// tick lets time pass. lateness is how long after its time the tick has run.
func (a *pacer) tick(lateness time.Duration) {
	p := a.plane
	a.setThrottle(p.image.Load().MoveThrottle)
	facts := bandwidth.Facts{Commit: a.commits.take(), Sync: a.syncs.take(), Lateness: lateness}
	if r := p.admitter.Saturation(); isLasting(r) && time.Since(r.Until) < throttlingKept {
		facts.IsSaturated = true
		facts.IsOwnLimit = r.By != admission.Replication
	}
	var isUrgent bool
	a.locked(func(b *bandwidth.Budget, now time.Time) {
		b.Tick(now, facts)
		a.hasWriters.Store(b.HasWriters(now))
		isUrgent = b.NeedsProbes() || a.isCopying(now)
	})
	a.users.tick(time.Now())
	if isUrgent || a.hasWriters.Load() {
		a.probe(isUrgent)
	}
}

func (a *pacer) hasBackground() (has bool) {
	a.locked(func(b *bandwidth.Budget, _ time.Time) { has = b.HasBackground() })
	return has
}

// load is what clients ask of the node, and what it can carry.
func (a *pacer) load() (load bandwidth.Load) {
	a.locked(func(b *bandwidth.Budget, _ time.Time) { load = b.Load() })
	return load
}

// copyRates are the bound on the bytes a second for replicas outside the ISR, or 0, and what they have got of late.
func (a *pacer) copyRates() (most, given int64) {
	most = a.throttle.rate.Load()
	a.locked(func(b *bandwidth.Budget, now time.Time) {
		if allowed := b.Allowance(now); a.isAuto.Load() && allowed > 0 && (most == 0 || allowed < most) {
			most = allowed
		}
	})
	return most, int64(a.usage().copiesSent)
}

// meanWait adds up waits until somebody takes their mean.
type meanWait struct{ count, sum atomic.Int64 }

func (m *meanWait) add(took time.Duration) {
	m.count.Add(1)
	m.sum.Add(int64(took))
}

// take begins anew. Without waits it returns 0.
func (m *meanWait) take() time.Duration {
	count := m.count.Swap(0)
	return time.Duration(m.sum.Swap(0) / max(count, 1))
}

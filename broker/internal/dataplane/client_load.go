package dataplane

import (
	"sync"
	"time"

	"github.com/ister-mq/ister/broker/internal/admission"
	"github.com/ister-mq/ister/broker/internal/bandwidth"
	"github.com/ister-mq/ister/broker/internal/clientload"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

// loadGauge owns the node's client load. Only the files client_load*.go touch its fields.
type loadGauge struct {
	plane *Plane
	syncs syncTimer
	// throttledBy is the cause of the latest saturation. It belongs to readLoop.
	throttledBy clientload.Resource

	mu    sync.Mutex // guards gauge; no lock is taken under it
	gauge *clientload.Gauge
}

func newLoadGauge(p *Plane) *loadGauge {
	p.metrics.SetClientLoad(clientload.Figure{Unknown: clientload.Starting}, nil)
	return &loadGauge{plane: p, gauge: clientload.NewGauge(p.cfg.CapacityBytesPerSecond > 0)}
}

// locked runs use as the only user of the gauge.
func (g *loadGauge) locked(use func(gauge *clientload.Gauge, now time.Time)) {
	g.mu.Lock()
	defer g.mu.Unlock()
	use(g.gauge, time.Now())
}

// readLoop waits for neither the disk nor a peer, so the load goes on while one of them hangs.
func (g *loadGauge) readLoop() {
	g.note(g.read())
	for range sleep.Every(g.plane.ctx, clientload.ReadingInterval) {
		g.note(g.read())
	}
}

func (g *loadGauge) note(r clientload.Reading) {
	var figure clientload.Figure
	var uses map[clientload.Resource]float64
	g.locked(func(gauge *clientload.Gauge, _ time.Time) {
		gauge.Note(r)
		figure = gauge.Figure()
		uses = gauge.Uses()
	})
	g.plane.metrics.SetClientLoad(figure, uses)
}

var throttleCauses = map[admission.Resource]clientload.Resource{
	admission.CPU: clientload.CPU, admission.Disk: clientload.DiskTime, admission.Replication: clientload.Replication,
}

func (g *loadGauge) read() clientload.Reading {
	p := g.plane
	load := p.pacer.load()
	r := clientload.Reading{HasBackground: p.pacer.hasBackground()}
	r.Capacity[clientload.In] = load.Received.Capacity
	r.Capacity[clientload.Out] = load.Sent.Capacity
	if p.cfg.ReadCPU != nil {
		r.CPU = clientload.CPUTimes(p.cfg.ReadCPU())
	}
	r.At, r.Bytes = g.totals()
	r.DiskBusy = g.syncs.busy()
	r.Stalled = p.awake.Tick()
	if by := p.admitter.Saturation().By; by != "" {
		g.throttledBy = throttleCauses[by]
	}
	if p.admitter.wasSaturated(r.At) {
		r.ThrottledBy = g.throttledBy
	}
	return r
}

// totals are the bytes of both directions, by clientload.Direction.
func (g *loadGauge) totals() (at time.Time, bytes [2]bandwidth.Total) {
	g.plane.pacer.locked(func(b *bandwidth.Budget, now time.Time) {
		at = now
		bytes[clientload.Out], bytes[clientload.In] = b.Totals()
	})
	return at, bytes
}

// report is what the controller is told.
func (g *loadGauge) report() (load bandwidth.Load, figure clientload.Figure, work clientload.Work) {
	load = g.plane.pacer.load()
	g.locked(func(gauge *clientload.Gauge, _ time.Time) {
		load.Received.Estimate = gauge.Capacity(clientload.In)
		load.Sent.Estimate = gauge.Capacity(clientload.Out)
		figure = gauge.Figure()
		uses := gauge.Uses()
		work = clientload.Work{Disk: uses[clientload.DiskTime], CPU: uses[clientload.CPU]}
	})
	return load, figure, work
}

// syncTimer implements vfs.SyncWatcher. It reads the time under its lock, so that the time never goes back.
type syncTimer struct {
	mu   sync.Mutex // guards disk
	disk clientload.Disk
}

func (s *syncTimer) BeginSync() time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	s.disk.Begin(now)
	return now
}

func (s *syncTimer) EndSync(began time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.disk.End(time.Now(), began)
}

func (s *syncTimer) busy() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.disk.Busy(time.Now())
}

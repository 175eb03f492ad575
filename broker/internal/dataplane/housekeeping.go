package dataplane

import (
	"sync/atomic"
	"time"

	"github.com/ister-mq/ister/broker/internal/telemetry"
	"github.com/ister-mq/ister/broker/internal/vfs"
	"github.com/ister-mq/ister/internal/leaf/room"
	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// clockLoop does what time brings and no disk may hold up: request timeouts, syncs that
// are due, and leaders whose syncs do not end.
func (p *Plane) clockLoop() {
	stalled := stalls{lockedSince: map[*local]time.Time{}}
	for now := range sleep.Every(p.ctx, tickInterval) {
		p.confirmations.tick()
		p.checks.delays.noteWorst(time.Now(), time.Since(now)) // A tick has the time at which it was due.
		p.admitter.tick(time.Since(now))
		p.expireWaiters(now)
		p.expireEarly(now)
		p.flushIntervals(now)
		p.noteStalls(now, &stalled)
		p.compactionHarm.tick(now)
		p.pacer.tick(time.Since(now))
	}
}

// housekeepingLoop does what can wait for the disk: free space, checkpoints and marks.
func (p *Plane) housekeepingLoop() {
	var gauges, noted time.Time
	var roles roleCounts
	var checkpoint marksTable
	marks := time.Now() // what was read at the start still holds
	for now := range sleep.Every(p.ctx, tickInterval) {
		if now.Sub(gauges) >= time.Second {
			gauges = now
			p.checkDisk()
			p.setGauges(&roles)
			p.reconciler.giveUpAgain()
			p.noticeFaults()
			p.openAgain()
			p.clearMarks()
			p.closeSegments()
			p.deactivateIdle()
		}
		p.checks.ownFiles.begin()
		if now.Sub(marks) >= p.cfg.CheckpointInterval {
			marks = now
			p.updateMarks(&checkpoint)
		}
		if now.Sub(noted) >= clockInterval {
			noted = now
			_ = p.writeClock() // the next one will do
		}
		p.checks.ownFiles.end()
	}
}

// diskState is the free space of the data directory's file system.
type diskState struct {
	full        atomic.Bool
	total, free atomic.Int64
	held        atomic.Int64 // by the replicas
	known       atomic.Bool
	growth      growth // of whoever checks the disk
	// until keeps full set after a write failed for space, since what is free by
	// the figures may not be free for us. Unix nanoseconds.
	until atomic.Int64
}

// noteFull is told of a write that failed for want of space.
func (d *diskState) noteFull() {
	d.until.Store(time.Now().Add(time.Second).UnixNano())
	d.full.Store(true)
}

// diskFill means something only if the disk is known.
func (p *Plane) diskFill() room.Fill {
	return room.Disk{
		Total: p.disk.total.Load(), Free: p.disk.free.Load(), Reserve: p.cfg.DiskReserveBytes, Held: p.disk.held.Load(),
	}.Fill()
}

// readSpace renews the figures that reports carry. Any goroutine may call it.
func (p *Plane) readSpace() (vfs.Space, error) {
	space, err := p.cfg.FS.Space(p.cfg.Dir)
	if err == nil {
		p.disk.total.Store(space.Total)
		p.disk.free.Store(space.Free)
	}
	p.disk.known.Store(err == nil)
	return space, err
}

// checkDisk reads the free space and opens or closes the plane for appends.
func (p *Plane) checkDisk() {
	space, err := p.readSpace()
	if err != nil {
		return
	}
	p.measureTails(space.Free)
	p.metrics.DiskCapacity.Set(float64(space.Total))
	p.metrics.DiskFree.Set(float64(space.Free))
	p.metrics.DiskFill.Set(float64(p.diskFill()))
	if p.disk.growth.note(time.Now(), space.Total-space.Free) {
		grows, watched := p.disk.growth.measured()
		p.metrics.DiskGrowth.Set(grows)
		p.metrics.DiskWatched.Set(watched.Seconds())
	}
	full := space.Free < p.cfg.DiskReserveBytes || time.Now().UnixNano() < p.disk.until.Load()
	switch was := p.disk.full.Swap(full); {
	case full && !was:
		p.log(telemetry.DiskFilled{FreeBytes: space.Free, ReserveBytes: p.cfg.DiskReserveBytes})
	case !full && was:
		p.log(telemetry.DiskRecovered{FreeBytes: space.Free})
	}
}

// openAgain has reconcile open the logs again that may recover.
func (p *Plane) openAgain() {
	some := xslices.Filter(p.active(), (*local).mayRecover)
	if len(some) > 0 {
		p.reconciler.revisit(some...)
	}
}

// flushIntervals syncs the logs of flush.policy=interval that are due.
func (p *Plane) flushIntervals(now time.Time) {
	for _, l := range p.active() {
		if l.settings.Load().flushInterval == 0 || !l.mu.TryLock() {
			continue // the next tick does it
		}
		due := l.dirty && !l.dropped && l.offline == nil && now.Sub(l.flushedAt) >= l.settings.Load().flushInterval
		if due {
			l.dirty, l.flushedAt = false, now
		}
		log := l.log
		l.mu.Unlock()
		if due {
			p.flusher.Request(log, log.LogEnd(), l.onFlushed)
		}
	}
}

// noticeFaults takes replicas offline whose disk failed in the background, when nobody
// waited for a sync: they must not stay in sync, or come to lead, by doing nothing.
func (p *Plane) noticeFaults() {
	for _, l := range p.active() {
		l.mu.Lock()
		var err error
		if !l.dropped && l.offline == nil && l.log != nil {
			err = l.log.Failed()
		}
		l.mu.Unlock()
		if err != nil {
			l.fault("sync", err)
		}
	}
}

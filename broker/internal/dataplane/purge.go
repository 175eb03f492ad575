package dataplane

import (
	"path"
	"time"

	"github.com/ister-mq/ister/broker/internal/vfs"
	"github.com/ister-mq/ister/internal/leaf/room"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

// roomToSpare is how much must be free beyond the reserve for removed files to be freed slowly.
const roomToSpare = 2 << 30

// freeGradually has the plane remove files so that producers do not notice, if they are on a real disk.
func (p *Plane) freeGradually() {
	p.gradual = vfs.NewGradual(func() bool {
		return p.disk.full.Load() || p.disk.free.Load() < p.cfg.DiskReserveBytes+roomToSpare
	})
	if p.cfg.FS == (vfs.OS{}) {
		p.cfg.FS = p.gradual
	}
}

// usualGrace is the default of Config.RetiredGrace, and pressingGrace replaces it while the disk is low.
const usualGrace, pressingGrace = time.Minute, 10 * time.Second

// isDiskLow reports that plans add nothing to the disk until it has more room.
func (p *Plane) isDiskLow() bool { return p.disk.known.Load() && p.diskFill() >= room.Tight }

// purgesBefore is the time before which a replica must have been given up to be removed now. One that forked metadata
// gave up may be the only copy of its records, so the shorter period counts back from the latest agreement.
func (p *Plane) purgesBefore(now time.Time, isPressing bool) time.Time {
	usual := now.Add(-p.cfg.RetiredGrace)
	if !isPressing || p.cfg.RetiredGrace != usualGrace || p.cfg.AgreedAt == nil {
		return usual
	}
	if early := p.cfg.AgreedAt().Add(-pressingGrace); early.After(usual) {
		return early
	}
	return usual
}

// purgeLoop removes what is past its grace period. A failed removal is tried again.
func (p *Plane) purgeLoop() {
	every := min(max(p.cfg.RetiredGrace, 100*time.Millisecond), time.Second)
	var lowAt time.Time
	for now := range sleep.Every(p.ctx, every) {
		if p.holdsPurge() {
			continue
		}
		if p.isDiskLow() {
			lowAt = now
		}
		// The first removals end the shortage, but the other replicas of the same relief should go too.
		isPressing := now.Sub(lowAt) < usualGrace
		for _, dir := range p.trash.due(p.purgesBefore(now, isPressing)) {
			p.removeLargeFiles(dir)
			if p.ctx.Err() != nil {
				return // the next start finds it
			}
			if err := p.cfg.FS.RemoveAll(dir); err != nil {
				p.trash.add(dir, now)
			}
		}
	}
}

// removeLargeFiles goes one by one. What fails is left for RemoveAll.
func (p *Plane) removeLargeFiles(dir string) {
	names, _ := p.cfg.FS.List(dir)
	for _, name := range names {
		name = path.Join(dir, name)
		if info, err := p.cfg.FS.Stat(name); err == nil && info.Bytes > vfs.FreeStep/4 && p.ctx.Err() == nil {
			p.gradual.Gently(func() { _ = p.cfg.FS.Remove(name) })
			p.gradual.Await(p.ctx)
		}
	}
}

package dataplane

import (
	"path"
	"time"

	"github.com/ister-mq/ister/broker/internal/vfs"
	"github.com/ister-mq/ister/internal/sleep"
)

const (
	// purgeStep is how much of a file leaves the page cache at a time. The system is not interrupted meanwhile.
	purgeStep = 4 << 20
	// purgeRest is how many times longer than a step purging rests after it, up to purgeRestMax.
	purgeRest    = 4
	purgeRestMax = 200 * time.Millisecond
)

// purgeLoop removes what is past its grace period. A failed removal is tried again.
func (p *Plane) purgeLoop() {
	for now := range sleep.Every(p.ctx, time.Second) {
		for _, dir := range p.trash.due(now.Add(-p.cfg.RetiredGrace)) {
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

// removeLargeFiles goes in steps, so that producers do not notice. What fails is left for RemoveAll. Files are not
// truncated, since somebody may have linked them elsewhere.
func (p *Plane) removeLargeFiles(dir string) {
	names, _ := p.cfg.FS.List(dir)
	for _, name := range names {
		name = path.Join(dir, name)
		info, err := p.cfg.FS.Stat(name)
		if err != nil || info.Bytes < purgeStep || p.ctx.Err() != nil {
			continue
		}
		if f, err := p.cfg.FS.Open(name); err == nil {
			for at := int64(0); at < info.Bytes; at += purgeStep {
				p.gently(func() { vfs.Evict(f, at, at+purgeStep) })
			}
			_ = f.Close() // nothing was written
		}
		p.gently(func() { _ = p.cfg.FS.Remove(name) })
	}
}

// gently takes a step, and rests unless the space is needed.
func (p *Plane) gently(step func()) {
	began := time.Now()
	step()
	if !p.disk.full.Load() {
		_ = sleep.For(p.ctx, min(purgeRest*time.Since(began), purgeRestMax))
	}
}

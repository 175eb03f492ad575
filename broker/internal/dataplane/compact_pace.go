package dataplane

import (
	"context"
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

// compactionRest is how many times longer than it has worked a compaction rests, if that is faster than its rate.
const compactionRest = 7

// pace spreads the work of a compaction over time.
type pace struct {
	rate       int64       // bytes a second; 0: no bound
	mayRise    bool        // nobody has set the rate, so it is a floor
	isHarmless func() bool // writes are as fast as without compaction

	resumed time.Time     // when the previous wait ended
	due     time.Duration // what the bytes since then take at the rate
	rest    sleep.Rest
}

func (p *Plane) compactionRate() (rate int64, mayRise bool) {
	self, _ := p.control.Self()
	image := p.image.Load()
	_, isSet := image.BrokerSetting(self, metadata.BrokerCleanerRate)
	rate = image.BrokerNumber(self, metadata.BrokerCleanerRate, p.cfg.CompactionBytesPerSecond)
	return rate, p.cfg.CompactionMayRise && !isSet
}

// paceStep is how much time at the rate is settled at once. A read fills a buffer for many small batches, so the work
// for a single one says little.
const paceStep = 10 * time.Millisecond

// spend waits until there is room for more bytes, or ctx ends.
func (p *pace) spend(ctx context.Context, bytes int) error {
	if p.rate == 0 {
		return ctx.Err()
	}
	p.due += time.Duration(int64(bytes) * int64(time.Second) / p.rate)
	if p.due < paceStep {
		return ctx.Err()
	}
	worked := time.Since(p.resumed)
	wait := max(0, p.due-worked)
	if p.mayRise && p.isHarmless() {
		// On a busy processor or disk the work takes longer, and so does the rest.
		wait = min(wait, compactionRest*worked)
	}
	err := p.rest.Take(ctx, wait)
	p.due, p.resumed = 0, time.Now()
	return err
}

package load

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/ister-mq/ister/internal/leaf/sleep"
)

// ReadSteadily is ReadRestored for a log of any length: it ends once neither it nor the following reader has got a
// record for the duration stall. If stall is 0, only ctx bounds it.
func (l *Load) ReadSteadily(ctx context.Context, bootstrap Bootstrap, moment int64, stall time.Duration) (string, error) {
	if stall <= 0 {
		return l.ReadRestored(ctx, bootstrap, moment)
	}
	reading, stop := untilStalled(ctx, stall, func() int64 { return l.readBack.Load() + l.recorder.Progress().Delivered })
	defer stop()
	id, err := l.ReadRestored(reading, bootstrap, moment)
	if err != nil && reading.Err() != nil && ctx.Err() == nil {
		//nolint:errorlint // The cancellation in err is no interrupt, and must not be taken for one.
		return "", fmt.Errorf("no record came for %s: %v: %w", stall, err, context.DeadlineExceeded)
	}
	return id, err
}

// DrainedSteadily is Drained for a backlog of any length: it ends once the group has acknowledged nothing new for the
// duration stall.
func (g *Group) DrainedSteadily(ctx context.Context, bootstrap Bootstrap, stall time.Duration) error {
	draining, stop := untilStalled(ctx, stall, g.progress)
	defer stop()
	return g.Drained(draining, bootstrap)
}

// ProcessedSteadily is WaitProcessed for a backlog of any length: it ends once no transaction was committed for the
// duration stall.
func (t *Transfers) ProcessedSteadily(ctx context.Context, bootstrap Bootstrap, stall time.Duration) error {
	// More transactions than inputs mean that inputs are processed again, which could go on for ever.
	processing, stop := untilStalled(ctx, stall, func() int64 { return min(t.committed.Load(), t.source.Sent()) })
	defer stop()
	return t.WaitProcessed(processing, bootstrap)
}

// progress is a number that grows as the group gets through records that are new to it.
func (g *Group) progress() (n int64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, offset := range g.acked {
		n += offset
	}
	for _, given := range g.shared {
		n += int64(len(given))
	}
	return n
}

// untilStalled returns a context that ends once progress has not changed for the duration stall.
func untilStalled(parent context.Context, stall time.Duration, progress func() int64) (context.Context, func()) {
	ctx, cancel := context.WithCancel(parent)
	var watching sync.WaitGroup
	watching.Go(func() {
		defer cancel()
		before, movedAt := int64(0), time.Now()
		for at := range sleep.Every(ctx, max(stall/10, time.Millisecond)) {
			if now := progress(); now != before {
				before, movedAt = now, at
			} else if at.Sub(movedAt) >= stall {
				return
			}
		}
	})
	return ctx, func() {
		cancel()
		watching.Wait()
	}
}

package dataplane

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/ister-mq/ister/broker/internal/bandwidth"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

// uploadPause is the longest gap between two pieces in which uploads save up what producers add. It covers the commit
// of a manifest. After a longer one, the savings would leave as one burst.
const uploadPause = 250 * time.Millisecond

// uploads are all of the node's uploads to the remote store, as one flow. They get what producers write to tiered
// partitions meanwhile on top of their share, so they always gain.
type uploads struct {
	// appended counts the bytes of the tiered partitions that the node leads.
	appended atomic.Int64

	// next is a semaphore for the piece that asks for a turn. It guards the fields below.
	next   chan struct{}
	flow   bandwidth.Flow
	chase  bandwidth.Chase
	sentAt time.Time
}

// paceUpload returns when a piece of a chunk may be sent.
func (a *pacer) paceUpload(ctx context.Context, bytes int) error {
	u := &a.uploads
	select {
	case u.next <- struct{}{}:
		defer func() { <-u.next }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if time.Since(u.sentAt) > uploadPause {
		u.chase = bandwidth.NewChase(u.appended.Load())
	}
	for {
		u.chase.Advance(u.appended.Load())
		turn, wait := a.turn(&u.flow, u.chase.Fresh())
		if turn > 0 {
			break
		}
		if err := sleep.For(ctx, wait); err != nil {
			return err
		}
	}
	live := min(bytes, u.chase.Fresh())
	u.chase.Spend(live)
	u.sentAt = time.Now()
	a.locked(func(b *bandwidth.Budget, now time.Time) {
		b.Sent(bandwidth.Upload, live)
		b.Took(now, &u.flow, bytes-live, bytes)
	})
	return nil
}

// Package sleep waits under a context.
package sleep

import (
	"context"
	"time"
)

// For waits for d, or returns the error of ctx as soon as that has ended. No time at all does not wait.
func For(ctx context.Context, d time.Duration) error {
	if d <= 0 {
		return ctx.Err()
	}
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

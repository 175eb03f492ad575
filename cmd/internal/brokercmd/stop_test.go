package brokercmd

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// TestBrokerThatCannotEndInOrderEndsAllTheSame: SIGTERM was ignored while a request kept
// the broker busy.
func TestBrokerThatCannotEndInOrderEndsAllTheSame(t *testing.T) {
	for _, c := range []struct {
		takes  time.Duration
		gaveUp bool
	}{{time.Second, false}, {time.Minute, true}} {
		synctest.Test(t, func(t *testing.T) {
			signal, stop := context.WithCancel(t.Context())
			var gaveUp atomic.Bool
			ended := stopWithin(signal, func() { gaveUp.Store(true) })
			time.Sleep(time.Hour) // it runs for long
			if gaveUp.Load() {
				t.Fatal("it was ended without a signal")
			}
			stop()
			time.Sleep(c.takes)
			ended()
			synctest.Wait()
			if gaveUp.Load() != c.gaveUp {
				t.Errorf("a stop of %v: given up %v, want %v", c.takes, gaveUp.Load(), c.gaveUp)
			}
		})
	}
}

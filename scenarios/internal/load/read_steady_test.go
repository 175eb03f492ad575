package load

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestOnlyAStallEndsASlowRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const stall, moving = 20 * time.Second, time.Hour
		began := time.Now()
		ctx, stop := untilStalled(t.Context(), stall, func() int64 {
			return int64(min(time.Since(began), moving) / (stall / 2))
		})
		defer stop()
		<-ctx.Done()
		if took := time.Since(began); took != moving+stall {
			t.Errorf("it ended after %s, want %s", took, moving+stall)
		}
	})
}

package dataplane

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestCompactionExceedsOnlyARateThatNobodySet(t *testing.T) {
	for _, c := range []struct {
		mayRise    bool
		work, want time.Duration // for each MiB, and for 32 of them
	}{
		{false, time.Millisecond, time.Second},
		{true, time.Millisecond, 256 * time.Millisecond},
		{true, 20 * time.Millisecond, time.Second},
		{true, 100 * time.Millisecond, 3200 * time.Millisecond},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			p := pace{rate: 32 << 20, mayRise: c.mayRise, isHarmless: func() bool { return true }, resumed: began}
			for range 32 {
				time.Sleep(c.work)
				if err := p.spend(t.Context(), 1<<20); err != nil {
					t.Fatal(err)
				}
			}
			if took := time.Since(began); took != c.want {
				t.Errorf("%+v took %v", c, took)
			}
		})
	}
}

package app

import (
	"testing"
	"time"
)

func TestPatienceCountsTheTimeWithAProcessor(t *testing.T) {
	const ms, patience, begins = time.Millisecond, 30 * time.Second, 10
	until := func(end int) func(int) time.Duration {
		return func(second int) time.Duration { return time.Duration(1-min(second/end, 1)) * time.Second }
	}
	for name, c := range map[string]struct {
		waits    func(second int) time.Duration // negative: the system does not say
		lasts    int
		suffices bool
	}{
		"hardly any":       {func(int) time.Duration { return 50 * ms }, 30, true},
		"half of the time": {func(int) time.Duration { return 500 * ms }, 45, true},
		"nearly always":    {func(int) time.Duration { return 900 * ms }, 90, false},
		"only before":      {until(begins), 30, true},
		"at first":         {until(begins + 21), 43, true},
		"unknown":          {func(int) time.Duration { return -1 }, 30, false},
	} {
		var s starvation
		var waited time.Duration
		now := time.Now()
		since := now.Add(begins * time.Second)
		for second := 1; !s.isOver(now, since, patience); second++ {
			now, waited = now.Add(time.Second), waited+max(c.waits(second), 0)
			threads := map[string]time.Duration{"idle": time.Hour, "eager": waited}
			if c.waits(second) < 0 {
				threads = nil
			}
			s.note(now, threads)
		}
		if lasted := int(now.Sub(since).Seconds()); lasted != c.lasts || s.suffices(since, patience) != c.suffices {
			t.Errorf("%s: over after %d s, and that proves a stall: %v", name, lasted, s.suffices(since, patience))
		}
	}
}

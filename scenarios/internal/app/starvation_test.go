package app

import (
	"testing"
	"time"
)

func TestOnlyWaitsDuringAStallExcuseIt(t *testing.T) {
	const ms = time.Millisecond
	for name, c := range map[string]struct {
		waits  func(second int) time.Duration // negative: the system does not say
		hadCPU bool
	}{
		"hardly any":         {func(int) time.Duration { return 50 * ms }, true},
		"half of the time":   {func(int) time.Duration { return 500 * ms }, false},
		"only before":        {func(s int) time.Duration { return time.Duration(1-min(s/25, 1)) * time.Second }, true},
		"for ten seconds":    {func(s int) time.Duration { return time.Duration(s/50) * time.Second }, false},
		"unknown":            {func(int) time.Duration { return -1 }, false},
		"known only of late": {func(s int) time.Duration { return time.Duration(s/50 - 1) }, false},
	} {
		var s starvation
		var waited time.Duration
		now := time.Now()
		for second := range 60 {
			now, waited = now.Add(time.Second), waited+max(c.waits(second), 0)
			threads := map[string]time.Duration{"idle": time.Hour, "eager": waited}
			if c.waits(second) < 0 {
				threads = nil
			}
			s.note(now, threads)
		}
		if got := s.hadCPU(now, 30*time.Second); got != c.hadCPU {
			t.Errorf("%s: got %v", name, got)
		}
		if s.hadCPU(now.Add(20*time.Second), 30*time.Second) {
			t.Errorf("%s: the runner itself stood still, and that is not seen", name)
		}
	}
}

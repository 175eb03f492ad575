package main

import "testing"

func TestTheScarcerOfCPUAndMemoryBoundsTheJobs(t *testing.T) {
	for _, c := range []struct{ cpus, gib, want int64 }{{2, 24, 4}, {64, 4, 3}, {8, 8, 7}, {4, 1, 1}, {4, 0, 4}} {
		if got := jobs(c.cpus, c.gib<<30); got != c.want {
			t.Errorf("%+v: got %d", c, got)
		}
	}
}

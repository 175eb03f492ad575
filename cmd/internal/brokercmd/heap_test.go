package brokercmd

import "testing"

func TestGarbageIsBoundedWhenMuchIsAlive(t *testing.T) {
	for _, c := range []struct {
		alive int64
		want  int
	}{{0, gcPercent}, {8 << 20, gcPercent}, {32 << 20, 100}, {1 << 30, gcPercentMin}} {
		if got := collectAt(c.alive); got != c.want {
			t.Errorf("with %d MiB alive the collector runs at %d %%, want %d", c.alive>>20, got, c.want)
		}
	}
}

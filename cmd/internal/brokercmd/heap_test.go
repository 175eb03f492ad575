package brokercmd

import "testing"

func TestGarbageIsBoundedWhenMuchIsAlive(t *testing.T) {
	for _, c := range []struct {
		alive int64
		want  int
	}{{0, gcPercent}, {8 << 20, gcPercent}, {48 << 20, 150}, {1 << 30, gcPercentMin}} {
		if got := collectAt(c.alive); got != c.want {
			t.Errorf("with %d MiB alive the collector runs at %d %%, want %d", c.alive>>20, got, c.want)
		}
	}
}

package brokercmd

import "testing"

func TestGarbageIsBoundedWhenMuchIsAlive(t *testing.T) {
	for _, c := range []struct {
		alive, scanned int64
		want           int
	}{
		{0, 0, gcPercent}, {8 << 20, 0, gcPercent}, {32 << 20, 0, 100},
		{1 << 30, 0, gcPercentMin}, {1 << 30, 1 << 30, scannedPercentMin},
	} {
		if got := collectAt(c.alive, c.scanned); got != c.want {
			t.Errorf("with %d MiB alive the collector runs at %d %%, want %d", c.alive>>20, got, c.want)
		}
	}
}

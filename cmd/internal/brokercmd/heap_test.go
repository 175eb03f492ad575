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
		if got := collectAt(c.alive, 0, c.scanned); got != c.want {
			t.Errorf("with %d MiB alive the collector runs at %d %%, want %d", c.alive>>20, got, c.want)
		}
	}
}

// The sizes are those of a broker with 6,656 connections that wait for records.
func TestWaitingConnectionsGetHalfAsMuchGarbage(t *testing.T) {
	if got := collectAt(101<<20, 21<<20, 122<<20); got != 50 {
		t.Errorf("the collector runs at %d %%, want 50", got)
	}
}

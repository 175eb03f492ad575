package dataplane

import (
	"testing"
	"time"
)

// Producers wait the longer the more is moved; the bound settles where they do not suffer.
func TestMovesGoSlowerWhileProducersSuffer(t *testing.T) {
	const most = 256 << 20
	var p movePace
	for range 20 {
		p.choose(most, 5*time.Millisecond, 0)
	}
	wait := func(rate int64) time.Duration { return 5*time.Millisecond + time.Duration(rate>>20)*2*time.Millisecond }
	rate, slow := int64(most), 0
	for i := range 100 {
		if rate = p.choose(most, wait(rate), rate); i > 10 && wait(rate) > 2*suffersFrom {
			slow++
		}
	}
	if slow > 0 || rate < paceLeast {
		t.Fatalf("producers suffered %d times, and the bound is %d MiB/s", slow, rate>>20)
	}
	for range 20 {
		rate = p.choose(most, 5*time.Millisecond, rate)
	}
	if rate != most {
		t.Fatalf("producers are well, and the bound is %d MiB/s", rate>>20)
	}
	for range 50 {
		rate = p.choose(most, time.Second, rate)
	}
	if rate < paceLeast {
		t.Fatalf("moves would never end at %d bytes per second", rate)
	}
	if rate = (&movePace{}).choose(1000, time.Second, 1000); rate > 1000 {
		t.Fatalf("the node's own bound is 1000 bytes per second, and it is %d", rate)
	}
}

func TestMovesRiseAboveTheFloorWhileTheyAreHarmless(t *testing.T) {
	const floor, usual = 64 << 20, 3 * time.Millisecond
	var p movePace
	step := func(wait time.Duration, given int64) int64 {
		return p.rise(p.choose(floor, wait, given), floor, wait, given)
	}
	rate := step(usual, 0)
	if rate != floor || step(usual, floor/4) != floor {
		t.Fatalf("no move uses the bound up, and it is %d MiB/s", rate>>20)
	}
	for range 4 {
		rate = step(usual, rate)
	}
	if rate != paceMost {
		t.Fatalf("after two harmless seconds the bound is %d MiB/s", rate>>20)
	}
	// The disk holds producers up from 300 MiB/s on.
	for i := range 40 {
		wait := usual
		if rate > 300<<20 {
			wait = 5 * usual
		}
		if rate = step(wait, rate); i > 2 && (rate < 2*floor || rate > 600<<20) {
			t.Fatalf("step %d: the bound is %d MiB/s", i, rate>>20)
		}
	}
	for range 10 {
		rate = step(5*usual, rate)
	}
	if rate != floor {
		t.Fatalf("producers wait longer whatever is moved, and the bound is %d MiB/s", rate>>20)
	}
	step(usual, rate)
	if rate = step(usual, 0); rate != floor {
		t.Fatalf("the next move would begin at %d MiB/s", rate>>20)
	}
}

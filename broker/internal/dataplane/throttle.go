package dataplane

import (
	"sync"
	"sync/atomic"
	"time"
)

// throttle is a token bucket in bytes, shared by all fetches for replicas outside
// the ISR. It may go below zero by one read, since a batch is never cut, and is
// paid back before the next. It holds at most a quarter of a second.
type throttle struct {
	rate atomic.Int64 // bytes per second; 0: no bound

	mu     sync.Mutex
	tokens int64
	at     time.Time
}

const throttleDepth = 4 // 1/depth of a second's bytes can be saved up

// take returns how many of want bytes may be read now, 0 while the bucket is
// empty.
func (t *throttle) take(want int, now time.Time) int {
	rate := t.rate.Load()
	if rate == 0 {
		return want
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.at.IsZero() {
		t.tokens = rate / throttleDepth
	} else {
		t.tokens = min(t.tokens+int64(float64(rate)*now.Sub(t.at).Seconds()), rate/throttleDepth)
	}
	t.at = now
	if t.tokens <= 0 {
		return 0
	}
	return int(min(int64(want), max(t.tokens, 1)))
}

// spend takes off what was read.
func (t *throttle) spend(n int) {
	if t.rate.Load() == 0 {
		return
	}
	t.mu.Lock()
	t.tokens -= int64(n)
	t.mu.Unlock()
}

// untilRefilled is how long the bucket stays empty.
func (t *throttle) untilRefilled() time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	seconds := float64(max(1, 1-t.tokens)) / float64(max(1, t.rate.Load()))
	return max(time.Duration(min(seconds, time.Hour.Seconds())*float64(time.Second)), time.Millisecond)
}

package app

import (
	"context"
	"sync"
	"time"

	"github.com/ister-mq/ister/internal/sleep"
)

// A busy machine explains a stall only if it has kept the program, the proxy or a broker from running. A program that
// hangs asks for no processor, and waits for none.

// starvedShare of the time may be spent in waiting for a processor, before a stall proves nothing.
const starvedShare = 0.25

// starvation watches how long the threads of a run wait for a processor. The zero value knows nothing.
type starvation struct {
	mu      sync.Mutex
	threads map[string]time.Duration // guarded by mu: at the latest look
	looks   []starved                // guarded by mu
}

// starved sums up, until a moment, the longest wait of any thread between each two looks.
type starved struct {
	at     time.Time
	waited time.Duration
}

func (s *starvation) watch(ctx context.Context, look func() map[string]time.Duration) {
	for range sleep.Every(ctx, time.Second) {
		s.note(time.Now(), look())
	}
}

func (s *starvation) note(now time.Time, threads map[string]time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	next := starved{at: now}
	for thread, waited := range threads {
		next.waited = max(next.waited, waited-s.threads[thread])
	}
	if len(s.looks) > 0 {
		next.waited += s.looks[len(s.looks)-1].waited
	}
	if s.threads, s.looks = threads, append(s.looks, next); len(threads) == 0 {
		s.looks = nil
	}
}

// hadCPU reports whether the run is known to have had its processors for the span before now.
func (s *starvation) hadCPU(now time.Time, span time.Duration) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := len(s.looks) - 1; i >= 0; i-- {
		if first, last := s.looks[i], s.looks[len(s.looks)-1]; now.Sub(first.at) >= span {
			waited := last.waited - first.waited + now.Sub(last.at) // Of the last moments nothing is known.
			return waited.Seconds() <= starvedShare*now.Sub(first.at).Seconds()
		}
	}
	return false
}

package fault

import (
	"sync"
	"sync/atomic"
	"time"
)

// linkBuffer is how far ahead of a link a connection may send. So a bulk transfer makes all other connections wait for
// about that long, as it does by filling the buffer of a switch.
const linkBuffer = 100 * time.Millisecond

// duplex gives each end one queue for all that it sends, and one for all that it receives. Unlike bandwidth, it lets
// no piece overtake, and an idle link saves nothing up.
type duplex struct {
	bytesPerSecond atomic.Int64 // 0: no bound

	mu     sync.Mutex
	freeAt map[direction]time.Time // guarded by mu: when a queue is empty
}

func newDuplex(bytesPerSecond int64) *duplex {
	d := &duplex{freeAt: map[direction]time.Time{}}
	d.bytesPerSecond.Store(bytesPerSecond)
	return d
}

type direction struct {
	end       string
	isSending bool
}

// passage queues a piece of one connection, and returns when it arrives. The zero time means at once.
type passage func(bytes int) time.Time

func atOnce(int) time.Time { return time.Time{} }

func (d *duplex) isBound() bool { return d != nil && d.bytesPerSecond.Load() > 0 }

// passage is one direction of a connection. A nil duplex has no bound. isKnown reports that w would not wait.
func (d *duplex) passage(w func() way, isKnown func() bool) passage {
	if d == nil {
		return atOnce
	}
	free := handshakeBytes
	return func(bytes int) time.Time {
		rate := d.bytesPerSecond.Load()
		if rate == 0 {
			return time.Time{}
		}
		// Only until the caller is known, or probes on a new connection would find no queue.
		if bytes <= free && !isKnown() {
			free -= bytes
			return time.Time{}
		}
		return d.book(w(), time.Duration(bytes)*time.Second/time.Duration(rate))
	}
}

// book puts a piece into the queues of both ends, and the longer one decides. A client has no name, and no queue.
func (d *duplex) book(w way, takes time.Duration) time.Time {
	d.mu.Lock()
	defer d.mu.Unlock()
	now := time.Now()
	arrives := now
	for _, queue := range []direction{{end: w.from, isSending: true}, {end: w.to}} {
		if queue.end != "" {
			d.freeAt[queue] = later(d.freeAt[queue], now).Add(takes)
			arrives = later(arrives, d.freeAt[queue])
		}
	}
	return arrives
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

package statemachine

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/ister-mq/ister/broker/internal/refusal"
)

// commitTimeout is how long a callback waits for its records to be committed. They may
// be all the same.
const commitTimeout = 5 * time.Second

// confirmations keeps answers until the batches that they rest on are committed.
type confirmations struct {
	mu        sync.Mutex // guards everything below; not held when calling back
	committed uint64     // the highest batch number
	failed    error
	waiting   []waiting // in order
	markers   []uint64  // numbers of answered markers that wait for earlier batches, ascending
}

type waiting struct {
	number uint64
	since  time.Time
	call   func(error)
}

func (c *confirmations) after(number uint64, call func(error)) {
	c.mu.Lock()
	failed := c.failed
	if failed == nil && c.committed < number {
		c.waiting = append(c.waiting, waiting{number, time.Now(), call})
		c.mu.Unlock()
		return
	}
	c.mu.Unlock()
	call(failed)
}

// confirm is told of one batch. A high watermark passes batches in order, so that all
// before it are committed too.
func (c *confirmations) confirm(number uint64, err error) {
	if err != nil {
		c.fail(clientError(err))
		return
	}
	c.mu.Lock()
	c.committed = max(c.committed, number)
	for len(c.markers) > 0 && c.markers[0] <= c.committed+1 {
		c.committed, c.markers = max(c.committed, c.markers[0]), c.markers[1:]
	}
	n := 0
	for n < len(c.waiting) && c.waiting[n].number <= c.committed {
		n++
	}
	ready := c.waiting[:n:n]
	c.waiting = c.waiting[n:]
	failed := c.failed
	c.mu.Unlock()
	for _, w := range ready {
		w.call(failed)
	}
}

// confirmMarker is told that the log has the marker of a transaction. That says nothing about the batches before it:
// a repeated marker is not appended, and is answered while they may still wait for the followers.
func (c *confirmations) confirmMarker(number uint64) {
	c.mu.Lock()
	at, _ := slices.BinarySearch(c.markers, number)
	c.markers = slices.Insert(c.markers, at, number)
	committed := c.committed
	c.mu.Unlock()
	c.confirm(committed, nil)
}

// fail answers all that wait; nothing is confirmed afterwards.
func (c *confirmations) fail(why error) {
	c.mu.Lock()
	c.failed = cmp.Or(c.failed, why)
	waiting := c.waiting
	c.waiting = nil
	c.mu.Unlock()
	for _, w := range waiting {
		w.call(why)
	}
}

func (c *confirmations) failure() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.failed
}

// expire answers those who waited for too long.
func (c *confirmations) expire(now time.Time) {
	c.mu.Lock()
	n := 0
	for n < len(c.waiting) && now.Sub(c.waiting[n].since) > commitTimeout {
		n++
	}
	late := c.waiting[:n:n]
	c.waiting = c.waiting[n:]
	c.mu.Unlock()
	for _, w := range late {
		w.call(ErrUnavailable)
	}
}

// clientError is what a failed append means to those who wait for it.
func clientError(err error) error {
	if refusal.Is(err, refusal.NotLeader) || refusal.Is(err, refusal.FencedLeaderEpoch) {
		return ErrNotCoordinator
	}
	return ErrUnavailable
}

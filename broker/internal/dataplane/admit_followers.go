package dataplane

import (
	"time"

	"github.com/ister-mq/ister/broker/internal/admission"
	"github.com/ister-mq/ister/broker/internal/model"
)

// throttledFor is how long after holding a replica back a throttle is taken to be what limits it.
const throttledFor = 2 * time.Second

// noteThrottled is told that a throttle has held back a replica outside the ISR.
func (a *Admitter) noteThrottled(now time.Time) { a.throttledAt.Store(&now) }

// catchesUp tells admission of bytes for a replica outside the ISR. One that waits for a throttle would gain nothing
// if producers made way for it.
func (g *ledger) catchesUp(follower model.NodeID, bytes int) {
	route, throttledAt := g.route.Load(), g.admitter.throttledAt.Load()
	isThrottled := throttledAt != nil && time.Since(*throttledAt) < throttledFor
	if route == nil || bytes == 0 || isThrottled {
		return
	}
	g.admitter.locked(func(c *admission.Controller) { c.CatchesUp(route, follower, bytes) })
}

// noteFetched is told how long a follower took from a response until its next request.
func (a *Admitter) noteFetched(follower model.NodeID, bytes int, took time.Duration) {
	if bytes > 0 {
		a.locked(func(c *admission.Controller) { c.Fetched(follower, bytes, took) })
	}
}

func (a *Admitter) slowFollowers() (slow []admission.SlowFollower) {
	a.locked(func(c *admission.Controller) { slow = c.SlowFollowers() })
	return slow
}

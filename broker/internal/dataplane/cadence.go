package dataplane

import "time"

const (
	// A busy node begins a round once in periodRounds times what its quickest round took, and at least once in periodMax.
	// For large batches, and for a client that waits for its response, it is half of that. Below periodMin it does not
	// wait at all, since timers are not that exact.
	periodRounds = 8
	periodMin    = 2 * time.Millisecond
	periodMax    = 8 * time.Millisecond
	// busyBatches is how many batches a node takes in a window when it is busy, as leader and follower together.
	busyBatches   = 120
	cadenceWindow = 100 * time.Millisecond
	// Batches up to smallBytes wait only when such batches make the node busy, and not for the sake of large ones.
	smallBytes = 4 << 10
	// crowd is from how many open requests on a client waits for a round although it does not pipeline.
	crowd = 4
	// roundBytes make a round worth its cost by themselves.
	roundBytes = 256 << 10
)

// cadence decides when appended batches begin a round of replication and syncs. A round costs about the same whatever
// it carries, so a node that begins one for every request spends most of its time on them (decision 30).
type cadence struct {
	open int // produce requests that are not answered

	began           time.Time // the latest round
	requests, bytes int       // since then

	since           time.Time // of current
	current, before window
}

// window is what a node has seen in cadenceWindow.
type window struct {
	batches  int
	small    int // of those
	openMost int
	quickest time.Duration // from a request to its acknowledgement; 0: none was given
}

// load is what one request or response brings.
type load struct{ batches, bytes int }

func (l load) isSmall() bool { return l.bytes <= l.batches*smallBytes }

func (c *cadence) advance(now time.Time) {
	if age := now.Sub(c.since); age > 2*cadenceWindow {
		c.since, c.current, c.before = now, window{}, window{}
	} else if age > cadenceWindow {
		c.since, c.current, c.before = now, window{}, c.current
	}
}

func (c *cadence) requested(now time.Time, l load) {
	c.count(now, l)
	c.open, c.requests = c.open+1, c.requests+1
	c.current.openMost = max(c.current.openMost, c.open)
}

// count notes what this node got. For a follower each partition is one batch.
func (c *cadence) count(now time.Time, l load) {
	c.advance(now)
	c.current.batches += l.batches
	if l.isSmall() {
		c.current.small += l.batches
	}
}

// answered ends a request. took is 0 unless it waited for a round.
func (c *cadence) answered(took time.Duration) {
	c.open--
	if q := &c.current.quickest; took > 0 && (*q == 0 || took < *q) {
		*q = took
	}
}

func (c *cadence) begin(now time.Time) { c.began, c.requests, c.bytes = now, 0, 0 }

// period is the time between rounds; 0 when each request has its own.
func (c *cadence) period(forSmall bool) time.Duration {
	period := min(periodRounds*c.before.quickest, periodMax)
	if c.before.batches < busyBatches || forSmall && c.before.small < busyBatches || period < periodMin {
		return 0
	}
	return period
}

// wait is how long the round of the latest request is put off; not at all when nobody else is expected.
func (c *cadence) wait(now time.Time, l load, isPipelined bool) time.Duration {
	expected := max(c.current.openMost, c.before.openMost)
	if c.requests >= expected || c.bytes >= roundBytes || expected < crowd && !isPipelined {
		return 0
	}
	period := c.period(l.isSmall())
	if !isPipelined || !l.isSmall() {
		period /= 2
	}
	return max(0, period-now.Sub(c.began))
}

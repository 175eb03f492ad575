package mqtt

import (
	"context"
	"fmt"
	"sync"

	"github.com/ister-mq/ister/broker/internal/budget"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

// inFlightMax bounds the packets of a connection that are not answered yet. Version 5 announces it as Receive Maximum.
const inFlightMax = 1024

// delivery is a message, or a reply that has to keep its place among acknowledgements.
type delivery struct {
	message
	target string // the topic that it goes to; "": there is none that the client may write to
	held   int    // bytes of the account
	reply  []byte

	isDone bool // guarded by the flight's mu; what follows is set before it
	// The result:
	partition int32
	offset    int64
	failure   *failure
	isDead    bool // it is in the dead letter topic
}

// flight holds the unanswered packets of a connection, in order of arrival.
type flight struct {
	window chan struct{} // has a token for each packet that is not answered
	wake   chan struct{} // for the writer

	mu      sync.Mutex // guards what follows
	queue   []*delivery
	pings   int // They are answered at once, or a slow commit would look like a dead connection.
	isEnded bool
}

func newFlight() flight {
	// The window has one extra slot, so that a client with all its messages in flight can still ping.
	return flight{window: make(chan struct{}, inFlightMax+1), wake: make(chan struct{}, 1)}
}

// enter waits for a place in the window.
func (f *flight) enter(ctx context.Context) error {
	select {
	case f.window <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// change runs do under the lock, and wakes the writer if it then has work.
func (f *flight) change(do func()) {
	f.mu.Lock()
	do()
	hasWork := f.pings > 0 || len(f.queue) > 0 && f.queue[0].isDone || f.isEnded
	f.mu.Unlock()
	if hasWork {
		sleep.Wake(f.wake)
	}
}

func (f *flight) add(d *delivery)      { f.change(func() { f.queue = append(f.queue, d) }) }
func (f *flight) complete(d *delivery) { f.change(func() { d.isDone = true }) }
func (f *flight) ping()                { f.change(func() { f.pings++ }) }
func (f *flight) end()                 { f.change(func() { f.isEnded = true }) }

// take appends the oldest deliveries that are done. isLast reports that no more will come.
func (f *flight) take(done []*delivery) (_ []*delivery, pings int, isLast bool) {
	<-f.wake
	f.mu.Lock()
	defer f.mu.Unlock()
	for len(done) < len(f.queue) && f.queue[len(done)].isDone {
		done = append(done, f.queue[len(done)])
	}
	left := copy(f.queue, f.queue[len(done):])
	clear(f.queue[left:])
	f.queue, pings, f.pings = f.queue[:left], f.pings, 0
	return done, pings, f.isEnded && left == 0
}

// keptBytes bounds the buffer that a writer keeps between its writes.
const keptBytes = 1 << 10

// acknowledge is the writer goroutine. Once a message has ended the connection, it sends no later acknowledgement, but
// it still waits for the results of all messages.
func (c *session) acknowledge(ctx context.Context) {
	var done []*delivery
	var out []byte
	var pings int
	for isLast, isMute := false, false; !isLast; {
		done, pings, isLast = c.flight.take(done[:0])
		c.bury(ctx, done)
		for range pings {
			out = append(out, packetPingresp, 0)
		}
		held, places := 0, pings+len(done)
		for _, d := range done {
			c.count(d)
			held += d.held
			// Send no acknowledgement, so that the client sends the message again. It would not after a negative
			// acknowledgement.
			if d.failure != nil && (d.failure.mayPass || !c.canBeTold(d)) {
				c.release(d.id)
				c.stop(d.failure)
				isMute = true
			}
			if d.qos == 2 && d.isDead {
				c.unreleased.confirm(d.id)
			}
			if !isMute {
				out = c.appendAnswer(out, d)
			}
		}
		clear(done)
		c.memory.Force(len(out))
		c.memory.Give(held)
		if err := c.flush(out); err != nil {
			c.stop(fmt.Errorf("send acknowledgements: %w", err))
			isMute = true
		}
		c.memory.Give(len(out))
		if out = out[:0]; cap(out) > keptBytes {
			out = nil
		}
		for range places {
			<-c.flight.window
		}
	}
}

func (c *session) appendAnswer(out []byte, d *delivery) []byte {
	switch {
	case d.id == 0:
		return append(out, d.reply...)
	case d.failure != nil:
		return c.appendRefused(out, &d.message, d.failure)
	}
	return c.appendWritten(out, &d.message, d.partition, d.offset)
}

// flush writes acknowledgements. If the client does not read, the budget may close the connection to free its memory,
// since the memory of all later messages is held until this write ends.
func (c *session) flush(out []byte) error {
	if len(out) == 0 {
		return nil
	}
	c.memory.Await(budget.Reading, budget.Reserve+len(out))
	defer c.memory.Done(budget.Reading)
	return c.send(out)
}

func (c *session) count(d *delivery) {
	switch counters := c.cfg.Counters; {
	case d.reply != nil, d.isDead && d.isEarlyPart():
	case d.isDead:
		counters.DeadLetters.Inc()
	case d.failure == nil:
		counters.Written.Inc()
	case d.failure.reason == serverUnavailable:
		counters.Failed.Inc()
	default:
		counters.Refused.Inc()
	}
}

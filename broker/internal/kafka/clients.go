package kafka

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/broker/internal/membership"
	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/internal/leaf/text"
)

// A node that sheds its clients (membership.ShedsClients) closes each connection between two requests. A request is
// therefore either answered or was never read, and a client may send it again without doing anything twice. New
// connections are still served: a client that has only this address must be able to learn the others.

const (
	// shedQuiet is how long a connection from before the shedding must have been without a request to be closed.
	shedQuiet = 50 * time.Millisecond
	// handshakeQuiet is the same for one that has got no further than its handshake.
	handshakeQuiet = time.Second
	// newcomerQuiet is the same for later connections. It is long enough for a bootstrap, and keeps a client that
	// always reconnects from spinning.
	newcomerQuiet = 5 * time.Second
	// shedWait bounds the wait for the earlier connections, from the beginning of the shedding.
	shedWait   = 500 * time.Millisecond
	sweepEvery = 25 * time.Millisecond
	// handshakeWait is the age up to which a node that stops waits for a connection's first request.
	handshakeWait = 500 * time.Millisecond
	handshakePoll = 5 * time.Millisecond
	// clientIDShownMax bounds a client id in a list, in bytes.
	clientIDShownMax = 256
)

var errShed = errors.New("the node is drained and sheds its clients")

// Clients has the open connections of a node's listeners, and sheds them.
type Clients struct {
	isShedding func() bool
	swept      sleep.Signal

	// Lock order: mu, then the mutex of a connection's queue.
	mu         sync.Mutex // guards the fields below
	open       map[*presence]struct{}
	expected   int       // accepted connections whose goroutine has not added them to open yet
	since      time.Time // when the shedding began; zero: there is none
	isSweeping bool      // a timer for the next sweep is set
}

// NewClients asks isShedding on each Update, and while it sheds.
func NewClients(isShedding func() bool) *Clients {
	return &Clients{isShedding: isShedding, open: map[*presence]struct{}{}}
}

// presence is what other goroutines may know of a connection.
type presence struct {
	connection *connection
	stop       context.CancelCauseFunc // ends its reading
	isExpected bool                    // Clients.expect has counted it
	// quietFrom is the age of the connection when it last had read and begun a request; or inRequest or isShed.
	// The reader and the sweep both take it by compare-and-swap, so no request is read from a shed connection.
	quietFrom atomic.Int64
	// isSettled: the latest request was not part of a handshake. Clients take a close during one for a wrong login.
	isSettled atomic.Bool
	who       atomic.Pointer[clientName]
	finished  atomic.Uint64 // requests that were answered or dropped
	seen      progress      // by CloseBlocked; guarded by Clients.mu

	proof      atomic.Pointer[access.Proof] // what the client has logged in with; nil: nothing
	isChanging atomic.Bool                  // the reader is in a request that changes the metadata
}

const inRequest, isShed = -1, -2

type clientName struct {
	id        string
	principal access.Principal
}

// beginRequest is called by the reader once a request's first bytes are there.
func (p *presence) beginRequest() error {
	if from := p.quietFrom.Load(); from == isShed || !p.quietFrom.CompareAndSwap(from, inRequest) {
		return errShed
	}
	return nil
}

// endRequest is called by the reader when it is ready for the next request.
func (p *presence) endRequest() { p.quietFrom.Store(int64(time.Since(p.connection.since))) }

// identify notes who has sent a request. It allocates only when that has changed.
func (p *presence) identify(k *call) {
	header := cursor{b: k.buf.b[headerMin:]}
	id, _ := header.optionalString(false)
	if who := p.who.Load(); who == nil || who.id != id || who.principal != p.connection.login.principal {
		p.who.Store(&clientName{k.clientID(), p.connection.login.principal})
	}
	key := k.api.key
	p.isSettled.Store(key != kmsg.ApiVersions && key != kmsg.SASLHandshake && key != kmsg.SASLAuthenticate)
}

// idle is how long the connection has had no request; 0 while one is open. from is what quietFrom held.
func (p *presence) idle() (idle time.Duration, from int64) {
	if from = p.quietFrom.Load(); from < 0 || !p.connection.queue.idle() {
		return 0, from
	}
	return time.Since(p.connection.since) - time.Duration(from), from
}

// expect counts an accepted connection until it is added. A nil c counts nothing.
func (c *Clients) expect() {
	if c == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.expected++
}

// add notes a connection until the function that it returns is called. A nil c notes nothing.
func (c *Clients) add(p *presence) (remove func()) {
	if c == nil {
		return func() {}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.open[p] = struct{}{}
	if p.isExpected {
		c.expected--
	}
	c.schedule()
	return func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		delete(c.open, p)
	}
}

// Update begins or ends the shedding. It is called whenever the metadata has changed.
func (c *Clients) Update() {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case !c.isShedding():
		c.since = time.Time{}
	case c.since.IsZero():
		c.since = time.Now()
		c.schedule()
	}
}

// schedule sets the timer for a sweep, if there is anything to shed. Under mu.
func (c *Clients) schedule() {
	if !c.isSweeping && !c.since.IsZero() && len(c.open) > 0 {
		c.isSweeping = true
		time.AfterFunc(sweepEvery, c.sweep)
	}
}

// sweep closes the connections that have been quiet for long enough.
func (c *Clients) sweep() {
	defer c.swept.Fire()
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.isSweeping = false; c.since.IsZero() {
		return
	}
	for p := range c.open {
		quiet := shedQuiet
		if !c.isEarlier(p) {
			quiet = newcomerQuiet
		} else if !p.isSettled.Load() {
			quiet = handshakeQuiet
		}
		if idle, from := p.idle(); idle >= quiet && p.quietFrom.CompareAndSwap(from, isShed) {
			p.stop(errShed)
			delete(c.open, p)
		}
	}
	c.schedule()
}

// isEarlier reports a connection from before the shedding. Under mu.
func (c *Clients) isEarlier(p *presence) bool { return !p.connection.since.After(c.since) }

// AwaitShed returns when the connections from before the shedding are gone or have had their time, or ctx ends.
// It returns at once on a node that sheds nothing.
func (c *Clients) AwaitShed(ctx context.Context) {
	for ctx.Err() == nil {
		swept := c.swept.C()
		left := c.waitLeft()
		if left <= 0 {
			return
		}
		select {
		case <-swept:
		case <-time.After(left):
		case <-ctx.Done():
		}
	}
}

// waitLeft is for how much longer earlier connections are waited for.
func (c *Clients) waitLeft() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	for p := range c.open {
		if !c.since.IsZero() && c.isEarlier(p) {
			return time.Until(c.since.Add(shedWait))
		}
	}
	return 0
}

// AwaitHandshakes returns when every new connection has got beyond its handshake, or has had its time. A node calls it
// before it stops, and accepts no more connections by then. Clients take a close before their first response for a
// missing TLS or SASL.
func (c *Clients) AwaitHandshakes() {
	sleep.Within(handshakeWait, handshakePoll, func() bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		for p := range c.open {
			if !p.isSettled.Load() && time.Since(p.connection.since) < handshakeWait {
				return false
			}
		}
		return c.expected == 0
	})
}

// List describes the open connections, in no order. Listener is the Config.Listener that each came by.
func (c *Clients) List() []membership.Client {
	c.mu.Lock()
	defer c.mu.Unlock()
	out := make([]membership.Client, 0, len(c.open))
	for p := range c.open {
		one := membership.Client{Address: p.connection.nc.RemoteAddr().String(), Listener: p.connection.cfg.Listener}
		one.Idle, _ = p.idle()
		if who := p.who.Load(); who != nil {
			one.ID = text.Encode(who.id[:min(len(who.id), clientIDShownMax)])
			one.Principal = text.Encode(who.principal.String())
		}
		out = append(out, one)
	}
	return out
}

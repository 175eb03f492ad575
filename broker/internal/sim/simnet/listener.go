package simnet

import (
	"context"
	"errors"
	"net"
	"os"
	"strconv"
	"sync"
	"syscall"
	"time"

	"github.com/ister-mq/ister/internal/leaf/sleep"
)

type address struct{ host, port string }

func (a address) Network() string { return "tcp" }
func (a address) String() string  { return net.JoinHostPort(a.host, a.port) }

type listener struct {
	network *Network
	address address

	// Guarded by network.mu.
	arrived sync.Cond
	queue   []*conn
	closed  bool
	isLate  bool // the deadline of Accept is over
}

// Listen binds an address of this machine, as net.Listen does.
func (m *Machine) Listen(_, at string) (net.Listener, error) {
	host, port, err := net.SplitHostPort(at)
	if err != nil {
		return nil, err
	}
	n := m.network
	n.mu.Lock()
	defer n.mu.Unlock()
	switch {
	case m.dead:
		return nil, ioError("listen", syscall.ENETDOWN)
	case n.listeners[at] != nil:
		return nil, ioError("listen", syscall.EADDRINUSE)
	}
	l := &listener{network: n, address: address{host, port}}
	l.arrived.L = &n.mu
	n.listeners[at] = l
	return l, nil
}

// Accept implements net.Listener.
func (l *listener) Accept() (net.Conn, error) {
	l.network.mu.Lock()
	defer l.network.mu.Unlock()
	for !l.closed && !l.isLate && len(l.queue) == 0 {
		l.arrived.Wait()
	}
	if l.closed {
		return nil, net.ErrClosed
	}
	if l.isLate {
		return nil, ioError("accept", os.ErrDeadlineExceeded)
	}
	c := l.queue[0]
	l.queue = l.queue[1:]
	return c, nil
}

// SetDeadline ends Accept with a time in the past, and lets it go on with none. Others are not supported.
func (l *listener) SetDeadline(at time.Time) error {
	l.network.mu.Lock()
	defer l.network.mu.Unlock()
	if !at.IsZero() && at.After(time.Now()) {
		return ioError("set", errors.ErrUnsupported)
	}
	l.isLate = !at.IsZero()
	l.arrived.Broadcast()
	return nil
}

// shut ends the listener and what nobody accepted; network.mu is held.
func (l *listener) shut() {
	l.closed = true
	for _, c := range l.queue {
		c.close()
	}
	l.queue = nil
	l.arrived.Broadcast()
}

// Close implements net.Listener.
func (l *listener) Close() error {
	l.network.mu.Lock()
	defer l.network.mu.Unlock()
	if l.closed {
		return net.ErrClosed
	}
	delete(l.network.listeners, l.address.String())
	l.shut()
	return nil
}

// Addr implements net.Listener.
func (l *listener) Addr() net.Addr { return l.address }

// Dial connects, as net.Dialer.DialContext does. A silent machine costs the whole
// timeout; one that has power and no listener refuses at once. On a slow link the
// caller's deadline counts, if it has one.
func (m *Machine) Dial(ctx context.Context, _, to string) (net.Conn, error) {
	host, port, err := net.SplitHostPort(to)
	if err != nil {
		return nil, err
	}
	if _, hasDeadline := ctx.Deadline(); !hasDeadline || !m.network.isSlow(m.host, host) {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, dialTimeout)
		defer cancel()
	}
	for pause := time.Second; ; pause *= 2 { // between two tries to be heard
		wait, heard := m.knock(host, pause)
		if wait == 0 {
			return nil, dialError(host, port, syscall.ENETUNREACH)
		}
		if err := sleep.For(ctx, wait); err != nil {
			return nil, dialError(host, port, err)
		}
		if !heard {
			continue
		}
		if c := m.connect(to); c != nil {
			return c, nil
		}
		return nil, dialError(host, port, syscall.ECONNREFUSED)
	}
}

func dialError(host, port string, err error) error {
	return &net.OpError{Op: "dial", Net: "tcp", Addr: address{host, port}, Err: ofCall("connect", err)}
}

// knock reports whether a request to connect is heard and answered, and after how
// long to go on. 0 is: never, since this machine has no power.
func (m *Machine) knock(host string, pause time.Duration) (wait time.Duration, heard bool) {
	n := m.network
	n.mu.Lock()
	defer n.mu.Unlock()
	if m.dead {
		return 0, false
	}
	if n.silent(m.host, host) || n.silent(host, m.host) {
		return pause, false
	}
	return n.link(m.host, host).delay() + n.link(host, m.host).delay(), true
}

// connect makes both ends of a connection, or nil when nobody listens.
func (m *Machine) connect(to string) net.Conn {
	n := m.network
	n.mu.Lock()
	defer n.mu.Unlock()
	l := n.listeners[to]
	if l == nil || m.dead || n.blocked[to] > 0 || n.link(m.host, l.address.host).rejects > 0 {
		return nil
	}
	n.port++
	here := newConn(n, address{m.host, strconv.Itoa(n.port)}, l.address)
	l.queue = append(l.queue, here.peer)
	l.arrived.Signal()
	return here
}

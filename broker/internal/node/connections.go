package node

import (
	"cmp"
	"crypto/x509"
	"log/slog"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ister-mq/ister/broker/internal/access"
)

// limits bound the connections of one listener.
type limits struct {
	total      int
	perAddress int // of one client address
	// idle is how long a client that has made requests must have been quiet before its
	// connection may be closed to let another in; 0: it never is.
	idle time.Duration
}

// The names of the port for other nodes and of that for Kafka clients, with which those of further ones begin.
const (
	raftListener  = "node"
	kafkaListener = "kafka"
)

const (
	idleMin = 10 * time.Second
	// candidates is how many connections are looked at for the one that has been idle
	// longest. More would make a flood of connections expensive.
	candidates = 64
	// refusalsLogged is the time between two lines about refused connections.
	refusalsLogged = 10 * time.Second
)

// Connections go quickly when the machine at the other end is gone: after
// 15 + 3 × 5 seconds without a sign of it.
var keepAlive = net.KeepAliveConfig{Enable: true, Idle: 15 * time.Second, Interval: 5 * time.Second, Count: 3}

// patientKeepAlive is for devices that may sleep and have named no keep-alive of their own (RFC 1122, 4.2.3.6).
var patientKeepAlive = net.KeepAliveConfig{Enable: true, Idle: 2 * time.Hour, Interval: 75 * time.Second, Count: 9}

// limitedListener keeps the connections of a port within limits, so that a client
// that opens many takes neither the port from others nor the file descriptors that
// logs need. At the limit a new connection replaces one that was opened and never used,
// else the one that has been idle longest: an honest client then gets in, whoever holds
// the others.
type limitedListener struct {
	net.Listener
	name   string
	logger *slog.Logger
	closed atomic.Int64 // for the limits: refused, or made to give way
	// current, once it is set, gives the limits anew for each connection.
	current atomic.Pointer[func() limits]
	// hadRemote reports a connection from an address other than loopback. usedAt is that of usedBackend.
	hadRemote atomic.Bool
	usedAt    atomic.Int64

	mu        sync.Mutex // guards what follows
	limits    limits
	secured   int // of open
	open      map[*limitedConn]struct{}
	addresses map[netip.Addr]int
	logged    time.Time
}

func limit(l net.Listener, name string, bounds limits, logger *slog.Logger) *limitedListener {
	return &limitedListener{Listener: l, name: name, limits: bounds, logger: logger,
		open: map[*limitedConn]struct{}{}, addresses: map[netip.Addr]int{}}
}

// Accept implements net.Listener.
func (l *limitedListener) Accept() (net.Conn, error) {
	for {
		c, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		tcp, ok := c.(*net.TCPConn)
		if !ok {
			return c, nil // a simulated network
		}
		if admitted := l.admit(tcp); admitted != nil {
			_ = tcp.SetKeepAliveConfig(keepAlive) // the connection is gone if this fails
			return admitted, nil
		}
		_ = tcp.SetLinger(0) // no descriptor and no port stays behind
		_ = tcp.Close()
	}
}

// admit notes a connection, or returns nil when there is no room for it.
func (l *limitedListener) admit(tcp *net.TCPConn) *limitedConn {
	address := addressOf(tcp)
	c := &limitedConn{TCPConn: tcp, listener: l, address: address}
	now := time.Now()
	c.waiting.Store(now.UnixNano())
	if !address.IsLoopback() {
		l.hadRemote.Store(true)
	}
	l.followLimits()
	l.mu.Lock()
	isFull, victim := l.placeFor(address, now)
	admitted := !isFull || victim != nil
	if isFull {
		l.closed.Add(1)
		if now.Sub(l.logged) > refusalsLogged {
			l.logged = now
			l.logger.Warn("too many connections, idle ones give way and others are refused", "listener", l.name,
				"peer", tcp.RemoteAddr().String(), "open", len(l.open), "connections_max", l.limits.total, "connections_per_address_max", l.limits.perAddress)
		}
	}
	if victim != nil {
		l.forget(victim)
	}
	if admitted {
		l.open[c] = struct{}{}
		l.addresses[address]++
	}
	l.mu.Unlock()
	if victim != nil {
		_ = victim.SetLinger(0)
		_ = victim.Close()
	}
	if !admitted {
		return nil
	}
	return c
}

// followLimits takes over the limits that are in force.
func (l *limitedListener) followLimits() {
	if current := l.current.Load(); current != nil {
		bounds := (*current)()
		l.mu.Lock()
		l.limits = bounds
		l.mu.Unlock()
	}
}

// placeFor reports whether a connection from an address meets a limit, and which one would then give way to it. Health
// asks it too, so it changes nothing. Under mu.
func (l *limitedListener) placeFor(address netip.Addr, now time.Time) (isFull bool, victim *limitedConn) {
	same := l.addresses[address] >= l.limits.perAddress
	if !same && len(l.open) < l.limits.total {
		return false, nil
	}
	return true, l.idlest(now, address, same)
}

// idlest finds a connection to give way, of the same address where that is at its own
// limit. Under mu. Maps are walked from a random place, which makes it a fair sample.
func (l *limitedListener) idlest(now time.Time, address netip.Addr, same bool) *limitedConn {
	var stranger, idle *limitedConn
	// An honest client makes its first request long before it is the oldest that has not.
	oldestStranger, oldestIdle := now.UnixNano(), now.Add(-l.limits.idle).UnixNano()
	looked := 0
	for c := range l.open {
		if looked++; looked > candidates && !same || looked > candidates*candidates {
			break
		}
		since := c.waiting.Load()
		switch {
		case same && c.address != address, c.pinned.Load():
		case !c.established.Load() && since < oldestStranger:
			stranger, oldestStranger = c, since
		case c.established.Load() && since < oldestIdle && l.limits.idle > 0:
			idle, oldestIdle = c, since
		}
	}
	return cmp.Or(stranger, idle)
}

// forget takes a connection off the books, once. Under mu.
func (l *limitedListener) forget(c *limitedConn) {
	if _, open := l.open[c]; !open {
		return
	}
	delete(l.open, c)
	if c.secured {
		l.secured--
	}
	if l.addresses[c.address]--; l.addresses[c.address] == 0 {
		delete(l.addresses, c.address)
	}
}

// count is how many connections are open.
func (l *limitedListener) count() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.open)
}

// plain is how many connections are open without TLS.
func (l *limitedListener) plain() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.open) - l.secured
}

// closePlain ends the connections that speak no TLS and on which no request waits for its answer.
func (l *limitedListener) closePlain() {
	l.mu.Lock()
	var plain []*limitedConn
	for c := range l.open {
		if !c.secured && !c.busy.Load() {
			plain = append(plain, c)
		}
	}
	l.mu.Unlock()
	for _, c := range plain {
		_ = c.Close()
	}
}

// limitedConn embeds the real type, so that vectored writes and raw reads go on.
type limitedConn struct {
	*net.TCPConn
	listener *limitedListener
	address  netip.Addr
	// waiting is since when the node has waited for the client, in Unix nanoseconds:
	// every server sets a deadline when it begins to.
	waiting     atomic.Int64
	established atomic.Bool // the client has made a request, or is another node
	pinned      atomic.Bool // it never gives way
	busy        atomic.Bool // an HTTP request is being answered
	secured     bool        // it speaks TLS; guarded by the listener's mu
	// What the other end has shown, as an HTTP client or as a node; see withdrawal.go.
	certificate     atomic.Pointer[access.Certificate]
	nodeCertificate atomic.Pointer[x509.Certificate]
}

// Secured is called when the client turns out to speak TLS.
func (c *limitedConn) Secured() {
	c.listener.mu.Lock()
	defer c.listener.mu.Unlock()
	if _, open := c.listener.open[c]; open && !c.secured {
		c.secured = true
		c.listener.secured++
	}
}

// Established is called by the servers once the client has shown what it is.
func (c *limitedConn) Established() { c.established.Store(true) }

// Pin is called for a client whose silence says nothing, as that of a device with its radio off.
func (c *limitedConn) Pin(hasKeepAlive bool) {
	c.pinned.Store(true)
	probes := patientKeepAlive
	probes.Enable = !hasKeepAlive
	_ = c.SetKeepAliveConfig(probes) // the connection is gone if this fails
}

// SetReadDeadline implements net.Conn.
func (c *limitedConn) SetReadDeadline(t time.Time) error {
	c.waiting.Store(time.Now().UnixNano())
	return c.TCPConn.SetReadDeadline(t)
}

// SetDeadline implements net.Conn.
func (c *limitedConn) SetDeadline(t time.Time) error {
	c.waiting.Store(time.Now().UnixNano())
	return c.TCPConn.SetDeadline(t)
}

// Close implements net.Conn.
func (c *limitedConn) Close() error {
	c.listener.mu.Lock()
	c.listener.forget(c)
	c.listener.mu.Unlock()
	return c.TCPConn.Close()
}

func addressOf(c net.Conn) netip.Addr {
	at, err := netip.ParseAddrPort(c.RemoteAddr().String())
	if err != nil {
		return netip.Addr{}
	}
	return at.Addr().Unmap()
}

// Shares of the file descriptors that connections may have; the logs and the metadata
// store have the rest. Each is one part in so many.
const (
	kafkaDescriptors   = 3 // one third
	peerDescriptors    = 16
	adminDescriptors   = 32
	metricsDescriptors = 64

	peerConnectionsMax    = 2048 // a cluster of 100 nodes needs about ten from each
	adminConnectionsMax   = 512
	metricsConnectionsMax = 128
	connectionsMin        = 8
)

// share is the limit of a listener that wants at most n connections, where one part of
// the process's file descriptors is for it. One address gets four fifths, unless it was
// given a limit of its own.
func share(n, descriptors, part, perAddress int) limits {
	if descriptors > 0 {
		n = min(n, descriptors/part)
	}
	n = max(n, connectionsMin)
	if perAddress <= 0 {
		perAddress = n - n/5
	}
	return limits{total: n, perAddress: min(perAddress, n), idle: idleMin}
}

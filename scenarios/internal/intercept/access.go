package intercept

import (
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/ister-mq/ister/internal/clientauth"
)

// Access is how a process reaches its endpoint. The zero value is plaintext on 127.0.0.1.
type Access struct {
	// Guard does TLS and SASL before the proxy sees a request. It may be nil.
	Guard *clientauth.Guard
	// Bind is the IPv4 address that the ports are opened on, and Host is what the process calls it.
	Bind, Host string
}

// clientConn is a program's connection, which may be inside TLS.
type clientConn interface {
	net.Conn
	SetLinger(seconds int) error
}

// guardedConn is a connection that a guard has admitted.
type guardedConn struct {
	net.Conn
	socket *net.TCPConn
}

// SetLinger implements clientConn.
func (c guardedConn) SetLinger(seconds int) error { return c.socket.SetLinger(seconds) }

// Close breaks the connection without TLS's close_notify, as a network does. That alert could also block.
func (c guardedConn) Close() error { return c.socket.Close() }

// Adopt serves a bootstrap connection that the process has made to another port. It returns at once.
func (e *Endpoint) Adopt(client *net.TCPConn) {
	e.proxy.mu.Lock()
	defer e.proxy.mu.Unlock()
	if e.proxy.closed || e.ended() {
		_ = client.Close()
		return
	}
	e.proxy.tasks.Go(func() { e.admit(client, bootstrapNode) })
}

func (e *Endpoint) admit(client *net.TCPConn, node int32) {
	e.proxy.update(func() { e.reached = true })
	if e.guard == nil {
		e.serve(client, node)
		return
	}
	var told clientauth.Refusal // of this connection
	admitted, err := e.guard.Admit(e.alive, client, func(refusal clientauth.Refusal) {
		e.proxy.update(func() {
			isWithdrawn := refusal.Why == "" && e.refusal == told
			if told = refusal; isWithdrawn || refusal.IsCertain || !e.refusal.IsCertain {
				e.refusal = refusal
			}
		})
	})
	if err != nil {
		_ = client.Close()
		return
	}
	e.serve(guardedConn{admitted, client}, node)
}

// Refusal says why the guard has turned the process away, the last time. It is zero if it never has.
func (e *Endpoint) Refusal() clientauth.Refusal {
	return read(e.proxy, func() clientauth.Refusal { return e.refusal })
}

// WasReached reports whether the process has connected, even if it was refused.
func (e *Endpoint) WasReached() bool { return read(e.proxy, func() bool { return e.reached }) }

// Applies reports whether a process whose name begins with prefix has ever done what a fault needs.
func (p *Proxy) Applies(kind Kind, prefix string) bool {
	row, isKnown := Lookup(kind)
	return isKnown && read(p, func() bool {
		return p.anyCopy(func(e *Endpoint) bool { return strings.HasPrefix(e.name, prefix) && row.need.seen(e) })
	})
}

// HasOpened reports whether a port is or was that of an endpoint.
func (p *Proxy) HasOpened(port string) bool {
	isIt := func(opened int32) bool { return strconv.Itoa(int(opened)) == port }
	return read(p, func() bool {
		return p.anyCopy(func(e *Endpoint) bool { return slices.ContainsFunc(slices.Collect(maps.Values(e.ports)), isIt) })
	})
}

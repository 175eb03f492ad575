package peer

import (
	"crypto/x509"
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"syscall"

	"github.com/ister-mq/ister/internal/leaf/platform"
)

// promptBytes is the most that is copied without telling Go's scheduler.
const promptBytes = 64 << 10

// prompt is a socket whose small reads and writes do not wake the monitor thread of Go's scheduler. On a node that is
// idle between its rounds, that costs more than the message.
type prompt struct {
	net.Conn
	raw     syscall.RawConn
	in, out transfer
}

// transfer is one direction.
type transfer struct {
	mu      sync.Mutex            // held for a whole Read or Write
	attempt func(fd uintptr) bool // bound once, so that no call allocates
	b       []byte
	n       int
	err     error
}

// promptly returns c itself unless it is a socket.
func promptly(c net.Conn) net.Conn {
	socket, ok := c.(syscall.Conn)
	if !ok {
		return c
	}
	raw, err := socket.SyscallConn()
	if err != nil {
		return c
	}
	p := &prompt{Conn: c, raw: raw}
	p.in.attempt, p.out.attempt = p.in.receive, p.out.send
	return p
}

// SyscallConn implements syscall.Conn, by which the keyring sees whether a caller speaks TLS.
func (p *prompt) SyscallConn() (syscall.RawConn, error) { return p.raw, nil }

// Secured passes on that it does. Connections that are not told are closed when TLS becomes required.
func (p *prompt) Secured() {
	if counted, ok := p.Conn.(interface{ Secured() }); ok {
		counted.Secured()
	}
}

// Certified passes the caller's certificate on, so that the connection is closed when its CA is replaced.
func (p *prompt) Certified(leaf *x509.Certificate) {
	if watched, ok := p.Conn.(interface{ Certified(*x509.Certificate) }); ok {
		watched.Certified(leaf)
	}
}

// Read implements net.Conn.
func (p *prompt) Read(b []byte) (int, error) {
	if len(b) == 0 || len(b) > promptBytes {
		return p.Conn.Read(b)
	}
	return p.in.run(p.raw.Read, b)
}

// Write implements net.Conn.
func (p *prompt) Write(b []byte) (int, error) {
	if len(b) == 0 || len(b) > promptBytes {
		return p.Conn.Write(b)
	}
	return p.out.run(p.raw.Write, b)
}

func (t *transfer) run(repeat func(func(uintptr) bool) error, b []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.b, t.n, t.err = b, 0, nil
	if err := repeat(t.attempt); err != nil {
		t.err = err
	}
	t.b = nil
	return t.n, t.err
}

// receive is false when it has to wait.
func (t *transfer) receive(fd uintptr) bool {
	for {
		switch n, err := platform.Receive(fd, t.b); {
		case errors.Is(err, syscall.EINTR):
			continue
		case errors.Is(err, syscall.EAGAIN):
			return false
		case err != nil:
			t.err = os.NewSyscallError("read", err)
		case n == 0:
			t.err = io.EOF
		default:
			t.n = n
		}
		return true
	}
}

// send is false when it has to wait.
func (t *transfer) send(fd uintptr) bool {
	for t.n < len(t.b) && t.err == nil {
		switch n, err := platform.Send(fd, t.b[t.n:]); {
		case errors.Is(err, syscall.EINTR):
		case errors.Is(err, syscall.EAGAIN):
			return false
		case err != nil:
			t.err = os.NewSyscallError("write", err)
		default:
			t.n += n
		}
	}
	return true
}

// writeVectors is for large messages, which are not copied together.
func writeVectors(c net.Conn, vectors net.Buffers) error {
	if p, ok := c.(*prompt); ok {
		c = p.Conn
	}
	_, err := vectors.WriteTo(c)
	return err
}

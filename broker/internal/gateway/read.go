package gateway

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"

	"github.com/ister-mq/ister/broker/internal/budget"
)

// Read takes readStep bytes before any have arrived, and then readGrowth times what has: a claimed length alone costs
// little.
const (
	readStep   = 16 << 10
	readGrowth = 8
)

// Read reads size bytes, or fewer if r ends before, into memory of an account. The capacity of what it returns stays
// in the account, also with an error. Errors: budget.ErrShort, and those of r and ctx.
func Read(ctx context.Context, memory *budget.Account, r io.Reader, size int) ([]byte, error) {
	var b []byte
	for len(b) < size {
		next := min(size, max(readStep, len(b)*readGrowth))
		if err := memory.Take(ctx, next); err != nil {
			return b, err
		}
		b = append(make([]byte, 0, next), b...)
		memory.Give(len(b))
		memory.Await(budget.Sending, int(memory.Held()))
		var err error
		for len(b) < next && err == nil { // io.ReadFull would not tell the end of r from a connection that broke.
			var n int
			n, err = r.Read(b[len(b):next])
			b = b[:len(b)+n]
		}
		memory.Done(budget.Sending)
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return b, err
		}
	}
	return b, nil
}

// Abort closes a connection without waiting. TLS would first send an alert to a client that may not be reading.
func Abort(c net.Conn) { _ = belowTLS(c).Close() }

// Establish tells the port that a connection has a client, so that it is not the first to give way to new ones.
func Establish(c net.Conn) {
	if known, ok := belowTLS(c).(interface{ Established() }); ok {
		known.Established()
	}
}

func belowTLS(c net.Conn) net.Conn {
	if secure, ok := c.(*tls.Conn); ok {
		return secure.NetConn()
	}
	return c
}

package mqtt

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"sync"
	"time"

	"github.com/ister-mq/ister/broker/internal/budget"
	"github.com/ister-mq/ister/broker/internal/gateway"
	"github.com/ister-mq/ister/internal/sleep"
	"github.com/ister-mq/ister/internal/text"
)

const (
	readBufferBytes = 2 << 10
	// stallTimeout bounds the rest of a packet that has begun, and a write to a client that does not read.
	stallTimeout = 30 * time.Second
	// pingPause paces a client that sends pings back to back. They are two bytes each, and no quota counts them.
	pingPause = 10 * time.Millisecond
	// lingerTimeout is how long input is discarded before a close. A close with unread input resets the connection, and
	// the client may lose the last acknowledgements and the reason.
	lingerTimeout = 500 * time.Millisecond
)

// errDisconnected ends a connection at the client's wish.
var errDisconnected = errors.New("the client has disconnected")

// session is one connection. Its reader starts a write for each message, and its writer acknowledges them in order.
//
//	reader -> flight -> writer
//	   \-> gateway -> result -^
type session struct {
	server  *Server
	cfg     *Config
	connect // fixed once the connection is accepted, but for the will, which the reader owns

	nc     net.Conn
	memory *budget.Account
	caller gateway.Caller
	key    ClientKey // "": the client has no id of its own
	flight flight
	// stop ends the reader. The first cause is what the client is told.
	stop context.CancelCauseFunc
	// settled is closed when all messages have their result, and closed when the connection is.
	settled, closed chan struct{}

	// Owned by the reader:
	in      *bufio.Reader
	writer  *gateway.Writer
	pinged  time.Time
	aliases [topicAliasesMax + 1][]byte
}

func newSession(s *Server, nc net.Conn) *session {
	return &session{
		server: s, cfg: &s.cfg, nc: nc, in: bufio.NewReaderSize(nc, readBufferBytes), flight: newFlight(),
		memory:  s.cfg.Gateway.Memory().Open(func() { gateway.Abort(nc) }),
		settled: make(chan struct{}), closed: make(chan struct{}),
	}
}

func (c *session) serve(ctx context.Context) {
	woken := make(chan struct{})
	context.AfterFunc(ctx, func() {
		_ = c.nc.SetReadDeadline(time.Unix(1, 0)) // A closed connection has woken the reader itself.
		close(woken)
	})
	farewell := c.refusal
	if err := c.accept(ctx); err != nil {
		c.stop(err)
	} else {
		farewell = c.disconnect
		c.run(ctx)
	}
	close(c.settled)
	<-woken
	cause := context.Cause(ctx)
	c.logEnd(cause)
	if f, ok := errors.AsType[*failure](cause); ok {
		c.linger(farewell(f))
	}
	gateway.Abort(c.nc)
	c.memory.Give(int(c.memory.Held()))
	c.memory.Close()
	close(c.closed)
}

// run serves an accepted connection until its reader has stopped and all messages have their result.
func (c *session) run(ctx context.Context) {
	// Messages that were read are finished also when the connection is over, until the gateway closes.
	finishing := context.WithoutCancel(ctx)
	var writer sync.WaitGroup
	writer.Go(func() { c.acknowledge(finishing) })
	err := c.read(ctx)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		err = failf(keepAliveTimeout, "the client was silent for longer than its keep-alive allows, or within a packet")
	}
	c.stop(err)
	if c.will != nil {
		c.publishWill(finishing)
	}
	c.flight.end()
	writer.Wait()
}

func (c *session) logEnd(cause error) {
	attributes := []any{
		"peer", c.nc.RemoteAddr().String(), "client", text.Show(fmt.Sprintf("%.80s",
			c.clientID)), "reason", cause.Error(),
	}
	f, isTold := errors.AsType[*failure](cause)
	if !isTold || f.reason == serverShuttingDown || f.reason == keepAliveTimeout {
		c.cfg.Logger.Debug("mqtt connection closed", attributes...)
		return
	}
	c.cfg.Gateway.LogRefusal("mqtt connection closed", attributes...) // Version 3.1.1 has no other way to say why.
}

// linger sends the last packet, and gives the client time to read it.
func (c *session) linger(last []byte) {
	err := c.nc.SetDeadline(time.Now().Add(lingerTimeout))
	if err == nil && len(last) > 0 {
		_, err = c.nc.Write(last)
	}
	if half, ok := c.nc.(interface{ CloseWrite() error }); ok && err == nil && half.CloseWrite() == nil {
		_, _ = io.Copy(io.Discard, io.LimitReader(c.in, int64(c.cfg.PacketBytesMax)*4)) // It ends with the deadline.
	}
}

func (c *session) send(b []byte) error {
	if err := c.nc.SetWriteDeadline(time.Now().Add(stallTimeout)); err != nil {
		return err
	}
	_, err := c.nc.Write(b)
	return err
}

// read takes packets until the connection has to end. While the window or the memory is full it reads nothing, and
// TCP holds the client back.
func (c *session) read(ctx context.Context) error {
	for {
		if err := c.flight.enter(ctx); err != nil {
			return err
		}
		first, body, err := c.readPacket(ctx)
		if err == nil {
			err = c.handle(ctx, first, body)
		}
		if err != nil {
			return err
		}
		if pause := c.writer.Throttle(); pause > 0 {
			if err := sleep.For(ctx, pause); err != nil {
				return err
			}
		}
	}
}

// headerBytesMax is the first byte of a packet and the longest length.
const headerBytesMax = 5

func (c *session) readPacket(ctx context.Context) (first byte, body []byte, _ error) {
	if err := c.await(ctx, headerBytesMax, c.keepAlive*3/2); err != nil {
		return 0, nil, err
	}
	first, size, err := readHeader(c.in)
	if err != nil {
		return 0, nil, err
	}
	if size > c.cfg.PacketBytesMax-headerBytes(size) {
		return 0, nil, failf(packetTooLarge, "a packet has %d bytes, expected at most %d (--mqtt-packet-bytes-max)",
			size+headerBytes(size), c.cfg.PacketBytesMax)
	}
	if size > c.in.Buffered() {
		// Waits for memory count too, since they lie between the reads.
		if err := c.await(ctx, size, budget.WaitMax+stallTimeout); err != nil {
			return 0, nil, err
		}
	}
	body, err = c.readBody(ctx, size)
	return first, body, err
}

func headerBytes(size int) int {
	n := 2
	for ; size >= 0x80; size >>= 7 {
		n++
	}
	return n
}

// await sets the read deadline unless n bytes are at hand; a timeout of 0 is none. It looks at ctx afterwards, so that
// it does not undo a stop.
func (c *session) await(ctx context.Context, n int, timeout time.Duration) error {
	if c.in.Buffered() < n {
		var deadline time.Time
		if timeout > 0 {
			deadline = time.Now().Add(timeout)
		}
		if err := c.nc.SetReadDeadline(deadline); err != nil {
			return err
		}
	}
	return ctx.Err()
}

// readBody leaves the body in the account.
func (c *session) readBody(ctx context.Context, size int) ([]byte, error) {
	body, err := gateway.Read(ctx, c.memory, c.in, size)
	if err == nil && len(body) < size {
		err = io.ErrUnexpectedEOF
	}
	if errors.Is(err, budget.ErrShort) {
		err = failf(serverBusy, "the broker has no memory for the message (--client-memory-bytes)")
	}
	return body, err
}

// handle uses the place in the window that the reader has for the packet.
func (c *session) handle(ctx context.Context, first byte, body []byte) error {
	switch {
	case first&0xf0 == packetPublish:
		return c.publish(ctx, first, body)
	case first == packetPingreq && len(body) == 0:
		c.flight.ping()
		since := time.Since(c.pinged)
		if c.pinged = time.Now(); since < pingPause {
			return sleep.For(ctx, pingPause)
		}
		return nil
	case first == packetSubscribe || first == packetUnsubscribe:
		id, count, f := decodeFilters(first, body, c.version)
		if f != nil {
			return f
		}
		c.memory.Force(deliveryBytes)
		c.flight.add(&delivery{isDone: true, held: len(body) + deliveryBytes, reply: c.filtersReply(first, id, count)})
		return nil
	case first == packetDisconnect && (len(body) == 0 || c.version == version5):
		if len(body) == 0 || reason(body[0]) == success { // Any other reason leaves the will in force.
			c.will = nil
		}
		return errDisconnected
	}
	return failf(protocolError,
		"got a packet that begins with 0x%02x and has %d more bytes, expected one of a publisher",
		first, len(body))
}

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
	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/internal/leaf/text"
)

const (
	readBufferBytes = 2 << 10
	// stallTimeout bounds a pause within a packet, unless the keep-alive is longer. It also bounds a write to a client
	// that does not read.
	stallTimeout = 30 * time.Second
	// pingPause paces a client that sends pings back to back. They are two bytes each, and no quota counts them.
	pingPause = 10 * time.Millisecond
	// lingerTimeout is how long input is discarded before a close. A close with unread input resets the connection, and
	// the client may lose the last acknowledgements and the reason.
	lingerTimeout = 500 * time.Millisecond
	// lingerBytesMin is how much input is discarded however small the packet limit is, since a device's packet may be
	// many times a small limit.
	lingerBytesMin = 4 << 20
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
	key    clientKey // "": the client has no id that it could return with
	stamp  int64     // when it came; guarded by the server's mu
	flight flight
	presence
	unreleased         unreleased
	writer, willWriter *gateway.Writer
	willBytes          int
	// stop ends the reader. The first cause is what the client is told.
	stop context.CancelCauseFunc
	// superseded ends when the client has a newer connection.
	superseded context.Context
	supersede  context.CancelFunc
	// settled is closed when all messages and the will have their result. The channel closed is closed when the
	// connection has ended.
	settled, closed chan struct{}

	// Owned by the reader:
	source  patientReader
	in      *bufio.Reader
	pinged  time.Time
	aliases [topicAliasesMax + 1][]byte
}

func newSession(s *Server, nc net.Conn) *session {
	c := &session{
		server: s, cfg: &s.cfg, nc: nc, flight: newFlight(),
		memory:  s.cfg.Gateway.Memory().Open(func() { gateway.Abort(nc) }),
		settled: make(chan struct{}), closed: make(chan struct{}),
	}
	c.source.nc = nc
	c.in = bufio.NewReaderSize(&c.source, readBufferBytes)
	c.superseded, c.supersede = context.WithCancel(context.Background())
	return c
}

// serve handles the connection. ctx is the connection's context, and serving is the server's.
func (c *session) serve(ctx, serving context.Context) {
	woken := make(chan struct{})
	context.AfterFunc(ctx, func() {
		_ = c.nc.SetReadDeadline(time.Unix(1, 0)) // A closed connection has woken the reader itself.
		close(woken)
	})
	farewell := c.refusal
	var keeper, closer sync.WaitGroup
	if err := c.accept(ctx); err != nil {
		c.stop(err)
		c.will = nil
	} else {
		farewell = c.disconnect
		lifetime := whileConnected(c.expiry)
		keeper.Go(func() { c.keepSession(ctx, lifetime) })
		c.run(ctx)
	}
	cause := context.Cause(ctx)
	var delay time.Duration
	if c.will != nil {
		if delay = c.willDelay(cause); delay == 0 {
			c.writeWill()
		}
	}
	closer.Go(func() {
		<-woken
		c.close(cause, farewell)
	})
	keeper.Wait()
	c.closeSession()
	c.remain(serving, delay)
	close(c.settled)
	closer.Wait()
}

// run serves an accepted connection until its reader has stopped and all messages have their result.
func (c *session) run(ctx context.Context) {
	defer c.cfg.Gateway.Watch(c.caller, func(err error) { c.stop(failureOf(err)) })()
	var writer sync.WaitGroup
	// Messages that were read are finished even after the connection has ended, until the gateway closes.
	writer.Go(func() { c.acknowledge(context.WithoutCancel(ctx)) })
	c.source.stopped = ctx.Err
	err := c.read(ctx)
	c.source.stopped = nil
	if errors.Is(err, os.ErrDeadlineExceeded) {
		err = failf(keepAliveTimeout, "the client was silent for longer than its keep-alive allows, or within a packet")
	}
	c.stop(err)
	c.flight.end()
	writer.Wait()
}

func (c *session) close(cause error, farewell func(*failure) []byte) {
	c.logEnd(cause)
	if f, ok := errors.AsType[*failure](cause); ok {
		c.linger(farewell(f))
	}
	gateway.Abort(c.nc)
	c.memory.Give(int(c.memory.Held()))
	c.memory.Close()
	close(c.closed)
}

func (c *session) logAttributes(cause error) []any {
	client := text.Show(fmt.Sprintf("%.80s", c.clientID))
	return []any{"peer", c.nc.RemoteAddr().String(), "client", client, "reason", cause.Error()}
}

func (c *session) logEnd(cause error) {
	attributes := c.logAttributes(cause)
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
		limit := max(4*int64(c.cfg.PacketBytesMax), lingerBytesMin)
		_, _ = io.Copy(io.Discard, io.LimitReader(c.in, limit)) // It ends with the deadline.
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
		if err := c.readPacket(ctx); err != nil {
			return err
		}
		if pause := c.writer.Throttle(); pause > 0 {
			if err := sleep.For(ctx, pause); err != nil {
				return err
			}
		}
	}
}

// handle processes one packet, using the slot in the window that the reader has taken for it.
func (c *session) handle(ctx context.Context, first byte, body []byte) error {
	if first&0xf0 == packetPublish {
		return c.publish(ctx, first, body)
	}
	if err := c.cfg.Gateway.Check(c.caller); err != nil && first != packetDisconnect {
		return failureOf(err)
	}
	switch {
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
		c.reply(c.filtersReply(first, id, count), len(body))
		return nil
	case first == packetPubrel:
		id, f := decodePubrel(body, c.version)
		if f != nil {
			return f
		}
		c.release(id)
		c.reply(appendAck(nil, packetPubcomp, id), len(body))
		return nil
	case first == packetDisconnect:
		why, expiry, f := c.decodeDisconnect(body)
		if f != nil {
			return f
		}
		if why == success { // Any other reason leaves the will in force.
			c.will = nil
		}
		if expiry != nil && c.expiry > 0 {
			c.expiry = min(*expiry, sessionExpiryMax)
		}
		return errDisconnected
	}
	return failf(protocolError,
		"got a packet that begins with 0x%02x and has %d more bytes, expected one of a publisher",
		first, len(body))
}

// reply sends a packet in its place among the acknowledgements. held is how many bytes the account is charged for the
// packet that it answers.
func (c *session) reply(packet []byte, held int) {
	c.memory.Force(deliveryBytes)
	c.flight.add(&delivery{isDone: true, held: held + deliveryBytes, reply: packet})
}

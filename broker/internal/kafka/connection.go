package kafka

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/broker/internal/admission"
	"github.com/ister-mq/ister/broker/internal/budget"
	"github.com/ister-mq/ister/broker/internal/dataapi"
	"github.com/ister-mq/ister/broker/internal/metadata"
)

const (
	// bodyStep is how much of a body is read before more memory is taken, so that
	// a claimed length alone costs nothing; each further step is bodyGrowth times
	// what has arrived.
	bodyStep   = 128 << 10
	bodyGrowth = 8
	// bodyStepMax bounds what a client gets at once that has just sent a body of that size: its
	// next one is then read without a copy.
	bodyStepMax = 2 << 20
	// deadlineSlack is how much later than asked for a read deadline may end, so that it
	// need not be set anew for each request, nor for every second heartbeat.
	deadlineSlack = time.Minute
	deadlinePart  = 16 // but at most one part in so many of the timeout
)

// connection is one client connection. Its reader takes requests and starts
// them; its writer sends the answers in the order of the requests. The queue
// between them is the bound on open requests.
//
//	reader -> queue -> writer
//	   \-> backend -> complete -^
type connection struct {
	*listener
	number uint64 // unique among the connections of all listeners
	nc     net.Conn
	in     *reader
	queue  *queue
	// memory has all that this connection holds: request buffers, what they decode to,
	// and the answers until they are written.
	memory *budget.Account
	// largeSlot holds a token while a fetch or another request with a large answer is
	// open, until the answer is written: one at a time, so that a client which does not
	// read has one made for it and no more.
	largeSlot chan struct{}
	fetches   sync.WaitGroup
	polls     pace // owned by the reader
	session   *fetchSession
	reading   dataapi.Reader // owned by the writer
	// out is the writer's while it has calls in hand, and the reader's while the queue is
	// idle, so that most answers need no other goroutine.
	out    output
	direct direct
	// startWriter is nil once the writer runs. Most connections of a busy node send nothing but
	// heartbeats, and never need one. Owned by the reader.
	startWriter func()
	// readUntil is the read deadline that is set. Owned by the reader.
	readUntil time.Time
	// bodyStep is how much memory a body gets before its bytes arrive. Owned by the reader.
	bodyStep int
	// exact: the client named itself as one that writes batches as they have to be, so
	// that its compressed ones need not be unpacked. Owned by the reader.
	exact bool
	// hasProduced: the client has produced since it last asked for offsets. Owned by the reader.
	hasProduced bool
	// pipelined counts down from pipelinedFor. Owned by the reader.
	pipelined int
	// admitted is admittedAs in the terms of admission control. Owned by the reader.
	admitted   *admission.Client
	admittedAs *clientName
	// isUnordered is set by onUnordered, which is bound once; see dataapi.ProduceRequest. Owned by the reader.
	isUnordered bool
	onUnordered func()
	// requestAt is when the present request began to arrive. isGivenUp is set by noticeGivenUp, which is bound once as
	// onHeld. Owned by the reader.
	requestAt time.Time
	isGivenUp bool
	onHeld    func() bool
	// missedAt is when awaitTopics last waited in vain. Owned by the reader.
	missedAt time.Time

	// Owned by the reader, who the client is and what it may do:
	login      login
	rules      *access.State // the newest that guard and isStranger are made of
	guard      *guard        // nil: everything is allowed
	isStranger bool          // the client has to log in before anything else
	limits     *limits       // of the last request; nil: none
	since      time.Time     // when the connection began
	// security is the newest that the login was checked against.
	security *metadata.Security

	// mutedUntil is the end of the pause that the client has for being above a quota, in Unix nanoseconds; 0: none.
	mutedUntil atomic.Int64
	presence   presence
}

var connectionNumbers atomic.Uint64

func newConnection(l *listener, nc net.Conn) *connection {
	c := &connection{
		listener:  l,
		number:    connectionNumbers.Add(1),
		nc:        nc,
		in:        newReader(nc),
		direct:    newDirect(nc),
		bodyStep:  bodyStep,
		queue:     newQueue(l.cfg.RequestsInFlightMax),
		largeSlot: make(chan struct{}, 1),
		since:     time.Now(),
	}
	c.presence.connection = c
	c.onUnordered = func() { c.isUnordered = true }
	c.onHeld = c.noticeGivenUp
	// A client that holds memory and does not go on loses its connection when others
	// need it.
	c.memory = l.cfg.Memory.Open(func() {
		l.cfg.Logger.Warn("kafka connection closed", "peer", nc.RemoteAddr().String(),
			"reason", "the client kept memory that others waited for and did not go on")
		_ = nc.Close()
	})
	return c
}

// serve runs both sides until the connection ends, and closes it. The error says
// why it ended.
func (c *connection) serve(ctx context.Context) error {
	defer c.nc.Close()
	defer c.memory.Close()
	// reading ends when the listener stops or the writer fails; the reader is then
	// woken by its deadline.
	reading, stopReading := context.WithCancelCause(ctx)
	wake := context.AfterFunc(reading, func() { _ = c.nc.SetReadDeadline(time.Unix(1, 0)) })
	defer wake()
	c.presence.stop = stopReading
	defer c.cfg.Clients.add(&c.presence)()

	writing, stopWriting := context.WithCancel(context.WithoutCancel(ctx))
	defer stopWriting()
	var writer sync.WaitGroup
	c.startWriter = func() {
		writer.Go(func() {
			if err := c.write(writing, reading); err != nil {
				stopReading(fmt.Errorf("write: %w", err))
				_ = c.nc.Close()
			}
			c.queue.drop(c.finish)
		})
	}

	err := c.read(reading)
	c.in.release()
	if reading.Err() != nil {
		err = context.Cause(reading)
	}
	stopReading(nil) // also ends long polls
	c.queue.end()
	grace := time.AfterFunc(c.cfg.DrainTimeout, func() {
		stopWriting()
		_ = c.nc.Close() // a writer that waits for the client waits no more
	})
	defer grace.Stop()
	writer.Wait()
	c.fetches.Wait()
	c.leaveSession()
	return err
}

// metadataPoll is how often a new connection looks whether the metadata is there.
const metadataPoll = 10 * time.Millisecond

// awaitMetadata keeps a new connection waiting while the node replays its metadata.
// Any answer would be wrong until then: producers give up on a topic that a broker
// says it does not know. A node that has been starting for long has no quorum, and sends
// clients elsewhere at once: each wait would cost them seconds of being served by others.
func (c *connection) awaitMetadata(ctx context.Context) error {
	if !c.backend.View().Replaying {
		return nil
	}
	tick := time.NewTicker(metadataPoll)
	defer tick.Stop()
	for until := c.began.Add(c.cfg.MetadataWait); time.Now().Before(until); {
		select {
		case <-tick.C:
			if !c.backend.View().Replaying {
				return nil
			}
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return errors.New("the node does not know the metadata of its cluster yet")
}

// read takes requests until the connection or ctx ends.
func (c *connection) read(ctx context.Context) error {
	if err := c.awaitMetadata(ctx); err != nil {
		return err
	}
	if err := c.meet(ctx); err != nil {
		return err
	}
	c.follow(c.backend.View().Image)
	for known := false; ; {
		buf, err := c.readRequest(ctx)
		if err != nil {
			return err
		}
		if err := c.sitOut(ctx); err != nil {
			c.discard(buf)
			return err
		}
		if err := c.dispatch(ctx, buf); err != nil {
			return err
		}
		c.presence.endRequest()
		if !known {
			// Only now is this more than an open socket.
			known = !c.isStranger
			if nc, ok := underlying(c.nc).(interface{ Established() }); ok && !c.isStranger {
				nc.Established()
			}
		}
	}
}

// readRequest reads one request, without its length field, within the timeouts.
func (c *connection) readRequest(ctx context.Context) (*buffer, error) {
	if err := c.await(ctx, 4, c.patience(c.cfg.IdleTimeout)); err != nil {
		return nil, err
	}
	prefix, err := c.in.peek(4)
	if err != nil {
		return nil, err
	}
	if err := c.presence.beginRequest(); err != nil {
		return nil, err
	}
	c.requestAt = time.Now()
	size, least, most := int(int32(binary.BigEndian.Uint32(prefix))), headerMin, c.requestBytesMax()
	if c.login.isRaw {
		least = 1
	}
	if size < least || size > most {
		c.cfg.Logger.Warn("kafka connection refused", "peer", c.nc.RemoteAddr().String(),
			"reason", "request size", "bytes", size, "bytes_max", most)
		return nil, fmt.Errorf("request of %d bytes; expected %d to %d", size, least, most)
	}
	c.in.discard(4)
	buf, err := c.buffer(ctx, min(size, c.bodyStep))
	for have := 0; err == nil; {
		if err = c.readBody(ctx, buf.b, have); err != nil {
			break
		}
		if have = len(buf.b); have == size {
			c.bodyStep = min(max(size, bodyStep), bodyStepMax)
			return buf, nil
		}
		var next *buffer
		if next, err = c.buffer(ctx, bodyPart(size, have)); err == nil {
			copy(next.b, buf.b)
			c.discard(buf)
			buf = next
		}
	}
	if buf != nil {
		c.discard(buf)
	}
	return nil, err
}

// readBody fills a buffer of which have bytes have arrived. Only meanwhile can the client be the one that keeps others
// from memory: while the connection waits for a buffer, the client waits for the node.
func (c *connection) readBody(ctx context.Context, b []byte, have int) error {
	missing := len(b) - have
	if err := c.await(ctx, missing, c.patience(c.stallTimeout(missing))); err != nil {
		return err
	}
	c.memory.Await(budget.Sending, len(b))
	defer c.memory.Done(budget.Sending)
	return c.in.full(b[have:])
}

// bodyPart is how much of a body there is memory for once have bytes have arrived. A
// large one gets it all, since a last copy would hold it twice.
func bodyPart(size, have int) int {
	if have >= 1<<largestClass {
		return size
	}
	return min(size, have*bodyGrowth)
}

// largestBody is the largest body that can be read within memory bytes: the part that
// arrived first is held until it is copied, and smaller buffers have up to twice the size.
func largestBody(memory int) int {
	const first = 1 << largestClass
	if memory >= 3*first {
		return memory - first*5/4 // what is held already also makes the share smaller
	}
	return min(first, memory/4)
}

// buffer gets a buffer of n bytes once there is room for it.
func (c *connection) buffer(ctx context.Context, n int) (*buffer, error) {
	if err := c.memory.Take(ctx, capacity(n)); err != nil {
		return nil, fmt.Errorf("read a request of %d bytes or more: %w", n, err)
	}
	return getBuffer(n), nil
}

// discard gives a buffer back.
func (c *connection) discard(buf *buffer) {
	c.memory.Give(cap(buf.b))
	buf.put()
}

// await sets the read deadline when fewer than n bytes are at hand. A stop that
// came just before is not undone: ctx is looked at after the deadline is set.
func (c *connection) await(ctx context.Context, n int, timeout time.Duration) error {
	if c.in.buffered() >= n {
		return ctx.Err()
	}
	now, latest := time.Now(), timeout+min(deadlineSlack, timeout/deadlinePart)
	if left := c.readUntil.Sub(now); left < timeout || left > latest {
		c.readUntil = now.Add(latest)
		if err := c.nc.SetReadDeadline(c.readUntil); err != nil {
			return err
		}
	}
	return ctx.Err()
}

// stallTimeout grows with the size, so that a slow but steady client is not cut
// off.
func (c *connection) stallTimeout(bytes int) time.Duration {
	return c.cfg.StallTimeout + time.Duration(bytes)*time.Second/time.Duration(c.cfg.PaceMin)
}

// enterLarge waits until no other large answer of the connection is open.
func (c *connection) enterLarge(ctx context.Context, k *call) error {
	select {
	case c.largeSlot <- struct{}{}:
		k.holdsLargeSlot = true
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// largeBytes is the size, with all that it decodes to, from which a request takes long
// enough to be noticed by others.
const largeBytes = 256 << 10

// alone runs work on bytes at once when they are few, else when its turn has come. Work
// must not wait for anybody.
func (l *listener) alone(ctx context.Context, bytes int, work func()) error {
	if bytes >= largeBytes && l.large != nil {
		select {
		case l.large <- struct{}{}:
			defer func() { <-l.large }()
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	work()
	return nil
}

// hold notes n more bytes that a call needs, once there is room for them.
func (c *connection) hold(ctx context.Context, k *call, n int) error {
	if err := c.memory.Take(ctx, n); err != nil {
		return fmt.Errorf("answer a request: %w", err)
	}
	k.held += n
	return nil
}

// finish gives up what a written or dropped call held.
func (c *connection) finish(k *call) {
	c.presence.finished.Add(1)
	c.memory.Give(k.held)
	if k.holdsLargeSlot {
		<-c.largeSlot
	}
	k.recycle()
}

// takeMax bounds the calls that the writer holds at a time.
const takeMax = 128

// write sends answers in request order until all are sent and no more come, a
// write fails, or ctx ends. Answers that are ready are written together. It also runs
// fetches, whose long polls end with polling.
func (c *connection) write(ctx, polling context.Context) error {
	var taken []*call
	space := make([]*call, 0, queueStart)
	defer func() {
		for _, k := range taken {
			c.finish(k)
		}
	}()
	for {
		var done bool
		taken, done = c.queue.take(space)
		if len(taken) == 0 { // c.out may be the reader's now
			if done {
				return nil
			}
			if k := c.queue.next(); k != nil {
				c.runFetch(polling, k)
				c.queue.complete(k)
				continue
			}
			select {
			case <-c.queue.wake:
			case <-ctx.Done():
				return errors.New("the connection ends with open requests")
			}
			continue
		}
		hangup := false
		for _, k := range taken {
			hangup = c.out.add(k) || hangup
			if c.out.full() || hangup {
				if err := c.flush(); err != nil {
					return err
				}
			}
			if hangup {
				return errNoAnswer
			}
		}
		if err := c.flush(); err != nil {
			return err
		}
		for _, k := range taken {
			c.finish(k)
		}
		if len(taken) == cap(space) && cap(space) < takeMax { // a client that has many requests open
			space = make([]*call, 0, takeMax)
		}
		taken = nil
	}
}

// flush writes the output.
func (c *connection) flush() error {
	if c.out.empty() {
		return nil
	}
	if sent, err := c.sendSmall(); sent || err != nil {
		return err
	}
	if err := c.nc.SetWriteDeadline(time.Now().Add(c.stallTimeout(c.out.size()))); err != nil {
		return err
	}
	c.memory.Await(budget.Reading, c.out.size())
	defer c.memory.Done(budget.Reading)
	return c.out.writeTo(c.nc)
}

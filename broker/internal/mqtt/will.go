package mqtt

import (
	"context"
	"errors"
	"time"

	"github.com/ister-mq/ister/broker/internal/gateway"
)

const (
	// A client that the broker disconnects has not died. Its will waits for returnGrace, and is dropped if the client
	// is back by then. A broker that stops uses shutdownGrace, which has to fit into its drain time.
	returnGrace   = 3 * time.Second
	shutdownGrace = 1200 * time.Millisecond
	// unreleasedMax bounds how long the QoS 2 messages of an ended connection are remembered.
	unreleasedMax = 10 * time.Minute
	// remainsBytes is about how much memory an ended connection takes in addition to its will. All ended connections
	// together take at most 1/remainsPart of the budget's size, though they are not charged to the budget.
	remainsBytes = 8 << 10
	remainsPart  = 4
)

// willDelay is how long a will waits for the client to return, given the cause for which its connection ended.
func (c *session) willDelay(cause error) time.Duration {
	delay := min(c.will.delay, c.expiry)
	f, _ := errors.AsType[*failure](cause)
	switch {
	case f == nil:
		return delay
	case f.reason == serverShuttingDown:
		return shutdownGrace
	case f.mayPass:
		return max(delay, returnGrace)
	}
	return delay
}

// remain keeps what outlives a connection until the client returns: a will for its delay, and QoS 2 messages that were
// not released. Without room, the will is written at once.
func (c *session) remain(serving context.Context, delay time.Duration) {
	s, unreleased := c.server, len(c.unreleased.written())
	if c.will == nil && unreleased == 0 {
		return
	}
	size := int64(remainsBytes + c.willBytes + unreleased*unreleasedBytes)
	defer s.remains.Add(-size)
	hasRoom := s.remains.Add(size) <= c.cfg.Gateway.Memory().Limit()/remainsPart && c.key != ""
	if c.will != nil {
		hasReturned := hasRoom && c.awaitReturn(serving, delay)
		if hasRoom && !hasReturned && serving.Err() != nil { // The clients of a broker that stops go to another.
			hasReturned = c.awaitReturn(s.draining, shutdownGrace)
		}
		if hasReturned {
			return
		}
		c.writeWill()
	}
	if hasRoom && unreleased > 0 {
		c.awaitReturn(serving, min(c.sessionExpiry, unreleasedMax))
	}
}

// awaitReturn reports whether the client has a new connection within the given time and before ctx ends.
func (c *session) awaitReturn(ctx context.Context, most time.Duration) bool {
	ctx, cancel := context.WithTimeout(ctx, most)
	defer cancel()
	select {
	case <-c.superseded.Done():
	case <-ctx.Done():
	}
	return c.superseded.Err() != nil
}

// writeWill runs after the last of the connection's messages has its result. The will was accepted while the
// credentials were valid, so it is written even if they have expired. ACLs and the deletion of the user are checked as
// they are now.
func (c *session) writeWill() {
	ctx, d, done := c.server.draining, &delivery{message: *c.will}, make(chan struct{})
	c.will, c.caller = nil, c.caller.WithoutExpiry()
	if c.isIgnored(&d.message) {
		return
	}
	_ = c.write(ctx, d, c.willWriter, func() { close(done) }) // d has the failure too.
	<-done
	c.bury(ctx, []*delivery{d})
	c.count(d)
	if d.failure != nil && c.superseded.Err() == nil {
		c.cfg.Gateway.LogRefusal("mqtt will not written", "peer", c.nc.RemoteAddr().String(), "reason", d.failure.message)
	}
}

// checkWill refuses a will that could not be written. A version 3.1.1 client cannot be told that a rule is missing, and
// such devices often have a will that nobody can change. So their will is accepted, and becomes a dead letter.
func (c *session) checkWill() *failure {
	if c.will == nil || c.isIgnored(c.will) {
		return nil
	}
	_, f := c.route(c.will.topic)
	if f == nil || f.reason == invalidTopicName && c.version == version311 && c.canBury() {
		return nil
	}
	return failf(f.reason, "the will cannot be written: %s", f.message)
}

// abort drops the uncommitted messages of a connection that a newer connection has replaced.
func (c *session) abort() {
	c.abortWill()
	c.writer.Abort()
}

func (c *session) abortWill() { c.willWriter.Abort() }

func (c *session) newWriters() {
	g := c.cfg.Gateway
	// The will has a writer of its own, since the connection may be ending because the writer for messages has failed.
	c.writer, c.willWriter = g.NewWriter(c.caller, c.clientID), g.NewWriter(c.caller.WithoutExpiry(), c.clientID)
}

// detach copies a will out of its CONNECT, which may be large with a token, and returns its size.
func (m *message) detach() int {
	size := deliveryBytes + len(m.topic) + len(m.payload)
	m.topic, m.payload = append([]byte{}, m.topic...), append([]byte{}, m.payload...)
	for i, h := range m.headers {
		m.headers[i] = gateway.Header{Key: h.Key, Value: append([]byte{}, h.Value...)}
		size += headerCost + len(h.Key) + len(h.Value)
	}
	return size
}

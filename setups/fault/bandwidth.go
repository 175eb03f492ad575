package fault

import (
	"context"
	"net"
	"sync"
	"time"

	"github.com/ister-mq/ister/setups"
)

const (
	// catchUp is how much unused time of a link may be made up for. It keeps the rate exact when this process or a
	// sender wakes late.
	catchUp = 250 * time.Millisecond
	// A link does that at up to peakPercent of its rate, apart from peakSlack. Otherwise one with little room would seem
	// many times as fast as a full one, and leaders would take the broker behind the full one for sick.
	peakPercent = 150
	peakSlack   = 5 * time.Millisecond
	// A piece of up to packetBytes overtakes the queue, as under fair queueing, and is paid for by those behind it.
	// It does so only while the queue is shorter than overtakenMax, so that small pieces keep the rate too.
	packetBytes  = 1500
	overtakenMax = time.Second
	// handshakeBytes of the answers on each connection are free, so that a handshake does not wait for the lookup of
	// the caller.
	handshakeBytes = 8 << 10
)

// bandwidth bounds what each end receives over all of its connections together.
type bandwidth struct {
	mu             sync.Mutex
	bytesPerSecond int64                // guarded by mu; 0: no bound
	freeAt         map[string]time.Time // guarded by mu: when the link to an end has carried all that it was given
	peakAt         map[string]time.Time // guarded by mu: the same at its peak rate
}

func newBandwidth(bytesPerSecond int64) *bandwidth {
	return &bandwidth{bytesPerSecond: bytesPerSecond, freeAt: map[string]time.Time{}, peakAt: map[string]time.Time{}}
}

func (b *bandwidth) setRate(bytesPerSecond int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.bytesPerSecond = bytesPerSecond
}

// book takes the link to an end for a piece, and returns when the piece arrives.
func (b *bandwidth) book(end string, bytes int, now time.Time) time.Time {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.bytesPerSecond == 0 {
		return now
	}
	takes := time.Duration(bytes) * time.Second / time.Duration(b.bytesPerSecond)
	b.freeAt[end] = later(b.freeAt[end], now.Add(-catchUp)).Add(takes)
	if bytes <= packetBytes {
		return b.freeAt[end].Add(-overtakenMax)
	}
	b.peakAt[end] = later(b.peakAt[end], now.Add(-peakSlack)).Add(takes * 100 / peakPercent)
	return later(b.freeAt[end], b.peakAt[end])
}

// narrow returns conn with its writes bounded by the link to an end, after so many free bytes. An end without a name
// is a client, and has no bound. Neither has any end of a nil bandwidth.
func (b *bandwidth) narrow(ctx context.Context, conn net.Conn, end func() string, free int) net.Conn {
	if b == nil {
		return conn
	}
	return narrowed{conn, func(bytes int) error {
		if bytes <= free {
			free -= bytes
			return nil
		}
		if end() == "" {
			return nil
		}
		return sleepUntil(ctx, b.book(end(), bytes, time.Now()))
	}}
}

// narrowed is a connection that waits before each write. One goroutine writes to it.
type narrowed struct {
	net.Conn
	await func(bytes int) error
}

func (n narrowed) Write(data []byte) (int, error) {
	if err := n.await(len(data)); err != nil {
		return 0, err
	}
	return n.Conn.Write(data)
}

// CloseWrite passes the end of the stream on.
func (n narrowed) CloseWrite() error { return closeWrite(n.Conn) }

func cannotLimitBandwidth() *setups.Refused {
	if canTellOwners {
		return nil
	}
	return &setups.Refused{
		Setup: "process", What: setups.AbilityBandwidth.What(), Here: true,
		Why: "it cannot tell here which process a connection comes from", Remedy: "install lsof",
	}
}

// kafkaFronter is setups.Fronter for the Kafka ports.
type kafkaFronter interface {
	FrontKafka(func(name, listens string) (advertised string, err error))
}

// LimitBandwidth implements setups.BandwidthLimiter.
func (c *cluster) LimitBandwidth(bytesPerSecond int64, isDuplex bool) {
	received, both := bytesPerSecond, int64(0)
	if isDuplex {
		received, both = 0, bytesPerSecond
	}
	if c.links.duplex == nil {
		c.frontAll()
	}
	c.links.bandwidth.setRate(received)
	c.links.duplex.bytesPerSecond.Store(both)
}

// frontAll leads brokers and Kafka clients through proxies that share each broker's link.
func (c *cluster) frontAll() {
	received := newBandwidth(0)
	both := newDuplex(0)
	c.links.bandwidth, c.clients.bandwidth = received, received
	c.links.duplex, c.clients.duplex = both, both
	c.Cluster.(setups.Fronter).Front(c.front)
	c.Cluster.(kafkaFronter).FrontKafka(func(name, listens string) (string, error) {
		target := func(context.Context) (string, error) { return listens, nil }
		p, err := c.clients.Listen("127.0.0.1:0", name, target, func(net.Conn) (string, bool) { return "", true })
		if err != nil {
			return "", err
		}
		return p.Address(), nil
	})
}

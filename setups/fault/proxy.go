package fault

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/setups"
)

// Bounds of a proxy and of its network. Brokers dial again and again while they cannot
// reach each other, so that without them a cut on a busy machine takes all of its memory.
const (
	dialTimeout = 3 * time.Second
	// queueBytes bounds what one direction of a connection holds back. With
	// chunkBytes it also bounds the bandwidth of a delayed link.
	queueBytes = 4 << 20
	chunkBytes = 32 << 10
	// heldBytesMax bounds what all connections of a network hold back together. Beyond
	// it each direction holds one chunk.
	heldBytesMax = 256 << 20
	// connectionsMax bounds the connections of a network. One more takes the place of an abandoned one, or is closed
	// at once.
	connectionsMax = 1024
	// earlyBytes bounds what is read from a caller whose link is still cut.
	earlyBytes = 64 << 10
	// originAfter is the age at which the origin of a connection is looked up although nothing is hindered yet, so that
	// a later cut does not wait for it. Dials that brokers give up are gone before, and cost no lookup.
	originAfter = 3 * time.Second
	// acceptPause is how long a proxy that got no connection waits, since the usual
	// reason is that this process has no file descriptor left.
	acceptPause = 50 * time.Millisecond
)

// Proxy stands in front of one address. Every connection through it belongs to a
// link between the end that dialled and the end behind the address.
type Proxy struct {
	network  *Network
	to       string // the end behind it
	listener net.Listener
	target   func(context.Context) (string, error)
	from     Origin

	ctx    context.Context
	cancel context.CancelFunc
	wait   sync.WaitGroup
}

// Origin names the end that dialled a connection; "" when it cannot be told. False: the
// caller has gone already, and nothing of the connection is carried.
type Origin func(net.Conn) (name string, there bool)

// Network holds the state of the links between named ends, for any number of
// proxies. Its methods may be called from any goroutine. The zero value is ready.
type Network struct {
	mu    sync.Mutex
	cuts  map[way]bool           // guarded by mu
	links map[string]setups.Link // guarded by mu, by end
	turns chan struct{}          // guarded by mu; closed and replaced at every change

	proxies   []*Proxy // guarded by mu
	abandoned abandoned
	bandwidth *bandwidth // set before the first Listen; nil: no bound
	duplex    *duplex    // the same

	carried atomic.Int64 // connections now
	refused atomic.Int64 // connections beyond connectionsMax, ever
	held    atomic.Int64 // bytes that all queues hold

	// Dial connects to the end behind a proxy; nil dials from here. It is set
	// before the first Listen.
	Dial func(ctx context.Context, address string) (net.Conn, error)
}

// way is one direction of the links between two ends; anyEnd stands for all.
type way struct {
	from, to string
	dialled  bool // only of connections that from opened
}

const anyEnd = "*"

// Strain says why the network may have hindered more than it was told to; "" when it
// has not.
func (n *Network) Strain() string {
	if refused := n.refused.Load(); refused > 0 {
		return fmt.Sprintf("the proxy between the brokers closed %d connections, since it carries at most %d at once", refused, connectionsMax)
	}
	return ""
}

// CutOff stalls every link of an end.
func (n *Network) CutOff(name string) { n.Cut(setups.Cut{Broker: name}) }

// Cut stalls a part of an end's links.
func (n *Network) Cut(c setups.Cut) { n.change(func() { n.addCut(c) }) }

// addCut notes the ways of a cut; n.mu is held.
func (n *Network) addCut(c setups.Cut) {
	peer := cmp.Or(c.Peer, anyEnd)
	if c.Direction == setups.Port {
		n.cuts[way{peer, c.Broker, true}] = true
		return
	}
	if c.Direction != setups.In {
		n.cuts[way{c.Broker, peer, false}] = true
	}
	if c.Direction != setups.Out {
		n.cuts[way{peer, c.Broker, false}] = true
	}
}

// Set replaces all cuts and slow links in one step.
func (n *Network) Set(cuts []setups.Cut, links map[string]setups.Link) {
	n.change(func() {
		clear(n.cuts)
		clear(n.links)
		maps.Copy(n.links, links)
		for _, c := range cuts {
			n.addCut(c)
		}
	})
}

// Slow hinders every link of an end.
func (n *Network) Slow(name string, link setups.Link) {
	n.change(func() { n.links[name] = link })
}

// Heal ends what hinders an end.
func (n *Network) Heal(name string) {
	n.change(func() {
		delete(n.links, name)
		for w := range n.cuts {
			if w.from == name || w.to == name {
				delete(n.cuts, w)
			}
		}
	})
}

// change lets f alter the state, and tells those who wait for a change.
func (n *Network) change(f func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.cuts == nil {
		n.cuts, n.links = make(map[way]bool), make(map[string]setups.Link)
	}
	f()
	if n.turns != nil {
		close(n.turns)
		n.turns = nil
	}
}

// state is how traffic on a way is hindered now, and a channel that is closed when
// that may have changed. A connection whose origin is not known ("") is hindered as
// its other end is.
func (n *Network) state(w way) (cut bool, link setups.Link, changed <-chan struct{}) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.turns == nil {
		n.turns = make(chan struct{})
	}
	lost := func(dialled bool) bool {
		return n.cuts[way{w.from, w.to, dialled}] || n.cuts[way{w.from, anyEnd, dialled}] || n.cuts[way{anyEnd, w.to, dialled}]
	}
	cut = lost(false) || w.dialled && lost(true)
	for _, name := range []string{w.from, w.to} {
		l := n.links[name]
		link.Delay += l.Delay
		link.Jitter += l.Jitter
		link.LossPercent = max(link.LossPercent, l.LossPercent)
		if l.BytesPerSecond > 0 && (link.BytesPerSecond == 0 || l.BytesPerSecond < link.BytesPerSecond) {
			link.BytesPerSecond = l.BytesPerSecond
		}
	}
	return cut, link, n.turns
}

// Listen starts a proxy on an address. target says where the end behind it
// listens, asked for every connection.
func (n *Network) Listen(listen, to string, target func(context.Context) (string, error), from Origin) (*Proxy, error) {
	l, err := net.Listen("tcp", listen)
	if err != nil {
		return nil, fmt.Errorf("stand in front of %s: %w", to, err)
	}
	p := &Proxy{network: n, to: to, listener: l, target: target, from: from}
	p.ctx, p.cancel = context.WithCancel(context.Background())
	p.wait.Go(p.accept)
	n.mu.Lock()
	defer n.mu.Unlock()
	n.proxies = append(n.proxies, p)
	return p, nil
}

// Close ends every proxy of the network, and says what was left behind.
func (n *Network) Close() (left []string) {
	n.mu.Lock()
	proxies := n.proxies
	n.proxies = nil
	n.mu.Unlock()
	for _, p := range proxies {
		if err := p.Close(); err != nil && !errors.Is(err, net.ErrClosed) {
			left = append(left, err.Error())
		}
	}
	return left
}

// Address is where the proxy listens.
func (p *Proxy) Address() string { return p.listener.Addr().String() }

// Close ends the proxy and every connection through it.
func (p *Proxy) Close() error {
	p.cancel()
	err := p.listener.Close()
	p.wait.Wait()
	return err
}

func (p *Proxy) accept() {
	for {
		conn, err := p.listener.Accept()
		if err != nil {
			if errors.Is(err, net.ErrClosed) || sleepUntil(p.ctx, time.Now().Add(acceptPause)) != nil {
				return
			}
			continue
		}
		isFull := p.network.carried.Add(1) > connectionsMax
		if isFull && !p.network.abandoned.endOldest() {
			p.network.carried.Add(-1)
			p.network.refused.Add(1)
			conn.Close()
			continue
		}
		p.wait.Go(func() {
			defer p.network.carried.Add(-1)
			p.carry(conn)
		})
	}
}

// carry connects a caller to the end behind the proxy until one of them is done.
// While the link is cut the far end is not even dialled: it must not learn of
// the caller.
func (p *Proxy) carry(near net.Conn) {
	ctx, cancel := context.WithCancel(p.ctx)
	defer cancel()
	defer near.Close()
	// Finding the origin can take longer than brokers wait for a handshake, so only a hindered network waits for it.
	caller := near
	var isKnown atomic.Bool
	origin := sync.OnceValue(func() string {
		from, there := p.from(caller)
		if !there {
			cancel()
		}
		isKnown.Store(true)
		return from
	})
	p.wait.Go(func() {
		if p.network.duplex.isBound() || sleep.For(ctx, originAfter) == nil {
			origin()
		}
	})
	if p.network.isHindered() {
		var there bool
		if near, there = p.network.open(ctx, near, origin(), p.to); !there {
			return
		}
	}
	address, err := p.target(ctx)
	if err != nil {
		return
	}
	far, err := p.network.dial(ctx, address)
	if err != nil {
		return
	}
	defer far.Close()
	// Closing the connections is what ends a pump that reads or writes.
	stop := context.AfterFunc(ctx, func() { near.Close(); far.Close() })
	defer stop()
	var pumps sync.WaitGroup
	carry := func(w func() way, source, sink net.Conn) {
		pumps.Go(func() {
			link := func() (bool, setups.Link, <-chan struct{}) {
				if !p.network.isHindered() {
					return false, setups.Link{}, nil // Only the pump of a cut link waits for a change.
				}
				return p.network.state(w())
			}
			pass := p.network.duplex.passage(w, isKnown.Load)
			if err := pump(ctx, sink, source, link, pass, &p.network.held); err != nil {
				cancel() // a broken direction ends both
			}
		})
	}
	watched := watchedCaller{near, func() { p.network.abandoned.add(ctx, cancel) }}
	toFar := p.network.bandwidth.narrow(ctx, far, func() string { return p.to }, 0)
	toNear := p.network.bandwidth.narrow(ctx, near, origin, handshakeBytes)
	carry(func() way { return way{origin(), p.to, true} }, watched, toFar)
	carry(func() way { return way{p.to, origin(), false} }, far, toNear)
	pumps.Wait()
}

// isHindered reports whether any link is cut or slow.
func (n *Network) isHindered() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return len(n.cuts) > 0 || len(n.links) > 0
}

func (n *Network) dial(ctx context.Context, address string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	if n.Dial != nil {
		return n.Dial(ctx, address)
	}
	return new(net.Dialer).DialContext(ctx, "tcp", address)
}

// open waits until a link is cut in neither direction, since a connection needs both to
// come about. It returns the caller's connection with what it has sent meanwhile; false
// when the caller has given up, as brokers do after a while, or ctx ended.
func (n *Network) open(ctx context.Context, near net.Conn, a, b string) (net.Conn, bool) {
	if whole, _ := n.whole(a, b); whole {
		return near, ctx.Err() == nil
	}
	var early []byte
	read := make(chan error, 1)
	go func() {
		var err error
		early, err = io.ReadAll(io.LimitReader(near, earlyBytes))
		if err == nil && len(early) < earlyBytes {
			err = io.EOF
		}
		read <- err // nil: the bound was reached, and the caller may be there or not
	}()
	gone := (<-chan error)(read)
	for {
		whole, changed := n.whole(a, b)
		if whole {
			break
		}
		select {
		case <-changed:
		case err := <-gone:
			if err != nil {
				return nil, false
			}
			read <- nil
			gone = nil
		case <-ctx.Done():
			near.Close()
			<-read
			return nil, false
		}
	}
	// A deadline that has passed ends the read without touching the connection.
	if err := near.SetReadDeadline(time.Unix(1, 0)); err != nil {
		near.Close()
	}
	if err := <-read; err != nil && !errors.Is(err, os.ErrDeadlineExceeded) {
		return nil, false
	}
	return &resumed{Conn: near, early: early}, near.SetReadDeadline(time.Time{}) == nil
}

// whole reports that a connection from a to b can come about, and gives a channel that is
// closed when that may have changed.
func (n *Network) whole(a, b string) (bool, <-chan struct{}) {
	there, _, changed := n.state(way{a, b, true})
	back, _, _ := n.state(way{b, a, false})
	return !there && !back, changed
}

// resumed is a connection of which something has been read already.
type resumed struct {
	net.Conn
	early []byte
}

// Read gives what has been read first.
func (r *resumed) Read(into []byte) (int, error) {
	if len(r.early) == 0 {
		return r.Conn.Read(into)
	}
	n := copy(into, r.early)
	r.early = r.early[n:]
	return n, nil
}

// CloseWrite passes the end of the stream on.
func (r *resumed) CloseWrite() error { return closeWrite(r.Conn) }

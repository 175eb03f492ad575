package intercept

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/ister-mq/ister/internal/clientauth"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

const (
	loopback = "127.0.0.1"
	// bootstrapNode stands for whichever broker answers.
	bootstrapNode = -1
	// acceptPause follows a failed accept, as when file descriptors have run out.
	acceptPause = 50 * time.Millisecond
)

// Process is how faults reach a copy of the program.
type Process interface {
	// Kill returns when the process is dead. It does not wait for a restart.
	Kill() error
	// Freeze returns when the process is stopped.
	Freeze() error
	// Thaw continues a frozen process.
	Thaw() error
}

// Endpoint is the cluster as one process sees it. A restarted copy gets a new one.
type Endpoint struct {
	proxy   *Proxy
	name    string
	process Process
	guard   *clientauth.Guard // may be nil
	bind    net.IP
	host    string // that brokers have in responses
	addr    string
	alive   context.Context // ends when the process has, or the proxy
	end     context.CancelFunc

	expiring sync.Mutex // serializes Expire; taken before proxy.mu

	// Guarded by proxy.mu.
	connections  map[*connection]bool
	ports        map[int32]int32 // by node id
	reached      bool            // by a connection, admitted or not
	refusal      clientauth.Refusal
	status       Status // without what describe derives
	reading      int    // connections from which requests may still come
	inFlight     int    // requests that change the cluster's state and have no outcome yet
	members      []*member
	transactions map[string]*transaction
	recent       recentRequests
	positions    map[Partition]int64 // the latest fetch offsets, which a fetch session does not repeat
	delivered    map[Partition]int64 // the end of the latest delivery
	commits      []time.Time         // of the latest offset commit requests
	assignedAt   time.Time           // of the latest assignment
}

// Open starts to listen for one process. Without a process, faults that kill or freeze fail on this endpoint.
func (p *Proxy) Open(name string, process Process) (*Endpoint, error) {
	return p.OpenWith(name, process, Access{})
}

// OpenWith is Open for a process that logs in, or that is not on the loopback interface.
func (p *Proxy) OpenWith(name string, process Process, access Access) (*Endpoint, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.anyCopy(func(e *Endpoint) bool { return e.name == name && !e.ended() }) {
		return nil, fmt.Errorf("the endpoint %s is open already", name)
	}
	e := &Endpoint{
		proxy: p, name: name, process: process, ports: map[int32]int32{}, transactions: map[string]*transaction{},
		positions: map[Partition]int64{}, delivered: map[Partition]int64{}, connections: map[*connection]bool{},
		recent: recentRequests{},
	}
	e.guard, e.bind, e.host = access.Guard, net.ParseIP(cmp.Or(access.Bind, loopback)), cmp.Or(access.Host, loopback)
	e.alive, e.end = context.WithCancel(p.ctx)
	port, err := e.port(bootstrapNode)
	if err != nil {
		e.end()
		return nil, err
	}
	e.addr = hostPort(e.host, port)
	p.endpoints = append(p.endpoints, e)
	return e, nil
}

// Addr is the bootstrap address.
func (e *Endpoint) Addr() string { return e.addr }

// Status says what the process has done so far.
func (e *Endpoint) Status() Status { return read(e.proxy, e.describe) }

// OutsideGroups reports a process that has had an assignment, and now neither is a member of a group nor asks to be.
func (e *Endpoint) OutsideGroups() (lastAssigned time.Time, isOutside bool) {
	e.proxy.mu.Lock()
	defer e.proxy.mu.Unlock()
	isIn := slices.ContainsFunc(e.members, func(m *member) bool { return m.state != expelled })
	return e.assignedAt, !e.assignedAt.IsZero() && !isIn
}

// Expire is for a process that has ended. It closes the endpoint, waits for the outcome of the requests in flight, and
// then has the process's group sessions and open transactions time out at once. Call it before the copy is restarted,
// whose producer it would otherwise fence. It may be called repeatedly and concurrently.
func (e *Endpoint) Expire(ctx context.Context) error {
	e.expiring.Lock()
	defer e.expiring.Unlock()
	e.proxy.update(e.end)
	if err := e.proxy.await(ctx, func() bool { return e.reading == 0 && e.inFlight == 0 }); err != nil {
		return fmt.Errorf("wait for the last requests of %s: %w", e.name, err)
	}
	// Transactions go first: offsets that are pending in one would block the next owner's OffsetFetch.
	return errors.Join(e.abortTransactions(ctx), e.expel(ctx))
}

func (e *Endpoint) ended() bool { return e.alive.Err() != nil }

// port returns the port that leads to a node, and opens it at first use. The caller holds proxy.mu, which makes a
// port known before anybody can be told of it; listening does not block.
func (e *Endpoint) port(node int32) (int32, error) {
	if port, ok := e.ports[node]; ok {
		return port, nil
	}
	if e.proxy.closed {
		return 0, errClosed
	}
	listener, err := net.ListenTCP("tcp4", &net.TCPAddr{IP: e.bind})
	if err != nil {
		return 0, fmt.Errorf("open a port for %s: %w", e.name, err)
	}
	e.ports[node] = int32(listener.Addr().(*net.TCPAddr).Port)
	e.proxy.tasks.Go(func() {
		<-e.alive.Done()
		_ = listener.Close()
	})
	e.proxy.tasks.Go(func() { e.accept(listener, node) })
	return e.ports[node], nil
}

func (e *Endpoint) accept(listener *net.TCPListener, node int32) {
	for {
		client, err := listener.AcceptTCP()
		if err != nil {
			if sleep.For(e.alive, acceptPause) != nil {
				return
			}
			e.complain("the proxy cannot accept its connection: %v", err)
			continue
		}
		e.proxy.tasks.Go(func() { e.admit(client, node) })
	}
}

// complain notes why a connection could not be served.
func (e *Endpoint) complain(format string, args ...any) {
	e.proxy.update(func() { e.status.Problem = fmt.Sprintf(format, args...) })
}

// emit reports an event. The caller holds proxy.mu.
func (e *Endpoint) emit(event Event) {
	if event.Err != "" && event.Err != NoResponse && !event.Injected {
		e.status.LastError = event.Err
	}
	if e.proxy.config.Observe == nil || e.proxy.closed {
		return
	}
	event.At, event.Copy = time.Now(), e.name
	if event.Sent.IsZero() {
		event.Sent = event.At
	}
	e.proxy.config.Observe(event)
}

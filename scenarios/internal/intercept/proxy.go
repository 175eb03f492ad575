package intercept

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ister-mq/ister/internal/kafkalogin"
)

// Config says which cluster a proxy stands in front of.
type Config struct {
	// Bootstrap returns the cluster's addresses as they are now. Required.
	Bootstrap func() []string
	// Login has the TLS and SASL that are used towards the brokers, whatever the program's side has.
	Login kafkalogin.Login
	// Observe gets every event, one at a time and in order. It must be quick and must not call the proxy. May be nil.
	Observe func(Event)
}

// Proxy has the endpoints of one program. Its methods may be called concurrently.
type Proxy struct {
	config Config
	ctx    context.Context // the lifetime of the connections, which no caller's context covers
	cancel context.CancelFunc
	tasks  sync.WaitGroup
	// timerInterval is that of the automatic commits which a program may have left on.
	timerInterval time.Duration
	slowUntil     atomic.Pointer[time.Time] // nil: never

	// mu guards the fields below, and the observed state of every endpoint.
	mu         sync.Mutex
	closed     bool
	changed    chan struct{} // closed at the next change; nil while nobody waits
	endpoints  []*Endpoint
	traps      []*trap
	brokers    map[int32]string     // the latest address of each node id
	topics     map[[16]byte]string  // names by topic id
	partitions map[string]int       // counts by topic
	delivered  map[Partition]int64  // one past the highest offset that any copy got
	committed  map[Partition]int64  // the latest commit; before one, the first offset that was delivered
	producers  map[string]*Endpoint // who initialized each transactional id last

	compactions                  map[Partition][]compaction
	fetching, producing          libraries
	crossed                      map[*boundary]bool
	epochs                       epochs
	coordinators                 coordinators
	outages                      map[string]*atomic.Int64 // connections turned away, by copy; "" is all
	software                     map[string]bool          // what the clients call themselves
	shareSessions                map[*connection]string   // the member id on each connection that has had one
	traits                       Traits                   // without what describeTraits derives
	commitIntervals              []time.Duration          // the latest, each between two commits of one copy
	firstDelivery                time.Time
	acknowledged, unacknowledged bool // produce requests have been seen with acks, and with acks=0
}

// New returns a proxy without endpoints.
func New(config Config) (*Proxy, error) {
	if config.Bootstrap == nil {
		return nil, errors.New("intercept: Config.Bootstrap is required")
	}
	ctx, cancel := context.WithCancel(context.Background())
	return &Proxy{
		config: config, ctx: ctx, cancel: cancel, timerInterval: autoCommitInterval,
		brokers: map[int32]string{}, topics: map[[16]byte]string{}, partitions: map[string]int{},
		delivered: map[Partition]int64{}, committed: map[Partition]int64{}, producers: map[string]*Endpoint{},
		crossed: map[*boundary]bool{}, shareSessions: map[*connection]string{},
		fetching: libraries{}, producing: libraries{},
		compactions: map[Partition][]compaction{}, coordinators: coordinators{aliased: map[int32]bool{}},
		outages: map[string]*atomic.Int64{}, software: map[string]bool{},
	}, nil
}

// Close closes all ports and connections. No event follows it.
func (p *Proxy) Close() {
	p.mu.Lock()
	p.closed = true
	p.mu.Unlock()
	p.cancel()
	p.tasks.Wait()
}

// Statuses describes all endpoints, expired ones too, in the order in which they were opened.
func (p *Proxy) Statuses() []Status {
	p.mu.Lock()
	defer p.mu.Unlock()
	statuses := make([]Status, len(p.endpoints))
	for i, e := range p.endpoints {
		statuses[i] = e.describe()
	}
	return statuses
}

// AwaitStable returns when no group of a live copy is rebalancing.
func (p *Proxy) AwaitStable(ctx context.Context) error {
	var missing string
	if err := p.await(ctx, func() bool { missing = p.rebalancing(); return missing == "" }); err != nil {
		return fmt.Errorf("%s: %w", missing, err)
	}
	return nil
}

// AwaitCommitted returns when all that has been delivered by now is committed. Where the program has a group, only
// the group's partitions count: what it reads besides, such as a changelog, is never committed.
func (p *Proxy) AwaitCommitted(ctx context.Context) error {
	p.mu.Lock()
	targets := maps.Clone(p.delivered)
	if assigned := p.assigned(""); len(assigned) > 0 {
		maps.DeleteFunc(targets, func(at Partition, _ int64) bool { return !assigned[at] })
	}
	p.mu.Unlock()
	var missing []Span
	err := p.await(ctx, func() bool {
		missing = missing[:0]
		for at, target := range targets {
			if p.committed[at] < target {
				missing = append(missing, Span{at, p.committed[at], target})
			}
		}
		return len(missing) == 0
	})
	if err != nil {
		return fmt.Errorf("not committed: %s: %w", describeSpans(missing), err)
	}
	return nil
}

// await returns when done, which runs under mu, is true.
func (p *Proxy) await(ctx context.Context, done func() bool) error {
	for {
		p.mu.Lock()
		if done() {
			p.mu.Unlock()
			return nil
		}
		if p.changed == nil {
			p.changed = make(chan struct{})
		}
		changed := p.changed
		p.mu.Unlock()
		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		case <-p.ctx.Done():
			return errClosed
		}
	}
}

// awaitFor is await with a bound, and says whether done came true.
func (p *Proxy) awaitFor(ctx context.Context, bound time.Duration, done func() bool) bool {
	ctx, cancel := context.WithTimeout(ctx, bound)
	defer cancel()
	return p.await(ctx, done) == nil
}

var errClosed = errors.New("the proxy is closed")

// update runs change under mu, and wakes those who await.
func (p *Proxy) update(change func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	change()
	if p.changed != nil {
		close(p.changed)
		p.changed = nil
	}
}

// read returns what get computes under mu.
func read[T any](p *Proxy, get func() T) T {
	p.mu.Lock()
	defer p.mu.Unlock()
	return get()
}

// anyCopy says whether is holds for a copy, live or not. The caller holds mu.
func (p *Proxy) anyCopy(is func(*Endpoint) bool) bool { return slices.ContainsFunc(p.endpoints, is) }

// topic resolves how a request names a topic. Clients learn ids from Metadata responses, which pass here first.
// The caller holds mu.
func (p *Proxy) topic(name string, id [16]byte) string {
	if name != "" {
		return name
	}
	if name, ok := p.topics[id]; ok {
		return name
	}
	return fmt.Sprintf("%x", id)
}

package coordinator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"sync"
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/peer"
	"github.com/ister-mq/ister/broker/internal/record"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/broker/internal/registry"
	"github.com/ister-mq/ister/broker/internal/statemachine"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

const (
	// patience is how long a request waits for a leader, which covers a failover. Admin clients wait a little longer.
	patience = 4 * time.Second
	// changeTimeout bounds one command at the leader, where it may wait behind others.
	changeTimeout = 10 * time.Second
	// The pauses between attempts: the first, doubled each time up to the last.
	pauseFirst = 2 * time.Millisecond
	pauseLast  = 100 * time.Millisecond
)

// Control is the control plane as the coordinator uses it.
type Control interface {
	statemachine.Control
	// LeaseValid reports whether the controller has lately confirmed that this node is not fenced.
	LeaseValid() bool
}

// Config of a Coordinator.
type Config struct {
	Control Control
	Log     statemachine.Log
	Peers   statemachine.Peers
	Logger  *slog.Logger // nil: silent
	// SnapshotBytes is by how much the log grows, at least, before it is written again. Default 8 MiB.
	SnapshotBytes int
}

// Coordinator is the schema registry on one node. Life: Start, Close.
type Coordinator struct {
	cfg    Config
	ctx    context.Context
	cancel context.CancelFunc
	cache  cache
	mirror mirror
	// slots bounds how many requests unpack batches or parse schemas at a time, which takes memory and processors.
	slots chan struct{}

	mu   sync.Mutex                   // guards host, and orders work.Go before Close
	host *statemachine.Host[*machine] // nil until it is needed
	work sync.WaitGroup
}

// Start registers the handlers for calls from other nodes. It starts no goroutine yet.
func Start(cfg Config) *Coordinator {
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	c := &Coordinator{cfg: cfg, slots: make(chan struct{}, max(2, runtime.GOMAXPROCS(0)/2))}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	c.mirror.published.Store(&synced{state: registry.New(&c.cache)})
	handle(c, methodChange, c.changeHere)
	handle(c, methodRead, c.readHere)
	return c
}

// Close answers every open request and ends. The data plane must still run.
func (c *Coordinator) Close() {
	c.mu.Lock()
	c.cancel()
	host := c.host
	c.mu.Unlock()
	if host != nil {
		host.Close()
	}
	c.work.Wait()
}

// Change carries a command out. An error is a *registry.Error, or else a refusal after which nothing has changed.
func (c *Coordinator) Change(ctx context.Context, command registry.Command) (registry.Result, error) {
	// Nothing but a change creates the topic.
	if state, err := c.stateWithoutTopic(ctx); err == nil && state != nil {
		var records []record.Rec
		var result registry.Result
		if ended := c.RunLimited(ctx, func() { records, result, err = state.Decide(command) }); len(records) == 0 {
			return result, cmp.Or(ended, err)
		}
	}
	var answer changed
	isInDoubt := false
	err := c.retry(ctx, func() error {
		ctx, cancel := context.WithTimeout(ctx, changeTimeout)
		defer cancel()
		if c.topic() == nil {
			if err := c.createTopic(ctx); err != nil {
				return err
			}
		}
		var err error
		answer, err = askLeader(ctx, c, methodChange, c.changeHere, command)
		if answer.IsInDoubt || err != nil && refusal.As(err) == nil && !peer.Unsent(err) {
			if isInDoubt = true; command.IsRepeatable() {
				return statemachine.ErrUnavailable
			}
			answer.IsInDoubt = true
			return nil
		}
		return err
	})
	switch {
	case answer.IsInDoubt || err != nil && isInDoubt:
		return registry.Result{}, registry.Errorf(registry.OutcomeUnknown,
			"The change may or may not have been made: the leader of the registry did not confirm it; look, and repeat it")
	case err == nil && answer.Refusal != nil:
		return registry.Result{}, answer.Refusal
	}
	return answer.Result, err
}

func (c *Coordinator) createTopic(ctx context.Context) error {
	host, err := c.startedHost()
	if err == nil {
		_, err = host.Leader(ctx, "")
	}
	return err
}

func (c *Coordinator) topic() *metadata.Topic { return c.cfg.Control.Image().Topic(model.SchemasTopic) }

// stateWithoutTopic returns the empty state if the cluster has no topic for the registry, and otherwise nil. It asks
// the controller, since another node may have created the topic a moment ago.
func (c *Coordinator) stateWithoutTopic(ctx context.Context) (*registry.State, error) {
	if c.topic() != nil {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	_, err := c.cfg.Control.Propose(ctx, &metadata.CreateTopic{Name: model.SchemasTopic, ValidateOnly: true})
	if r := refusal.As(err); err != nil && (r == nil || r.Kind != refusal.Precondition && r.Kind != refusal.Invalid) {
		return nil, err // TOPIC_EXISTS too: the image has it in a moment.
	}
	return registry.New(&c.cache), nil
}

// retry calls attempt until it succeeds, or patience has elapsed. Its error is a retriable refusal.
func (c *Coordinator) retry(ctx context.Context, attempt func() error) error {
	until := time.Now().Add(patience)
	for retry := 0; ; retry++ {
		err := attempt()
		if err == nil {
			return nil
		}
		pause := sleep.Backoff(retry, pauseFirst, pauseLast)
		if time.Now().After(until) || c.ctx.Err() != nil || sleep.For(ctx, pause) != nil {
			return errUnavailable(err)
		}
	}
}

func errUnavailable(cause error) error {
	why := cause.Error()
	if r := refusal.As(cause); r != nil {
		why = r.Message
	} else if errors.Is(cause, context.DeadlineExceeded) {
		why = "its leader did not answer in time"
	}
	return refusal.New(refusal.CoordinatorUnavailable, model.SchemasTopic,
		fmt.Sprintf("the schema registry is not available now: %s", why),
		"try again; `ister admin cluster health` shows what is missing")
}

// The methods that the leader answers. Their strings are UTF-8, which Check and the JSON encoding ensure.
const (
	methodChange = "registry.change"
	methodRead   = "registry.read"
)

func handle[Request, Response any](c *Coordinator, method string,
	here func(context.Context, Request) (Response, error)) {
	c.cfg.Peers.Handle(method, peer.MembersOnly,
		peer.Decoded(func(ctx context.Context, _ peer.Identity, r Request) (any, error) { return here(ctx, r) }))
}

// askLeader calls the leader of the registry's partition, which may be this node.
func askLeader[Request, Response any](ctx context.Context, c *Coordinator, method string,
	here func(context.Context, Request) (Response, error), r Request) (out Response, _ error) {
	im := c.cfg.Control.Image()
	var leader *metadata.Node
	if t := im.Topic(model.SchemasTopic); t != nil {
		leader = im.Nodes[t.Partitions[0].Leader]
	}
	if leader == nil {
		return out, errNoLeader
	}
	if self, _ := c.cfg.Control.Self(); leader.ID == self {
		return here(ctx, r)
	}
	to := peer.Target{Address: leader.Endpoints.Raft, Node: leader.ID, Incarnation: leader.Incarnation}
	err := c.cfg.Peers.Call(ctx, to, method, r, &out)
	return out, err
}

var errNoLeader = refusal.New(refusal.CoordinatorUnavailable, model.SchemasTopic,
	"the topic "+model.SchemasTopic.Topic+" has no leader", "try again")

// RunLimited runs work that takes much time or memory, once a slot is free. work must not block.
func (c *Coordinator) RunLimited(ctx context.Context, work func()) error {
	select {
	case c.slots <- struct{}{}:
		defer func() { <-c.slots }()
		work()
		return nil
	case <-ctx.Done():
		return errUnavailable(ctx.Err())
	}
}

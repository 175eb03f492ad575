package queue

import (
	"context"
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/ister-mq/ister/broker/internal/group"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/peer"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/broker/internal/share/leader"
	"github.com/ister-mq/ister/internal/leaf/text"
)

// Config of Queues.
type Config struct {
	Control leader.Control
	Peers   leader.Peers
	Leader  *leader.Sharing // of this node
	// EnsureGroup creates a share group that does not exist.
	EnsureGroup func(context.Context, group.ID) error
	// AwaitTopic makes a share group begin at the first record of a topic that does not exist yet.
	AwaitTopic func(ctx context.Context, id group.ID, topic string) error
}

const (
	// callsMax bounds the calls to one node that do not wait for records. Each has a connection of its own.
	callsMax = 32
	// callTimeout is longer than a leader waits for the group's coordinator.
	callTimeout = 7 * time.Second
	// patience is how long a request is retried while a leader or a coordinator is unavailable. retryPause is the time
	// between attempts.
	patience   = 5 * time.Second
	retryPause = 50 * time.Millisecond
)

// Queues serves receivers, and answers the calls of other nodes for their receivers. It has no goroutine while unused.
// Life: New, Close.
type Queues struct {
	cfg Config
	// lifetime ends at Close. Calls do not end with their receiver's context, since their outcome has to be known.
	lifetime context.Context
	end      context.CancelFunc
	work     sync.WaitGroup

	mu    sync.Mutex // guards what follows, and the lines
	nodes map[model.NodeID]*nodeCalls
	lines map[lineKey]*line
}

// nodeCalls tracks the calls in flight to one node.
type nodeCalls struct {
	slots   chan struct{} // a semaphore of callsMax
	watches int
}

// New makes Queues.
func New(cfg Config) *Queues {
	q := &Queues{cfg: cfg, nodes: map[model.NodeID]*nodeCalls{}, lines: map[lineKey]*line{}}
	q.lifetime, q.end = context.WithCancel(context.Background())
	takeCall.serve(q)
	awaitCall.serve(q)
	giveBackCall.serve(q)
	settleCall.serve(q)
	return q
}

// Close ends the calls that are under way.
func (q *Queues) Close() {
	q.mu.Lock()
	q.end()
	q.mu.Unlock()
	q.work.Wait()
}

// spawnLocked starts work that Close waits for; false after Close.
func (q *Queues) spawnLocked(work func()) bool {
	if q.lifetime.Err() != nil {
		return false
	}
	q.work.Go(work)
	return true
}

func (q *Queues) callsLocked(node model.NodeID) *nodeCalls {
	if q.nodes[node] == nil {
		// Removed nodes go as new ones come. A watch that is under way still has to count itself out.
		removed := q.cfg.Control.Image().Tombstones
		maps.DeleteFunc(q.nodes, func(id model.NodeID, c *nodeCalls) bool { return removed[id] != nil && c.watches == 0 })
		q.nodes[node] = &nodeCalls{slots: make(chan struct{}, callsMax)}
	}
	return q.nodes[node]
}

// call is a request to the leader of partitions, for one group.
type call[Request, Response any] struct {
	name   string
	waits  bool // for records; the lines bound those
	answer func(context.Context, *leader.Sharing, group.ID, Request) Response
}

type envelope[Request any] struct {
	Group   string  `json:"group"` // by text.Encode, since it may be any bytes
	Request Request `json:"request"`
}

var (
	takeCall = call[leader.TakeRequest, leader.Taken]{
		name: "shares.take",
		answer: func(ctx context.Context, s *leader.Sharing, id group.ID, r leader.TakeRequest) leader.Taken {
			return s.Take(ctx, id, r)
		},
	}
	awaitCall = call[leader.Source, *refusal.Refusal]{
		name: "shares.await", waits: true,
		answer: func(ctx context.Context, s *leader.Sharing, id group.ID, from leader.Source) *refusal.Refusal {
			return s.Await(ctx, id, from, watchTime)
		},
	}
	giveBackCall = call[leader.TakeRequest, struct{}]{
		name: "shares.give-back",
		answer: func(_ context.Context, s *leader.Sharing, id group.ID, r leader.TakeRequest) struct{} {
			s.GiveBack(id, r)
			return struct{}{}
		},
	}
	settleCall = call[[]leader.Claim, []leader.Settled]{
		name: "shares.settle",
		answer: func(ctx context.Context, s *leader.Sharing, id group.ID, claims []leader.Claim) []leader.Settled {
			return s.Settle(ctx, id, claims)
		},
	}
)

func (c call[Request, Response]) serve(q *Queues) {
	answer := func(ctx context.Context, _ peer.Identity, e envelope[Request]) (any, error) {
		return c.answer(ctx, q.cfg.Leader, group.ID(text.Decode(e.Group)), e.Request), nil
	}
	q.cfg.Peers.Handle(c.name, peer.MembersOnly, peer.Decoded(answer))
}

// ask calls a node, which may be this one. peer.Unsent tells whether a call that failed was surely not carried out.
func (c call[Request, Response]) ask(
	q *Queues, node model.NodeID, id group.ID, r Request, timeout time.Duration,
) (out Response, err error) {
	ctx, cancel := context.WithTimeout(q.lifetime, timeout)
	defer cancel()
	n := q.cfg.Control.Image().Nodes[node]
	if n == nil || ctx.Err() != nil {
		return out, &peer.CallError{Err: errNoLeader}
	}
	if self, _ := q.cfg.Control.Self(); node == self {
		return c.answer(ctx, q.cfg.Leader, id, r), nil
	}
	if !c.waits {
		q.mu.Lock()
		slots := q.callsLocked(node).slots
		q.mu.Unlock()
		select {
		case slots <- struct{}{}:
			defer func() { <-slots }()
		case <-ctx.Done():
			return out, &peer.CallError{Err: ctx.Err()}
		}
	}
	to := peer.Target{Address: n.Endpoints.Raft, Node: n.ID, Incarnation: n.Incarnation}
	err = q.cfg.Peers.Call(ctx, to, c.name, envelope[Request]{text.Encode(string(id)), r}, &out)
	return out, err
}

var errNoLeader = refusal.New(refusal.NodeNotReady, "partition", "a partition has no leader",
	"try again; `ister health` says what is wrong")

// errUnreachable is the refusal for a call that failed.
func errUnreachable(node model.NodeID, err error) *refusal.Refusal {
	if node == model.NoNode {
		return errNoLeader
	}
	return unavailable(fmt.Sprintf("broker %d leads a partition and does not answer: %v", node, err))
}

func unavailable(message string) *refusal.Refusal {
	return refusal.New(refusal.NodeNotReady, "partition", message, errNoLeader.Advice)
}

package mqtt

import (
	"context"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/peer"
)

// takeoverWait bounds the wait for other nodes. After it, the client is served anyway: one silent node must not keep
// devices from connecting to the other nodes.
const takeoverWait = time.Second

// The calls between nodes.
const (
	callClaim   = "mqtt.claim"    // ends older connections
	callAbsent  = "mqtt.absent"   // names the nodes that have missed a claim
	callCatchUp = "mqtt.catch-up" // brings such a node what it has missed
)

// Peers are the other nodes.
type Peers interface {
	Handle(name string, access peer.Access, handler peer.Handler)
	Call(ctx context.Context, to peer.Target, name string, request, response any) error
}

// Control is the control plane as a Cluster uses it.
type Control interface {
	Image() *metadata.Image
	Self() (model.NodeID, model.NodeEpoch)
}

// Cluster ensures that each client id has only one connection among all nodes. Every node has a Cluster, since a node
// without the MQTT port also leads partitions. It has no goroutine while unused. Life: NewCluster, Close.
type Cluster struct {
	control  Control
	peers    Peers
	server   atomic.Pointer[Server] // nil: this node has no port
	lifetime context.Context
	end      context.CancelFunc
	work     sync.WaitGroup

	mu    sync.Mutex // guards what follows, and the backlogs
	clock int64      // the latest stamp that was given or seen
	// next collects the claims that arrive while a round is under way. It is nil if no claim waits.
	next      *round
	isCalling bool
	backlogs  map[model.NodeID]*backlog
	relays    map[net.Conn]model.NodeID
}

// round is one call to each of the other nodes. Clients that connect meanwhile share the next round.
type round struct {
	claims []claim
	done   chan struct{}
	found  claimResponse // of all nodes; set before done is closed
}

type claimRequest struct {
	Claims []claim        `json:"claims"`
	Absent []model.NodeID `json:"absent,omitempty"` // for callAbsent
}

type claimResponse struct {
	Clock int64       `json:"clock"`
	Left  handover    `json:"left,omitempty"`
	Kept  []clientKey `json:"kept,omitempty"`
}

// NewCluster begins to answer the other nodes.
func NewCluster(control Control, peers Peers) *Cluster {
	c := &Cluster{
		control: control, peers: peers, backlogs: map[model.NodeID]*backlog{}, relays: map[net.Conn]model.NodeID{},
	}
	c.lifetime, c.end = context.WithCancel(context.Background())
	for _, name := range []string{callClaim, callAbsent, callCatchUp} {
		answer := func(ctx context.Context, _ peer.Identity, r claimRequest) (any, error) {
			return c.answer(ctx, name, r), nil
		}
		peers.Handle(name, peer.MembersOnly, peer.Decoded(answer))
	}
	return c
}

// Close ends the calls that are under way.
func (c *Cluster) Close() {
	c.mu.Lock()
	c.end()
	c.mu.Unlock()
	c.work.Wait()
}

// tick is a hybrid logical clock. Each stamp is higher than every stamp that this node has heard of, however the wall
// clocks differ.
func (c *Cluster) tick() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.clock = max(c.clock+1, time.Now().UnixNano())
	return c.clock
}

func (c *Cluster) answer(ctx context.Context, call string, r claimRequest) claimResponse {
	c.mu.Lock()
	for _, one := range r.Claims {
		c.clock = max(c.clock, one.Stamp)
	}
	out := claimResponse{Clock: c.clock}
	c.mu.Unlock()
	if call == callAbsent {
		c.noteAbsent(r)
	} else if s := c.server.Load(); s != nil {
		out.Left, out.Kept = s.evictFor(ctx, r.Claims, call == callCatchUp)
	}
	return out
}

// claim returns when no older connection of the client on another node can write any more, or ctx ends. isOutdated
// reports that a node has a connection with a later stamp.
func (c *Cluster) claim(ctx context.Context, one claim) (_ digests, isOutdated bool) {
	c.mu.Lock()
	if c.lifetime.Err() != nil {
		c.mu.Unlock()
		return nil, false
	}
	if c.next == nil {
		c.next = &round{done: make(chan struct{})}
	}
	r := c.next
	if r.claims = append(r.claims, one); !c.isCalling {
		c.isCalling = true
		c.work.Go(c.callRounds)
	}
	c.mu.Unlock()
	select {
	case <-r.done:
		return r.found.Left[one.Client], slices.Contains(r.found.Kept, one.Client)
	case <-ctx.Done():
		return nil, false
	}
}

func (c *Cluster) callRounds() {
	for {
		c.mu.Lock()
		r := c.next
		c.next, c.isCalling = nil, r != nil
		c.mu.Unlock()
		if r == nil {
			return
		}
		request := claimRequest{Claims: r.claims}
		if r.found, request.Absent = c.callOthers(callClaim, request); len(request.Absent) > 0 {
			c.noteAbsent(request)
			c.callOthers(callAbsent, request)
		}
		close(r.done)
	}
}

// callOthers calls every other node that is not known to be absent, and returns all nodes that have not answered.
func (c *Cluster) callOthers(call string, r claimRequest) (found claimResponse, absent []model.NodeID) {
	self, _ := c.control.Self()
	found.Left = handover{}
	var mu sync.Mutex // guards both results
	var calls sync.WaitGroup
	for id, other := range c.control.Image().Nodes {
		if id == self || model.HasNode(r.Absent, id) {
			continue
		}
		calls.Go(func() {
			var got claimResponse
			isAnswered := false
			if !other.Fenced {
				got, isAnswered = c.call(other, call, r)
			}
			mu.Lock()
			defer mu.Unlock()
			found.Kept = append(found.Kept, got.Kept...)
			maps.Copy(found.Left, got.Left)
			if !isAnswered {
				absent = append(absent, id)
			}
		})
	}
	calls.Wait()
	return found, absent
}

// call calls one node.
func (c *Cluster) call(n *metadata.Node, call string, r claimRequest) (out claimResponse, isAnswered bool) {
	ctx, cancel := context.WithTimeout(c.lifetime, takeoverWait)
	defer cancel()
	to := peer.Target{Address: n.Endpoints.Raft, Node: n.ID, Incarnation: n.Incarnation}
	err := c.peers.Call(ctx, to, call, r, &out)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.clock = max(c.clock, out.Clock)
	return out, err == nil
}

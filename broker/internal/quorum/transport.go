package quorum

import (
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hashicorp/raft"
	"github.com/ister-mq/ister/broker/internal/model"
)

// Streams is where raft's connections come from and go to. The peer package's
// endpoint implements it, with handshakes that check both ends.
type Streams interface {
	net.Listener
	// Dial opens a stream to the member, refused when another one answers.
	Dial(to Member, timeout time.Duration) (net.Conn, error)
}

// Addresses gives a node's present raft address when it is known to differ from
// the one in raft's configuration (it restarted on another one).
type Addresses func(model.NodeID) (address string, ok bool)

// serverID names a member to raft: node id and incarnation.
func serverID(m Member) raft.ServerID {
	return raft.ServerID(m.Node.String() + ":" + string(m.Incarnation))
}

func parseServerID(id raft.ServerID) (Member, error) {
	node, incarnation, ok := strings.Cut(string(id), ":")
	n, err := strconv.ParseInt(node, 10, 32)
	if !ok || err != nil || n <= 0 || incarnation == "" {
		return Member{}, fmt.Errorf("raft server id %q: expected NODE:INCARNATION", id)
	}
	return Member{Node: model.NodeID(n), Incarnation: model.Incarnation(incarnation)}, nil
}

// resolver gives raft's transport an "address" that carries the whole member,
// since Dial is told nothing else: NODE:INCARNATION@HOST:PORT.
type resolver struct {
	addresses Addresses
	// configured is the address in raft's configuration.
	configured func(raft.ServerID) (raft.ServerAddress, bool)
}

// ServerAddr implements raft.ServerAddressProvider.
func (r resolver) ServerAddr(id raft.ServerID) (raft.ServerAddress, error) {
	m, err := parseServerID(id)
	if err != nil {
		return "", err
	}
	address, ok := "", false
	if r.addresses != nil {
		address, ok = r.addresses(m.Node)
	}
	if !ok {
		a, known := r.configured(id)
		if !known {
			return "", fmt.Errorf("address of member %s is unknown", id)
		}
		address = string(a)
	}
	return raft.ServerAddress(string(id) + "@" + address), nil
}

// layer is raft's StreamLayer over Streams.
type layer struct {
	Streams
	turns    chan struct{} // see guarded
	pauseMax func() time.Duration
}

// Accept implements net.Listener.
func (l layer) Accept() (net.Conn, error) {
	c, err := l.Streams.Accept()
	if err != nil {
		return nil, err
	}
	return &guarded{Conn: c, turns: l.turns, pauseMax: l.pauseMax}, nil
}

// Dial implements raft.StreamLayer.
func (l layer) Dial(address raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	id, host, ok := strings.Cut(string(address), "@")
	if !ok {
		return nil, fmt.Errorf("dial %s: the address names no member", address)
	}
	m, err := parseServerID(raft.ServerID(id))
	if err != nil {
		return nil, err
	}
	m.Address = host
	c, err := l.Streams.Dial(m, timeout)
	if err != nil {
		return nil, dialError{err}
	}
	return c, nil
}

// dialError says that a member took no connection, which no slow disk explains.
type dialError struct{ error }

func (e dialError) Unwrap() error { return e.error }

// transport is raft's network transport, whose pipelines also tell of commits.
type transport struct {
	*raft.NetworkTransport
	pool    connectionPool
	notices *notifier
	hangs   func() bool // the disk does not finish a write
	leads   func(id raft.ServerID, term uint64) bool
	role    func() (state raft.RaftState, term uint64)
	pause   func(raft.ServerID) // after a heartbeat that was accepted

	isVoting      func() bool // a term or a vote is being written
	hasStaleTally func() bool
	votes         *voteRequests
	delivered     chan raft.RPC // to raft's main loop
	ownRequests   chan raft.RPC // see askSelf
	leaderNews    chan raft.RPC // has room for one heartbeat of a leader that raft does not follow yet

	// abstaining: this member asks nobody for a vote; see Quorum.Abstain.
	abstaining atomic.Bool
	// leastElectable is set by Quorum.ElectOnlyFrom; nil: it was not called.
	leastElectable atomic.Pointer[Reach]

	answered answers
	accepted acceptances
	progress progresses
	// refusing has the ids of the members whose port refused the latest AppendEntries.
	refusing sync.Map
}

// errDeposed is raft's answer when it wants to replicate in a term in which this member leads no longer.
var errDeposed = errors.New("this member no longer leads in that term")

// leadsIn reports whether this member leads in a term.
func (t *transport) leadsIn(term uint64) bool {
	state, present := t.role()
	return state == raft.Leader && present == term
}

// maySend judges a leader's request once it is built. The goroutines that replicate outlive the leadership. They keep
// their term, but read the log and the commit index that a successor has changed since. If this member still leads
// after the request was built, all that is in it belongs to its term.
func (t *transport) maySend(term uint64) error {
	if !t.leadsIn(term) {
		return errDeposed
	}
	if t.hangs() {
		return errDiskHangs
	}
	return nil
}

// AppendEntries implements raft.Transport. A leader's heartbeats go this way, ten
// in each heartbeat timeout, so that it knows who answers.
func (t *transport) AppendEntries(id raft.ServerID, target raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	if err := t.maySend(req.Term); err != nil {
		t.pauseInShutdown()
		return err
	}
	sent := time.Now()
	err := t.NetworkTransport.AppendEntries(id, target, req, resp)
	if errors.Is(err, syscall.ECONNREFUSED) {
		t.refusing.Store(id, struct{}{})
	} else {
		t.refusing.Delete(id)
	}
	switch {
	case err == nil:
		t.answered.note(id, time.Now())
		if resp.Term == req.Term {
			t.accepted.note(id, acceptance{term: req.Term, sent: sent})
			if isHeartbeat(req) {
				t.pause(id)
			} else if resp.Success {
				t.progress.note(id, req)
			}
		}
	case !isHeartbeat(req):
		t.awaitMember(id, req.Term)
	}
	return err
}

// answers remembers when each member last answered.
type answers struct {
	mu   sync.Mutex // guards last
	last map[raft.ServerID]time.Time
}

func (a *answers) note(id raft.ServerID, now time.Time) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.last == nil {
		a.last = map[raft.ServerID]time.Time{}
	}
	a.last[id] = now
}

func (a *answers) get(id raft.ServerID) time.Time {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.last[id]
}

// AppendEntriesPipeline implements raft.Transport.
func (t *transport) AppendEntriesPipeline(id raft.ServerID, target raft.ServerAddress) (raft.AppendPipeline, error) {
	p, err := t.NetworkTransport.AppendEntriesPipeline(id, target)
	if err != nil {
		return nil, err
	}
	return t.notices.wrap(p, t.maySend, func(req *raft.AppendEntriesRequest) { t.progress.note(id, req) }), nil
}

// The optional halves of raft's transport that must not get lost in the wrapping.
var (
	_ raft.WithPreVote = (*transport)(nil)
	_ raft.WithClose   = (*transport)(nil)
)

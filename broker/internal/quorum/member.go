package quorum

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sort"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"github.com/ister-mq/ister/broker/internal/model"
)

type hclogLogger = hclog.Logger

// changeTimeout bounds how long a membership change waits to be taken.
const changeTimeout = 5 * time.Second

// ErrConfigurationChanged: the members are no longer those the caller saw.
var ErrConfigurationChanged = errors.New("the members of the quorum changed meanwhile")

// Member is one member of the quorum.
type Member struct {
	Node        model.NodeID
	Incarnation model.Incarnation
	Address     string // host:port
	Voter       bool
}

// Members is a configuration.
type Members struct {
	All   []Member    // sorted by node
	Index model.Index // of the configuration; the fence of a change
	// Pending: it is not committed yet.
	Pending bool
}

// Get finds the member of a node.
func (m Members) Get(node model.NodeID) (Member, bool) {
	for _, one := range m.All {
		if one.Node == node {
			return one, true
		}
	}
	return Member{}, false
}

// Voters counts those that vote.
func (m Members) Voters() int {
	n := 0
	for _, one := range m.All {
		if one.Voter {
			n++
		}
	}
	return n
}

// Members is the latest configuration this member has, committed or not.
func (q *Quorum) Members() (Members, error) {
	_, latest := q.configurations.lastTwo()
	out := Members{Index: model.Index(latest.index), Pending: q.isPending(latest)}
	for _, s := range latest.Servers {
		m, err := parseServerID(s.ID)
		if err != nil {
			return Members{}, err
		}
		m.Address, m.Voter = string(plainAddress(s.Address)), s.Suffrage == raft.Voter
		out.All = append(out.All, m)
	}
	sort.Slice(out.All, func(i, j int) bool { return out.All[i].Node < out.All[j].Node })
	return out, nil
}

// configuredAddress looks a member up for the transport.
func (q *Quorum) configuredAddress(id raft.ServerID) (raft.ServerAddress, bool) {
	s, isKnown := q.configured(id)
	return plainAddress(s.Address), isKnown
}

// configured finds a member in raft's configuration.
func (q *Quorum) configured(id raft.ServerID) (raft.Server, bool) {
	r := q.started.Load()
	if r == nil {
		return raft.Server{}, false // raft's goroutines run before NewRaft returns
	}
	for _, s := range r.GetConfiguration().Configuration().Servers {
		if s.ID == id {
			return s, true
		}
	}
	return raft.Server{}, false
}

// ownAddress is the address that raft's configuration keeps for a member. It never
// changes, and no two members may have the same: a member whose machine came back with
// an empty disk has that of the dead one, so its own is marked with its node id.
func (q *Quorum) ownAddress(m Member) raft.ServerAddress {
	address := raft.ServerAddress(m.Address)
	taken := false
	for _, s := range q.raft.GetConfiguration().Configuration().Servers {
		if s.ID == serverID(m) {
			return s.Address
		}
		taken = taken || s.Address == address
	}
	if taken {
		address += raft.ServerAddress(addressMark + m.Node.String())
	}
	return address
}

const addressMark = "#"

func plainAddress(a raft.ServerAddress) raft.ServerAddress {
	plain, _, _ := strings.Cut(string(a), addressMark)
	return raft.ServerAddress(plain)
}

// AddLearner adds a member that receives and does not vote. Seen fences it on the configuration the caller judged.
func (q *Quorum) AddLearner(ctx context.Context, m Member, seen model.Index) error {
	return q.change(ctx, "add learner", q.raft.AddNonvoter(serverID(m), q.ownAddress(m), uint64(seen), changeTimeout))
}

// AddVoter makes a learner a voter. It counts
// for the quorum at once: the caller has checked that it is caught up.
func (q *Quorum) AddVoter(ctx context.Context, m Member, seen model.Index) error {
	return q.change(ctx, "add voter", q.raft.AddVoter(serverID(m), q.ownAddress(m), uint64(seen), changeTimeout))
}

// DemoteVoter makes a voter a learner.
func (q *Quorum) DemoteVoter(ctx context.Context, m Member, seen model.Index) error {
	return q.change(ctx, "demote voter", q.raft.DemoteVoter(serverID(m), uint64(seen), changeTimeout))
}

// Remove takes a member out.
func (q *Quorum) Remove(ctx context.Context, m Member, seen model.Index) error {
	return q.change(ctx, "remove member", q.raft.RemoveServer(serverID(m), uint64(seen), changeTimeout))
}

// change waits for a membership change to be committed.
func (q *Quorum) change(ctx context.Context, verb string, f raft.IndexFuture) error {
	err := q.await(ctx, f)
	switch {
	case err == nil:
		return nil
	case strings.Contains(err.Error(), "configuration changed since"):
		return fmt.Errorf("%s: %w", verb, ErrConfigurationChanged)
	default:
		return fmt.Errorf("%s: %w", verb, proposeError(err))
	}
}

// Transfer hands the leadership to a voter and waits until it is given up. Raft
// does not check that the target votes; this does.
func (q *Quorum) Transfer(ctx context.Context, to model.NodeID) error {
	members, err := q.Members()
	if err != nil {
		return err
	}
	m, ok := members.Get(to)
	if !ok || !m.Voter {
		return fmt.Errorf("transfer leadership: node %v is not a voter", to)
	}
	// Raft's own transfer is good for one attempt in a term: v1.8.0 waits for ever in a
	// second one when the first was not heard, and takes no entry from then on.
	if term := q.raft.CurrentTerm(); q.transferred.Swap(term) != term {
		err = q.await(ctx, q.raft.LeadershipTransferToServer(serverID(m), raft.ServerAddress(m.Address)))
	} else {
		err = q.askToLead(ctx, m)
	}
	if err != nil {
		return fmt.Errorf("transfer leadership to node %v: %w", to, err)
	}
	return nil
}

// askToLead has a voter begin an election at once, and waits until this member leads no
// longer. The voter wins when its log is as long as those of a majority.
func (q *Quorum) askToLead(ctx context.Context, m Member) error {
	request := &raft.TimeoutNowRequest{RPCHeader: q.header()}
	if err := q.transport.TimeoutNow(serverID(m), raft.ServerAddress(m.Address), request, new(raft.TimeoutNowResponse)); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, 2*(electionTimeout+q.RoundTrip()+q.SyncTime()))
	defer cancel()
	tick := time.NewTicker(electionTimeout / 25)
	defer tick.Stop()
	for q.Leading() {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return fmt.Errorf("it was not elected: %w", ctx.Err())
		}
	}
	return nil
}

// header names this member in a request, as raft does.
func (q *Quorum) header() raft.RPCHeader {
	self := serverID(q.cfg.Self)
	return raft.RPCHeader{
		ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(self), Addr: q.transport.EncodePeer(self, q.transport.LocalAddr()),
	}
}

// Answered is when a member last answered a message of this leader, on the
// monotonic clock; zero: never. It proves that the controller reaches the member,
// not that the member reaches the controller.
func (q *Quorum) Answered(m Member) time.Time { return q.transport.answered.get(serverID(m)) }

// Abstain makes this member ask nobody for a vote, until it is called with false.
// A node whose own messages get through, while nothing reaches it, would win every
// election and could not do the controller's work. It still votes for others.
func (q *Quorum) Abstain(abstain bool) { q.transport.abstaining.Store(abstain) }

// Abstaining reports whether this member asks nobody for a vote.
func (q *Quorum) Abstaining() bool { return q.transport.abstaining.Load() }

// advertised is a layer whose address is the advertised one, which raft puts in
// its messages.
type advertised struct {
	layer
	address string
}

// Addr implements net.Listener.
func (a advertised) Addr() net.Addr { return hostPort(a.address) }

// hostPort is an address that was given as text.
type hostPort string

// Network implements net.Addr.
func (hostPort) Network() string { return "tcp" }

// String implements net.Addr.
func (h hostPort) String() string { return string(h) }

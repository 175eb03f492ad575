package quorum

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/ister-mq/ister/broker/internal/model"
)

// A member answers heartbeats while its disk hangs, or while it refuses every entry. What shows that it can help to
// commit is its response to the requests that replicate. Raft sends one every 50 to 100 ms, also without new entries.

// ErrQuorumAtRisk says that a set of voters could not commit an entry at present.
var ErrQuorumAtRisk = errors.New("no majority of the voters stores new entries")

// progress is what a leader knows of one member's log.
type progress struct {
	term     uint64
	stored   uint64    // the member has the leader's log up to this index
	caughtUp time.Time // when it last showed that it has all committed entries
}

// progresses has the progress of each member.
type progresses struct {
	mu     sync.Mutex // guards latest
	latest map[raft.ServerID]progress
}

// note takes in a request that replicates, and that the member has accepted.
func (p *progresses) note(id raft.ServerID, accepted *raft.AppendEntriesRequest) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.latest == nil {
		p.latest = map[raft.ServerID]progress{}
	}
	known := p.latest[id]
	if accepted.Term < known.term {
		return
	}
	if accepted.Term > known.term {
		known = progress{term: accepted.Term}
	}
	known.stored = max(known.stored, lastIndexOf(accepted))
	if lastIndexOf(accepted) >= accepted.LeaderCommitIndex {
		known.caughtUp = time.Now()
	}
	p.latest[id] = known
}

// get is zero for a member that has accepted nothing in the term.
func (p *progresses) get(id raft.ServerID, term uint64) progress {
	p.mu.Lock()
	defer p.mu.Unlock()
	if known := p.latest[id]; known.term == term {
		return known
	}
	return progress{}
}

// Storing has the members that answer this leader and keep up with its log, itself included. It is empty on a follower.
// A disk that has failed since the latest entry shows only in ConfirmMajority.
func (q *Quorum) Storing() map[model.NodeID]bool {
	state, term := q.role()
	members, err := q.Members()
	if err != nil || state != raft.Leader {
		return nil
	}
	silence := q.timers.get().silence()
	isWithin := func(at time.Time, limit time.Duration) bool { return !at.IsZero() && q.clock.Since(at) <= limit }
	storing := map[model.NodeID]bool{q.cfg.Self.Node: true}
	for _, m := range members.All {
		caughtUp := q.transport.progress.get(serverID(m), term).caughtUp
		if isWithin(q.Answered(m), silence) && isWithin(caughtUp, q.storeTimeout()) {
			storing[m.Node] = true
		}
	}
	return storing
}

// storeTimeout is how long the leader and then a member may take to store an entry.
func (q *Quorum) storeTimeout() time.Duration {
	return ioTimeout + q.timers.get().silence() + 3*q.SyncTime()
}

// ConfirmMajority writes an entry, and waits until a majority of the given members has stored it. It fails with
// ErrQuorumAtRisk or ErrNotController. Call it before a change of the voters, with those that the change leaves: raft
// uses them at once, and only they could commit an entry that takes the change back.
func (q *Quorum) ConfirmMajority(ctx context.Context, voters []model.NodeID) error {
	members, err := q.Members()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, q.storeTimeout())
	defer cancel()
	term := q.raft.CurrentTerm()
	fresh := q.raft.LastIndex() + 1
	lacks := func(node model.NodeID) bool {
		if node == q.cfg.Self.Node {
			return q.raft.LastIndex() < fresh
		}
		m, _ := members.Get(node) // A node that is no member has no progress.
		return q.transport.progress.get(serverID(m), term).stored < fresh
	}
	lacking := func() []model.NodeID {
		return slices.DeleteFunc(slices.Clone(voters), func(node model.NodeID) bool { return !lacks(node) })
	}
	err = q.Barrier(ctx)
	if err == nil {
		err = q.awaitAsLeader(ctx, term, func() bool { return 2*len(lacking()) < len(voters) })
	}
	switch {
	case err == nil:
		return nil
	case ctx.Err() == nil || !q.transport.leadsIn(term):
		return fmt.Errorf("%w (%w)", ErrNotController, err)
	}
	return fmt.Errorf("%w: of the voters %v, %v did not store one in time", ErrQuorumAtRisk, voters, lacking())
}

package quorum

import (
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// A vote takes two syncs on the candidate and two on the voter, and neither knows how long the other's disk takes.
// So an election is not timed while it is under way: while the candidate stores its own vote, or waits for a voter that
// has just answered its pre-vote. Meanwhile the candidate helps nobody to start another.

// voteRequests are the requests for votes that this member waits for.
type voteRequests struct {
	mu       sync.Mutex               // guards the fields below
	preVoted map[raft.ServerID]uint64 // the latest term for which a voter has answered a pre-vote
	asked    map[raft.ServerID]uint64 // the term of the request that a voter has yet to answer
}

func newVoteRequests() *voteRequests {
	return &voteRequests{preVoted: map[raft.ServerID]uint64{}, asked: map[raft.ServerID]uint64{}}
}

func (v *voteRequests) notePreVote(id raft.ServerID, term uint64) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.preVoted[id] = max(v.preVoted[id], term)
}

// begin notes a request until end is called.
func (v *voteRequests) begin(id raft.ServerID, term uint64) (end func()) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.asked[id] = max(v.asked[id], term)
	return func() {
		v.mu.Lock()
		defer v.mu.Unlock()
		if v.asked[id] == term {
			delete(v.asked, id)
		}
	}
}

// awaitsLiveVoter reports that a voter has answered the pre-vote for a term, and not yet the request for its vote.
func (v *voteRequests) awaitsLiveVoter(term uint64) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	for id, asked := range v.asked {
		if asked == term && v.preVoted[id] == term {
			return true
		}
	}
	return false
}

// isElectionUnderWay reports that this member, a candidate in a term, waits for a disk.
func (t *transport) isElectionUnderWay(term uint64) bool {
	return t.isVoting() || t.votes.awaitsLiveVoter(term)
}

// errAbstains is raft's answer when it wants votes for a member that does not stand.
var errAbstains = errors.New("this member does not stand for the controller role, since the others do not reach it")

// RequestPreVote implements raft.WithPreVote.
func (t *transport) RequestPreVote(
	id raft.ServerID, target raft.ServerAddress, req *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse,
) error {
	if t.abstaining.Load() {
		return errAbstains
	}
	if t.isTooShort(req) {
		return errLogTooShort
	}
	err := t.NetworkTransport.RequestPreVote(id, target, req, resp)
	if err == nil {
		t.votes.notePreVote(id, req.Term)
	}
	return err
}

// RequestVote implements raft.Transport.
func (t *transport) RequestVote(
	id raft.ServerID, target raft.ServerAddress, req *raft.RequestVoteRequest, resp *raft.RequestVoteResponse,
) error {
	if t.abstaining.Load() {
		return errAbstains
	}
	if t.isTooShort(req) {
		return errLogTooShort
	}
	if t.hasStaleTally() {
		return errStaleTally
	}
	defer t.votes.begin(id, req.Term)()
	// A voter's syncs may outlast the request. It grants the same request again without another one.
	for began := time.Now(); ; {
		sent := time.Now()
		err := t.NetworkTransport.RequestVote(id, target, req, resp)
		_, isUnreached := errors.AsType[dialError](err)
		maySync := err != nil && !isUnreached && time.Since(sent) >= ioTimeout
		if state, term := t.role(); !maySync || state != raft.Candidate || term != req.Term {
			return err
		}
		if time.Since(began) >= 2*syncMax {
			return err
		}
		// Only a new connection tells whether the voter still runs. Each idle one would take another timeout.
		t.pool.closeIdle(func(member raft.ServerID) bool { return member == id })
	}
}

// shield gives the response to a request that would undo this member's election or elect too short a log, and nil for
// any other.
func (t *transport) shield(request any) (response any) {
	state, term := t.role()
	isBeingElected := func() bool { return state == raft.Candidate && t.isElectionUnderWay(term) }
	switch request.(type) {
	case *raft.RequestPreVoteRequest:
		if isBeingElected() || t.isTooShort(request) {
			return &raft.RequestPreVoteResponse{RPCHeader: anonymous, Term: term}
		}
	case *raft.RequestVoteRequest:
		if t.isTooShort(request) {
			return &raft.RequestVoteResponse{RPCHeader: anonymous, Term: term}
		}
	case *raft.TimeoutNowRequest: // The leader asks again, since this member's vote takes long to store.
		if isBeingElected() || state == raft.Leader {
			return &raft.TimeoutNowResponse{RPCHeader: anonymous}
		}
	}
	return nil
}

// role is this member's state and term.
func (q *Quorum) role() (raft.RaftState, uint64) {
	r := q.started.Load()
	if r == nil {
		return raft.Follower, 0
	}
	return r.State(), r.CurrentTerm()
}

var errStaleTally = errors.New("this member asks for no votes, since the voters changed after it began to stand")

// noteCandidacy runs on raft's main loop, just before raft works out how many votes this member needs.
func (q *Quorum) noteCandidacy() {
	_, latest := q.configurations.lastTwo()
	q.stoodUnder.Store(&latest)
}

// hasStaleTally reports that raft would count this candidate's votes against an earlier number of voters. During its
// pre-vote a candidate can still take a snapshot from its leader, and entries too once it has had a TimeoutNow.
func (q *Quorum) hasStaleTally() bool {
	_, latest := q.configurations.lastTwo()
	began := q.stoodUnder.Load() // nil if raft stands just as the quorum is closed
	return began == nil || !slices.Equal(began.Servers, latest.Servers)
}

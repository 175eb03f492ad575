package quorum

import (
	"errors"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/ister-mq/ister/broker/internal/model"
)

// candidateOf reads a request for a vote or a pre-vote. The header is nil for any other request.
func candidateOf(request any) (header *raft.RPCHeader, log Reach) {
	switch vote := request.(type) {
	case *raft.RequestPreVoteRequest:
		return &vote.RPCHeader, Reach{Term: model.Term(vote.LastLogTerm), Index: model.Index(vote.LastLogIndex)}
	case *raft.RequestVoteRequest:
		return &vote.RPCHeader, Reach{Term: model.Term(vote.LastLogTerm), Index: model.Index(vote.LastLogIndex)}
	}
	return nil, Reach{}
}

// admitPromoted lets this member vote for a candidate that has a longer log, but no vote in this member's
// configuration. It may have missed the promotion, and only a leader could tell it. hashicorp/raft refuses such a
// candidate, so nobody is ever elected if that one has the longest log and needs this vote.
//
// Raft's safety does not rest on the refusal, since a candidate counts votes by its own configuration. The library uses
// the id of a request only for that check, and stores the vote by address. So the request gets the id of a voter.
func (q *Quorum) admitPromoted(request any) {
	header, log := candidateOf(request)
	if header == nil {
		return
	}
	candidate, isMember := q.configured(raft.ServerID(header.ID))
	isVoter := isMember && candidate.Suffrage == raft.Voter
	if isVoter || log.Compare(q.Reach()) <= 0 {
		return
	}
	members, err := q.Members()
	voter := slices.IndexFunc(members.All, func(m Member) bool { return m.Voter })
	if err == nil && voter >= 0 {
		header.ID = []byte(serverID(members.All[voter]))
	}
}

// ElectOnlyFrom keeps this member from electing a log that does not reach so far, its own included. It is for a member
// that may have forgotten entries which it had acknowledged. Once it has caught up, raft's own rule is as strict.
func (q *Quorum) ElectOnlyFrom(least Reach) { q.transport.leastElectable.Store(&least) }

var errLogTooShort = errors.New("the candidate may lack entries that a restored member has forgotten")

// isTooShort reports a request for a vote that ElectOnlyFrom rules out.
func (t *transport) isTooShort(request any) bool {
	header, log := candidateOf(request)
	least := t.leastElectable.Load()
	return header != nil && least != nil && log.Compare(*least) < 0
}

// wouldElectItselfWrongly reports a member that must not stand, and is the only voter that it knows. It sends no
// request that could be held back, and the quorum may have grown in entries that it has forgotten.
func (q *Quorum) wouldElectItselfWrongly() bool {
	members, _ := q.Members() // Without members nobody stands.
	if self, _ := members.Get(q.cfg.Self.Node); !self.Voter || members.Voters() > 1 {
		return false
	}
	// This comes first, since ElectOnlyFrom is called before the member is let in.
	if q.cfg.KeepsOut != nil && q.cfg.KeepsOut() {
		return true
	}
	least := q.transport.leastElectable.Load()
	return least != nil && q.Reach().Compare(*least) < 0
}

package quorum

import (
	"slices"

	"github.com/hashicorp/raft"
)

// admitPromoted lets this member vote for a candidate that is a learner in its own configuration. It may have missed
// the promotion, and only a leader could tell it. hashicorp/raft refuses such a candidate, so nobody is ever elected if
// that one has the longest log and needs this vote.
//
// Raft's safety does not rest on the refusal: a candidate counts votes by its own configuration, and one that has
// missed its demotion is refused for its shorter log. The library uses the id of a request only for that check, and
// stores the vote by address. So the request gets the id of a voter.
func (q *Quorum) admitPromoted(request any) {
	var header *raft.RPCHeader
	switch vote := request.(type) {
	case *raft.RequestPreVoteRequest:
		header = &vote.RPCHeader
	case *raft.RequestVoteRequest:
		header = &vote.RPCHeader
	default:
		return
	}
	candidate, isMember := q.configured(raft.ServerID(header.ID))
	if !isMember || candidate.Suffrage == raft.Voter {
		return
	}
	members, err := q.Members()
	voter := slices.IndexFunc(members.All, func(m Member) bool { return m.Voter })
	if err == nil && voter >= 0 {
		header.ID = []byte(serverID(members.All[voter]))
	}
}

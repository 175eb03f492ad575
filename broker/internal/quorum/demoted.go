package quorum

import (
	"github.com/hashicorp/raft"
)

// The entry that takes a member's vote away may reach only that member before the leader dies. The others then still
// need its vote, and do not get it, since its log is the longest. So it has to stand itself, without counting its own
// vote (section 4.2.2 of Ongaro's thesis). Raft never lets it, but for a TimeoutNow request. Once elected, the member
// commits the entry, and raft makes it step down.

// standIfDemoted starts an election if this member has lost its vote by an entry that may be uncommitted. It does not
// block, and only the watchdog calls it.
func (q *Quorum) standIfDemoted() {
	self := serverID(q.cfg.Self)
	previous, latest := q.configurations.lastTwo()
	isBeingDemoted := previous.hasVoter(self) && !latest.hasVoter(self) && q.isPending(latest)
	if !isBeingDemoted {
		return
	}
	term := q.raft.CurrentTerm()
	q.wait.Go(func() {
		// TimeoutNow skips raft's pre-vote. Without one, a member that is cut off would depose the leader at its return.
		if !q.winsPreVote(latest, term) {
			return
		}
		state, present := q.role()
		_, hasLeader := q.Leader()
		if state == raft.Follower && present == term && !hasLeader {
			q.transport.askSelf(&raft.TimeoutNowRequest{RPCHeader: anonymous})
		}
	})
}

// winsPreVote reports that a majority of a configuration's voters would elect this member in the term after the given.
func (q *Quorum) winsPreVote(c configuration, term uint64) bool {
	log := q.Reach()
	request := &raft.RequestPreVoteRequest{
		RPCHeader:    q.header(),
		Term:         term + 1,
		LastLogIndex: uint64(log.Index),
		LastLogTerm:  uint64(log.Term),
	}
	responses := make(chan raft.RequestPreVoteResponse, len(c.Servers))
	voters := 0
	for _, server := range c.Servers {
		if server.Suffrage != raft.Voter {
			continue
		}
		voters++
		q.wait.Go(func() {
			var response raft.RequestPreVoteResponse
			if q.transport.RequestPreVote(server.ID, server.Address, request, &response) != nil {
				response = raft.RequestPreVoteResponse{}
			}
			responses <- response
		})
	}
	granted := 0
	for range voters {
		response := <-responses
		if response.Term > request.Term {
			q.transport.stepDown(response.Term) // Raft takes that term, so the next attempt asks for a later one.
			return false
		}
		if response.Granted {
			granted++
		}
		if granted > voters/2 {
			return true
		}
	}
	return false
}

// isSettledLearner reports that this member has no vote in a committed configuration. A late TimeoutNow can make it the
// leader all the same, and raft would let it stay.
func (q *Quorum) isSettledLearner() bool {
	_, latest := q.configurations.lastTwo()
	return !latest.hasVoter(serverID(q.cfg.Self)) && !q.isPending(latest)
}

package quorum

import (
	"io"
	"time"

	"github.com/hashicorp/raft"
)

// After each failed request to a member raft waits twice as long before the next one, up to ten
// seconds. A member that was down for a minute then got no metadata for as long after its return, and
// the partitions that needed it took no writes. Heartbeats go on all the time, so they tell when a member
// is back. Until then the request that failed is kept, and raft counts one failure instead of many.

// absentPoll is how often a kept request looks whether its member is back.
const absentPoll = 25 * time.Millisecond

// isHeartbeat tells raft's heartbeats from the requests that replicate, by what raft itself looks at.
func isHeartbeat(r *raft.AppendEntriesRequest) bool {
	return r.PrevLogEntry == 0 && r.PrevLogTerm == 0 && len(r.Entries) == 0 && r.LeaderCommitIndex == 0
}

// awaitMember waits while a member is silent, as long as this one leads it in that term.
func (t *transport) awaitMember(id raft.ServerID, term uint64) {
	for time.Since(t.answered.get(id)) > heartbeatTimeout && t.leads(id, term) {
		time.Sleep(absentPoll)
	}
	t.pauseInShutdown()
}

// pauseInShutdown follows a failed request. Raft leaves out its back-off once it shuts down. A leadership transfer would
// then repeat the request in a tight loop, for as long as the main loop is busy.
func (t *transport) pauseInShutdown() {
	if state, _ := t.role(); state == raft.Shutdown {
		time.Sleep(time.Millisecond)
	}
}

// leads reports whether this node leads in a term, and has a member.
func (q *Quorum) leads(id raft.ServerID, term uint64) bool {
	_, known := q.configuredAddress(id)
	return known && q.transport.leadsIn(term)
}

// InstallSnapshot implements raft.Transport.
func (t *transport) InstallSnapshot(id raft.ServerID, target raft.ServerAddress, req *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader) error {
	err := t.maySend(req.Term)
	if err == nil {
		err = t.NetworkTransport.InstallSnapshot(id, target, req, resp, data)
	}
	if err != nil {
		t.awaitMember(id, req.Term)
	}
	return err
}

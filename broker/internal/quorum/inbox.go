package quorum

import (
	"time"

	"github.com/hashicorp/raft"

	"github.com/ister-mq/ister/internal/leaf/awake"
)

// Every request reaches raft through deliver, and so on raft's main loop. Nothing else changes raft's term or state.
// The library's own shortcut for heartbeats does so beside that loop. A leader could then take a proposal, learn of its
// successor, and write the proposal with the successor's term, where no comparison of logs would ever find it.

// anonymous is the header of a message that names no sender.
var anonymous = raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}

// SetHeartbeatHandler implements raft.Transport. It drops raft's handler, whose place answerHeartbeat takes.
func (*transport) SetHeartbeatHandler(func(raft.RPC)) {}

// Consumer implements raft.Transport. Its requests are those that deliver lets through.
func (t *transport) Consumer() <-chan raft.RPC { return t.delivered }

// answerHeartbeat responds on the connection's goroutine, since the main loop may be waiting for the disk. Success says
// only that this member has not gone beyond the sender's term. Raft raises its term before it votes in the new one.
func (q *Quorum) answerHeartbeat(rpc raft.RPC) {
	if err := q.store.failure(); err != nil {
		rpc.Respond(nil, err)
		return
	}
	request := rpc.Command.(*raft.AppendEntriesRequest)
	q.heartbeats.note(request.Term)
	state, term := q.role()
	response := &raft.AppendEntriesResponse{
		RPCHeader: anonymous,
		Term:      max(term, request.Term),
		LastLog:   q.raft.LastIndex(),
		Success:   request.Term >= term,
	}
	defer rpc.Respond(response, nil)
	if !response.Success {
		return
	}
	q.timers.renewContact()
	_, leader := q.raft.LeaderWithID()
	followsSender := state == raft.Follower && term == request.Term && leader == raft.ServerID(request.ID)
	if followsSender {
		return
	}
	select {
	case q.transport.leaderNews <- raft.RPC{Command: request, RespChan: make(chan raft.RPCResponse, 1)}:
	default: // An earlier heartbeat still waits, and another will follow.
	}
}

// deliver passes requests on to raft's main loop until the quorum is closed.
func (q *Quorum) deliver() {
	t := q.transport
	for {
		var rpc raft.RPC
		select {
		case rpc = <-t.NetworkTransport.Consumer():
		case rpc = <-t.leaderNews:
		case rpc = <-t.ownRequests:
		case <-q.stop:
			return
		}
		if response := t.shield(rpc.Command); response != nil {
			rpc.Respond(response, nil)
			continue
		}
		switch request := rpc.Command.(type) {
		case *raft.AppendEntriesRequest:
			boundCommit(request) // first, since skipCompacted removes what the bound is read from
			q.skipCompacted(request)
		case *raft.InstallSnapshotRequest:
			q.receiveSnapshot(rpc, request)
			continue
		default:
			q.admitPromoted(request)
		}
		q.handToRaft(rpc)
	}
}

// handToRaft waits until the main loop has taken a request, or the quorum is closed. Only deliver's goroutine calls it.
func (q *Quorum) handToRaft(rpc raft.RPC) {
	select {
	case q.transport.delivered <- rpc:
	case <-q.stop:
	}
}

// askRaft is handToRaft, and also waits for the response.
func (q *Quorum) askRaft(rpc raft.RPC) raft.RPCResponse {
	responses := make(chan raft.RPCResponse, 1)
	rpc.RespChan = responses
	q.handToRaft(rpc)
	select {
	case got := <-responses:
		return got
	case <-q.stop:
		return raft.RPCResponse{Error: ErrClosed}
	}
}

// boundCommit keeps a request from committing entries that it does not compare. Raft bounds the leader's commit index
// by the end of the follower's log, which may hold entries of a former leader beyond the request's last.
func boundCommit(request *raft.AppendEntriesRequest) {
	request.LeaderCommitIndex = min(request.LeaderCommitIndex, lastIndexOf(request))
}

// lastIndexOf is the index up to which a follower that accepts a request has the leader's log.
func lastIndexOf(request *raft.AppendEntriesRequest) uint64 {
	return request.PrevLogEntry + uint64(len(request.Entries))
}

// askSelf gives raft a request of this member's own making. The response is nil if the main loop is busy, and the
// request may then take effect later.
func (t *transport) askSelf(request any) (response any) {
	responses := make(chan raft.RPCResponse, 1)
	limit := time.NewTimer(awake.Interval)
	defer limit.Stop()
	select {
	case t.ownRequests <- raft.RPC{Command: request, RespChan: responses}:
	case <-limit.C:
		return nil
	}
	select {
	case got := <-responses:
		return got.Response
	case <-limit.C:
		return nil
	}
}

// stepDown makes this member a follower without a leader. Raft has no call for that, but does so for an AppendEntries of
// its term from nobody. It is false if the term is over, or if raft's main loop is busy and may do it later.
func (t *transport) stepDown(term uint64) bool {
	response, ok := t.askSelf(&raft.AppendEntriesRequest{RPCHeader: anonymous, Term: term}).(*raft.AppendEntriesResponse)
	return ok && response.Success
}

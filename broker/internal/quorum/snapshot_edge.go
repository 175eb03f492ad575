package quorum

import (
	"errors"
	"io"

	"github.com/hashicorp/raft"
)

// Raft mishandles the edge between a follower's snapshot and its log in three ways. Each of them can make the follower
// refuse all entries, and take the same snapshot again and again (hashicorp/raft issue 697).

// skipCompacted takes out of a request what this member has only in its snapshot. Raft would look for those entries in
// the log, and refuse the request. They are committed, so every leader whose term raft accepts has the same ones.
func (q *Quorum) skipCompacted(request *raft.AppendEntriesRequest) {
	compacted := q.configurations.snapshotIndex()
	// A snapshot is stored before raft restores it, and the restore may fail.
	compacted = min(compacted, q.raft.AppliedIndex())
	if request.PrevLogEntry > compacted {
		return
	}
	skipped := min(compacted, lastIndexOf(request)) - request.PrevLogEntry
	request.Entries = request.Entries[skipped:]
	request.PrevLogEntry, request.PrevLogTerm = 0, 0 // Raft compares no previous entry then.
}

// receiveSnapshot installs a snapshot, unless the request is a late or repeated one. Raft would install that too, and
// drop the whole log, with later entries that it has acknowledged.
//
// It runs on deliver's goroutine. So no request comes between the check and the installation, and skipCompacted never
// judges a request by the snapshot that is being replaced.
func (q *Quorum) receiveSnapshot(rpc raft.RPC, request *raft.InstallSnapshotRequest) {
	if q.hasEntriesOf(request) {
		go acknowledgeSnapshot(rpc, request.Term) // It ends with the request's connection.
		return
	}
	rpc.RespChan <- q.askRaft(rpc)
}

// hasEntriesOf reports that this member has a snapshot's last entry, and thereby all before it.
func (q *Quorum) hasEntriesOf(snapshot *raft.InstallSnapshotRequest) bool {
	question := &raft.AppendEntriesRequest{
		RPCHeader:    snapshot.RPCHeader,
		Term:         snapshot.Term,
		PrevLogEntry: snapshot.LastLogIndex,
		PrevLogTerm:  snapshot.LastLogTerm,
	}
	response, ok := q.askRaft(raft.RPC{Command: question}).Response.(*raft.AppendEntriesResponse)
	isFromLeader := ok && response.Term == snapshot.Term
	return isFromLeader && (response.Success || snapshot.LastLogIndex <= q.raft.AppliedIndex())
}

// acknowledgeSnapshot reads a snapshot off its connection, and responds as if it had been installed.
func acknowledgeSnapshot(rpc raft.RPC, term uint64) {
	_, err := io.Copy(io.Discard, rpc.Reader)
	rpc.Respond(&raft.InstallSnapshotResponse{RPCHeader: anonymous, Term: term, Success: err == nil}, err)
}

// droppedTail is raft's log store. When raft installs a snapshot it drops the log, but remembers the log's last index.
// If that lies beyond the snapshot, raft wants to compare the leader's next entry with a dropped one. It gets an entry
// of term 0, which conflicts with any, and so it stores the leader's. boundCommit keeps that entry from being applied.
type droppedTail struct {
	followedLog
	q *Quorum
}

// GetLog implements raft.LogStore.
func (d droppedTail) GetLog(index uint64, entry *raft.Log) error {
	err := d.followedLog.GetLog(index, entry)
	if !errors.Is(err, raft.ErrLogNotFound) || !d.isFirstDropped(index) {
		return err
	}
	*entry = raft.Log{Index: index, Type: raft.LogNoop}
	return nil
}

func (d droppedTail) isFirstDropped(index uint64) bool {
	r := d.q.started.Load()
	return r != nil && d.q.isLogEmpty() && index == r.AppliedIndex()+1 && index <= r.LastIndex()
}

// isLogEmpty reports that this member has at most a snapshot, whichever last entry raft remembers.
func (q *Quorum) isLogEmpty() bool {
	stored, err := q.store.LastIndex()
	return err == nil && stored == 0
}

// lastIndex is that of the last entry which this member has, in its log or in its snapshot.
func (q *Quorum) lastIndex() uint64 {
	last := q.raft.LastIndex()
	if q.isLogEmpty() {
		return min(last, q.configurations.snapshotIndex())
	}
	return last
}

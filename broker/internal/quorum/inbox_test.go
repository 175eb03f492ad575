package quorum

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// send gives a node a request in the name of another.
func (n *labNode) send(t *testing.T, to *labNode, request raft.AppendEntriesRequest) (response raft.AppendEntriesResponse) {
	t.Helper()
	request.RPCHeader = n.header()
	mustDo(t, n.transport.NetworkTransport.AppendEntries(serverID(to.member), "", &request, &response))
	return response
}

func TestHeartbeatIsAnsweredButChangesNothingWhileRaftWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, 1, 3, SnapshotPolicy{})
		leader, term := l.nodes[0], l.nodes[0].raft.CurrentTerm()
		leader.disk.sync.Store(int64(time.Second))
		leader.raft.Apply([]byte("slow"), 0)
		if got := l.nodes[1].send(t, leader, raft.AppendEntriesRequest{Term: term - 1}); got.Success || got.Term != term {
			t.Errorf("a heartbeat of a past term gets %+v", got)
		}
		if got := l.nodes[1].send(t, leader, raft.AppendEntriesRequest{Term: term + 1}); !got.Success {
			t.Errorf("a successor's heartbeat gets %+v", got)
		}
		if !leader.transport.leadsIn(term) {
			t.Error("the heartbeat changed raft's state beside the main loop, or waited for the disk")
		}
		eventually(t, "it takes the successor's term", func() bool { return leader.raft.CurrentTerm() > term })
	})
}

// A new leader may build a request before it stores its first entry, and read its commit index after that.
func TestRequestCommitsOnlyEntriesThatItCompares(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, 1, 3, SnapshotPolicy{})
		old, shared := l.nodes[0], l.nodes[0].Reach()
		old.mute(l.nodes...)
		old.raft.Apply([]byte("never committed"), 0)
		got := l.nodes[1].send(t, old, raft.AppendEntriesRequest{
			Term:              uint64(shared.Term) + 1,
			PrevLogEntry:      uint64(shared.Index),
			PrevLogTerm:       uint64(shared.Term),
			LeaderCommitIndex: uint64(shared.Index) + 1,
		})
		if status := old.Status(); !got.Success || status.Last != shared.Index+1 || status.Commit != shared.Index {
			t.Errorf("the logs agree up to %d, and the follower has %+v after %+v", shared.Index, status, got)
		}
	})
}

// The former leader applies its successor's entries, while its pipeline to a distant learner is still open.
func TestFormerLeaderCommitsNothingOnADistantLearner(t *testing.T) {
	for seed := range uint64(40) {
		synctest.Test(t, func(t *testing.T) {
			l := newLab(t, seed, 3, SnapshotPolicy{})
			old, voters := l.nodes[0], l.nodes[1:3]
			l.distance(l.addLearner(), 150*time.Millisecond)
			time.Sleep(time.Second + time.Duration(seed)*15*time.Millisecond)
			old.mute(voters...)
			go func() {
				for old.Leading() {
					_, _, _ = old.Propose(l.within(100*time.Millisecond), []byte("never committed"))
				}
			}()
			l.commit(voters...)
			l.converge()
		})
	}
}

func TestFormerLeaderSendsNothingInItsTerm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, 1, 3, SnapshotPolicy{})
		old, to, term := l.nodes[0], serverID(l.nodes[2].member), l.nodes[0].raft.CurrentTerm()
		pipeline := must(old.transport.AppendEntriesPipeline(to, ""))(t)
		defer func() { mustDo(t, pipeline.Close()) }()
		mustDo(t, old.Transfer(t.Context(), l.nodes[1].member.Node))
		request := &raft.AppendEntriesRequest{RPCHeader: old.header(), Term: term, LeaderCommitIndex: 99}
		if _, err := pipeline.AppendEntries(request, new(raft.AppendEntriesResponse)); err == nil {
			t.Error("its pipeline took a request")
		}
		if err := old.transport.AppendEntries(to, "", request, new(raft.AppendEntriesResponse)); !errors.Is(err, errDeposed) {
			t.Errorf("a request ends with %v", err)
		}
		snapshot := &raft.InstallSnapshotRequest{RPCHeader: old.header(), Term: term}
		err := old.transport.InstallSnapshot(to, "", snapshot, new(raft.InstallSnapshotResponse), strings.NewReader(""))
		if !errors.Is(err, errDeposed) {
			t.Errorf("a snapshot ends with %v", err)
		}
	})
}

// Only the candidate can be elected, and its first requests are lost.
func TestCandidateOfAFailedHandOverStandsAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, 1, 3, SnapshotPolicy{})
		old, candidate, behind := l.nodes[0], l.nodes[1], l.nodes[2]
		l.cut(old, behind)
		l.commit(old)
		old.kill()
		time.AfterFunc(5*time.Second, candidate.mute(behind))
		if candidate.transport.askSelf(&raft.TimeoutNowRequest{RPCHeader: anonymous}) == nil {
			t.Fatal("it did not take the hand-over")
		}
		l.commit(candidate)
	})
}

package quorum

import (
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// afterASnapshot returns a follower whose log begins behind the leader's snapshot, and has one entry.
func afterASnapshot(t *testing.T) (leader, follower *labNode, snapshot *raft.SnapshotMeta) {
	l := newLab(t, 1, 3, SnapshotPolicy{Trailing: 1})
	leader = l.nodes[0]
	mustDo(t, leader.Snapshot())
	follower = l.addLearner()
	return leader, follower, must(follower.files.List())(t)[0]
}

func TestLateSnapshotDropsNoAcknowledgedEntry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leader, follower, snapshot := afterASnapshot(t)
		_, content, err := follower.files.Open(snapshot.ID)
		mustDo(t, err)
		var response raft.InstallSnapshotResponse
		mustDo(t, leader.transport.NetworkTransport.InstallSnapshot(serverID(follower.member), "", &raft.InstallSnapshotRequest{
			RPCHeader:          leader.header(),
			SnapshotVersion:    snapshot.Version,
			Term:               leader.raft.CurrentTerm(),
			LastLogIndex:       snapshot.Index,
			LastLogTerm:        snapshot.Term,
			Configuration:      raft.EncodeConfiguration(snapshot.Configuration),
			ConfigurationIndex: snapshot.ConfigurationIndex,
			Size:               snapshot.Size,
		}, &response, content))
		if last := must(follower.disk.LastIndex())(t); !response.Success || last != leader.raft.LastIndex() {
			t.Errorf("after %+v the log ends at %d, want %d", response, last, leader.raft.LastIndex())
		}
	})
}

func TestSnapshotThatStopsHalfWayKeepsNobodyFromVoting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, 1, 3, SnapshotPolicy{})
		old := l.nodes[0]
		request := &raft.InstallSnapshotRequest{
			RPCHeader:       old.header(),
			SnapshotVersion: 1,
			Term:            old.raft.CurrentTerm(),
			LastLogIndex:    99,
			Configuration:   raft.EncodeConfiguration(raft.Configuration{}),
			Size:            8,
		}
		time.AfterFunc(time.Second, old.kill)
		to := serverID(l.nodes[1].member)
		if old.transport.InstallSnapshot(to, "", request, new(raft.InstallSnapshotResponse), strings.NewReader("half")) == nil {
			t.Fatal("half of a snapshot was accepted")
		}
		l.commit(l.others(old)...)
	})
}

// The leader repeats a request whose response was lost.
func TestRequestThatBeginsAtTheSnapshotIsAccepted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leader, follower, snapshot := afterASnapshot(t)
		var next raft.Log
		mustDo(t, leader.disk.GetLog(snapshot.Index+1, &next))
		request := raft.AppendEntriesRequest{
			Term: next.Term, PrevLogEntry: snapshot.Index, PrevLogTerm: snapshot.Term, Entries: []*raft.Log{&next},
		}
		if got := leader.send(t, follower, request); !got.Success {
			t.Errorf("got %+v", got)
		}
	})
}

func TestDivergedLogOfAnyLengthGoesOnAfterASnapshot(t *testing.T) {
	for diverged := range 8 {
		synctest.Test(t, func(t *testing.T) {
			l := newLab(t, 1, 3, SnapshotPolicy{Trailing: 1})
			old, rest := l.nodes[0], l.nodes[1:]
			heal := l.cut(old, rest...)
			for range diverged {
				old.raft.Apply([]byte("never committed"), 0)
			}
			l.commit(rest...)
			old.kill() // What waits in its connections is lost.
			mustDo(t, l.commit(rest...).Snapshot())
			l.commit(rest...)
			time.Sleep(2 * ioTimeout)
			heal()
			l.start(old)
			l.converge()
			if len(must(old.files.List())(t)) == 0 {
				t.Errorf("with %d diverged entries it needed no snapshot", diverged)
			}
		})
	}
}

// A member is killed between storing a snapshot and dropping its diverged log. Later it leads a new learner.
func TestDivergedEntriesBelowASnapshotDoNotSpread(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, 1, 3, SnapshotPolicy{})
		old, rest := l.nodes[0], l.nodes[1:]
		heal := l.cut(old, rest...)
		for range 8 {
			old.raft.Apply([]byte("never committed"), 0)
		}
		leader := l.commit(rest...)
		old.kill()
		mustDo(t, leader.Snapshot())
		m, content, err := leader.files.Open(must(leader.files.List())(t)[0].ID)
		mustDo(t, err)
		sink := must(old.files.Create(m.Version, m.Index, m.Term, m.Configuration, m.ConfigurationIndex, leader.transport))(t)
		must(io.Copy(sink, content))(t)
		mustDo(t, sink.Close())
		l.commit(rest...)
		time.Sleep(2 * ioTimeout)
		heal()
		l.start(old)
		l.converge()
		mustDo(t, leader.Transfer(t.Context(), old.member.Node))
		l.commit(old)
		l.addLearner()
	})
}

// A recovery goes on from the member that reaches furthest.
func TestDroppedLogDoesNotCountAsAMembersEnd(t *testing.T) {
	for diverged := range 8 {
		synctest.Test(t, func(t *testing.T) {
			l := newLab(t, 1, 3, SnapshotPolicy{Trailing: 1})
			old, rest := l.nodes[0], l.nodes[1:]
			heal := l.cut(old, rest...)
			for range diverged {
				old.raft.Apply([]byte("never committed"), 0)
			}
			l.commit(rest...)
			old.kill()
			leader := l.commit(rest...)
			mustDo(t, leader.Snapshot())
			time.Sleep(2 * ioTimeout)
			heal()
			l.start(old)
			want := leader.Reach()
			eventually(t, "it has the snapshot", func() bool { return old.Status().Applied == want.Index })
			synctest.Wait()
			if got, last := old.Reach(), old.Status().Last; got != want || last != want.Index {
				t.Errorf("with %d diverged entries it reaches %+v and ends at %d, want %+v", diverged, got, last, want)
			}
		})
	}
}

package quorum

import (
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/ister-mq/ister/broker/internal/quorum/quorumtest"
	"github.com/ister-mq/ister/broker/internal/sim/simnet"
)

// faultyDisk fails one write of a store, before or after it takes effect.
type faultyDisk struct {
	*labDisk
	left      atomic.Int64 // writes, up to the one that fails
	isWritten bool
}

func (d *faultyDisk) do(write func() error) error {
	if d.left.Add(-1) != 0 {
		return write()
	}
	if d.isWritten {
		return errors.Join(write(), syscall.EIO)
	}
	return syscall.EIO
}

func (d *faultyDisk) StoreLogs(entries []*raft.Log) error {
	return d.do(func() error { return d.labDisk.StoreLogs(entries) })
}

func (d *faultyDisk) DeleteRange(from, to uint64) error {
	return d.do(func() error { return d.labDisk.DeleteRange(from, to) })
}

func (d *faultyDisk) Set(key, value []byte) error {
	return d.do(func() error { return d.labDisk.Set(key, value) })
}

func (d *faultyDisk) SetUint64(key []byte, value uint64) error {
	return d.do(func() error { return d.labDisk.SetUint64(key, value) })
}

// atEachWrite runs a story again and again, and fails another of its writes each time, until it has had them all.
func atEachWrite(t *testing.T, story func(t *testing.T, disk *faultyDisk)) {
	for _, isWritten := range []bool{false, true} {
		for write, hasFailed := int64(1), true; hasFailed && !t.Failed(); write++ {
			disk := &faultyDisk{isWritten: isWritten}
			disk.left.Store(write)
			t.Run(fmt.Sprintf("write %d written=%t", write, isWritten), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) { story(t, disk) })
			})
			hasFailed = disk.left.Load() <= 0
		}
	}
}

// startOn starts a killed member on a faulty disk, and reports whether it opened. It sets isBroken when it ends.
func (l *lab) startOn(disk *faultyDisk, n *labNode, isBroken *atomic.Bool) bool {
	host := l.network.PowerOn(n.host())
	disk.labDisk = n.disk
	n.machine = &checksum{}
	cfg := n.cfg
	cfg.Streams = simulated{must(host.Listen("tcp", n.member.Address))(l.t), host}
	cfg.Machine = n.machine
	cfg.Witness = l.judge.Witness("node " + n.member.Node.String())
	cfg.OpenStore = func(string, *slog.Logger) (Store, raft.SnapshotStore, error) { return disk, n.files, nil }
	cfg.OnBroken = func(error) { isBroken.Store(true) }
	q, err := Open(cfg)
	if err != nil {
		host.PowerOff()
		return false
	}
	n.Quorum = q
	n.kill = sync.OnceFunc(func() {
		host.PowerOff()
		mustDo(l.t, q.Close())
	})
	l.t.Cleanup(n.kill)
	return true
}

// A former leader returns with entries that nobody has, and is behind. It catches up, is elected, demotes a voter and
// compacts its log. A failed write ends it, so the story also kills it before and after each of its writes.
func TestMemberEndsAtAnyFailedWriteAndComesBack(t *testing.T) {
	for name, c := range map[string]struct {
		uncommitted int
		trailing    uint64
	}{
		"its log is cut":                      {2, 100},
		"its log ends before the snapshot":    {0, 1},
		"its log conflicts with the snapshot": {12, 1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			atEachWrite(t, func(t *testing.T, disk *faultyDisk) {
				l := newLab(t, 1, 3, SnapshotPolicy{Trailing: c.trailing})
				n := l.nodes[0]
				l.leaveBehind(n, c.uncommitted)
				var isBroken atomic.Bool
				if l.startOn(disk, n, &isBroken) {
					time.Sleep(3 * time.Second)
					// Until an entry follows the snapshot, raft stands for election with the log that it has dropped, and loses.
					leader := l.commit(l.others(n)...)
					// Each of these fails once the member has ended.
					_ = leader.Transfer(l.within(time.Second), n.member.Node)
					time.Sleep(time.Second)
					_ = n.DemoteVoter(l.within(time.Second), leader.member, 0)
					_ = n.Snapshot()
				}
				if disk.left.Load() <= 0 {
					l.wantEnded(n, disk, &isBroken)
				} else if voters := must(n.Members())(t).Voters(); voters != 2 {
					t.Errorf("without a fault the story ends with %d voters, expected 2", voters)
				}
				n.kill()
				l.start(n)
				l.commit(l.nodes...)
				l.converge()
			})
		})
	}
}

// leaveBehind kills a leader that has uncommitted entries. Its successor takes a snapshot.
func (l *lab) leaveBehind(n *labNode, uncommitted int) {
	others := l.others(n)
	defer l.cut(n, others...)()
	n.mute(others...)
	defer n.unheardBy.Clear()
	for range uncommitted {
		_, _, _ = n.Propose(l.within(time.Millisecond), []byte("uncommitted"))
	}
	n.kill()
	var successor *labNode
	for range 5 {
		successor = l.commit(others...)
	}
	mustDo(l.t, successor.Snapshot())
}

// wantEnded holds that a member has reported its failed write, and neither writes, leads nor answers since.
func (l *lab) wantEnded(n *labNode, disk *faultyDisk, isBroken *atomic.Bool) {
	since := time.Now()
	time.Sleep(3 * time.Second)
	if later := -disk.left.Load(); !isBroken.Load() || later > 0 || n.Leading() {
		l.t.Errorf("it has reported: %t, has made %d more writes, and leads: %t", isBroken.Load(), later, n.Leading())
	}
	for _, other := range l.others(n) {
		if leader, _ := other.Leader(); leader == n.member.Node || other.Answered(n.member).After(since) {
			l.t.Errorf("node %v still hears from it", other.member.Node)
		}
	}
}

func TestBootstrapGoesOnAfterAnyFailedWrite(t *testing.T) {
	t.Parallel()
	atEachWrite(t, func(t *testing.T, disk *faultyDisk) {
		judge := quorumtest.NewJudge(func(rule, detail string) { t.Error(rule, detail) })
		l := &lab{t: t, network: simnet.New(1), judge: judge}
		n := l.add()
		n.kill()
		if l.startOn(disk, n, new(atomic.Bool)) && n.Bootstrap([]Member{n.member}) == nil {
			time.Sleep(3 * time.Second) // It elects itself.
		}
		n.kill()
		l.start(n)
		mustDo(t, n.Bootstrap([]Member{n.member}))
		l.commit(n)
	})
}

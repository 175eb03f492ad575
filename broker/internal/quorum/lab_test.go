package quorum

import (
	"context"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"log/slog"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/quorum/quorumtest"
	"github.com/ister-mq/ister/broker/internal/sim/simnet"
)

// lab is a quorum in a bubble of synctest, whose members a quorumtest.Judge compares. Its sleeps take virtual time.
type lab struct {
	t         *testing.T
	network   *simnet.Network
	judge     *quorumtest.Judge
	snapshots SnapshotPolicy
	nodes     []*labNode
}

// labNode is a member across its restarts.
type labNode struct {
	*Quorum
	member  Member
	machine *checksum
	disk    *labDisk
	files   *labSnapshots
	kill    func()

	resumed   atomic.Pointer[chan struct{}] // while it is open, the member's connections stand still
	unheardBy sync.Map                      // the ids of the nodes that this member's requests do not reach
}

// newLab forms a quorum. Its leader is nodes[0].
func newLab(t *testing.T, seed uint64, voters int, snapshots SnapshotPolicy) *lab {
	var once sync.Once
	fail := func(rule, detail string) { once.Do(func() { t.Errorf("seed %d: %s: %s", seed, rule, detail) }) }
	l := &lab{t: t, network: simnet.New(seed), judge: quorumtest.NewJudge(fail), snapshots: snapshots}
	var members []Member
	for range voters {
		members = append(members, l.add().member)
	}
	for _, n := range l.nodes {
		mustDo(t, n.Bootstrap(members))
	}
	at := slices.Index(l.nodes, l.commit(l.nodes...))
	l.nodes[0], l.nodes[at] = l.nodes[at], l.nodes[0]
	l.converge()
	return l
}

func (l *lab) add() *labNode {
	id := model.NodeID(len(l.nodes) + 1)
	n := &labNode{
		member: Member{Node: id, Incarnation: "inc", Address: virtualHost(id) + ":7650", Voter: true},
		disk:   &labDisk{InmemStore: raft.NewInmemStore()},
		files:  &labSnapshots{},
	}
	l.nodes = append(l.nodes, n)
	l.start(n)
	return n
}

func (l *lab) addLearner() *labNode {
	n := l.add()
	mustDo(l.t, l.nodes[0].AddLearner(l.t.Context(), n.member, 0))
	l.converge()
	return n
}

func (l *lab) start(n *labNode) {
	host := l.network.PowerOn(n.host())
	n.machine = &checksum{}
	q := must(Open(Config{
		Self:      n.member,
		Streams:   labStreams{simulated{must(host.Listen("tcp", n.member.Address))(l.t), host}, n},
		Machine:   n.machine,
		Logger:    quiet(),
		OpenStore: func(string, *slog.Logger) (Store, raft.SnapshotStore, error) { return n.disk, n.files, nil },
		OnBroken:  func(err error) { l.t.Errorf("node %v: %v", n.member.Node, err) },
		Witness:   l.judge.Witness("node " + n.member.Node.String()),
		Snapshots: l.snapshots,
	}))(l.t)
	n.Quorum = q
	n.kill = sync.OnceFunc(func() {
		host.PowerOff()
		mustDo(l.t, q.Close())
	})
	l.t.Cleanup(n.kill)
}

func (n *labNode) host() string { return virtualHost(n.member.Node) }

// commit waits until one of the nodes has committed an entry as a voter, and returns that node.
func (l *lab) commit(among ...*labNode) (leader *labNode) {
	l.t.Helper()
	eventually(l.t, "a live majority commits an entry", func() bool {
		return slices.ContainsFunc(among, func(n *labNode) bool {
			leader = n
			if !n.Leading() {
				return false
			}
			_, _, err := n.Propose(l.within(time.Second), []byte("committed"))
			return err == nil && !n.isSettledLearner()
		})
	})
	return leader
}

// converge waits until all members have applied all of their logs, with the same result.
func (l *lab) converge() {
	l.t.Helper()
	eventually(l.t, "all members have the same state", func() bool {
		first := l.nodes[0]
		return !slices.ContainsFunc(l.nodes, func(n *labNode) bool {
			return n.Status().Applied != first.Status().Last || n.machine.sum.Load() != first.machine.sum.Load()
		})
	})
}

func (l *lab) within(limit time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(l.t.Context(), limit)
	l.t.Cleanup(cancel)
	return ctx
}

func (l *lab) others(n *labNode) []*labNode {
	return slices.DeleteFunc(slices.Clone(l.nodes), func(other *labNode) bool { return other == n })
}

func eachLink(n *labNode, others []*labNode, change func(from, to string)) {
	for _, other := range others {
		change(n.host(), other.host())
		change(other.host(), n.host())
	}
}

func (l *lab) cut(n *labNode, others ...*labNode) (heal func()) {
	eachLink(n, others, l.network.Cut)
	return func() { eachLink(n, others, l.network.Heal) }
}

// distance delays all links of a node.
func (l *lab) distance(n *labNode, by time.Duration) (undo func()) {
	eachLink(n, l.others(n), func(from, to string) { l.network.Slow(from, to, by) })
	return func() { l.distance(n, -by) }
}

// mute loses a node's requests to others. Their requests reach it, and its responses reach them.
func (n *labNode) mute(others ...*labNode) (undo func()) {
	for _, other := range others {
		n.unheardBy.Store(other.member.Node, true)
	}
	return n.unheardBy.Clear
}

// pause holds a node's connections. All that has waited goes on at the same instant, as after SIGCONT.
func (n *labNode) pause() (resume func()) {
	resumed := make(chan struct{})
	n.resumed.Store(&resumed)
	return func() { close(resumed) }
}

func (n *labNode) awaitResume() {
	if resumed := n.resumed.Load(); resumed != nil {
		<-*resumed
	}
}

type labStreams struct {
	Streams
	owner *labNode
}

func (s labStreams) Dial(to Member, timeout time.Duration) (net.Conn, error) {
	c, err := s.Streams.Dial(to, timeout)
	return labConn{c, s.owner, to.Node}, err
}

func (s labStreams) Accept() (net.Conn, error) {
	c, err := s.Streams.Accept()
	return labConn{c, s.owner, model.NoNode}, err
}

type labConn struct {
	net.Conn
	owner  *labNode
	dialed model.NodeID
}

func (c labConn) Read(b []byte) (int, error) {
	defer c.owner.awaitResume()
	return c.Conn.Read(b)
}

func (c labConn) Write(b []byte) (int, error) {
	c.owner.awaitResume()
	if _, isLost := c.owner.unheardBy.Load(c.dialed); isLost {
		// A stream has no holes, so nothing that is written later may arrive.
		return len(b), c.Close()
	}
	return c.Conn.Write(b)
}

// checksum is a machine whose state is the checksum of all that it has applied.
type checksum struct{ sum atomic.Uint32 }

func (c *checksum) Apply(entries []Entry) []any {
	for _, entry := range entries {
		c.sum.Store(crc32.Update(c.sum.Load(), crc32.IEEETable, entry.Data))
	}
	return make([]any, len(entries))
}

func (c *checksum) Snapshot() func() ([]byte, error) {
	state := binary.BigEndian.AppendUint32(nil, c.sum.Load())
	return func() ([]byte, error) { return state, nil }
}

func (c *checksum) Restore(state []byte) error {
	c.sum.Store(binary.BigEndian.Uint32(state))
	return nil
}

// labDisk refuses a gap, as the store on badger does.
type labDisk struct {
	*raft.InmemStore
	sync       atomic.Int64           // how long an append takes
	beforeTerm atomic.Pointer[func()] // is called before a term is stored
}

func (d *labDisk) SetUint64(key []byte, value uint64) error {
	if before := d.beforeTerm.Load(); before != nil && string(key) == termKey {
		(*before)()
	}
	return d.InmemStore.SetUint64(key, value)
}

func (*labDisk) Close() error      { return nil }
func (*labDisk) IsMonotonic() bool { return true }

func (d *labDisk) StoreLogs(entries []*raft.Log) error {
	time.Sleep(time.Duration(d.sync.Load()))
	if last, _ := d.LastIndex(); last != 0 && entries[0].Index != last+1 {
		return fmt.Errorf("store log entry %d: the next one is %d", entries[0].Index, last+1)
	}
	return d.InmemStore.StoreLogs(entries)
}

func (d *labDisk) DeleteRange(from, to uint64) error {
	if last, _ := d.LastIndex(); last == 0 {
		return nil // The last index of raft's store in memory would wrap around.
	}
	return d.InmemStore.DeleteRange(from, to)
}

// labSnapshots shows a snapshot only once it is whole, which raft's store in memory does not.
type labSnapshots struct {
	byID   sync.Map // of *raft.InmemSnapshotStore
	mu     sync.Mutex
	newest []*raft.SnapshotMeta
}

func (s *labSnapshots) Create(
	version raft.SnapshotVersion, index, term uint64, c raft.Configuration, at uint64, t raft.Transport,
) (raft.SnapshotSink, error) {
	one := raft.NewInmemSnapshotStore()
	sink, err := one.Create(version, index, term, c, at, t)
	return followedSink{sink, func() {
		s.byID.Store(sink.ID(), one)
		s.mu.Lock()
		defer s.mu.Unlock()
		if len(s.newest) == 0 || s.newest[0].Index <= index {
			s.newest, _ = one.List() // It never fails.
		}
	}}, err
}

func (s *labSnapshots) List() ([]*raft.SnapshotMeta, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.newest, nil
}

func (s *labSnapshots) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	one, _ := s.byID.Load(id)
	return one.(*raft.InmemSnapshotStore).Open(id)
}

package dataplane

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ister-mq/ister/broker/internal/dataapi"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/peer"
	"github.com/ister-mq/ister/broker/internal/record"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/broker/internal/verify"
	"github.com/ister-mq/ister/broker/internal/vfs"
	"github.com/ister-mq/ister/internal/testkit/testwait"
	"github.com/ister-mq/ister/setups/porttest"
)

// quorum stands in for raft: one image, one writer, every node sees each change
// at once. Decide and Apply are the real ones.
type quorum struct {
	t  testing.TB
	mu sync.Mutex
	im *metadata.Image
	on []func(old, new *metadata.Image)
}

func (q *quorum) image() *metadata.Image {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.im
}

func (q *quorum) propose(cmd metadata.Command) (any, error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	d, err := metadata.Decide(q.im, cmd, metadata.Env{Now: time.Now(), NewUUID: func() (b [16]byte) { rand.Read(b[:]); return b }})
	if err != nil || len(d.Records) == 0 {
		return d.Result, err
	}
	next, ok := q.im.Apply(metadata.Batch{Base: q.im.Revision, Records: d.Records})
	if !ok {
		return nil, errors.New("stale batch")
	}
	old := q.im
	q.im = next
	for _, f := range q.on {
		f(old, next)
	}
	return d.Result, nil
}

func (q *quorum) must(cmd metadata.Command) any {
	q.t.Helper()
	result, err := q.propose(cmd)
	if err != nil {
		q.t.Fatalf("%T: %v", cmd, err)
	}
	return result
}

// testNode is one node of a test cluster. Its disk outlives its planes.
type testNode struct {
	q       *quorum
	id      model.NodeID
	fs      *vfs.Faulty
	memory  *vfs.Memory
	cfg     Config
	epoch   model.NodeEpoch
	lease   atomic.Bool
	unheard atomic.Bool // no controller answers its commands

	beforeAnswer atomic.Pointer[func()]         // runs between a proposal and its answer
	frozen       atomic.Pointer[metadata.Image] // what a node that is cut off knows; nil: the newest
	listener     net.Listener
	endpoint     *peer.Endpoint
	plane        *Plane
}

func (m *testNode) Image() *metadata.Image {
	newest := m.q.image() // Read later, it could have a change from after the freeze.
	if im := m.frozen.Load(); im != nil {
		return im
	}
	return newest
}
func (m *testNode) OnImage(f func(old, new *metadata.Image)) {
	m.q.mu.Lock()
	defer m.q.mu.Unlock()
	m.q.on = append(m.q.on, f)
	f(nil, m.q.im)
}
func (m *testNode) Propose(_ context.Context, cmd metadata.Command) (any, error) {
	if m.unheard.Load() {
		return nil, refusal.New(refusal.NoController, "", "there is no controller", "")
	}
	if beforeAnswer := m.beforeAnswer.Load(); beforeAnswer != nil {
		defer (*beforeAnswer)()
	}
	return m.q.propose(cmd)
}
func (m *testNode) Self() (model.NodeID, model.NodeEpoch) { return m.id, m.epoch }
func (m *testNode) LeaseValid() bool                      { return m.lease.Load() }
func (m *testNode) Controller() (model.NodeID, bool)      { return 1, true }

// cluster is n nodes with real planes, logs in memory and real connections.
type cluster struct {
	*quorum
	nodes   []*testNode     // nodes[i] has id i+1
	network *virtualNetwork // nil: TCP
}

const testCluster = model.ClusterID("test-cluster")

// testLagMax keeps followers in the ISR over a pause of the process. Without them a leader refuses writes, or commits
// and deletes what they do not have.
const testLagMax = 5 * time.Second

func newCluster(t testing.TB, n int, change func(*Config)) *cluster {
	t.Helper()
	return newClusterOn(t, nil, metadata.LevelNewest, n, change)
}

func newClusterOn(t testing.TB, network *virtualNetwork, level metadata.Level, n int, change func(*Config)) *cluster {
	t.Helper()
	c := &cluster{quorum: &quorum{t: t, im: metadata.Empty()}, network: network}
	form := &metadata.FormCluster{Cluster: testCluster, Level: level}
	for i := range n {
		m := c.newMember(i+1, change)
		form.Nodes = append(form.Nodes, m.asNew())
	}
	c.must(form)
	for _, m := range c.nodes {
		c.start(m, false)
	}
	t.Cleanup(func() {
		for _, m := range c.nodes {
			c.stop(m)
		}
	})
	return c
}

func (c *cluster) listen() (net.Listener, error) {
	if c.network != nil {
		return c.network.listen()
	}
	return net.Listen("tcp", porttest.Address(c.t))
}

func (c *cluster) newMember(id int, change func(*Config)) *testNode {
	l, err := c.listen()
	if err != nil {
		c.t.Fatal(err)
	}
	memory := vfs.NewMemory()
	m := &testNode{q: c.quorum, id: model.NodeID(id), memory: memory, fs: vfs.NewFaulty(memory), listener: l}
	m.lease.Store(true)
	m.cfg = Config{FS: m.fs, Dir: "/data", FetchWait: 50 * time.Millisecond, LagMax: testLagMax}
	if os.Getenv("ISTER_TEST_LOG") != "" {
		m.cfg.Logger = slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelDebug})).With("on", id)
	}
	if change != nil {
		change(&m.cfg)
	}
	c.nodes = append(c.nodes, m)
	return m
}

func (m *testNode) asNew() metadata.NewNode { return m.asNewOn(m.listener.Addr().String()) }

func (m *testNode) asNewOn(address string) metadata.NewNode {
	return metadata.NewNode{
		ID: m.id, Incarnation: model.Incarnation(fmt.Sprintf("incarnation-%d", m.id)), Rack: fmt.Sprintf("rack-%d", m.id),
		Levels:    metadata.Supported,
		Endpoints: metadata.Endpoints{Kafka: fmt.Sprintf("kafka-%d:1", m.id), Admin: fmt.Sprintf("admin-%d:1", m.id), Raft: address},
	}
}

// start opens the plane, registers and unfences.
func (c *cluster) start(m *testNode, clean bool) {
	c.t.Helper()
	if m.listener == nil {
		l, err := c.listen()
		if err != nil {
			c.t.Fatal(err)
		}
		m.listener = l
	}
	plane, err := Open(m.cfg)
	if err != nil {
		c.t.Fatal(err)
	}
	if plane.Clean() != clean {
		c.t.Fatalf("node %d: clean marker %v, want %v", m.id, plane.Clean(), clean)
	}
	n := m.asNew()
	result := c.must(&metadata.RegisterNode{Levels: n.Levels, ID: m.id, Cluster: testCluster, Incarnation: n.Incarnation, Endpoints: n.Endpoints, Rack: n.Rack, Clean: clean}).(*metadata.NodeResult)
	m.epoch, m.plane = result.Epoch, plane
	var dial peer.Dial
	if c.network != nil {
		dial = c.network.dial
	}
	m.endpoint = peer.New(peer.Config{Listener: m.listener, Dial: dial, Logger: slog.New(slog.DiscardHandler)})
	m.endpoint.SetIdentity(peer.Identity{Cluster: testCluster, Node: m.id, Incarnation: n.Incarnation, Epoch: m.epoch})
	m.endpoint.HandleFetch(plane)
	extents := func(_ context.Context, _ peer.Identity, ids []model.Partition) (any, error) {
		return plane.verifier.Extents(ids), nil
	}
	m.endpoint.Handle(verify.ExtentsCall, peer.MembersOnly, peer.Decoded(extents))
	m.endpoint.Start()
	plane.Run(m, m.endpoint)
	c.must(&metadata.UnfenceNode{ID: m.id, Epoch: m.epoch})
	eventually(c.t, "node opens its replicas", plane.Ready)
}

// stop ends a node in order.
func (c *cluster) stop(m *testNode) {
	if m.plane == nil {
		return
	}
	m.plane.FailWaiters()
	m.endpoint.Close()
	if err := m.plane.Close(); err != nil {
		c.t.Errorf("close node %d: %v", m.id, err)
	}
	m.plane, m.listener = nil, nil
}

// crash ends a node at once and fences it; what its disk had not synced may be
// gone, by the seed.
func (c *cluster) crash(m *testNode, seed uint64) {
	c.cutPower(m, seed)
	c.must(&metadata.FenceNode{ID: m.id, Epoch: m.epoch, Reason: "crashed"})
}

// cutPower is a crash that nobody lives to see.
func (c *cluster) cutPower(m *testNode, seed uint64) {
	m.plane.FailWaiters()
	m.endpoint.Close()
	m.plane.Abandon()
	m.plane, m.listener = nil, nil
	m.memory = m.memory.CrashClone(seed)
	m.fs = vfs.NewFaulty(m.memory)
	m.cfg.FS = m.fs
}

// topic makes a topic with one partition on the given nodes and waits for it.
func (c *cluster) topic(name string, config map[string]string, nodes ...model.NodeID) model.Partition {
	c.t.Helper()
	result := c.must(&metadata.CreateTopic{
		Name: model.TopicName{Namespace: "default", Topic: name}, Config: config, Assignment: [][]model.NodeID{nodes},
	}).(*metadata.TopicResult)
	id := model.Partition{Topic: result.Topic.ID}
	eventually(c.t, "leader serves", func() bool {
		l := c.leader(id).plane.local(id)
		return l != nil && l.leads.Load()
	})
	return id
}

func (c *cluster) leader(id model.Partition) *testNode {
	c.t.Helper()
	p := c.image().Partition(id)
	if p == nil || p.Leader == model.NoNode {
		c.t.Fatalf("%s has no leader", id)
	}
	return c.nodes[p.Leader-1]
}

// isr waits for the ISR to be exactly the given nodes.
func (c *cluster) isr(id model.Partition, nodes ...model.NodeID) {
	c.t.Helper()
	eventually(c.t, fmt.Sprintf("isr is %v", nodes), func() bool {
		got := c.image().Partition(id).ISR
		if len(got) != len(nodes) {
			return false
		}
		for _, n := range nodes {
			if !model.HasNode(got, n) {
				return false
			}
		}
		return true
	})
}

// elect hands a partition over, once the target is in sync, and waits until it
// leads.
func (c *cluster) elect(id model.Partition, to model.NodeID) {
	c.t.Helper()
	eventually(c.t, fmt.Sprintf("node %d is elected", to), func() bool {
		result := c.must(&metadata.ElectLeaders{Elections: []metadata.Election{{Partition: id, Leader: to}}}).(*metadata.ElectResult)
		return result.Refusals[0] == "" || c.image().Partition(id).Leader == to
	})
	plane := c.nodes[to-1].plane
	eventually(c.t, "the new leader leads", func() bool { // in this epoch, not in one before that it has not heard the end of
		l := plane.local(id)
		return l != nil && l.leads.Load() && plane.heardEpoch(id) == c.image().Partition(id).LeaderEpoch
	})
	c.awaitCarriedOut(c.nodes[to-1]) // A replica leads before it has stopped copying from its predecessor.
}

// awaitCarriedOut waits until a node has done all that the present metadata asks of it.
func (c *cluster) awaitCarriedOut(m *testNode) {
	c.t.Helper()
	revision := c.image().Revision
	eventually(c.t, "the node carries the metadata out", func() bool {
		return m.plane.image.Load().Revision >= revision
	})
}

// produce sends one batch and waits for the answer.
func (m *testNode) produce(id model.Partition, acks dataapi.Acks, batch record.Checked) dataapi.ProduceResult {
	return <-m.produceLater(id, acks, 10*time.Second, batch)
}

func (m *testNode) produceLater(id model.Partition, acks dataapi.Acks, timeout time.Duration, batch record.Checked) chan dataapi.ProduceResult {
	request := &dataapi.ProduceRequest{
		Acks: acks, Timeout: timeout,
		Partitions: []dataapi.ProducePartition{{ID: id, Batch: batch}}, Results: make([]dataapi.ProduceResult, 1),
	}
	out := make(chan dataapi.ProduceResult, 1)
	m.plane.Produce(request, func() { out <- request.Results[0] })
	return out
}

// must produces and returns the base offset.
func (c *cluster) send(id model.Partition, values ...string) model.Offset {
	c.t.Helper()
	result := c.leader(id).produce(id, dataapi.AcksAll, batch(values...))
	if result.Err != nil {
		c.t.Fatalf("produce: %v", result.Err)
	}
	return result.Base
}

func batch(values ...string) record.Checked {
	recs := make([]record.Rec, len(values))
	for i, v := range values {
		recs[i] = record.Rec{Timestamp: time.Now().UnixMilli(), Value: []byte(v)}
	}
	return checked(record.Build(record.BuildOptions{}, recs...))
}

// checked is a batch as the edge hands it on.
func checked(b []byte) record.Checked {
	out, err := record.CheckProduce(b)
	if err != nil {
		panic(err)
	}
	return out
}

// values reads a partition on a node from an offset, as a consumer would.
func (m *testNode) values(t *testing.T, id model.Partition, from model.Offset) []string {
	t.Helper()
	out, err := m.valuesOrRefusal(t, id, from)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// valuesOrRefusal is values for a node that may stop leading meanwhile.
func (m *testNode) valuesOrRefusal(t *testing.T, id model.Partition, from model.Offset) ([]string, error) {
	t.Helper()
	var out []string
	for {
		response := m.plane.Fetch(context.Background(), &dataapi.FetchRequest{MaxBytes: 1 << 20, Partitions: []dataapi.FetchPartition{{
			ID: id, Offset: from, LeaderEpoch: model.NoEpoch, LastFetchedEpoch: model.NoEpoch, MaxBytes: 1 << 20,
		}}})
		part := response.Partitions[0]
		if part.Err != nil {
			return nil, fmt.Errorf("fetch at %d: %w", from, part.Err)
		}
		if len(part.Records) == 0 {
			return out, nil
		}
		for rest := part.Records; len(rest) > 0; {
			one, more, h, err := record.Next(rest)
			if err != nil {
				t.Fatal(err)
			}
			recs, err := record.Decode(one, 1<<20)
			if err != nil {
				t.Fatal(err)
			}
			for _, r := range recs {
				out = append(out, string(r.Value))
			}
			rest, from = more, h.NextOffset()
		}
	}
}

var eventually = testwait.Within(time.Minute, time.Millisecond)

func wantRefusal(t *testing.T, err error, reason refusal.Reason) {
	t.Helper()
	if !refusal.Is(err, reason) {
		t.Fatalf("got %v, want %s", err, reason)
	}
}

package dataplane

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ister-mq/ister/broker/internal/dataapi"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
	"github.com/ister-mq/ister/broker/internal/replica"
	"github.com/ister-mq/ister/broker/internal/verify"
	"github.com/ister-mq/ister/broker/internal/vfs"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// logFiles is the directory of a log, as somebody sees it who should leave it alone.
type logFiles struct {
	t    *testing.T
	disk vfs.FS
	dir  string
}

func (m *testNode) files(t *testing.T, id model.Partition) logFiles {
	return logFiles{t, m.memory, "/data/logs/" + id.String()}
}

func (f logFiles) must(errs ...error) {
	f.t.Helper()
	if err := errors.Join(errs...); err != nil {
		f.t.Fatal(err)
	}
}

// named lists the files with a suffix, oldest first.
func (f logFiles) named(suffix string) []string {
	names, err := f.disk.List(f.dir)
	f.must(err)
	names = xslices.Filter(names, func(name string) bool { return strings.HasSuffix(name, suffix) })
	return xslices.Map(names, func(name string) string { return path.Join(f.dir, name) })
}

func (f logFiles) segments() []string { return f.named(".log") }

func (f logFiles) remove(names ...string) {
	for _, name := range names {
		f.must(f.disk.Remove(name))
	}
}

// keepFirstBatch cuts a segment file exactly between two batches.
func (f logFiles) keepFirstBatch(name string) {
	const header = 128
	content, err := vfs.ReadFile(f.disk, name, 1<<20)
	f.must(err)
	_, size, err := record.Parse(content[header:])
	f.must(err)
	file, err := f.disk.Open(name)
	f.must(err)
	f.must(file.Truncate(int64(header+size)), file.Close())
}

// harm is something that happens to the files of a log.
type harm struct {
	name string
	do   func(logFiles)
	// left is how many of the records that a filled topic has can still be read.
	left int
}

// A filled topic has 5 segments of 4 records.
const filledRecords = 20

// filledValue is the value that a filled topic has at an offset.
func filledValue(at model.Offset) string { return fmt.Sprintf("%04d", at) + strings.Repeat("x", 3896) }

var harms = []harm{
	{"oldest segments", func(f logFiles) { f.remove(f.segments()[:2]...) }, 12},
	{"oldest segments with their indexes", func(f logFiles) { f.remove(f.segments()[0], f.named(".index")[0]) }, 16},
	{"middle segment", func(f logFiles) { f.remove(f.segments()[2]) }, 16},
	{"newest segment", func(f logFiles) { f.remove(f.segments()[4]) }, 16},
	{"all segments", func(f logFiles) { f.remove(f.segments()...) }, 0},
	{"all files", func(f logFiles) { f.remove(f.named("")...) }, 0},
	{"directory", func(f logFiles) { f.must(f.disk.RemoveAll(f.dir)) }, 0},
	{"middle segment cut", func(f logFiles) { f.keepFirstBatch(f.segments()[1]) }, 17},
	{"newest segment cut", func(f logFiles) { f.keepFirstBatch(f.segments()[4]) }, 17},
	{"all but the segments", func(f logFiles) {
		f.remove(slices.Concat(f.named(".index"), f.named(".producers"), f.named("checkpoint"))...)
	}, filledRecords},
}

// filled makes a topic with filledRecords from an offset on. The records before that offset are deleted.
func (c *cluster) filled(t *testing.T, start model.Offset, flush string, nodes ...model.NodeID) model.Partition {
	t.Helper()
	config := map[string]string{metadata.KeySegmentBytes: "16384", metadata.KeyFlushPolicy: flush}
	id := c.topic("orders", config, nodes...)
	for at := range start + filledRecords {
		c.send(id, filledValue(at))
	}
	if got := c.leader(id).deleteRecords(t.Context(), id, start); got.Err != nil {
		t.Fatal(got.Err)
	}
	for _, node := range nodes {
		m := c.nodes[node-1]
		eventually(t, "every replica has all records", func() bool { return m.logEnd(id) == start+filledRecords })
		m.leaveToDisk(t, id)
		m.files(t, id).must(m.plane.local(id).log.SaveAge(0))
	}
	return id
}

// moments are when files are harmed. Each gets the nodes concerned, and leaves them running.
var moments = []struct {
	name string
	run  func(c *cluster, id model.Partition, nodes []*testNode, harm func(*testNode))
}{
	{"stopped", func(c *cluster, _ model.Partition, nodes []*testNode, harm func(*testNode)) {
		for _, m := range nodes {
			c.must(&metadata.FenceNode{ID: m.id, Epoch: m.epoch, Reason: "the node stops"})
			c.stop(m)
			harm(m)
		}
		for _, m := range nodes {
			c.start(m, true)
		}
	}},
	{"crashed", func(c *cluster, _ model.Partition, nodes []*testNode, harm func(*testNode)) {
		for _, m := range nodes { // Nobody fences them, so they stay in the ISR.
			m.plane.FailWaiters()
			_ = m.endpoint.Close()
			m.plane.Abandon()
			m.plane, m.listener = nil, nil
			harm(m)
		}
		for _, m := range nodes {
			c.start(m, false)
		}
	}},
	{"running", func(_ *cluster, id model.Partition, nodes []*testNode, harm func(*testNode)) {
		for _, m := range nodes {
			harm(m)
		}
		for _, m := range nodes {
			m.plane.local(id).checkFiles() // as presenceLoop does within a second
		}
	}},
}

// isWhole reports that a node has an open log of exactly these offsets, and that the controller counts on it.
func (c *cluster) isWhole(m *testNode, id model.Partition, start, end model.Offset) bool {
	p, e := c.image().Partition(id), m.plane.verifier.Extents([]model.Partition{id})[0]
	return e.Fault == "" && e.Start == start && e.End == end && model.HasNode(p.ISR, m.id) && p.Impairment(m.id) == nil
}

func (m *testNode) isFollowedByAll(id model.Partition) bool {
	l := m.plane.local(id)
	l.mu.Lock()
	defer l.mu.Unlock()
	isSilent := func(f replica.ReplicaProgress) bool { return !f.Known }
	return l.serving(m.q.image().Partition(id).LeaderEpoch) == nil &&
		!slices.ContainsFunc(l.replica.Progress(time.Now()), isSilent)
}

// wantWholeEverywhere has each node lead in turn, and requires all records of a filled topic from it.
func (c *cluster) wantWholeEverywhere(t *testing.T, id model.Partition, start model.Offset) {
	t.Helper()
	eventually(t, "every replica is whole", func() bool {
		lacks := func(m *testNode) bool { return !c.isWhole(m, id, start, start+filledRecords) }
		return !slices.ContainsFunc(c.nodes, lacks)
	})
	for _, m := range c.nodes {
		eventually(t, "it leads, and all follow it", func() bool {
			// A leader that has just started may give way once, to a follower with a later leader epoch.
			c.must(&metadata.ElectLeaders{Elections: []metadata.Election{{Partition: id, Leader: m.id}}})
			return m.isFollowedByAll(id) && m.highWatermark(id) == start+filledRecords
		})
		earliest := m.offset(t, id, dataapi.TimestampEarliest).Offset
		values := m.values(t, id, start)
		for i, value := range values {
			if at := start + model.Offset(i); value != filledValue(at) {
				t.Fatalf("node %d has a wrong value at offset %d, which begins with %.8q", m.id, at, value)
			}
		}
		if got := len(values); got != filledRecords || earliest != start {
			t.Fatalf("node %d has %d records and starts at %d, want %d from %d",
				m.id, got, earliest, filledRecords, start)
		}
	}
}

// Every harm comes at every moment. Who suffers it and the topic go round with different periods.
func TestLostFilesSpreadToNoOtherReplicaAndAreCopiedAnew(t *testing.T) {
	victims := [][]int{{0}, {1}, {0, 1}, {1, 2}} // The first node leads.
	for i := range len(harms) * len(moments) {
		h, moment, who := harms[i/len(moments)], moments[i%len(moments)], victims[i%len(victims)]
		start, flush := model.Offset(8*(i%5%2)), "sync"
		if i%7 == 3 {
			flush = "os"
		}
		name := fmt.Sprintf("%s/%s/nodes %v/start %d/%s", h.name, moment.name, who, start, flush)
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, 3, nil)
			id := c.filled(t, start, flush, 1, 2, 3)
			nodes := xslices.Map(who, func(i int) *testNode { return c.nodes[i] })
			moment.run(c, id, nodes, func(m *testNode) { h.do(m.files(t, id)) })
			c.wantWholeEverywhere(t, id, start)
		})
	}
}

// awaitLoss waits until a partition has no leader because a node has lost records, and returns what verify would say.
func (c *cluster) awaitLoss(t *testing.T, m *testNode, id model.Partition) string {
	t.Helper()
	eventually(t, "the partition says that records are lost", func() bool {
		p := c.image().Partition(id)
		known := p.Impairment(m.id)
		return known != nil && known.State == metadata.CopyIncomplete &&
			strings.Contains(c.image().WhyOffline(p), "has lost committed records")
	})
	e := m.plane.verifier.Extents([]model.Partition{id})[0]
	if !e.IsIncomplete {
		t.Fatalf("the replica says %+v", e)
	}
	return e.Fault
}

func (c *cluster) acceptLoss(t *testing.T, m *testNode, id model.Partition) {
	t.Helper()
	c.must(&metadata.ElectLeaders{Elections: []metadata.Election{{Partition: id, Leader: m.id}}, AcceptLoss: true})
	eventually(t, "it leads", m.plane.local(id).leads.Load)
}

func TestLossOfTheOnlyReplicaIsNamedAndCostsNoOtherRecord(t *testing.T) {
	for i := range len(harms) * len(moments) {
		h, moment, start := harms[i/len(moments)], moments[i%len(moments)], model.Offset(8*(i%2))
		t.Run(fmt.Sprintf("%s/%s/start %d", h.name, moment.name, start), func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, 1, nil)
			id, m := c.filled(t, start, "sync", 1), c.nodes[0]
			moment.run(c, id, c.nodes, func(m *testNode) { h.do(m.files(t, id)) })
			if h.left == filledRecords {
				c.wantWholeEverywhere(t, id, start)
				return
			}
			if said := c.awaitLoss(t, m, id); !strings.Contains(said, "offset") {
				t.Errorf("the replica names no offset: %s", said)
			}
			c.acceptLoss(t, m, id)
			c.send(id, "after")
			c.stop(m)
			c.start(m, true)
			eventually(t, "it leads after a restart", m.plane.local(id).leads.Load)
			earliest := m.offset(t, id, dataapi.TimestampEarliest).Offset
			if got := len(m.values(t, id, earliest)); got != h.left+1 || earliest > start {
				t.Errorf("%d records are left from offset %d on, want %d from %d", got, earliest, h.left+1, start)
			}
		})
	}
}

func TestFilesThatArePutBackEndTheLoss(t *testing.T) {
	c := newCluster(t, 1, nil)
	id, m := c.filled(t, 0, "sync", 1), c.nodes[0]
	f := m.files(t, id)
	oldest := f.segments()[0]
	c.stop(m)
	f.must(f.disk.Rename(oldest, "/data/elsewhere"))
	c.start(m, true)
	if said := c.awaitLoss(t, m, id); !strings.Contains(said, "offsets 0 to 3") {
		t.Errorf("the replica says: %s", said)
	}
	c.stop(m)
	f.must(f.disk.Rename("/data/elsewhere", oldest))
	c.start(m, false)
	c.wantWholeEverywhere(t, id, 0)
}

// A job removes old files on every broker. The leader that the metadata names is no better than the others.
func TestReplicasThatAllLackRecordsKeepWhatTheyHave(t *testing.T) {
	c := newCluster(t, 3, nil)
	id := c.filled(t, 0, "sync", 1, 2, 3)
	moments[1].run(c, id, []*testNode{c.nodes[2], c.nodes[1], c.nodes[0]}, func(m *testNode) {
		f := m.files(t, id)
		f.remove(f.segments()[:4-m.id]...)
	})
	for _, m := range c.nodes {
		c.awaitLoss(t, m, id)
		if got := m.plane.Reach([]model.Partition{id})[0]; got.End != filledRecords || got.Lacks != 4*int64(4-m.id) {
			t.Errorf("node %d reaches %+v", m.id, got)
		}
	}
	c.acceptLoss(t, c.nodes[2], id)
	c.isr(id, 1, 2, 3)
	c.elect(id, 1)
	c.holds(t, id, filledRecords-4)
}

// The brokers are stopped one after the other, so the first one leaves the ISR. Only its files are left alone.
func TestWholeReplicaOutsideTheISRLeadsUnlessItIsBehind(t *testing.T) {
	for _, isBehind := range []bool{false, true} {
		c := newCluster(t, 3, nil)
		id, whole := c.filled(t, 0, "sync", 1, 2, 3), c.nodes[2]
		c.must(&metadata.FenceNode{ID: whole.id, Epoch: whole.epoch, Reason: "the node stops"})
		c.stop(whole)
		if isBehind {
			c.send(id, "missed")
		}
		moments[0].run(c, id, c.nodes[:2], func(m *testNode) { harms[0].do(m.files(t, id)) })
		c.start(whole, true)
		if !isBehind {
			c.wantWholeEverywhere(t, id, 0)
			continue
		}
		for _, m := range c.nodes[:2] {
			c.awaitLoss(t, m, id)
			m.plane.askExtents(c.image(), whole.id, []*local{m.plane.local(id)})
		}
		if leader := c.image().Partition(id).Leader; leader != model.NoNode {
			t.Errorf("node %d leads, although each replica lacks records that another one has", leader)
		}
	}
}

// Earlier releases have the start in the checkpoint only. If that is lost, the leader says whether it is the true one.
func TestUnrecordedStartThatTheLeaderSharesCostsNoCopy(t *testing.T) {
	c := newCluster(t, 3, nil)
	id, m := c.filled(t, 8, "sync", 1, 2, 3), c.nodes[1]
	moments[0].run(c, id, []*testNode{m}, func(m *testNode) {
		f := m.files(t, id)
		f.remove(f.named("checkpoint")...)
		first, err := f.disk.Open(f.segments()[0])
		f.must(err)
		_, err = first.WriteAt(make([]byte, 64), 64) // the marks
		f.must(err, first.Close())
	})
	c.wantWholeEverywhere(t, id, 8)
	if names, err := m.memory.List("/data/logs"); err != nil || len(names) != 1 {
		t.Errorf("the log was set aside: %v, %v", names, err)
	}
}

func TestLostFileIsNoticedWithoutAReader(t *testing.T) {
	c := newCluster(t, 3, nil)
	id, m := c.filled(t, 0, "sync", 1, 2, 3), c.nodes[1]
	f := m.files(t, id)
	oldest := f.segments()[0]
	f.remove(oldest)
	eventually(t, "the file is copied anew", func() bool {
		_, err := f.disk.Stat(oldest)
		return err == nil
	})
	c.wantWholeEverywhere(t, id, 0)
}

// A node may wait long for a controller, and be stopped again meanwhile.
func TestHighWatermarksOutliveAStartThatOpensNoLog(t *testing.T) {
	c := newCluster(t, 1, nil)
	id, m := c.filled(t, 0, "sync", 1), c.nodes[0]
	c.stop(m)
	plane, err := Open(m.cfg)
	if err != nil {
		t.Fatal(err)
	}
	if err := plane.Close(); err != nil {
		t.Fatal(err)
	}
	if got := plane.readMarks()[id]; got != filledRecords {
		t.Errorf("the checkpoint has the high watermark %d, want %d", got, filledRecords)
	}
}

func TestDamageInTheOnlyReplicaIsAFindingUntilItIsGivenUp(t *testing.T) {
	c := newCluster(t, 1, nil)
	id, m := c.filled(t, 0, "sync", 1), c.nodes[0]
	damageFirstSegment(t, m.memory, m.files(t, id).dir)
	extents := map[model.NodeID]verify.Extent{m.id: m.plane.verifier.Extents([]model.Partition{id})[0]}
	check := verify.Begin(c.image().Partition(id), false, extents, 0, 1<<20)
	if check.Question() == nil {
		t.Fatal("verify does not read the replica")
	}
	check.Take(map[model.NodeID]verify.Answer{m.id: m.plane.verifier.Sums(t.Context(), []verify.Question{*check.Question()})[0]})
	if problems := check.Result().Problems; len(problems) != 1 || problems[0].Code != verify.ReplicaUnreadable {
		t.Errorf("verify finds %+v", problems)
	}
	found := m.plane.checks.checkDamaged()
	if len(found) != 1 || !strings.Contains(fmt.Sprint(found[0]), "--partition 0 --before 4") {
		t.Fatalf("health finds %+v", found)
	}
	if got := m.deleteRecords(t.Context(), id, 4); got.Err != nil {
		t.Fatal(got.Err)
	}
	m.plane.local(id).reviewDamage()
	if found := m.plane.checks.checkDamaged(); len(found) > 0 {
		t.Errorf("health still finds %+v", found)
	}
}

// The broker is killed before any checkpoint of high watermarks has the log.
func TestLostDirectoryIsNoticedWithoutACheckpoint(t *testing.T) {
	c := newCluster(t, 1, func(cfg *Config) { cfg.CheckpointInterval = time.Hour })
	id, m := c.topic("orders", nil, 1), c.nodes[0]
	c.send(id, "first")
	moments[1].run(c, id, c.nodes, func(m *testNode) {
		f := m.files(t, id)
		f.must(f.disk.RemoveAll(f.dir))
	})
	c.awaitLoss(t, m, id)
}

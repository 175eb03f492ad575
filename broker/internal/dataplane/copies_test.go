package dataplane

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ister-mq/ister/broker/internal/dataapi"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/broker/internal/vfs"
	"github.com/ister-mq/ister/setups/porttest"
)

// newestFile gives the content of a partition's newest log file to change, and writes it
// back.
func newestFile(t *testing.T, fs vfs.FS, id model.Partition, change func([]byte) []byte) {
	t.Helper()
	dir := "/data/logs/" + id.String()
	names, err := fs.List(dir)
	if err != nil {
		t.Fatal(err)
	}
	newest := ""
	for _, name := range names {
		if strings.HasSuffix(name, ".log") {
			newest = max(newest, dir+"/"+name)
		}
	}
	content, err := vfs.ReadFile(fs, newest, 1<<20)
	if err != nil {
		t.Fatal(err)
	}
	f, err := fs.Open(newest)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if _, err := f.WriteAt(change(content), 0); err != nil {
		t.Fatal(err)
	}
	if err := f.Sync(); err != nil {
		t.Fatal(err)
	}
}

// flipBit damages the record that has a value.
func flipBit(t *testing.T, fs vfs.FS, id model.Partition, value string) {
	t.Helper()
	newestFile(t, fs, id, func(b []byte) []byte {
		at := bytes.Index(b, []byte(value))
		if at < 0 {
			t.Fatalf("%s is not in the log", value)
		}
		b[at] ^= 1
		return b
	})
}

// tearTail leaves a part of a batch at the end, as a power cut does.
func tearTail(t *testing.T, fs vfs.FS, id model.Partition, length int) {
	t.Helper()
	newestFile(t, fs, id, func(b []byte) []byte { return append(b, bytes.Repeat([]byte{1}, length)...) })
}

// holds waits until a node leads that gives out all n records.
func (c *cluster) holds(t *testing.T, id model.Partition, n int) {
	t.Helper()
	eventually(t, fmt.Sprintf("a leader has all %d records", n), func() bool {
		p := c.image().Partition(id)
		if p.Leader == model.NoNode || c.nodes[p.Leader-1].plane == nil {
			return false
		}
		m := c.nodes[p.Leader-1]
		if l := m.plane.local(id); l == nil || !l.leads.Load() || m.plane.heardEpoch(id) != p.LeaderEpoch {
			return false
		}
		// A leader may give way during the read. One that has stayed must not refuse.
		values, err := m.valuesOrRefusal(t, id, 0)
		if err != nil && c.image().Partition(id).LeaderEpoch == p.LeaderEpoch {
			t.Fatal(err)
		}
		return err == nil && len(values) == n
	})
}

// All processes die at once, and a bit of one copy is damaged. The recovery of that copy
// cuts what follows it. It starts first, and is the preferred leader.
func TestCopyThatRecoveryCutDoesNotLeadAndComesBackWhole(t *testing.T) {
	c := newCluster(t, 3, nil)
	id := c.topic("orders", nil, 1, 2, 3)
	for i := range 300 {
		c.send(id, fmt.Sprint("v", i))
	}
	for i, m := range c.nodes {
		c.cutPower(m, uint64(i))
	}
	flipBit(t, c.nodes[0].memory, id, "v90")
	for _, m := range c.nodes {
		c.start(m, false)
	}
	c.holds(t, id, 300)
	c.isr(id, 1, 2, 3)
	c.elect(id, 1)
	c.holds(t, id, 300)
}

// The power fails everywhere in the middle of writes, so that recovery cuts every log.
func TestPowerCutOfTheClusterHealsByItself(t *testing.T) {
	for seed := range uint64(8) {
		c := newCluster(t, 3, nil)
		id := c.topic("orders", nil, 1, 2, 3)
		for i := range 20 {
			c.send(id, fmt.Sprint("v", i))
		}
		for i, m := range c.nodes {
			c.cutPower(m, seed*3+uint64(i))
			tearTail(t, m.memory, id, 50+10*i)
		}
		for _, m := range c.nodes {
			c.start(m, false)
		}
		started := time.Now()
		c.holds(t, id, 20)
		c.isr(id, 1, 2, 3)
		t.Logf("seed %d: whole after %v", seed, time.Since(started))
		c.send(id, "after")
		for _, m := range c.nodes {
			c.stop(m)
		}
	}
}

// The checksum of a batch does not cover its leader epoch. A copy with a damaged one would
// seem to reach farther than all others.
func TestCopyWithALeaderEpochThatNeverWasIsSetAside(t *testing.T) {
	c := newCluster(t, 3, nil)
	id := c.topic("orders", nil, 1, 2, 3)
	for i := range 50 {
		c.send(id, fmt.Sprint("v", i))
	}
	for i, m := range c.nodes {
		c.cutPower(m, uint64(i))
		tearTail(t, m.memory, id, 30)
	}
	newestFile(t, c.nodes[0].memory, id, func(b []byte) []byte {
		batch := bytes.Index(b, []byte("v49")) - 67 // a header of 61 bytes, and 6 before the value
		b[batch+12] ^= 1                            // the highest byte of the leader epoch
		return b
	})
	for _, m := range c.nodes {
		c.start(m, false)
	}
	c.holds(t, id, 50)
	c.isr(id, 1, 2, 3)
}

// twoDamagedCopies cuts the power of three members with 50 records, and starts two of them with 25 and 30.
func twoDamagedCopies(t *testing.T) (*cluster, model.Partition) {
	t.Helper()
	c := newCluster(t, 3, nil)
	id := c.topic("orders", nil, 1, 2, 3)
	for i := range 50 {
		c.send(id, fmt.Sprint("v", i))
	}
	for i, m := range c.nodes {
		c.cutPower(m, uint64(i))
	}
	// Only now: a member that still ran would become the leader, and might take the dead ones out of the ISR.
	for _, m := range c.nodes {
		gone := m.asNewOn(porttest.Address(t))
		c.must(&metadata.RegisterNode{ // as if it had started and died: no member is unfenced
			Levels: metadata.Supported,
			ID:     m.id, Cluster: testCluster, Incarnation: gone.Incarnation, Endpoints: gone.Endpoints,
		})
	}
	flipBit(t, c.nodes[0].memory, id, "v25")
	flipBit(t, c.nodes[1].memory, id, "v30")
	for _, m := range c.nodes[:2] {
		c.start(m, false)
		eventually(t, "the copy is reported", func() bool { return c.image().Partition(id).Impairment(m.id) != nil })
		if why := c.image().WhyOffline(c.image().Partition(id)); !strings.Contains(why, "3, which may hold") {
			t.Fatalf("node %d leads, and the partition says %q", c.image().Partition(id).Leader, why)
		}
	}
	return c, id
}

func TestDamagedCopiesWaitForTheLastMember(t *testing.T) {
	for _, isTorn := range []bool{false, true} {
		c, id := twoDamagedCopies(t)
		if isTorn {
			tearTail(t, c.nodes[2].memory, id, 40)
		}
		c.start(c.nodes[2], false)
		c.holds(t, id, 50)
		c.isr(id, 1, 2, 3)
	}
}

func TestDamagedCopyLeadsOnceTheLossIsAccepted(t *testing.T) {
	c, id := twoDamagedCopies(t)
	c.must(&metadata.ElectLeaders{Elections: []metadata.Election{{Partition: id, Leader: 2}}, AcceptLoss: true})
	c.holds(t, id, 30)
	c.isr(id, 1, 2)
	c.send(id, "after")
}

// When the others never come back, the operator declares the copy whole.
func TestCutCopyLeadsOnceItsDoubtIsDeletedByHand(t *testing.T) {
	c := newCluster(t, 2, nil)
	id := c.topic("orders", nil, 1, 2)
	for i := range 50 {
		c.send(id, fmt.Sprint("v", i))
	}
	c.crash(c.nodes[1], 1) // node 2 never comes back
	m := c.nodes[0]
	c.cutPower(m, 1)
	flipBit(t, m.memory, id, "v25")
	c.start(m, false)
	eventually(t, "the partition says what it waits for", func() bool {
		return strings.Contains(c.image().WhyOffline(c.image().Partition(id)), "was cut by a recovery")
	})
	c.stop(m)
	dir := "/data/logs/" + id.String()
	names, err := m.memory.List(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		if strings.HasSuffix(name, ".doubt") {
			if err := m.memory.Remove(dir + "/" + name); err != nil {
				t.Fatal(err)
			}
		}
	}
	c.start(m, true)
	eventually(t, "it leads", func() bool { return m.plane.local(id).leads.Load() })
}

// A topic with a single copy has nobody to compare with.
func TestSingleCopyGoesOnWithWhatRecoveryLeft(t *testing.T) {
	c := newCluster(t, 1, nil)
	id := c.topic("orders", nil, 1)
	for i := range 50 {
		c.send(id, fmt.Sprint("v", i))
	}
	c.cutPower(c.nodes[0], 1)
	flipBit(t, c.nodes[0].memory, id, "v25")
	c.start(c.nodes[0], false)
	eventually(t, "it leads", func() bool { return c.nodes[0].plane.local(id).leads.Load() })
	if got := len(c.nodes[0].values(t, id, 0)); got != 25 {
		t.Fatalf("it holds %d records, want the 25 before the damage", got)
	}
	eventually(t, "its doubt is over", func() bool { return len(c.image().Partition(id).Impaired) == 0 })
	c.send(id, "after")
}

// All nodes are stopped in order, one after the other, and the disk of the one that was
// stopped last is lost.
func TestReplicaThatLeftBelowMinISRLeadsWhenTheLastOneIsLost(t *testing.T) {
	c := newCluster(t, 3, nil)
	id := c.topic("orders", nil, 1, 2, 3) // reliable: min ISR 2
	for i := range 10 {
		c.send(id, fmt.Sprint("v", i))
	}
	c.isr(id, 1, 2, 3)
	for _, i := range []int{2, 1, 0} { // the controller fences each, as StepDown does
		m := c.nodes[i]
		c.must(&metadata.FenceNode{ID: m.id, Epoch: m.epoch, Reason: "the node stops"})
		c.stop(m)
	}
	c.start(c.nodes[1], true) // node 1 never comes back
	c.start(c.nodes[2], true)
	c.holds(t, id, 10)
	c.isr(id, 2, 3)
	c.send(id, "after")
}

// Two of three copies lost records. Both say so once, and the third leads.
func TestWholeCopyLeadsWhenTwoOfThreeLostRecords(t *testing.T) {
	c := newCluster(t, 3, nil)
	id := c.topic("orders", nil, 1, 2, 3)
	for range 12 {
		c.send(id, "x")
	}
	for _, m := range c.nodes {
		eventually(t, "every copy knows what is committed", func() bool { return m.highWatermark(id) == 12 })
		if err := m.plane.writeMarks(true); err != nil {
			t.Fatal(err)
		}
	}
	for i, m := range c.nodes {
		c.cutPower(m, uint64(i))
	}
	for _, m := range c.nodes[:2] {
		if err := m.memory.RemoveAll("/data/logs/" + id.String()); err != nil {
			t.Fatal(err)
		}
	}
	before := c.image().Partition(id).LeaderEpoch
	for _, m := range c.nodes {
		c.start(m, false)
	}
	c.holds(t, id, 12)
	c.isr(id, 1, 2, 3)
	if after := c.image().Partition(id).LeaderEpoch; after > before+12 {
		t.Errorf("leader epoch went from %d to %d", before, after)
	}
}

func (m *testNode) highWatermark(id model.Partition) model.Offset {
	l := m.plane.local(id)
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.replica.HighWatermark()
}

func (m *testNode) logEnd(id model.Partition) model.Offset {
	l := m.plane.local(id)
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.offline != nil {
		return -1
	}
	return l.replica.LogEnd()
}

// The disks of two nodes of three fail within a moment. The third is well and in sync.
func TestHealthyCopyLeadsWhenTwoDisksFailTogether(t *testing.T) {
	c := newCluster(t, 3, func(cfg *Config) { cfg.LagMax = time.Hour })
	id := c.topic("orders", map[string]string{metadata.KeyMinISR: "1"}, 1, 2, 3)
	for range 12 {
		c.send(id, "x")
	}
	c.isr(id, 1, 2, 3)
	before := c.image().Partition(id).LeaderEpoch
	fail := func(m *testNode) {
		m.fs.Fail(func(op vfs.Op, name string) error {
			if op == vfs.OpSync && (strings.Contains(name, id.String()) || strings.Contains(name, "journal")) {
				return syscall.EIO
			}
			return nil
		})
	}
	fail(c.nodes[0])
	fail(c.nodes[1])
	eventually(t, "the copy that has everything leads", func() bool {
		for _, m := range c.nodes[:2] {
			if m.plane.local(id).leads.Load() { // a disk is found broken when it is written
				m.produceLater(id, dataapi.AcksAll, time.Second, batch("y"))
			}
		}
		return c.nodes[2].plane.local(id).leads.Load()
	})
	c.isr(id, 3)
	c.send(id, "after")
	if after := c.image().Partition(id).LeaderEpoch; after > before+2 {
		t.Errorf("leader epoch went from %d to %d", before, after)
	}
	for _, m := range c.nodes[:2] {
		m.fs.Fail(nil)
		c.stop(m)
		c.start(m, false)
	}
	c.isr(id, 1, 2, 3)
}

// Node 3 restarts before anybody fenced it, and its copy of an idle partition is damaged.
func TestDamagedCopyOfAnIdlePartitionIsRebuilt(t *testing.T) {
	c := newCluster(t, 3, nil)
	id := c.topic("orders", map[string]string{metadata.KeySegmentBytes: "16384"}, 1, 2, 3)
	for range 12 {
		c.send(id, strings.Repeat("x", 6000))
	}
	c.isr(id, 1, 2, 3)
	m := c.nodes[2]
	c.cutPower(m, 1)
	damageFirstSegment(t, m.memory, "/data/logs/"+id.String())
	c.start(m, false)
	eventually(t, "its copy is whole and in sync", func() bool {
		return c.isWhole(m, id, 0, 12) && len(c.image().Partition(id).Impaired) == 0
	})
	eventually(t, "a restart would find no mark", func() bool { return !m.plane.local(id).marked.Load() })
	if _, err := m.memory.Stat(m.plane.rebuildingMark(id)); !vfs.IsNotExist(err) {
		t.Errorf("the mark is still there: %v", err)
	}
}

// A byte on the disk of the leader has changed since it was written. Whoever reads it first
// is sent to another copy, from which this one is made anew.
func TestDamageThatAReaderMeetsIsRepaired(t *testing.T) {
	c := newCluster(t, 3, nil)
	id := c.topic("orders", map[string]string{metadata.KeySegmentBytes: "16384"}, 1, 2, 3)
	for range 12 {
		c.send(id, strings.Repeat("x", 6000))
	}
	c.isr(id, 1, 2, 3)
	first := c.leader(id)
	damageFirstSegment(t, first.memory, "/data/logs/"+id.String())
	eventually(t, "a reader gets the damaged record", func() bool {
		leader := c.image().Partition(id).Leader
		if leader == model.NoNode {
			return false
		}
		response := c.nodes[leader-1].plane.Fetch(context.Background(), &dataapi.FetchRequest{MaxBytes: 100, Partitions: []dataapi.FetchPartition{{
			ID: id, LeaderEpoch: model.NoEpoch, LastFetchedEpoch: model.NoEpoch, MaxBytes: 100,
		}}})
		part := response.Partitions[0]
		if part.Err != nil || len(part.Records) == 0 {
			return false
		}
		one, _, h, err := record.Next(part.Records)
		if err != nil || h.NextOffset() != 1 || !bytes.Contains(one, bytes.Repeat([]byte("x"), 6000)) {
			t.Fatalf("the reader did not get the first record as it was written: %+v, %v", h, err)
		}
		return true
	})
	c.isr(id, 1, 2, 3)
	c.elect(id, first.id)
	c.holds(t, id, 12)
	if got := first.values(t, id, 0); len(got) != 12 || strings.Join(got, "") != strings.Repeat("x", 12*6000) {
		t.Errorf("the replica that was damaged serves %d records, want 12 as they were written", len(got))
	}
}

// The only copy is not given up for one record.
func TestDamageInTheOnlyCopyCostsOneRecord(t *testing.T) {
	c := newCluster(t, 1, nil)
	id := c.topic("orders", map[string]string{metadata.KeySegmentBytes: "16384"}, 1)
	for range 12 {
		c.send(id, strings.Repeat("x", 6000))
	}
	m := c.nodes[0]
	damageFirstSegment(t, m.memory, "/data/logs/"+id.String())
	response := m.plane.Fetch(context.Background(), &dataapi.FetchRequest{MaxBytes: 100, Partitions: []dataapi.FetchPartition{{
		ID: id, LeaderEpoch: model.NoEpoch, LastFetchedEpoch: model.NoEpoch, MaxBytes: 100,
	}}})
	wantRefusal(t, response.Partitions[0].Err, refusal.CorruptBatch)
	if got := len(m.values(t, id, 1)); got != 11 {
		t.Errorf("%d records behind the damaged one can be read, want 11", got)
	}
	c.send(id, "after")
}

// firstBatch is the error of a fetch of the first batch of a partition.
func (m *testNode) firstBatch(id model.Partition) error {
	part := dataapi.FetchPartition{ID: id, LeaderEpoch: model.NoEpoch, LastFetchedEpoch: model.NoEpoch, MaxBytes: 1}
	request := &dataapi.FetchRequest{MaxBytes: 1, Partitions: []dataapi.FetchPartition{part}}
	return m.plane.Fetch(context.Background(), request).Partitions[0].Err
}

// Whichever field of a header is damaged, the only copy tells the reader so and keeps leading.
func TestDamagedHeaderInTheOnlyCopyCausesNoElection(t *testing.T) {
	c := newCluster(t, 1, nil)
	id, m := c.topic("orders", nil, 1), c.nodes[0]
	c.send(id, "first")
	c.send(id, "second")
	m.leaveToDisk(t, id)
	for at := range record.HeaderSize {
		flip := func(b []byte) []byte {
			b[bytes.Index(b, []byte("first"))-6-record.HeaderSize+at] ^= 0x40 // 6 bytes stand before the value
			return b
		}
		newestFile(t, m.memory, id, flip)
		wantRefusal(t, m.firstBatch(id), refusal.CorruptBatch)
		newestFile(t, m.memory, id, flip)
	}
	if epoch := c.image().Partition(id).LeaderEpoch; epoch != 0 {
		t.Errorf("the leader epoch is %d, want 0", epoch)
	}
}

// The leader is alone in the ISR, and a record that only it holds is damaged. The other replica cannot copy that
// record, but it holds everything committed.
func TestEligibleCopyTakesOverFromADamagedLeader(t *testing.T) {
	c := newCluster(t, 2, nil)
	id := c.topic("orders", map[string]string{metadata.KeyMinISR: "2"}, 1, 2)
	first, second := c.nodes[0], c.nodes[1]
	c.send(id, "committed")
	c.stop(second)
	first.produceLater(id, dataapi.AcksAll, time.Second, batch("pending"))
	eventually(t, "the leader has appended the record", func() bool { return first.logEnd(id) == 2 })
	c.must(&metadata.FenceNode{ID: second.id, Epoch: second.epoch, Reason: "the node stops"})
	first.leaveToDisk(t, id)
	flipBit(t, first.memory, id, "pending")
	c.start(second, true)
	c.isr(id, 1, 2)
	eventually(t, "the leader has applied that ISR", func() bool {
		im := c.image()
		p := im.Partition(id)
		return p.Leader == second.id && p.InSync() == 2 && second.plane.image.Load().Revision >= im.Revision
	})
	c.send(id, "after")
	c.holds(t, id, 2)
}

// leaveToDisk has the newest batches read from their file, and not from memory.
func (m *testNode) leaveToDisk(t *testing.T, id model.Partition) {
	t.Helper()
	if err := m.plane.local(id).log.Sync(); err != nil {
		t.Fatal(err)
	}
}

func TestFailedWriteOrSyncTakesAnyReplicaOutUntilItRestarts(t *testing.T) {
	for call, failing := range map[string]vfs.Op{"write": vfs.OpWrite, "sync": vfs.OpSync} {
		for role, replicas := range map[string][]model.NodeID{"leader": {1, 2, 3}, "follower": {2, 1, 3}} {
			t.Run(call+"/"+role, func(t *testing.T) {
				c := newCluster(t, 3, nil)
				id, victim := c.topic("orders", nil, replicas...), c.nodes[0]
				c.send(id, "first")
				c.isr(id, 1, 2, 3)
				leader := c.leader(id)
				victim.fs.Fail(func(op vfs.Op, name string) error {
					if op == failing && (strings.Contains(name, id.String()) || strings.Contains(name, "journal")) {
						return syscall.EIO
					}
					return nil
				})
				leader.produceLater(id, dataapi.AcksAll, time.Minute, batch("second"))
				c.isr(id, 2, 3)
				eventually(t, "a sound replica leads", func() bool {
					return c.nodes[1].plane.local(id).leads.Load() || c.nodes[2].plane.local(id).leads.Load()
				})
				c.cutPower(victim, 1) // Its disk works again afterwards.
				c.start(victim, false)
				c.isr(id, 1, 2, 3)
			})
		}
	}
}

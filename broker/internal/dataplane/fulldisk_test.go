package dataplane

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/ister-mq/ister/broker/internal/dataapi"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/vfs"
)

// noRoom makes writes and new files below a path fail as on a full disk, until healed.
type noRoom struct {
	node  *testNode
	tries atomic.Int32 // how many calls failed
}

func (m *testNode) fill(below string) *noRoom {
	full := &noRoom{node: m}
	m.fs.Fail(func(op vfs.Op, name string) error {
		if (op == vfs.OpWrite || op == vfs.OpCreate) && strings.Contains(name, below) {
			full.tries.Add(1)
			return syscall.ENOSPC
		}
		return nil
	})
	return full
}

func (f *noRoom) heal() { f.node.fs.Fail(nil) }

func (m *testNode) accepts(id model.Partition) func() bool {
	return func() bool { return m.produce(id, dataapi.AcksAll, batch("y")).Err == nil }
}

// The disk is full to the last byte while retention runs.
func TestRetentionThatFoundNoRoomIsForgotten(t *testing.T) {
	c := newCluster(t, 1, func(cfg *Config) { cfg.RetentionInterval = 20 * time.Millisecond })
	old := c.topic("old", map[string]string{metadata.KeySegmentBytes: "16384", metadata.KeyRetentionMs: "500"}, 1)
	other := c.topic("other", nil, 1)
	for range 12 {
		c.send(old, strings.Repeat("x", 6000))
	}
	full := c.nodes[0].fill(old.String())
	eventually(t, "retention finds no room", func() bool { return full.tries.Load() > 0 })
	full.heal()
	eventually(t, "its topic takes records again", c.nodes[0].accepts(old))
	eventually(t, "so does another one", c.nodes[0].accepts(other))
}

// The disk fills up under load on several partitions, so that the journal cannot grow.
func TestJournalThatFoundNoRoomIsForgotten(t *testing.T) {
	c := newCluster(t, 1, nil)
	var ids []model.Partition
	for i := range 8 {
		ids = append(ids, c.topic(fmt.Sprint("t", i), nil, 1))
	}
	full := c.nodes[0].fill("/journal/")
	stop := make(chan struct{})
	var wait sync.WaitGroup
	for _, id := range ids {
		wait.Go(func() {
			for {
				select {
				case <-stop:
					return
				default:
					c.nodes[0].produce(id, dataapi.AcksAll, batch(strings.Repeat("x", 2000)))
				}
			}
		})
	}
	eventually(t, "the journal finds no room", func() bool { return full.tries.Load() > 0 })
	full.heal()
	close(stop)
	wait.Wait()
	for _, id := range ids {
		eventually(t, "every partition takes records again", c.nodes[0].accepts(id))
	}
}

// A replica is placed on a node whose disk is full for a moment.
func TestReplicaThatFoundNoRoomIsOpenedLater(t *testing.T) {
	c := newCluster(t, 2, nil)
	full := c.nodes[1].fill("/logs/")
	id := c.topic("orders", map[string]string{metadata.KeyMinISR: "1"}, 1, 2)
	eventually(t, "node 2 finds no room", func() bool { return full.tries.Load() > 0 })
	c.isr(id, 1)
	c.send(id, "first")
	full.heal()
	c.isr(id, 1, 2)
	eventually(t, "it has the record", func() bool { return c.nodes[1].logEnd(id) == 1 })
}

// What retention deleted at the leader is what gives a full follower room.
func TestFullFollowerFreesWhatItsLeaderDeleted(t *testing.T) {
	c := newCluster(t, 2, func(cfg *Config) {
		cfg.DiskReserveBytes, cfg.RetentionInterval = 1<<20, 20*time.Millisecond
	})
	id := c.topic("orders", map[string]string{
		metadata.KeySegmentBytes: "16384", metadata.KeyRetentionBytes: "100000", metadata.KeyMinISR: "1",
	}, 1, 2)
	big := strings.Repeat("x", 6000)
	for range 15 {
		c.send(id, big)
	}
	c.isr(id, 1, 2)
	follower := c.nodes[1]
	follower.memory.SetFree(1 << 19) // below the reserve, room enough for a checkpoint
	eventually(t, "the follower is full", follower.plane.disk.full.Load)
	for range 15 {
		c.send(id, big)
	}
	eventually(t, "the follower frees the start of its log", func() bool { return follower.plane.local(id).log.LogStart() > 0 })
	follower.memory.SetFree(1 << 30)
	c.isr(id, 1, 2)
}

// The others go on without it at once, and not only when it has been behind for long.
func TestFullFollowerHoldsUpNobody(t *testing.T) {
	c := newCluster(t, 3, func(cfg *Config) { cfg.DiskReserveBytes, cfg.LagMax = 1<<20, 20*time.Second })
	id := c.topic("orders", nil, 1, 2, 3)
	c.send(id, "first")
	follower := c.nodes[2]
	follower.memory.SetFree(1 << 19)
	eventually(t, "the follower is full", follower.plane.disk.full.Load)
	if r := <-c.nodes[0].produceLater(id, dataapi.AcksAll, 10*time.Second, batch("second")); r.Err != nil {
		t.Fatal(r.Err)
	}
	c.isr(id, 1, 2)
	follower.memory.SetFree(1 << 30)
	c.isr(id, 1, 2, 3)
	eventually(t, "its copy is whole again", func() bool { return len(c.image().Partition(id).Impaired) == 0 })
}

// The process has as many files open as it may, for a moment.
func TestReplicaThatCouldOpenNoFileIsOpenedLater(t *testing.T) {
	c := newCluster(t, 1, nil)
	m := c.nodes[0]
	id := c.topic("orders", map[string]string{metadata.KeySegmentBytes: "16384"}, 1)
	var refused atomic.Bool
	m.fs.Fail(func(op vfs.Op, name string) error {
		if (op == vfs.OpOpen || op == vfs.OpCreate) && strings.Contains(name, id.String()) {
			refused.Store(true)
			return syscall.EMFILE
		}
		return nil
	})
	sent := 0
	for m.produce(id, dataapi.AcksAll, batch(strings.Repeat("x", 6000))).Err == nil {
		sent++
	}
	if !refused.Load() {
		t.Fatal("produce failed before any file was refused")
	}
	m.fs.Fail(nil)
	eventually(t, "the partition takes records again", m.accepts(id))
	if got := len(m.values(t, id, 0)); got != sent+1 {
		t.Errorf("it has %d records, %d were acknowledged", got, sent+1)
	}
}

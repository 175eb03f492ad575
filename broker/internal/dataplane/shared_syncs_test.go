package dataplane

import (
	"fmt"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/segment"
	"github.com/ister-mq/ister/broker/internal/vfs"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

var wideName = model.TopicName{Namespace: "default", Topic: "wide"}

// createWide creates a topic whose partitions are all on the first node, and waits until that node serves them.
func (c *cluster) createWide(partitions int) []model.Partition {
	assignment := slices.Repeat([][]model.NodeID{{1}}, partitions)
	result := c.must(&metadata.CreateTopic{Name: wideName, Assignment: assignment}).(*metadata.TopicResult)
	c.awaitCarriedOut(c.nodes[0])
	ids := make([]model.Partition, partitions)
	for i := range ids {
		ids[i] = model.Partition{Topic: result.Topic.ID, Index: int32(i)}
	}
	return ids
}

func (c *cluster) deleteWide() {
	c.must(&metadata.DeleteTopic{Name: wideName})
	c.awaitCarriedOut(c.nodes[0])
}

func TestNewTopicTakesWritesWhileUnlinkHangs(t *testing.T) {
	c := newCluster(t, 1, func(cfg *Config) { cfg.RetiredGrace = time.Nanosecond })
	m := c.nodes[0]
	for _, id := range c.createWide(20) {
		c.send(id, "old")
	}
	healed := make(chan struct{})
	heal := sync.OnceFunc(func() { close(healed) })
	defer heal()
	m.fs.Delay(func(op vfs.Op, _ string) {
		if op == vfs.OpRemove {
			<-healed
		}
	})
	c.deleteWide()
	fresh := c.topic("fresh", nil, 1)
	c.send(fresh, "new")

	heal()
	for _, dir := range []string{m.plane.logsDir(), m.plane.opened.dir} {
		eventually(t, "only the new topic is left in "+dir, func() bool {
			names, err := m.fs.List(dir)
			return err == nil && slices.Equal(names, []string{fresh.String()})
		})
	}
}

func TestReplicasOfOneChangeShareSyncs(t *testing.T) {
	for _, n := range []int{1, 10, 100} {
		t.Run(fmt.Sprint(n), func(t *testing.T) {
			c := newCluster(t, 1, nil)
			m := c.nodes[0]
			var own, shared, listings atomic.Int64
			m.fs.Delay(func(op vfs.Op, name string) {
				isSync := op == vfs.OpSync || op == vfs.OpSyncDir
				switch isInLog := strings.HasPrefix(name, "/data/logs/"); {
				case isSync && isInLog:
					own.Add(1)
				case isSync && !strings.HasPrefix(name, "/data/clock") && name != "/data":
					shared.Add(1)
				case op == vfs.OpList && !isInLog:
					// Health lists the logs by the clock, whether or not anything changes.
					if !strings.Contains(string(debug.Stack()), ".watchDirectories(") {
						listings.Add(1)
					}
				}
			})
			ids := c.createWide(n)
			if own.Load() != int64(2*n) || shared.Load() != 1 {
				t.Errorf("creating took %d syncs in the logs and %d others, want %d and 1", own.Load(), shared.Load(), 2*n)
			}
			for _, id := range ids {
				c.send(id, "journalled")
			}
			shared.Store(0)
			c.deleteWide()
			if shared.Load() != 1 {
				t.Errorf("deleting took %d syncs outside the logs, want 1", shared.Load())
			}
			if listings.Load() != 0 {
				t.Errorf("directories of all logs were listed %d times", listings.Load())
			}
		})
	}
}

// The power fails before each call on the disk while a topic is created, written to and deleted. Every log must then
// open, under its name or as a deleted directory, with what was acknowledged.
func TestPowerCutAnywhereInATopicsLifeKeepsAcknowledgedRecords(t *testing.T) {
	type cut struct {
		disk      *vfs.Memory
		acked     int // so many partitions have their record
		isDeleted bool
	}
	c := newCluster(t, 1, nil)
	m := c.nodes[0]
	var cuts []cut
	var acked atomic.Int64
	cutPower := func(isDeleted bool) {
		for range 8 {
			before := int(acked.Load())
			cuts = append(cuts, cut{m.memory.CrashClone(uint64(len(cuts))), before, isDeleted})
		}
	}
	m.fs.Fail(func(op vfs.Op, _ string) error {
		if op != vfs.OpStat && op != vfs.OpWrite {
			cutPower(false)
		}
		return nil
	})
	ids := c.createWide(3)
	for _, id := range ids {
		c.send(id, "kept")
		acked.Add(1)
	}
	c.deleteWide()
	m.fs.Fail(nil)
	cutPower(true)

	for seed, cut := range cuts {
		p, err := Open(Config{FS: cut.disk, Dir: "/data"})
		if err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		exists := func(name string) bool {
			_, err := cut.disk.Stat(name)
			return err == nil
		}
		for i, id := range ids {
			cfg := segment.Config{FS: cut.disk, Dir: p.logDir(id), MustExist: exists(p.opened.file(id))}
			if deleted := cfg.Dir + ".deleted-1"; cut.isDeleted || exists(deleted) {
				cfg.Dir = deleted
			}
			_, found, err := segment.Open(cfg)
			if err != nil || i < cut.acked && found.LogEnd != 1 {
				t.Fatalf("seed %d, %d records acknowledged: %s has %+v, %v", seed, cut.acked, cfg.Dir, found, err)
			}
		}
		p.Abandon()
	}
}

func TestDeletionIsReportedOnlyOnceItIsDurable(t *testing.T) {
	c := newCluster(t, 1, nil)
	m := c.nodes[0]
	c.createWide(1)
	m.fs.FailNth(vfs.OpSyncDir, 1, syscall.EMFILE)
	c.deleteWide()
	eventually(t, "the node reports the deletion", func() bool { return len(c.image().DeletedOn(m.id)) == 0 })
	for seed := range uint64(20) {
		names, err := m.memory.CrashClone(seed).List(m.plane.logsDir())
		if err != nil || xslices.Count(names, func(name string) bool { return strings.Contains(name, ".deleted-") }) != 1 {
			t.Fatalf("seed %d: a power cut leaves %v, %v", seed, names, err)
		}
	}
	if due := m.plane.trash.due(time.Now().Add(time.Hour)); len(due) != 1 {
		t.Errorf("%v are to be purged, want one directory", due)
	}
}

func TestLogIsDurableAlthoughTheSharedSyncHasFailed(t *testing.T) {
	c := newCluster(t, 1, nil)
	m := c.nodes[0]
	m.fs.FailNth(vfs.OpSyncDir, 1, syscall.EMFILE)
	id := c.topic("orders", nil, 1)
	c.send(id, "kept")
	for seed := range uint64(20) {
		if _, err := m.memory.CrashClone(seed).Stat(m.plane.logDir(id)); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
	}
}

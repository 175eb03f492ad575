package dataplane

import (
	"fmt"
	"testing"
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/vfs"
)

// rollBack has the nodes acknowledge 20 records and takes the power of all. Node 1 gets its disk from after 10 back.
func (c *cluster) rollBack(id model.Partition, meanwhile func()) {
	var snapshot *vfs.Memory
	for i := range 20 {
		if i == 10 {
			snapshot = c.nodes[0].memory.CrashClone(1)
		}
		c.send(id, fmt.Sprint("v", i))
	}
	meanwhile()
	c.nodes[0].memory = snapshot
	for _, m := range c.nodes {
		if m.plane != nil {
			c.cutPower(m, 1)
		}
	}
}

func (m *testNode) markRestored(t *testing.T) {
	if err := vfs.WriteFile(m.cfg.FS, m.cfg.Dir+"/restored", nil, true); err != nil {
		t.Fatal(err)
	}
}

// Nothing tells the node that its disk is old. It starts first and is elected. The next node has left the ISR by the
// time that it fetches, as one does that has registered and is not unfenced yet.
func TestLeaderOnAnOlderSnapshotGivesWayToAMember(t *testing.T) {
	c := newCluster(t, 3, nil)
	id := c.topic("orders", nil, 1, 2, 3)
	c.rollBack(id, func() {})
	c.start(c.nodes[0], false)
	c.elect(id, 1)
	c.must(&metadata.FenceNode{ID: 2, Epoch: c.nodes[1].epoch})
	c.start(c.nodes[1], false)
	eventually(t, "node 1 gives way", func() bool { return c.image().Partition(id).Leader == 3 })
	c.start(c.nodes[2], false)
	c.isr(id, 1, 2, 3)
	c.holds(t, id, 20)
	c.send(id, "after")
	eventually(t, "node 1 is whole", func() bool { return c.image().Partition(id).Impaired == nil })
	c.elect(id, 1)
	c.holds(t, id, 21)
}

func TestRestoredReplicaWaitsForTheOtherMembers(t *testing.T) {
	c := newCluster(t, 3, nil)
	id := c.topic("orders", nil, 1, 2, 3)
	c.rollBack(id, func() {})
	restored := c.nodes[0]
	restored.markRestored(t)
	c.start(restored, false)
	for _, m := range c.nodes[1:] {
		c.must(&metadata.FenceNode{ID: m.id, Epoch: m.epoch})
	}
	eventually(t, "nobody leads", func() bool { return c.image().Partition(id).Leader == model.NoNode })
	if restored.plane.LeaderCount() > 0 || !restored.plane.Restored() {
		t.Fatal("the restored node leads, or has forgotten that it is restored")
	}
	c.start(c.nodes[1], false)
	c.start(c.nodes[2], false)
	c.holds(t, id, 20)
	eventually(t, "the marker is gone", func() bool {
		_, err := restored.cfg.FS.Stat(restored.plane.restoredMarker())
		return vfs.IsNotExist(err)
	})
}

// The replica outside the ISR holds more than the only member. Only a person may choose between them.
func TestRestoredReplicaThatIsAloneInTheISRDoesNotLead(t *testing.T) {
	c := newCluster(t, 2, nil)
	id := c.topic("orders", map[string]string{"min.insync.replicas": "1"}, 1, 2)
	c.rollBack(id, func() { c.crash(c.nodes[1], 1) })
	c.nodes[0].markRestored(t)
	c.start(c.nodes[0], false)
	c.start(c.nodes[1], false)
	eventually(t, "nobody leads", func() bool { return c.image().Partition(id).Leader == model.NoNode })
	c.must(&metadata.ElectLeaders{AcceptLoss: true, Elections: []metadata.Election{{Partition: id, Leader: 2}}})
	c.holds(t, id, 20)
	c.isr(id, 1, 2)
}

func TestRestoredReplicaThatIsTheOnlyOneGoesOn(t *testing.T) {
	c := newCluster(t, 1, nil)
	id := c.topic("orders", nil, 1)
	c.rollBack(id, func() {})
	c.nodes[0].markRestored(t)
	c.start(c.nodes[0], false)
	c.holds(t, id, 10)
	eventually(t, "it has caught up", func() bool { return !c.nodes[0].plane.Restored() })
}

// A leader epoch without records differs from the next leader's log as one with records does. The first fetch of a
// restarted replica must tell it that it is whole, although the partition is idle, or it gives way for nothing.
func TestRestartedReplicaThatHasFollowedKeepsTheLead(t *testing.T) {
	c := newCluster(t, 3, func(cfg *Config) { cfg.FetchWait, cfg.LagMax = time.Minute, time.Hour })
	id := c.topic("orders", nil, 1, 2, 3)
	c.send(id, "before")
	c.elect(id, 2)
	// A new leader learns its high watermark from all followers. Until then it has none to tell.
	eventually(t, "node 2 has committed the record", func() bool { return c.nodes[1].highWatermark(id) == 1 })
	c.stop(c.nodes[2])
	c.start(c.nodes[2], true)
	eventually(t, "node 3 knows that it is whole", func() bool { return c.nodes[2].hasFollowed(id, 1) })
	c.isr(id, 1, 2, 3)
	c.elect(id, 3)
	c.send(id, "after")
	c.holds(t, id, 2)
	if p := c.image().Partition(id); p.Leader != 3 || p.Impaired != nil {
		t.Errorf("node 3 has given way: %+v", p)
	}
}

// A rolling restart that waits for the ISR makes no replica suspect, whether or not its partition has had a record.
// Each former leader has an epoch without records, and an empty partition has no high watermark to tell.
func TestRollingRestartImpairsNoReplica(t *testing.T) {
	for _, nodes := range [][]model.NodeID{{1, 2}, {1, 2, 3}} {
		for records := range 2 {
			t.Run(fmt.Sprintf("%d replicas, %d records", len(nodes), records), func(t *testing.T) {
				c := newCluster(t, len(nodes), nil)
				id := c.topic("orders", nil, nodes...)
				for range records {
					c.send(id, "before")
				}
				for _, next := range append(nodes[1:], nodes[0]) {
					m := c.nodes[next-1]
					c.stop(m)
					c.start(m, true)
					c.isr(id, nodes...)
					eventually(t, "the restarted node follows", func() bool { return m.hasFollowed(id, model.Offset(records)) })
					c.elect(id, next)
					elected := c.image().Partition(id).LeaderEpoch
					eventually(t, "the former leader follows, or the new one gives way", func() bool {
						return c.image().Partition(id).LeaderEpoch > elected || c.haveNoEmptyEpochs(id, next)
					})
					if p := c.image().Partition(id); p.Leader != next || p.Impaired != nil {
						t.Fatalf("node %d has given way: %+v", next, p)
					}
				}
			})
		}
	}
}

// hasFollowed reports that a restarted replica has a role, and has heard of the high watermark if there is one to tell.
func (m *testNode) hasFollowed(id model.Partition, highWatermark model.Offset) bool {
	l := m.plane.local(id)
	if l == nil {
		return false
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.assigned != nil && (highWatermark == 0 || l.atStart.witnesses == nil)
}

// haveNoEmptyEpochs reports that every follower has dropped the epochs in which it led without a write.
func (c *cluster) haveNoEmptyEpochs(id model.Partition, leader model.NodeID) bool {
	for _, m := range c.nodes {
		l := m.plane.local(id)
		if l == nil {
			return false
		}
		l.mu.Lock()
		log := l.log
		l.mu.Unlock()
		if log == nil {
			return false
		}
		epochs := log.Epochs()
		if m.id != leader && len(epochs) > 0 && epochs[len(epochs)-1].Start == log.LogEnd() {
			return false
		}
	}
	return true
}

package node

import (
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/vfs"
)

// The disk hangs while the leader is the whole ISR, so nobody can take over until a follower has started again.
func TestLeaderWhoseDiskHangsIsReplacedOnceAnEligibleReplicaIsBack(t *testing.T) {
	t.Parallel()
	hangOneLog := func(d *hungDisk) { d.hang(vfs.OpSync) }
	hangWholeDisk := func(d *hungDisk) { d.release = d.leader.slowDownDisk(time.Minute) }
	for name, is := range map[string]struct {
		hang      func(*hungDisk)
		isWritten bool
	}{
		"one log":              {hangOneLog, true},
		"a write to one log":   {(*hungDisk).hangDeletion, false},
		"the whole disk":       {hangWholeDisk, true},
		"the whole disk, idle": {hangWholeDisk, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				onClusterOf(t, 7, nil, func(c *virtualCluster) {
					d, followers := c.newLoneLeader()
					old := d.firstPartition(hungTopic).Leader
					is.hang(d)
					defer d.release()
					if is.isWritten {
						d.send(plainProduce(hungTopic, 1, 512<<10), time.Minute) // It is too large for the journal.
					}
					c.wait(5 * time.Second)
					for _, n := range followers {
						c.start(n)
					}
					c.awaitReady(followers...)
					d.expectWriteAtAnotherLeader(old, 10*time.Second)
				})
			})
		})
	}
}

// A hung append holds its replica's mutex. Waiting for a mutex stops the virtual clock, so this runs in real time.
func TestLeaderWhoseAppendHangsIsReplacedOnceAnEligibleReplicaIsBack(t *testing.T) {
	t.Parallel()
	onClusterOf(t, 5, nil, func(c *virtualCluster) {
		d, followers := c.newLoneLeader()
		old := d.firstPartition(hungTopic).Leader
		d.hang(vfs.OpWrite)
		defer d.release()
		d.send(plainProduce(hungTopic, 1, 512<<10), time.Minute)
		eventually(t, "the stall is known", func() bool {
			p := d.firstPartition(hungTopic)
			return p.Leader != old || p.HasStalledLeader()
		})
		for _, n := range followers {
			c.start(n)
		}
		d.expectWriteAtAnotherLeader(old, time.Minute)
	})
}

// The broker has to learn that the followers are back, although one of its replicas cannot.
func TestHungLogKeepsNoFollowerOutOfOtherPartitions(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		onClusterOf(t, 5, nil, func(c *virtualCluster) {
			c.createOn(c.others(c.controller())[:3], "bystander", 1)
			d, followers := c.newLoneLeader()
			d.hangDeletion()
			defer d.release()
			c.wait(5 * time.Second)
			c.createOn([]*virtualNode{d.leader}, "later", 1)
			for _, n := range followers {
				c.start(n)
			}
			c.wait(10 * time.Second)
			for _, topic := range []string{"bystander", "later"} {
				if err := c.produceOne(c.connect(d.leader), plainProduce(topic, -1, 10)); err != nil {
					t.Errorf("%s takes no write: %v; %+v", topic, err, c.firstPartition(topic))
				}
			}

			d.release()
			eventually(t, "the former leader is whole and in sync", func() bool {
				p := c.firstPartition(hungTopic)
				return len(p.ISR) == 3 && len(p.Impaired) == 0
			})
			if err := d.leader.AuditReplicas(); err != nil {
				t.Error(err)
			}
		})
	})
}

// hangDeletion has the leader delete a record, and lets the write of the new log start hang. The replica's mutex is
// free meanwhile, but the replica takes no new metadata.
func (d *hungDisk) hangDeletion() {
	released, dir := make(chan struct{}), d.firstPartition(hungTopic).ID.String()
	d.release = sync.OnceFunc(func() { close(released) })
	d.leader.disk.Delay(func(op vfs.Op, name string) {
		if op == vfs.OpWrite && strings.Contains(name, dir) {
			d.calls.Add(1)
			<-released
		}
	})
	d.send(&kmsg.DeleteRecordsRequest{TimeoutMillis: 1000, Topics: []kmsg.DeleteRecordsRequestTopic{{
		Topic: hungTopic, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: 1}},
	}}}, time.Minute)
	eventually(d.t, "the deletion hangs", func() bool { return d.calls.Load() > 0 })
}

// newLoneLeader has three replicas, whose followers are down. The one that was killed last is eligible.
func (c *virtualCluster) newLoneLeader() (*hungDisk, []*virtualNode) {
	replicas := c.others(c.controller())[:3]
	d := &hungDisk{virtualCluster: c, leader: replicas[0]}
	c.createOn(replicas, hungTopic, 1)
	if err := c.produceOne(c.connect(d.leader), plainProduce(hungTopic, -1, 10)); err != nil {
		c.t.Fatal(err)
	}
	for _, n := range replicas[1:] {
		id, _ := n.Self()
		n.kill()
		hasLeft := func() bool { return !model.HasNode(c.firstPartition(hungTopic).ISR, id) }
		eventually(c.t, "the follower has left", hasLeft)
	}
	c.wait(time.Second)
	return d, replicas[1:]
}

func (d *hungDisk) expectWriteAtAnotherLeader(old model.NodeID, bound time.Duration) {
	for began := time.Now(); time.Since(began) < bound; d.wait(100 * time.Millisecond) {
		leader := d.firstPartition(hungTopic).Leader
		for _, n := range d.nodes {
			id, _ := n.Self()
			if id == leader && id != old && d.produceOne(d.connect(n), plainProduce(hungTopic, -1, 10)) == nil {
				if took := time.Since(began); took > bound {
					d.t.Errorf("the first write took %v", took)
				}
				return
			}
		}
	}
	d.t.Errorf("no write within %v: %+v", bound, d.firstPartition(hungTopic))
}

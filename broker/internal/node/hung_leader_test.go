package node

import (
	"testing"
	"testing/synctest"
	"time"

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

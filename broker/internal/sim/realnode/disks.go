package realnode

import (
	"errors"
	"fmt"
	"path"
	"strings"
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/segment"
	"github.com/ister-mq/ister/broker/internal/vfs"
)

// cleanBound is how long data that no metadata names may stay, beyond its time of grace.
const cleanBound = retiredGrace + 40*time.Second

// judgeDisks looks at what a settled cluster has on its disks: nothing that no
// metadata names, and the same records in every copy. It stops the nodes for that, and returns nil unless all is well.
func (c *cluster) judgeDisks() *stoppedCluster {
	if !c.until("clean up", cleanBound, c.leftovers) || !c.until("end its commits", finishBound, c.leakedAdmission) {
		return nil
	}
	im := c.image()
	ids := map[*machine]model.NodeID{}
	var voters []model.NodeID
	for _, m := range c.all() {
		if n := m.running(); n != nil && !m.isRemoved() {
			ids[m], _ = n.Self()
			voters = n.Voters()
		}
	}
	for m := range ids {
		m.off(true)
	}
	for _, p := range im.SortedPartitions() {
		c.compareCopies(im, p, ids)
	}
	if c.ctx.Err() != nil {
		return nil
	}
	return &stoppedCluster{im, ids, voters}
}

// stoppedCluster is what a cluster was when all its nodes were stopped.
type stoppedCluster struct {
	image  *metadata.Image
	ids    map[*machine]model.NodeID
	voters []model.NodeID
}

// leftovers names a directory that no metadata names. What was set aside for a person
// to look at stays.
func (c *cluster) leftovers() string {
	im := c.image()
	for _, m := range c.all() {
		n := m.running()
		if n == nil || m.isRemoved() {
			continue
		}
		self, _ := n.Self()
		names, err := m.disk.List(path.Join(dataDir, "logs"))
		if err != nil {
			return fmt.Sprintf("%v: %v", m, err)
		}
		for _, name := range names {
			if strings.Contains(name, ".quarantined-") {
				continue
			}
			id, err := model.ParsePartition(name)
			if err == nil && im.Partition(id) != nil && model.HasNode(im.Partition(id).Replicas, self) {
				continue
			}
			return fmt.Sprintf("%v holds %s, which the metadata does not place there", m, name)
		}
	}
	return ""
}

// diskCopy is one replica as it is on the disk of a node that stopped in order.
type diskCopy struct {
	machine    *machine
	log        *segment.Log
	start, end model.Offset
}

// compareCopies holds all copies of a partition to the same bytes, from the highest
// log start to the lowest log end; those of a compacted topic to the same last record of each key.
func (c *cluster) compareCopies(im *metadata.Image, p *metadata.Partition, ids map[*machine]model.NodeID) {
	var copies []diskCopy
	defer func() {
		for _, one := range copies {
			_ = one.log.Close(false)
		}
	}()
	for _, m := range c.all() {
		id, stopped := ids[m]
		if !stopped || !model.HasNode(p.Replicas, id) {
			continue
		}
		log, err := openCopy(m.disk, p.ID)
		if err != nil {
			c.fail("copies-agree", "%v on %v cannot be opened: %v", p.ID, m, err)
			return
		}
		copies = append(copies, diskCopy{m, log, log.LogStart(), log.LogEnd()})
	}
	if len(copies) == 0 {
		return
	}
	from, to := copies[0].start, copies[0].end
	for _, one := range copies {
		from, to = max(from, one.start), min(to, one.end)
	}
	var good []diskCopy
	var sums []uint32
	checksum := (*segment.Log).CRC
	if t := im.Topics.Get(p.ID.Topic); t != nil && t.Compacts() {
		checksum = tableCRC // each node compacts its own copy
	}
	for _, one := range copies {
		sum, err := checksum(one.log, from, to)
		if errors.As(err, new(*segment.CorruptError)) && one.machine.wasDamaged(p.ID) {
			continue // nobody read the flipped byte so far, and whoever does is told
		}
		if err != nil {
			c.fail("copies-agree", "%v on %v: %v", p.ID, one.machine, err)
			return
		}
		good, sums = append(good, one), append(sums, sum)
	}
	for i, sum := range sums {
		if sum != sums[0] {
			c.fail("copies-agree", "%v from offset %d to %d is %08x on %v and %08x on %v",
				p.ID, from, to, sums[0], good[0].machine, sum, good[i].machine)
			return
		}
	}
}

func openCopy(disk vfs.FS, id model.Partition) (*segment.Log, error) {
	log, _, err := segment.Open(segment.Config{FS: disk, Dir: path.Join(dataDir, "logs", id.String()), Now: time.Now})
	return log, err
}

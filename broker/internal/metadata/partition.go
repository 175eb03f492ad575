package metadata

import (
	"fmt"
	"slices"

	"github.com/ister-mq/ister/broker/internal/model"
)

func init() {
	registerRecord(&PartitionChanged{}, "partition_changed")
}

// clone copies the partition for change, one partition epoch on. Its slices are
// replaced, never written.
func (p *Partition) clone() *Partition {
	c := *p
	c.PartitionEpoch++
	return &c
}

// elected is the partition under this leader, one leader epoch on if it differs.
func (im *Image) elected(p *Partition, leader model.NodeID) *Partition {
	c := p.clone()
	if c.Leader != leader {
		c.Leader = leader
		c.LeaderEpoch++
	}
	return c
}

// afterFence is the partition once a node is fenced, or nil when nothing changes. The
// node leaves the ISR when asked, unless it is the last member.
func (im *Image) afterFence(p *Partition, id model.NodeID, leave bool) *Partition {
	shrink := leave && model.HasNode(p.ISR, id) && len(p.ISR) > 1
	if !shrink && p.Leader != id {
		return nil
	}
	c := p.clone()
	if shrink {
		im.leaveISR(c, model.WithoutNode(p.ISR, id))
	}
	if c.Leader == id {
		im.resign(c)
	}
	return im.tidy(c)
}

// resign takes the leader of a changed partition off and gives it the best one there
// is, always in a new leader epoch.
func (im *Image) resign(p *Partition) {
	p.Leader = model.NoNode
	p.LeaderEpoch++
	epoch := p.LeaderEpoch
	im.lead(p)
	p.LeaderEpoch = epoch
}

// afterLoss is the partition once a member may have lost records that it did not sync,
// because its node stopped uncleanly, or nil when nothing changes. It ceases to be a member
// (KIP-966). But the ISR is never empty, so its last member stays, and is presumed cut while
// other replicas are eligible. It then leads only if none of those turns out to be whole.
func (im *Image) afterLoss(p *Partition, id model.NodeID) *Partition {
	isLast := len(p.ISR) == 1 && p.ISR[0] == id
	known := p.Impairment(id)
	isBarred := known != nil && (known.isPresumed() || known.State == CopyIncomplete)
	mustYield := isLast && len(p.Eligible) > 0 && !isBarred
	if !p.Member(id) || isLast && !mustYield && p.Leader != id {
		return nil
	}
	c := p.clone()
	if !isLast {
		c.ISR = model.WithoutNode(p.ISR, id)
	}
	c.Eligible = model.WithoutNode(c.Eligible, id)
	if c.Leader == id {
		im.resign(c)
		c.Eligible = model.WithoutNode(c.Eligible, id)
	}
	if mustYield && c.Leader == model.NoNode {
		c.setImpairment(Impairment{Node: id, State: CopyCut, Epoch: c.LeaderEpoch, End: presumedEnd})
	}
	if c.Leader == model.NoNode {
		im.lead(c) // A cut copy may have waited only for this member.
	}
	return im.tidy(c)
}

// PartitionChanged is a partition's new placement or leadership.
type PartitionChanged struct {
	Partition *Partition `json:"partition"`
}

func (r *PartitionChanged) apply(d *draft) { d.partition(r.Partition) }

func (d *draft) partition(p *Partition) {
	t := d.image.Topics.Get(p.ID.Topic)
	if t == nil || int(p.ID.Index) >= len(t.Partitions) {
		return
	}
	t = d.ownTopic(t.ID)
	old := t.Partitions[p.ID.Index]
	t.Partitions[p.ID.Index] = p
	d.recount(old, p)
	if !slices.Equal(old.Replicas, p.Replicas) || !slices.Equal(old.Target, p.Target) {
		d.placementChanged()
	}
}

// PartitionName is a partition as people see it, such as /default/orders-0.
func (im *Image) PartitionName(id model.Partition) string {
	if t := im.Topics.Get(id.Topic); t != nil {
		return fmt.Sprintf("%s-%d", t.Name, id.Index)
	}
	return id.String()
}

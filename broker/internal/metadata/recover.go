package metadata

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

// When a majority of the voters is lost for ever, a person can have the cluster go on with the metadata
// that a survivor holds. That metadata may lack the latest changes, so numbers which the lost nodes may
// have given out since are skipped.

const (
	// skippedRevisions keeps revisions and node epochs apart from those that only lost nodes knew.
	skippedRevisions = 1 << 20
	// skippedProducers does the same for the ids of producers: two producers with one id would take each
	// other's records for repetitions.
	skippedProducers = 1 << 20
)

// Recovery says how a cluster goes on without the majority of its voters.
type Recovery struct {
	Lineage model.Lineage `json:"lineage"` // the new one
	// Lost are the nodes that do not answer. They are never let in again.
	Lost []model.NodeID `json:"lost"`
	// Leaders are copies outside the ISR that take over partitions without another one. What they lack
	// is lost.
	Leaders []Election `json:"leaders,omitempty"`
}

// Recover is the image with which the recovered cluster begins. Lost nodes are fenced for ever and are
// being decommissioned, so that their replicas are made anew elsewhere. A partition that no survivor has a
// copy of begins again, without records.
func (im *Image) Recover(r Recovery) (*Image, error) {
	if im.Cluster == "" {
		return nil, refusal.New(refusal.NodeNotReady, "", "this node has no metadata of a cluster", "ask another node")
	}
	d := NewDraft(im)
	apply := func(records ...Record) { d.Apply(Batch{Base: d.image.Revision, Records: records}) }
	if im.Voters == 0 {
		apply(&VotersWanted{Count: VotersKept(1)}) // nobody has to promote the other survivors by hand
	}
	if len(im.CompactionHolds) > 0 {
		apply(&CompactionHeld{}) // The record that ended a hold may be among the lost ones.
	}
	for _, id := range r.Lost {
		n := im.Nodes[id]
		if n == nil {
			continue // removed by a change that the survivors have not heard of as committed
		}
		lost := *n
		lost.Lost, lost.Fenced, lost.Propagation = true, true, PropagateFence
		lost.Goal, lost.Reason = GoalLeave, "lost when the cluster was recovered"
		if n.State == NodeActive {
			lost.State = NodeCordoned
		}
		apply(&NodeChanged{Node: &lost})
	}
	if len(d.image.staying()) == 0 {
		return nil, refusal.New(refusal.LastVoter, "nodes", "no node would be left", "start one of the nodes")
	}
	for len(d.image.Propagating()) > 0 {
		next, err := (&Propagate{}).decide(d.image, Env{})
		if err != nil {
			return nil, err
		}
		apply(next.Records...)
	}
	for _, e := range r.Leaders {
		if p := d.image.Partition(e.Partition); p != nil {
			if led := d.image.recovered(p, e.Leader); led != nil {
				apply(&PartitionChanged{Partition: led})
			}
		}
	}
	for _, p := range d.image.SortedPartitions() {
		if d.image.CopyLost(p) {
			apply(&PartitionChanged{Partition: d.image.beginAgain(p)})
		}
	}
	out := *d.Image()
	out.Lineage, out.Tier = r.Lineage, out.doubtHeads()
	out.Revision += skippedRevisions
	out.PlacementRevision = out.Revision
	out.NextProducer += skippedProducers
	return &out, nil
}

// CopyLost reports that every replica of a partition was on a node that is lost for ever.
func (im *Image) CopyLost(p *Partition) bool {
	return !slices.ContainsFunc(p.Replicas, func(id model.NodeID) bool {
		n := im.Nodes[id]
		return n != nil && !n.Lost
	})
}

// beginAgain is a partition whose copies are all lost, with an empty one on the survivor that holds the
// fewest. It gets the followers that its min ISR needs, and healing gives it the others.
func (im *Image) beginAgain(p *Partition) *Partition {
	byFit := func(a, b *Node) int {
		ofA, ofB := im.NodeLoad(a.ID), im.NodeLoad(b.ID)
		return cmp.Or(
			cmp.Compare(unready(a), unready(b)),
			cmp.Compare(ofA.Replicas, ofB.Replicas),
			cmp.Compare(ofA.Leaders, ofB.Leaders),
			cmp.Compare(a.ID, b.ID),
		)
	}
	home := slices.MinFunc(im.staying(), byFit)
	np := &Partition{
		LogStart: p.LogStart,
		ID:       p.ID, Replicas: []model.NodeID{home.ID}, ISR: []model.NodeID{home.ID},
		LeaderEpoch: p.LeaderEpoch + 1, PartitionEpoch: p.PartitionEpoch + 1,
	}
	// The followers begin outside the ISR, since only the leader knows where the new log starts.
	least := im.leastReplicas(im.Topics.Get(p.ID.Topic))
	for _, n := range slices.SortedFunc(slices.Values(im.members()), byFit) {
		isFree := n != home && !model.HasNode(p.Replicas, n.ID)
		if isFree && len(np.Replicas) < least {
			np.Replicas = append(np.Replicas, n.ID)
		}
	}
	if !home.Fenced {
		np.Leader = home.ID
	}
	np.LossEpoch = np.LeaderEpoch
	return np
}

// unready puts the nodes that can take a replica now before the others, and fenced ones last.
func unready(n *Node) int {
	switch {
	case n.Fenced:
		return 2
	case n.State != NodeActive:
		return 1
	}
	return 0
}

func lostRefusal(n *Node) error {
	return refusal.New(refusal.NodeRemoved, n.ID.String(),
		fmt.Sprintf("node %d was given up for lost when the cluster was recovered", n.ID),
		refusal.JoinAnew)
}

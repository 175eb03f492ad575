package operation

import (
	"cmp"
	"maps"
	"slices"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
)

// Index knows the partitions that the controller may have to act on by itself, so that no other partition is visited.
// It follows the changes of the image.
type Index struct {
	// Visits counts the partitions that were looked at.
	Visits int

	image *metadata.Image
	links Links
	led   partitionsByNode
	// stalled has, by leader, the partitions whose leader has reported that it cannot write them.
	stalled partitionsByNode
	// belowMinISR has, by leader, the partitions that have a leader and too few replicas in sync.
	belowMinISR partitionsByNode
	// displaced has, by preferred leader, the partitions that another node leads although the preferred one is in sync.
	displaced partitionsByNode
	// short counts the partitions with fewer replicas than their topic desires, and shortOn those that a node holds.
	short   int
	shortOn map[model.NodeID]int
}

// partitionsByNode has no empty set.
type partitionsByNode map[model.NodeID]map[model.Partition]struct{}

func (sets partitionsByNode) set(node model.NodeID, id model.Partition, isMember bool) {
	switch {
	case isMember && sets[node] == nil:
		sets[node] = map[model.Partition]struct{}{id: {}}
	case isMember:
		sets[node][id] = struct{}{}
	default:
		delete(sets[node], id)
		if len(sets[node]) == 0 {
			delete(sets, node)
		}
	}
}

// NewIndex makes a pass over all partitions.
func NewIndex(im *metadata.Image) *Index {
	x := &Index{
		image:       metadata.Empty(),
		led:         partitionsByNode{},
		stalled:     partitionsByNode{},
		belowMinISR: partitionsByNode{},
		displaced:   partitionsByNode{},
		shortOn:     map[model.NodeID]int{},
	}
	x.Follow(im)
	return x
}

// Follow brings the index to another image, at the cost of what differs.
func (x *Index) Follow(im *metadata.Image) {
	if im == x.image {
		return
	}
	none := &metadata.Topic{}
	for _, id := range im.Topics.ChangedSince(x.image.Topics) {
		was, now := cmp.Or(x.image.Topics.Get(id), none), cmp.Or(im.Topics.Get(id), none)
		x.countDiffering(was, now, -1)
		x.countDiffering(now, was, 1)
	}
	x.image = im
}

// countDiffering adds (1) or removes (-1) the partitions of a topic that count otherwise in its other version.
func (x *Index) countDiffering(t, other *metadata.Topic, by int) {
	minISR := t.MinISR()
	hasSameSettings := t.DesiredReplicas == other.DesiredReplicas && minISR == other.MinISR()
	for i, p := range t.Partitions {
		if hasSameSettings && i < len(other.Partitions) && other.Partitions[i] == p {
			continue
		}
		x.Visits++
		x.led.set(p.Leader, p.ID, by > 0)
		if p.HasStalledLeader() {
			x.stalled.set(p.Leader, p.ID, by > 0)
		}
		// The first comparison spares most partitions the look-up of the min ISR in force, which is never higher.
		if inSync := p.InSync(); p.Leader != model.NoNode && inSync < minISR && inSync < t.MinISROf(p) {
			x.belowMinISR.set(p.Leader, p.ID, by > 0)
		}
		if isDisplaced(p) {
			x.displaced.set(p.Replicas[0], p.ID, by > 0)
		}
		if len(p.Replicas) >= t.DesiredReplicas {
			continue
		}
		x.short += by
		for _, node := range p.Replicas {
			x.shortOn[node] += by
			if x.shortOn[node] == 0 {
				delete(x.shortOn, node)
			}
		}
	}
}

func isDisplaced(p *metadata.Partition) bool {
	isSettled := p.Leader != model.NoNode && len(p.Target) == 0
	return isSettled && p.Leader != p.Replicas[0] && model.HasNode(p.ISR, p.Replicas[0])
}

// AgreesWithFullPass is the audit of Follow.
func (x *Index) AgreesWithFullPass() bool {
	full := NewIndex(x.image)
	return maps.EqualFunc(x.led, full.led, maps.Equal) && maps.EqualFunc(x.displaced, full.displaced, maps.Equal) &&
		maps.EqualFunc(x.stalled, full.stalled, maps.Equal) &&
		maps.EqualFunc(x.belowMinISR, full.belowMinISR, maps.Equal) &&
		x.short == full.short && maps.Equal(x.shortOn, full.shortOn)
}

// MayHeal reports that a partition has fewer replicas than desired, and none on some node that takes replicas. Racks
// and disks are left to the planner.
func (x *Index) MayHeal() bool {
	for id := range x.image.Nodes {
		if x.image.CanPlace(id) && x.shortOn[id] < x.short {
			return true
		}
	}
	return false
}

// partitions lists the sets of the selected nodes, by topic name and index.
func (x *Index) partitions(sets partitionsByNode, isSelected func(model.NodeID) bool) []*metadata.Partition {
	var out []*metadata.Partition
	for node, set := range sets {
		if !isSelected(node) {
			continue
		}
		for id := range set {
			out = append(out, x.image.Partition(id))
		}
	}
	x.Visits += len(out)
	slices.SortFunc(out, func(p, q *metadata.Partition) int {
		if p.ID.Topic == q.ID.Topic {
			return cmp.Compare(p.ID.Index, q.ID.Index)
		}
		a, b := x.image.Topics.Get(p.ID.Topic).Name, x.image.Topics.Get(q.ID.Topic).Name
		return cmp.Or(cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Topic, b.Topic))
	})
	return out
}

// unfinishedMove is the newest unfinished move of a partition among operations, or nil.
func unfinishedMove(operations []*metadata.Operation, id model.Partition) *metadata.Move {
	for _, o := range slices.Backward(operations) {
		if m := o.Moves.Of(id); m != nil && !m.State.Done() {
			return m
		}
	}
	return nil
}

package histories

import (
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// singleCopies are the partitions for which the manual allows one copy of an acknowledged record: those of a cluster
// of one, and those of a topic that asks for one replica or for min ISR 1. A partition stays in the set, since its
// other replicas come only some time after the reason has ended.
type singleCopies struct {
	allowed map[model.Partition]bool
	// wasAlone says that the site had one member at the last look. A client may have created a topic since.
	wasAlone bool
}

// noteSingleCopies looks at the metadata. It runs around every command, and before each check.
func (s *site) noteSingleCopies(im *metadata.Image) {
	isAlone := xslices.Count(s.machines, func(m *machine) bool { return isMember(im, nodeAt(im, m)) }) < 2
	for _, t := range im.SortedTopics() {
		if !isAlone && !s.single.wasAlone && t.DesiredReplicas > 1 && t.MinISR() > 1 {
			continue
		}
		for _, p := range t.Partitions {
			s.single.allowed[p.ID] = true
		}
	}
	s.single.wasAlone = isAlone
}

// isMember reports a node that has been activated, and is neither removed nor replaced. It may be down or drained.
func isMember(im *metadata.Image, id model.NodeID) bool {
	n := im.Nodes[id]
	return n != nil && n.Stays() && n.State != metadata.NodeJoining && im.Successor(id) == nil
}

// checkTwoCopies runs when a partition has acknowledged a write. The simulators of nodes check that min ISR replicas
// have each acknowledged record on their disks, so two replicas and min ISR 2 make two copies.
func (h *history) checkTwoCopies(s *site, id model.Partition) {
	im := s.Image()
	s.noteSingleCopies(im)
	if p := im.Partition(id); p != nil && im.MinISR(p) < 2 && !s.single.allowed[id] {
		h.failf(s, "two-copies", "%s acknowledges with the replicas %v and min ISR %d, in a cluster of %d brokers",
			im.PartitionName(id), p.Replicas, im.MinISR(p), len(s.machines))
	}
}

// checkOffsetsHaveTwoCopies runs when a commit has been acknowledged. All partitions of the groups' topic are created
// at once, so each stands for that of the group.
func (h *history) checkOffsetsHaveTwoCopies(s *site) {
	if t := s.Image().Topic(model.OffsetsTopic); t != nil {
		for _, p := range t.Partitions {
			h.checkTwoCopies(s, p.ID)
		}
	}
}

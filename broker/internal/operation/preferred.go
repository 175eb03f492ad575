package operation

import (
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
)

// maxPreferred bounds the hand-overs of one PreferredLeaders.
const maxPreferred = 100

// PreferredLeaders lists the hand-overs that bring leadership back to the first
// replica of each partition, as Kafka's preferred leader election does: where
// that node is active, alive and in sync, and leads nothing yet of this
// partition, and its disk is known to have room. Partitions that an operation holds
// are left alone, and so are those whose followers do not reach that node.
// At most 100 at a time, in topic order.
func (x *Index) PreferredLeaders(disks Disks) []metadata.Election {
	im := x.image
	live := im.LiveOperations()
	mayLead := func(id model.NodeID) bool {
		return im.CanPlace(id) && !im.IsUnreachable(id) && disks[id] == DiskHasRoom
	}
	var out []metadata.Election
	for _, p := range x.partitions(x.displaced, mayLead) {
		if unfinishedMove(live, p.ID) != nil || x.isIsolated(p, p.Replicas[0]) {
			continue
		}
		out = append(out, metadata.Election{Partition: p.ID, Leader: p.Replicas[0]})
		if len(out) == maxPreferred {
			break
		}
	}
	return out
}

package operation

import (
	"slices"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// DiskState says whether a node takes records.
type DiskState int

// The states. A node that has not reported is at the zero value.
const (
	DiskUnknown DiskState = iota
	DiskHasRoom
	DiskIsFull
	DiskHangs
)

func (s DiskState) takesNothing() bool { return s == DiskIsFull || s == DiskHangs }

// Disks is the state of each node's disk, by its latest report.
type Disks map[model.NodeID]DiskState

// Relief lists the hand-overs that take partitions off leaders whose disk is full or
// hangs: such a leader takes no record until somebody mends that, while a member of
// the ISR with room can. Where no other member is known to have room, the leader
// stays, so that full nodes do not hand over to each other; and so does one that a
// live operation wants to lead. A node that is being unloaded is given nothing, since its
// unload would hand that back at once, without end.
//
// A leader that has reported one stalled log is relieved of that partition, since nobody
// may have been able to lead when the report came. A leader whose disk hangs cannot
// expand its ISR, so an eligible replica succeeds it where no member of the ISR can.
func (x *Index) Relief(disks Disks) []metadata.Election {
	im := x.image
	live := im.LiveOperations()
	mayRelieve := x.mayRelieve(disks)
	onBadDisks := x.partitions(x.led, func(id model.NodeID) bool { return disks[id].takesNothing() })
	stalled := x.partitions(x.stalled, func(id model.NodeID) bool { return !disks[id].takesNothing() })
	var out []metadata.Election
	for _, p := range slices.Concat(onBadDisks, stalled) {
		if m := unfinishedMove(live, p.ID); m != nil && m.Leader == p.Leader {
			continue
		}
		isAble := func(id model.NodeID) bool { return mayRelieve(id) && !x.isIsolated(p, id) }
		election := metadata.Election{Partition: p.ID, Leader: im.ChooseLeader(withCandidates(p, p.ISR, isAble))}
		if election.Leader == model.NoNode && disks[p.Leader] == DiskHangs {
			election.Leader = im.ChooseLeader(withCandidates(p, p.Eligible, isAble))
			election.MayBeEligible = true
		}
		if election.Leader != model.NoNode {
			out = append(out, election)
		}
	}
	return out
}

// mayRelieve returns whether a node may be given the partitions of a leader that takes no writes.
func (x *Index) mayRelieve(disks Disks) func(model.NodeID) bool {
	unloading := map[model.NodeID]bool{}
	for _, o := range x.image.LiveOperations() {
		if o.Kind == metadata.OpUnload {
			unloading[o.Node] = true
		}
	}
	return func(id model.NodeID) bool {
		return disks[id] == DiskHasRoom && !unloading[id] && !x.image.IsUnreachable(id)
	}
}

// withCandidates is a copy of a partition to choose a leader from. Its ISR has only the able ones of some replicas.
func withCandidates(p *metadata.Partition, among []model.NodeID, isAble func(model.NodeID) bool) *metadata.Partition {
	narrowed := *p
	narrowed.ISR = xslices.Filter(among, isAble)
	return &narrowed
}

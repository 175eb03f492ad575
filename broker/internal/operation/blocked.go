package operation

import (
	"slices"
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// A partition is blocked if it commits nothing although its leader is alive, and another whole replica is up. Mostly
// the followers are just catching up. The leader is replaced only once they have stopped making progress, and only for
// a cause that lies with the leader: its log is stalled, or its followers cannot connect to it (decision 127).

// Blocked lists the partitions that commit nothing, and that another replica could lead.
func (x *Index) Blocked(disks Disks) []*metadata.Partition {
	isAble, everyLeader := x.mayRelieve(disks), func(model.NodeID) bool { return true }
	belowMinISR := xslices.Filter(x.partitions(x.belowMinISR, everyLeader), func(p *metadata.Partition) bool {
		return !p.HasStalledLeader() && xslices.Count(p.Replicas, x.image.Unfenced) >= x.image.MinISR(p)
	})
	hasSuccessor := func(p *metadata.Partition) bool { return x.successor(p, isAble) != model.NoNode }
	return xslices.Filter(slices.Concat(x.partitions(x.stalled, everyLeader), belowMinISR), hasSuccessor)
}

// Successions lists the hand-overs that take partitions from leaders which are stalled or isolated. The partitions are
// those that Standstills.Lasting has returned for the index's image.
func (x *Index) Successions(stuck []*metadata.Partition, disks Disks) []metadata.Election {
	isAble := x.mayRelieve(disks)
	var out []metadata.Election
	for _, p := range stuck {
		successor := model.NoNode
		switch {
		case p.HasStalledLeader():
			successor = x.successor(p, func(id model.NodeID) bool { return isAble(id) && !x.isIsolated(p, id) })
		case x.isIsolated(p, p.Leader):
			// Without proof that it has followers, replicas that are all cut off from each other would take turns.
			successor = x.successor(p, func(id model.NodeID) bool { return isAble(id) && x.isWellConnected(p, id) })
		}
		if successor != model.NoNode {
			out = append(out, metadata.Election{Partition: p.ID, Leader: successor, MayBeEligible: true})
		}
	}
	return out
}

// successor chooses among the able replicas that have every committed record, apart from the leader. A member of the
// ISR comes before an eligible replica. It returns NoNode if there is none.
func (x *Index) successor(p *metadata.Partition, isAble func(model.NodeID) bool) model.NodeID {
	if id := x.image.ChooseLeader(withCandidates(p, model.WithoutNode(p.ISR, p.Leader), isAble)); id != model.NoNode {
		return id
	}
	return x.image.ChooseLeader(withCandidates(p, p.Eligible, isAble))
}

// standstillLeases is the length of a standstill, in leases of the leader, after which the leader may be replaced. By
// then the leader knows which replicas are up, or its lease is over. So it asks a possible successor before it tells a
// client the log start offset.
const standstillLeases = 2

// Standstills measures for how long blocked partitions have not changed.
type Standstills struct {
	// Lease is the usual length of a node's lease.
	Lease time.Duration
	// LogEnd returns the log end offset of a follower, by the latest report of its leader.
	LogEnd func(p *metadata.Partition, follower model.NodeID) model.Offset

	seen map[model.Partition]standstill
}

type standstill struct {
	state recovery
	since time.Time
}

// recovery changes whenever a blocked partition may have come closer to a commit.
type recovery struct {
	partitionEpoch model.PartitionEpoch
	nodeEpochs     model.NodeEpoch // summed over the unfenced replicas
	logEnds        model.Offset    // summed over the replicas outside the ISR
}

// Lasting takes all partitions that are blocked now, and returns those that have not changed for standstillLeases.
func (s *Standstills) Lasting(im *metadata.Image, blocked []*metadata.Partition, now time.Time) []*metadata.Partition {
	before := s.seen
	s.seen = make(map[model.Partition]standstill, len(blocked))
	var lasting []*metadata.Partition
	for _, p := range blocked {
		state := s.recoveryOf(im, p)
		still, wasBlocked := before[p.ID]
		if !wasBlocked || still.state != state {
			still = standstill{state: state, since: now}
		}
		s.seen[p.ID] = still
		lease := s.Lease
		if leader := im.Nodes[p.Leader]; leader != nil {
			lease = max(lease, leader.Lease)
		}
		if now.Sub(still.since) >= standstillLeases*lease {
			lasting = append(lasting, p)
		}
	}
	return lasting
}

func (s *Standstills) recoveryOf(im *metadata.Image, p *metadata.Partition) recovery {
	state := recovery{partitionEpoch: p.PartitionEpoch}
	for _, id := range p.Replicas {
		if im.Unfenced(id) {
			state.nodeEpochs += im.Nodes[id].Epoch
		}
		if !model.HasNode(p.ISR, id) {
			state.logEnds += s.LogEnd(p, id)
		}
	}
	return state
}

package placement

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/leaf/advice"
)

// A partition is spread when none of its replicas could move to a rack that has fewer of its other replicas. The
// partition is then on as many racks as possible, and has as few replicas as possible in its fullest rack. Nodes
// without a rack count as one rack. Only nodes that may take replicas count as destinations, so a rack whose brokers
// are all down or cordoned causes no move.

// ReplicasShareRack is the code of the finding about a topic with partitions that are not spread.
const ReplicasShareRack refusal.Reason = "REPLICAS_SHARE_RACK"

func (s *state) isUnknownRack(rack string) bool {
	return rack == "" && s.world.Foreign.IsRacklessUnknown
}

func (s *state) rackOf(id model.NodeID) string {
	if n := s.byID.get(id); n != nil {
		return n.Rack
	}
	return ""
}

// inRack counts the replicas in a rack, without the one on node except.
func (s *state) inRack(replicas []model.NodeID, except model.NodeID, rack string) (count int) {
	for _, id := range replicas {
		if id != except && s.rackOf(id) == rack {
			count++
		}
	}
	return count
}

// rackMates counts the other replicas in the same rack as the replica on node id.
func (s *state) rackMates(replicas []model.NodeID, id model.NodeID) int {
	return s.inRack(replicas, id, s.rackOf(id))
}

// crowding sums the rack mates of all replicas. It is least when the partition is spread.
func (s *state) crowding(replicas []model.NodeID) (sum int) {
	for _, id := range replicas {
		sum += s.rackMates(replicas, id)
	}
	return sum
}

// targetsByRack groups the nodes that may take replicas.
func (s *state) targetsByRack() map[string][]*node {
	out := map[string][]*node{}
	for _, n := range s.targets() {
		out[n.Rack] = append(out[n.Rack], n)
	}
	return out
}

// rackMove takes a replica to a rack with fewer rack mates.
type rackMove struct {
	out  model.NodeID
	in   *node
	gain int // rack mates fewer
}

// rackMoves lists the moves that would spread these replicas better, whether or not the nodes have room.
func (s *state) rackMoves(t *metadata.Topic, replicas []model.NodeID, racks map[string][]*node) []rackMove {
	var moves []rackMove
	for _, out := range replicas {
		mates := s.rackMates(replicas, out)
		// A cordoned node takes no replica back. So if its replica moved, it could occupy the destination that the
		// replica on a leaving node needs.
		if mates == 0 || !s.isTarget(out) && !s.leaves(out) && slices.ContainsFunc(replicas, s.leaves) {
			continue
		}
		for rack, nodes := range racks {
			gain := mates - s.inRack(replicas, out, rack)
			if gain <= 0 || s.isUnknownRack(rack) || s.isKeptFrom(t, replicas, rack) {
				continue
			}
			for _, in := range nodes {
				if !model.HasNode(replicas, in.ID) {
					moves = append(moves, rackMove{out, in, gain})
				}
			}
		}
	}
	return moves
}

// isKeptFrom reports whether t is a standby that shares no rack with its source, and the rack is one of the source's.
// The standby was placed apart on purpose, so that it survives the loss of the source's racks.
func (s *state) isKeptFrom(t *metadata.Topic, replicas []model.NodeID, rack string) bool {
	source := s.sourceOf(t)
	if source == nil {
		return false
	}
	hasSource := map[string]bool{}
	for _, n := range s.nodes {
		if source.on(n, replicaCount) > 0 {
			hasSource[n.Rack] = true
		}
	}
	return hasSource[rack] && !slices.ContainsFunc(replicas, func(id model.NodeID) bool {
		return hasSource[s.rackOf(id)]
	})
}

// sourceOf returns the topic of this cluster that a standby follows, or nil.
func (s *state) sourceOf(t *metadata.Topic) *siblings {
	if t.Follows == nil || t.Follows.Cluster != "" {
		return nil
	}
	return s.byTopic[s.image.TopicByKafkaName(t.Follows.Topic)]
}

// findRackBound marks the nodes whose partitions all have one replica in each rack.
func (s *state) findRackBound() {
	racks := map[string]bool{}
	for _, n := range s.nodes {
		racks[n.Rack] = true
	}
	isLoose := map[string]bool{}
	for _, p := range s.parts {
		if len(racks) > 1 && (len(p.replicas) != len(racks) || s.crowding(p.replicas) > 0) {
			for _, id := range p.replicas {
				isLoose[s.rackOf(id)] = true
			}
		}
	}
	for _, n := range s.nodes {
		n.isRackBound = len(racks) > 1 && !isLoose[n.Rack]
	}
}

// spreadPartition moves replicas of p until it is spread, or no node has room. Each move lowers its crowding.
func (s *state) spreadPartition(p *part, racks map[string][]*node) (changed bool) {
	for p.movable() {
		moves := slices.DeleteFunc(s.rackMoves(p.topic, p.replicas, racks), func(m rackMove) bool {
			return s.mayHold(p, m.out, m.in.ID) != allowed
		})
		if len(moves) == 0 {
			break
		}
		best := slices.MinFunc(moves, func(a, b rackMove) int {
			return cmp.Or(
				cmp.Compare(b.gain, a.gain),
				compareBool(s.endsSeparation(p, a.in), s.endsSeparation(p, b.in)),
				compareBool(s.gauged().isShort(a.in, p), s.gauged().isShort(b.in, p)),
				compareBool(model.HasNode(p.insync, a.out), model.HasNode(p.insync, b.out)),
				compareBool(s.isTarget(a.out), s.isTarget(b.out)),
				cmp.Compare(s.load(b.out), s.load(a.out)),
				cmp.Compare(leads(p, a.out), leads(p, b.out)),
				cmp.Compare(p.siblings.on(a.in, replicaCount), p.siblings.on(b.in, replicaCount)),
				cmp.Compare(a.in.replicas(), b.in.replicas()),
				cmp.Compare(a.out, b.out),
				cmp.Compare(a.in.ID, b.in.ID),
			)
		})
		s.relocate(p, best.out, best.in.ID)
		p.goal = GoalRacks
		changed = true
	}
	return changed
}

func (s *state) isTarget(id model.NodeID) bool { return s.byID.get(id) != nil && s.byID.get(id).target }

func (s *state) leaves(id model.NodeID) bool { return s.byID.get(id) != nil && !s.byID.get(id).Stays() }

// RackFindings names the topics with partitions that are not spread now, each with advice on how to spread them.
// Partitions that are offline or endangered are left out: they have to get their replicas back first.
func RackFindings(w World) refusal.Findings {
	s := newState(w)
	racks := s.targetsByRack()
	s.eachTopic(func(t *metadata.Topic, parts []*part) {
		var sample []string
		var full *node // would spread a partition if it had room
		crowded, isMovable := 0, false
		for _, p := range parts {
			now := slices.DeleteFunc(slices.Clone(p.Replicas), func(id model.NodeID) bool {
				return model.HasNode(p.Adding, id)
			})
			moves := s.rackMoves(t, now, racks)
			if len(moves) == 0 || p.sourceless() || p.endangered() {
				continue
			}
			crowded++
			if crowded <= refusal.SampleMax {
				sample = append(sample, s.image.PartitionName(p.ID))
			}
			for _, m := range moves {
				switch why := s.mayHold(p, m.out, m.in.ID); {
				case p.locked:
				case why != refusal.DiskFull && why != refusal.TooManyPartitions:
					isMovable = true
				case full == nil || m.in.ID < full.ID:
					full = m.in
				}
			}
		}
		if crowded == 0 {
			return
		}
		rebalance := func(before string) advice.Step {
			return advice.Run(before+"%s spreads them", "brokers", "rebalance", "--wait")
		}
		steps := advice.Advice{rebalance("")}
		switch {
		case isMovable:
		case full != nil:
			noRoom := fmt.Sprintf("broker %d has no room for them (on its disk, or by its limit on open files)", full.ID)
			steps = advice.Advice{
				advice.Do(advice.FreeDisk, noRoom+": make room there"),
				advice.Say(" or add a broker to its rack").AfterAdding(full.Rack),
				rebalance("then "),
			}
		default:
			steps = advice.Advice{
				advice.Run("wait for the moves that %s shows", "cluster", "moves"),
				rebalance("if this stays, ").If("this stays"),
			}
		}
		f := s.findings.Advise(SeverityWarning, ReplicasShareRack, refusal.OfTopic(t.Name),
			fmt.Sprintf("%d of %d partitions of %s have more replicas in one rack than they need to",
				crowded, len(parts), t.Name), steps...)
		f.Count, f.Sample = crowded, sample
	})
	return s.findings
}

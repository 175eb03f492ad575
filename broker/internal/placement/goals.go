package placement

import (
	"slices"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

// allowed is the reason of a placement that breaks no goal.
const allowed refusal.Reason = ""

// mayHold judges the hard goals for a replica of p on node in, in place of the
// one on node out (NoNode: in addition). It returns allowed or the first goal
// that it breaks.
func (s *state) mayHold(p *part, out, in model.NodeID) refusal.Reason {
	n := s.byID.get(in)
	switch {
	case n == nil || !n.target || s.world.Foreign.Closed[in] && !p.held(in):
		return refusal.NodeStateConflict
	case p.on(in):
		return refusal.NodeHoldsReplicas
	case model.HasNode(p.Retiring, in):
		return refusal.NodeHasMoves // it must give up the old copy first
	case !s.keepsRacks(p, out, n) && !s.gone(out):
		return refusal.NoPlacement
	case n.ReplicasMax > 0 && n.replicasBefore+n.arrivals >= n.ReplicasMax && !model.HasNode(p.Replicas, in):
		return refusal.TooManyPartitions // it could not open another log
	case !s.fits(n, p, in) || !s.fitsDirectory(n, p):
		n.full = true
		return refusal.DiskFull
	}
	return allowed
}

// gone reports a dead node that is being decommissioned. Its copies are in no rack any more, so another one
// in a rack that has one already is better than none.
func (s *state) gone(id model.NodeID) bool {
	n := s.byID.get(id)
	return n != nil && n.Fenced && n.Goal == metadata.GoalLeave
}

// keepsRacks reports whether p is spread as well as before when a replica on n takes the place of the one on out. A
// node that is to be emptied asks for less: that p stays on as many racks.
func (s *state) keepsRacks(p *part, out model.NodeID, n *node) bool {
	if was := s.byID.get(out); out == model.NoNode || was != nil && was.Rack == n.Rack {
		return true // which is what most moves do, and costs little to see
	}
	if s.isUnknownRack(n.Rack) {
		return s.rackMates(p.replicas, out) > 0 // or else p may lose the rack of out
	}
	if s.isUnknownRack(s.rackOf(out)) {
		return !s.isTarget(out) || s.inRack(p.replicas, out, n.Rack) == 0
	}
	if s.isTarget(out) {
		return s.inRack(p.replicas, out, n.Rack) <= s.rackMates(p.replicas, out)
	}
	after := s.racks(p, out, n.ID)
	if s.leaves(out) && after >= s.stayingRacks {
		// Its decommission was judged when it began. That p has spread further since must not keep it from ending.
		return true
	}
	return after >= s.racks(p, model.NoNode, model.NoNode)
}

// racks counts the racks of p's replicas after a change. Nodes without a rack
// share one.
func (s *state) racks(p *part, out, in model.NodeID) int {
	var buffer [8]string
	seen := buffer[:0]
	add := func(id model.NodeID) {
		if n := s.byID.get(id); n != nil && !slices.Contains(seen, n.Rack) {
			seen = append(seen, n.Rack)
		}
	}
	for _, r := range p.replicas {
		if r != out {
			add(r)
		}
	}
	add(in)
	return len(seen)
}

// fits reports whether a node's disk has room for one more replica, at the size that it will reach.
// What leaves the node is not credited: it goes last.
func (s *state) fits(n *node, p *part, in model.NodeID) bool {
	return p.held(in) || n.disk.takes(n.arriving+p.bytes)
}

// fitsDirectory reports whether p and all that is planned to arrive on a node find a log directory each, in whichever
// order they come.
func (s *state) fitsDirectory(n *node, p *part) bool {
	rooms, isKnown := s.world.Foreign.Rooms[n.ID]
	if !isKnown || p.held(n.ID) {
		return true
	}
	largest := max(n.largestArrival, p.bytes, 1)
	places, beyondLargest := int64(0), int64(0)
	for _, room := range rooms {
		places += max(0, room) / largest
		beyondLargest += max(0, room-largest)
	}
	// A replica finds no directory only once each has less room left than the largest takes.
	return places > int64(n.arrivals) || places > 0 && n.arriving+p.bytes <= beyondLargest+largest
}

// mayLead reports whether node n can be made leader of p: it will be in sync,
// and it is active and not fenced. With fallback, a cordoned node will do, or one that clients cannot reach.
func (s *state) mayLead(p *part, n model.NodeID, fallback bool) bool {
	sn := s.byID.get(n)
	if sn == nil || sn.Fenced || !p.on(n) || !model.HasNode(p.insync, n) {
		return false
	}
	return sn.target && !sn.isUnreachable || fallback && !sn.isEmptied && (sn.target || sn.State == metadata.NodeCordoned)
}

// movable reports whether p can change at all: nobody else changes it, there is
// a source to copy from, and it is not endangered.
func (p *part) movable() bool { return !p.locked && !p.sourceless() && !p.endangered() }

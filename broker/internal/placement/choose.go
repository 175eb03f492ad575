package placement

import (
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/placement/home"
)

// home is the best node for a replica of p in place of the one on node out (NoNode: in addition). It is nil when every
// node would break a hard goal.
func (s *state) home(p *part, out model.NodeID) (best *node) {
	all := s.gauged()
	var bestFit home.Fit
	for _, n := range s.nodes {
		if n.ID == out || s.mayHold(p, out, n.ID) != allowed {
			continue
		}
		fit := home.Fit{
			IsAvoided: s.avoided(p, n.ID) || n.isUnreachable && len(p.replicas) == 1,
			RackMates: s.inRack(p.replicas, out, n.Rack),
			IsShort:   all.isShort(n, p),
			OfTopic:   int(float64(p.siblings.on(n, replicaCount)) / n.diskShare),
			Load:      all.burden(p, n, replicaCount, diskBytes, trafficIn, dormantIn),
			Tie:       float64(n.arriving),
		}
		if s.isUnknownRack(n.Rack) { // It may be in the fullest rack.
			fit.RackMates = len(p.replicas)
		}
		if best == nil || fit.IsBetter(bestFit) {
			best, bestFit = n, fit
		}
	}
	return best
}

// bestLeader is the replica of p, other than not, that suits best as its leader, or NoNode. See mayLead for fallback.
func (s *state) bestLeader(p *part, not model.NodeID, fallback bool) model.NodeID {
	best := model.NoNode
	var bestFit home.Fit
	for _, id := range p.replicas {
		if id == not || !s.mayLead(p, id, fallback) {
			continue
		}
		n := s.byID.get(id)
		fit := home.Fit{
			IsAvoided: n.isUnreachable,
			IsShort:   !n.target,
			OfTopic:   p.siblings.on(n, leaderCount),
			Load:      s.gauged().burden(p, n, leaderCount, trafficOut, dormantOut),
			Tie:       float64(arrives(p, id)),
		}
		if best == model.NoNode || fit.IsBetter(bestFit) {
			best, bestFit = id, fit
		}
	}
	return best
}

// burden sums a node's fills, each weighted by how much of that load p has. So a busy partition goes by traffic, a large
// one by disk use, and any other by counts.
func (all *gauges) burden(p *part, n *node, of ...kind) (sum float64) {
	for _, k := range of {
		if g := all.of[k]; g.matters() {
			sum += g.fill(n) * p.load[k] / g.grain
		}
	}
	return sum
}

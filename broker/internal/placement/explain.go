package placement

import (
	"fmt"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/placement/tuning"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/leaf/plural"
)

// Reason says why a move is in a plan, and why its new replica goes to no other node.
type Reason struct {
	Why          string
	Alternatives []Alternative
}

// Alternative is a node that does not get the replica.
type Alternative struct {
	Node   model.NodeID
	WhyNot string
}

// Explain gives the reasons for the first moves of a plan that was made on this world, in
// their order.
func Explain(w World, plan Plan) []Reason {
	s := newState(w)
	if n := s.byID.get(plan.Node); n != nil {
		n.target = false
	}
	before := newState(w)
	parts := map[model.Partition]*part{}
	for _, p := range s.parts {
		parts[p.ID] = p
	}
	for _, m := range plan.Moves {
		if p := parts[m.Partition]; p != nil {
			s.carryOut(p, m)
		}
	}
	var out []Reason
	for _, m := range plan.Moves[:min(len(plan.Moves), tuning.FirstMoves)] {
		p := parts[m.Partition]
		if p == nil {
			out = append(out, Reason{Why: "the partition has been deleted since"})
			continue
		}
		r := Reason{Why: s.why(plan, p, m, before)}
		if in := p.arrivals(); len(in) > 0 {
			r.Alternatives = s.alternatives(p, in[0])
		}
		out = append(out, r)
	}
	return out
}

// carryOut brings the scratch copy to where a move ends.
func (s *state) carryOut(p *part, m *metadata.Move) {
	var in, out []model.NodeID
	for _, id := range m.To {
		if !p.on(id) && s.byID.get(id) != nil {
			in = append(in, id)
		}
	}
	for _, id := range p.replicas {
		if !model.HasNode(m.To, id) {
			out = append(out, id)
		}
	}
	for i := range max(len(in), len(out)) {
		from, to := model.NoNode, model.NoNode
		if i < len(out) {
			from = out[i]
		}
		if i < len(in) {
			to = in[i]
		}
		s.place(p, from, to)
	}
	if len(p.replicas) == len(m.To) {
		copy(p.replicas, m.To)
	}
	if m.Leader != model.NoNode {
		s.lead(p, m.Leader)
	}
}

func (s *state) why(plan Plan, p *part, m *metadata.Move, before *state) string {
	switch {
	case plan.Kind == metadata.OpUnload:
		return fmt.Sprintf("node %d is to be emptied", plan.Node)
	case plan.Kind == metadata.OpMoveTopic:
		return "it was asked for"
	case plan.Kind == metadata.OpHeal || plan.Kind == metadata.OpResize:
		return fmt.Sprintf("the partition has %s and is to have %d", plural.Count(len(m.From), "replica"), len(m.To))
	}
	goal, isKnown := plan.Goals[p.ID]
	if !isKnown {
		return "it is part of a rebalance that was planned earlier"
	}
	givers, receivers := p.departures(), p.arrivals()
	if len(givers) == 0 || len(receivers) == 0 {
		givers, receivers = []model.NodeID{p.Leader}, []model.NodeID{p.leader}
	}
	for _, from := range givers {
		for _, to := range receivers {
			st := step{before.parts[p.place], before.byID.get(from), before.byID.get(to), p.relocated()}
			if figures := before.figures(goal, st); figures != "" {
				return fmt.Sprintf("%s: %s", goal, figures)
			}
		}
	}
	return fmt.Sprintf("%s: it makes up for other moves of this plan", goal)
}

// alternatives says why the other nodes do not take the replica that node in gets.
func (s *state) alternatives(p *part, in model.NodeID) []Alternative {
	var out []Alternative
	for _, n := range s.nodes {
		if n.ID == in || len(out) == tuning.Few {
			continue
		}
		out = append(out, Alternative{n.ID, s.whyNot(p, in, n)})
	}
	return out
}

func (s *state) whyNot(p *part, in model.NodeID, n *node) string {
	chosen := s.byID.get(in)
	switch s.mayHold(p, in, n.ID) {
	case refusal.NodeStateConflict:
		switch {
		case n.Fenced:
			return "it does not answer"
		case n.State == metadata.NodeActive:
			return "it is to be emptied"
		}
		return fmt.Sprintf("it is %s", n.State)
	case refusal.NodeHoldsReplicas:
		return "it holds a replica of the partition already"
	case refusal.NodeHasMoves:
		return "it has an earlier copy to give up first"
	case refusal.NoPlacement:
		return "the replicas would be on fewer racks"
	case refusal.TooManyPartitions:
		return "it holds as many replicas as it can open"
	case refusal.DiskFull:
		return n.disk.shortage()
	}
	switch {
	case s.racks(p, in, n.ID) < s.racks(p, model.NoNode, model.NoNode):
		return "the replicas would be on fewer racks"
	case s.avoided(p, n.ID):
		return "it failed to take the partition before"
	case s.endsSeparation(p, n):
		return "a standby would be next to its source"
	case s.gauged().isShort(n, p), s.gauged().isPastDiskAlarm(n, p):
		return "it is short of disk space or open files"
	case s.isBusier(n, chosen, p):
		return fmt.Sprintf("it would receive %s, and node %d receives %s after the plan",
			perSecond(n.load[trafficIn]+p.load[trafficIn]), in, perSecond(chosen.load[trafficIn]))
	case n.replicas() >= chosen.replicas():
		return fmt.Sprintf("it would hold %s, and node %d holds %d after the plan", plural.Count(n.replicas()+1, "replica"), in, chosen.replicas())
	}
	return fmt.Sprintf("it could take it as well; node %d evens out the topic or moves fewer bytes", in)
}

// isBusier reports whether p would make n busier than the node that was chosen for it.
func (s *state) isBusier(n, chosen *node, p *part) bool {
	g := s.gauged().of[trafficIn]
	return g.matters() && p.load[trafficIn] >= tuning.GainLeast*g.grain && g.load(n)+p.load[trafficIn] > g.load(chosen)
}

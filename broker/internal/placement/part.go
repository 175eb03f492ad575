package placement

import (
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
)

// Part takes the first moves of a plan that keep accepts, maxMoves at most, with the balance and the sums
// that go with them. More is how many others it accepts. Each move of a plan can be made without the rest.
func Part(w World, whole Plan, maxMoves int, keep func(*metadata.Move) bool) (out Plan, more int) {
	s := newState(w)
	parts := make(map[model.Partition]*part, len(s.parts))
	for _, p := range s.parts {
		parts[p.ID] = p
	}
	out = whole
	out.Moves, out.ReplicaMoves, out.LeaderMoves, out.BytesMoved = nil, 0, 0, 0
	for _, m := range whole.Moves {
		p := parts[m.Partition]
		switch {
		case p == nil || !keep(m):
			continue
		case len(out.Moves) == maxMoves:
			more++
			continue
		}
		for _, in := range m.To {
			if !model.HasNode(m.From, in) {
				s.place(p, model.NoNode, in)
				out.ReplicaMoves++
				out.BytesMoved += p.toCopy
			}
		}
		for _, gone := range m.From {
			if !model.HasNode(m.To, gone) {
				s.place(p, gone, model.NoNode)
			}
		}
		if m.Leader != model.NoNode && m.Leader != p.Leader {
			s.lead(p, m.Leader)
			out.LeaderMoves++
		}
		out.Moves = append(out.Moves, m)
	}
	out.After = s.measure(whole.Node)
	return out, more
}

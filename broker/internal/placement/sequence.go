package placement

import (
	"cmp"
	"math"
	"slices"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/placement/tuning"
)

// effect is how a move changes the unevenness of each goal, in order of rank. Negative is better.
type effect [effects]float64

const (
	onSafety = iota
	onRoom
	onTopics
	onTraffic
	onDormant
	onDisks
	onReplicas
	onLeaders
	effects
)

// isGain reports whether the highest goal that changes gets better.
func (e effect) isGain() bool {
	for _, change := range e {
		if math.Abs(change) > tuning.Negligible {
			return change < 0
		}
	}
	return false
}

// pending is a planned move that has no place in the order yet.
type pending struct {
	p       *part
	move    *metadata.Move
	touches []*node
	bytes   float64
	effect  effect
	// use counts the earlier moves on the same nodes. Taking turns lets moves run side by side.
	use int
}

// sequence orders the changed partitions: safety and room first, and then the moves that relieve most traffic for each
// byte copied. With a bound, it keeps the longest prefix that is a gain by itself, and reverts the rest.
func (s *state) sequence(changed []*part, by orderBy, bound int) (chosen []*part) {
	queue := s.queueUp(changed, by)
	isCut := bound > 0 && bound < len(queue)
	if !isCut {
		bound = len(queue)
	}
	used := make([]int, len(s.nodes))
	var sinceUseful effect
	useful := 0
	for len(chosen) < bound {
		if len(chosen) < tuning.FirstMoves {
			s.bringBestForward(queue[:min(len(queue), tuning.Choices)], by, used)
		} else if isCut {
			s.assess(queue[0], by)
		}
		next := queue[0]
		queue = queue[1:]
		s.carryOut(next.p, next.move)
		chosen = append(chosen, next.p)
		for _, n := range next.touches {
			used[n.index]++
		}
		for i, change := range next.effect {
			sinceUseful[i] += change
		}
		if !isCut || by != byGain || sinceUseful.isGain() {
			sinceUseful, useful = effect{}, len(chosen)
		}
	}
	for _, p := range chosen[useful:] {
		s.revert(p)
	}
	return chosen[:useful]
}

// queueUp reverts the changed partitions, and returns their moves in a first order.
func (s *state) queueUp(changed []*part, by orderBy) (queue []*pending) {
	s.gauged()
	turns := map[int]int{}
	for _, p := range changed {
		m := &pending{p: p, move: p.move(), bytes: float64(1 + int64(len(p.arrivals()))*(p.toCopy+tuning.CopyOverhead))}
		route := 0 // a hash of the nodes
		for _, id := range p.touches() {
			if n := s.byID.get(id); n != nil {
				m.touches = append(m.touches, n)
				route = route*(len(s.nodes)+1) + n.index + 1
			}
		}
		m.use = turns[route]
		turns[route]++
		queue = append(queue, m)
		s.revert(p)
	}
	for _, m := range queue {
		s.assess(m, by)
	}
	slices.SortFunc(queue, func(m, n *pending) int {
		return cmp.Or(m.compareUrgency(n), m.use-n.use, m.p.place-n.p.place)
	})
	return queue
}

func (s *state) bringBestForward(window []*pending, by orderBy, used []int) {
	best := 0
	for i, m := range window {
		s.assess(m, by)
		m.use = 0
		for _, n := range m.touches {
			m.use += used[n.index]
		}
		other := window[best]
		byLowerGoals := slices.Compare(m.effect[onDormant:], other.effect[onDormant:])
		if cmp.Or(m.compareUrgency(other), byLowerGoals, m.use-other.use, m.p.place-other.p.place) < 0 {
			best = i
		}
	}
	first := window[best]
	copy(window[1:], window[:best])
	window[0] = first
}

func (m *pending) compareUrgency(other *pending) int {
	return cmp.Or(
		compareBool(other.effect[onSafety] < 0, m.effect[onSafety] < 0),
		cmp.Compare(m.effect[onRoom]/m.bytes, other.effect[onRoom]/other.bytes),
		compareBool(m.effect[onTopics] > 0, other.effect[onTopics] > 0),
		cmp.Compare(m.effect[onTraffic]/m.bytes, other.effect[onTraffic]/other.bytes),
	)
}

// assess computes the effect that a move would have now.
func (s *state) assess(m *pending, by orderBy) {
	if by != byGain {
		return
	}
	p := m.p
	leader := cmp.Or(m.move.Leader, p.leader)
	m.effect = effect{onSafety: float64(s.crowding(m.move.To) - s.crowding(p.replicas))}
	for _, n := range m.touches {
		held := compareBool(model.HasNode(m.move.To, n.ID), p.on(n.ID))
		led := compareBool(leader == n.ID, p.leader == n.ID)
		if n.isUnreachable {
			m.effect[onSafety] += float64(led)
		}
		if n.target {
			s.gauges.addEffect(&m.effect, p, n, held, led)
		}
	}
}

// addEffect adds what it does to a node to hold and to lead p so many times more.
func (all *gauges) addEffect(e *effect, p *part, n *node, held, led int) {
	square := func(x float64) float64 { return x * x }
	change := func(k kind, more int) float64 {
		g := all.of[k]
		before, after := g.load(n), g.load(n)+float64(more)*p.load[k]
		switch {
		case k.isCount():
			return square(after) - square(before)
		case g.matters():
			return (square(after) - square(before)) / g.share(n) / g.mean
		}
		return 0
	}
	e[onTraffic] += change(trafficIn, held) + change(trafficOut, led)
	e[onDormant] += change(dormantIn, held) + change(dormantOut, led)
	e[onDisks] += change(diskBytes, held)
	e[onReplicas] += change(replicaCount, held)
	e[onLeaders] += change(leaderCount, led)
	for i := range all.rooms {
		r := &all.rooms[i]
		over := r.fill(n) - r.ceiling
		e[onRoom] += max(0, over+float64(held)*p.load[r.kind]/r.share(n)) - max(0, over)
	}
	how := exactly
	if all.of[trafficIn].matters() || all.of[trafficOut].matters() {
		how = withLeeway
	}
	e[onTopics] += float64(p.siblings.skew(n, replicaCount, held, how) + p.siblings.skew(n, leaderCount, led, how))
}

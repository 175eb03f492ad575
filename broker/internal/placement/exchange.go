package placement

import (
	"math"
	"slices"

	"github.com/ister-mq/ister/broker/internal/placement/tuning"
)

// deal is an exchange in the making.
type deal struct {
	steps             []step
	net, gross, waste float64
	debt              debt
}

// exchange is for two nodes between which every single step is too large, or breaks a finished goal. It takes such a
// step anyway, and then adds the steps that make up for it.
func (l *leveller) exchange(from, to *node) bool {
	given := l.offers(from, to)
	offers := append(l.offers(to, from), given...)
	openings := slices.DeleteFunc(given, func(st step) bool { return st.carries(l.kind) < tuning.GainLeast*l.grain })
	evener := l.evener(from, to)
	var best []step
	bestRate := 0.0
	for _, opening := range thin(openings, tuning.Few) {
		d := l.complete(opening, offers, evener)
		gain := l.gain(evener, d.net)
		cost := float64(len(d.steps)) + max(0, d.waste)*l.of[replicaCount].mean
		if d.debt.size() == 0 && gain/cost > bestRate && l.pays(gain, d.waste, from) {
			best, bestRate = d.steps, gain/cost
		}
	}
	l.commit(best...)
	return best != nil
}

// offers is a sample of the safe steps from one node to another. It has hand-overs only if the aim allows them.
func (l *leveller) offers(from, to *node) (steps []step) {
	for _, p := range thin(l.pool(from), tuning.Few*tuning.Choices) {
		if st, exists := l.stepFor(p, from, to); exists && l.isSafe(st) {
			steps = append(steps, st)
		}
	}
	return thin(steps, tuning.Choices)
}

// thin returns at most so many items: half from the start, and half spread evenly over the rest.
func thin[T any](items []T, most int) []T {
	if len(items) <= most {
		return items
	}
	half := most / 2
	out, rest := slices.Clone(items[:half]), items[half:]
	for i := 1; i <= half; i++ {
		out = append(out, rest[i*len(rest)/half-1])
	}
	return out
}

// complete adds to an opening the step that helps most, again and again. It leaves the state as it was.
func (l *leveller) complete(opening step, offers []step, evener float64) deal {
	defer l.rollBack(len(l.journal))
	shifted := func(d deal, st step) deal {
		moved := st.carries(l.kind)
		d.gross += moved
		if st.from != opening.from {
			moved = -moved
		}
		d.net += moved
		d.waste += l.waste(st)
		d.debt = debt{}
		return d
	}
	with := func(d deal, st step) deal {
		after := shifted(d, st)
		after.debt = l.owing(d.debt, st)
		return after
	}
	distance := func(d deal) float64 {
		uneven := (math.Abs(d.net-evener) + tuning.GainLeast*d.gross) / l.mean
		return uneven + tuning.Decisive*d.debt.size() + tuning.SideWeight*d.waste
	}
	var d deal
	for next := opening; next.p != nil && len(d.steps) < tuning.Few; {
		d = with(d, next)
		d.steps = append(d.steps, next)
		l.take(next)
		if d.debt.size() == 0 && l.gain(evener, d.net) > 0 {
			break
		}
		next = step{}
		least := distance(d)
		l.looks += len(offers)
		for _, st := range offers {
			// The debt takes longest to compute, so a step that is worse even without it is left out first.
			isUsed := slices.ContainsFunc(d.steps, func(other step) bool { return other.p == st.p })
			if isUsed || distance(shifted(d, st)) >= least {
				continue
			}
			if after := distance(with(d, st)); after < least && l.isSafe(st) {
				next, least = st, after
			}
		}
	}
	return d
}

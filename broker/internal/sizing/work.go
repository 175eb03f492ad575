package sizing

import "time"

// workCost steadies what a byte costs in disk time and CPU. Unlike a link's capacity, that cost jumps with each round of
// retention and each busy neighbour, and more brokers need not lower it: they may share a machine or a storage system.
type workCost struct {
	history history
	// ceiling is the cost for which brokers were last asked, by so many members. It is zero once they have helped.
	ceiling Demand
	members int
	latest  Demand
}

// steadied returns a usage whose demand for disk time and CPU has the cost of the last minute, if that is lower.
func (w *workCost) steadied(u usage, m *members, target float64, now time.Time) usage {
	if u.cost[cpu]+u.cost[diskTime] == 0 {
		return u
	}
	w.history.add(u.cost, now)
	w.latest = u.cost
	if usual, isKnown := w.history.level(costWindow, now); isKnown {
		w.latest = u.cost.atMost(usual)
	}
	haveCome := w.ceiling != Demand{} && len(m.staying) > w.members
	hasHelped := max(u.demand[cpu], u.demand[diskTime]) < target*float64(u.loaded)
	switch {
	case haveCome && hasHelped && !m.isChanging:
		w.ceiling = Demand{}
	case haveCome:
		w.latest = w.latest.atMost(w.ceiling)
	}
	steadied := u.demand.times(w.latest.partOf(u.cost))
	u.demand[cpu] = steadied[cpu]
	u.demand[diskTime] = steadied[diskTime]
	return u
}

// noteRise keeps the cost from rising with the brokers that are asked for now.
func (w *workCost) noteRise(m *members) {
	if isWaiting := w.ceiling == (Demand{}) || len(m.staying) <= w.members; isWaiting {
		w.ceiling = w.latest
		w.members = len(m.staying)
	}
}

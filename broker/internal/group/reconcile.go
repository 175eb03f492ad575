package group

import (
	"slices"

	"github.com/ister-mq/ister/broker/internal/model"
)

// reported is what a member says that it reads. A member that says nothing is taken to read
// all that it was given.
type reported struct {
	partitions []model.Partition // sorted
	isKnown    bool
}

func (r reported) mayRead(list []held) bool {
	return !r.isKnown || slices.ContainsFunc(list, func(h held) bool { return contains(r.partitions, h.Partition) })
}

// reconcile takes a member one step towards its target, and reports whether anything changed.
// It gives up first; then it gets what nobody else may still read.
func (g *modern) reconcile(m *subscriber, says reported) bool {
	if m.isSettled(g.target) {
		return false
	}
	if g.kind == Share { // nobody has to wait for others
		m.enter(g.target)
		m.progress, m.owned = Settled, make([]held, len(m.aim))
		for i, p := range m.aim {
			m.owned[i] = held{p, m.epoch}
		}
		return true
	}
	if m.progress == Revoking {
		if says.mayRead(m.revoking) {
			return false
		}
		g.release(m, m.revoking)
		m.revoking = nil
	}
	var keep, drop []held
	for _, h := range m.owned {
		if contains(m.aim, h.Partition) {
			keep = append(keep, h)
		} else {
			drop = append(drop, h)
		}
	}
	if len(drop) > 0 && says.mayRead(drop) {
		// It stays in its epoch, as in Kafka: each further one could fence a heartbeat that overlaps with another.
		m.progress, m.owned, m.revoking = Revoking, keep, drop
		return true
	}
	g.release(m, drop)
	was, before := m.progress, m.epoch
	m.enter(g.target)
	m.progress = Settled
	got := g.take(m, keep)
	return got || len(drop) > 0 || m.progress != was || m.epoch != before
}

// take gives a member what it misses of its target and nobody owns.
func (g *modern) take(m *subscriber, keep []held) bool {
	owned := keep
	for _, p := range m.aim {
		if _, has := holds(keep, p); has {
			continue
		}
		if owner, isOwned := g.owners[p]; isOwned && owner != m.id {
			m.progress = Waiting
			continue
		}
		g.owners[p] = m.id
		owned = append(owned, held{p, m.epoch})
	}
	got := len(owned) > len(keep)
	if got {
		owned = slices.SortedFunc(slices.Values(owned), func(a, b held) int { return compareHeld(a, b.Partition) })
	}
	m.owned = owned
	return got
}

// enter moves a member to an epoch.
func (m *subscriber) enter(epoch Generation) {
	if epoch != m.epoch {
		m.previous, m.epoch = m.epoch, epoch
	}
}

func (g *modern) release(m *subscriber, list []held) {
	for _, h := range list {
		if g.owners[h.Partition] == m.id {
			delete(g.owners, h.Partition)
		}
	}
}

// canGet reports whether a partition that the member waits for is free now.
func (g *modern) canGet(m *subscriber) bool {
	return slices.ContainsFunc(m.aim, func(p model.Partition) bool {
		_, isOwned := g.owners[p]
		return !isOwned
	})
}

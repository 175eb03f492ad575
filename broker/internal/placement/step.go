package placement

import (
	"slices"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/placement/tuning"
)

// step shifts load of one partition between two nodes. If the receiver holds a replica, it takes over the leadership.
// Otherwise the replica moves, along with the leadership if it has that. Several steps of a partition make one move.
type step struct {
	p        *part
	from, to *node
	isCopy   bool
}

// stepOf returns the step that the partition can make between two nodes, if there is one.
func stepOf(p *part, from, to *node) (st step, exists bool) {
	st = step{p, from, to, !p.on(to.ID)}
	return st, st.leads() || st.isCopy && p.on(from.ID)
}

func (st step) leads() bool { return st.p.leader == st.from.ID }

// carries is how much of a kind of load the step shifts.
func (st step) carries(k kind) float64 {
	if k.isOfLeader() && st.leads() || !k.isOfLeader() && st.isCopy {
		return st.p.load[k]
	}
	return 0
}

// copies is how many copies the step adds to the plan: 0 if it only redirects one, and -1 if it takes one back.
func (st step) copies() int {
	if !st.isCopy {
		return 0
	}
	return compareBool(model.HasNode(st.p.base, st.from.ID), model.HasNode(st.p.base, st.to.ID))
}

// elections is the same for changes of leader.
func (st step) elections() int {
	switch {
	case st.leads() && st.p.baseLeader == st.from.ID:
		return 1
	case st.leads() && st.p.baseLeader == st.to.ID:
		return -1
	}
	return 0
}

// isSafe judges a step by the hard goals and by what is forbidden.
func (b *balancer) isSafe(st step) bool {
	p, to := st.p, st.to
	switch {
	case p.locked || p.isLeftOut || slices.ContainsFunc(b.bans, func(isBanned func(step) bool) bool { return isBanned(st) }):
		return false
	case !st.isCopy:
		return b.mayLead(p, to.ID, false)
	}
	isBehind := p.held(to.ID) && !model.HasNode(p.ISR, to.ID)
	if st.leads() && (to.isUnreachable || isBehind) {
		return false
	}
	if !p.held(to.ID) && b.isPastDiskAlarm(to, p) {
		return false
	}
	return p.movable() && !b.avoided(p, to.ID) && !b.endsSeparation(p, to) && b.mayHold(p, st.from.ID, to.ID) == allowed
}

// taken is a step in the journal, with what it overwrote.
type taken struct {
	step
	leader         model.NodeID
	goal           Goal
	largestArrival int64
}

func (b *balancer) take(st step) {
	p := st.p
	b.journal = append(b.journal, taken{st, p.leader, p.goal, st.to.largestArrival})
	// A move is explained by the goal that made it copy data, or else by the goal that changed its leader first.
	if !p.relocated() && (st.isCopy || p.leader == p.Leader) {
		p.goal = b.goal
	}
	if st.isCopy {
		b.shift(p, st.from, st.to)
	}
	if st.leads() {
		b.lead(p, st.to.ID)
	}
}

// rollBack undoes all steps after the first so many.
func (b *balancer) rollBack(kept int) {
	for _, t := range slices.Backward(b.journal[kept:]) {
		if t.isCopy {
			b.shift(t.p, t.to, t.from)
		}
		b.lead(t.p, t.leader)
		t.p.goal = t.goal
		t.to.largestArrival = t.largestArrival
	}
	b.journal = b.journal[:kept]
}

// waste is the part of the copied bytes that does not even out the disks, as a part of a node's mean.
func (b *balancer) waste(st step) float64 {
	disks := b.of[diskBytes]
	copied := float64(st.copies()) * float64(st.p.toCopy) / max(disks.mean, disks.worth)
	if !st.isCopy || !disks.matters() {
		return copied
	}
	return copied - disks.relief(st.from, st.to, st.carries(diskBytes))
}

// rate weighs what a step gains for one gauge, and what it does to the others, against its cost. Higher is better.
func (b *balancer) rate(st step, g *gauge, gain float64) float64 {
	benefit := gain / g.grain
	cost := 1 + tuning.CopyCost*float64(st.copies()-1) + tuning.ElectionCost*float64(st.elections())
	add := func(effect float64) {
		if effect > 0 {
			benefit += effect
		} else {
			cost -= effect
		}
	}
	perNode := b.of[replicaCount].mean
	add(-b.waste(st) * perNode)
	for _, side := range b.sides {
		if moved := st.carries(side.kind); moved > 0 && side != g {
			add(tuning.SideWeight * side.relief(st.from, st.to, moved) * side.mean / side.grain)
		}
	}
	if st.isCopy {
		add(b.widening(st) * b.stake(st.p) / b.meanStake)
	}
	if b.world.IsSaturated {
		add(tuning.SideWeight * b.sources.relief(st) * gain / g.grain)
	}
	// A preferred leader returns by itself. Any other leadership that the node got instead would then be too much.
	if isReturn := st.p.base[0] == st.to.ID && st.p.baseLeader == st.from.ID && !st.isCopy; isReturn {
		benefit *= tuning.Decisive
	}
	// Likewise, a partition whose preferred leader is down can be lent without changing anything for good.
	if !st.isCopy && b.isAway(st.p.Replicas[0]) {
		benefit *= tuning.Decisive
	}
	return benefit / cost
}

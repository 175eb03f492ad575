package placement

import (
	"slices"

	"github.com/ister-mq/ister/broker/internal/placement/tuning"
)

// sweep tries the selected pairs, the widest first, until each has failed once.
func (l *leveller) sweep(isSelected, try func(from, to *node) bool) {
	failedWith := make([][]*node, len(l.state.nodes))
	isSpent := make([]bool, len(l.state.nodes))
	futileLeft := tuning.FutileLooks + len(l.parts)
	relieve := func(from ranked) bool {
		failed := &failedWith[from.index]
		for i := len(l.ranking) - 1; i >= 0 && !isSpent[from.index]; i-- {
			to := l.ranking[i]
			isTooClose := to.fill >= from.fill || l.kind.isCount() && l.evener(from.node, to.node) < 1
			if isTooClose || len(*failed) == tuning.Choices || futileLeft < 0 || l.looks > l.looksMax {
				break
			}
			if !isSelected(from.node, to.node) || l.isCutOff(from.node, to.node) || slices.Contains(*failed, to.node) {
				continue
			}
			looked := l.looks
			if try(from.node, to.node) {
				return true
			}
			futileLeft -= l.looks - looked
			*failed = append(*failed, to.node)
		}
		isSpent[from.index] = true
		return false
	}
	for slices.ContainsFunc(l.rank(), relieve) {
	}
	l.isTired = l.isTired || l.looks > l.looksMax
}

// isCutOff reports that there can be no step between two nodes, which saves looking at each partition.
func (l *leveller) isCutOff(from, to *node) bool {
	if !l.copies {
		return !l.matesOf(from)[to]
	}
	return !l.handsOver && from.isRackBound && from.Rack != to.Rack
}

// matesOf has the nodes that share a partition with n. That does not change while nothing is copied.
func (l *leveller) matesOf(n *node) map[*node]bool {
	if l.mates[n] == nil {
		mates := map[*node]bool{}
		for _, p := range l.pool(n) {
			for _, id := range p.replicas {
				mates[l.byID.get(id)] = true
			}
		}
		l.mates[n] = mates
	}
	return l.mates[n]
}

type ranked struct {
	*node
	fill, tie float64
}

func (r ranked) isAbove(other ranked) bool {
	return r.fill > other.fill || r.fill == other.fill && r.tie > other.tie
}

func (l *leveller) rankFirst() {
	for _, n := range l.aim.nodes {
		l.ranking = append(l.ranking, ranked{node: n})
	}
	l.takeFills()
	slices.SortStableFunc(l.ranking, func(r, other ranked) int { return compareBool(other.isAbove(r), r.isAbove(other)) })
}

// rank sorts the nodes anew. Few have changed, so an insertion sort takes linear time.
func (l *leveller) rank() []ranked {
	l.takeFills()
	for i, r := range l.ranking {
		for ; i > 0 && r.isAbove(l.ranking[i-1]); i-- {
			l.ranking[i], l.ranking[i-1] = l.ranking[i-1], r
		}
	}
	return l.ranking
}

// takeFills measures each node. Ties go by the lower goals.
func (l *leveller) takeFills() {
	first, second := replicaCount, leaderCount
	if l.kind.isOfLeader() {
		first, second = second, first
	}
	disks := l.of[diskBytes]
	isTiedByDisk := disks.matters() && !l.kind.isOfLeader()
	for i := range l.ranking {
		r := &l.ranking[i]
		r.fill, r.tie = l.fill(r.node), r.load[first]+r.load[second]/(1<<20)
		if isTiedByDisk {
			r.tie = disks.fill(r.node)
		}
	}
}

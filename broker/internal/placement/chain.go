package placement

import (
	"slices"

	"github.com/ister-mq/ister/broker/internal/placement/tuning"
)

// chain evens out the counts of two nodes that have no step between them, by way of other nodes. Those keep their
// counts.
func (l *leveller) chain() {
	if len(l.ranking) > tuning.Choices { // The search looks at every pair of nodes.
		return
	}
	futileLeft := tuning.FutileLooks + len(l.parts)
	relieve := func(from ranked) bool {
		hasReceiver := slices.ContainsFunc(l.ranking, func(to ranked) bool {
			return l.isUneven(from.node, to.node) && (l.handsOver || !l.isCutOff(from.node, to.node))
		})
		looked := l.looks
		if hasReceiver && futileLeft > 0 && l.looks <= l.looksMax && l.chainFrom(from.node) {
			return true
		}
		futileLeft -= l.looks - looked
		return false
	}
	for slices.ContainsFunc(l.rank(), relieve) {
	}
}

// chainFrom searches breadth first, so the chain is a shortest one.
func (l *leveller) chainFrom(start *node) bool {
	giver := map[*node]*node{start: nil}
	for queue := []*node{start}; len(queue) > 0; queue = queue[1:] {
		for _, next := range slices.Backward(l.ranking) {
			if _, isReached := giver[next.node]; isReached || l.isCutOff(queue[0], next.node) {
				continue
			}
			if _, isFound := l.bestStep(queue[0], next.node, 1); !isFound {
				continue
			}
			giver[next.node] = queue[0]
			if l.isUneven(start, next.node) && l.passAlong(giver, next.node) {
				return true
			}
			queue = append(queue, next.node)
		}
	}
	return false
}

// passAlong takes the steps of a chain, or none if one of them rules out another.
func (l *leveller) passAlong(giver map[*node]*node, end *node) bool {
	kept := len(l.journal)
	// From the receiver back, so that each step finds the room that the previous one has made.
	for at := end; giver[at] != nil; at = giver[at] {
		st, isFound := l.bestStep(giver[at], at, 1)
		if !isFound {
			l.rollBack(kept)
			return false
		}
		l.commit(st)
	}
	return true
}

package placement

import (
	"cmp"
	"slices"

	"github.com/ister-mq/ister/broker/internal/placement/tuning"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// aim is what one goal evens out, and by which means.
type aim struct {
	*gauge
	// isUneven says whether load should move between two nodes. The first has the higher fill.
	isUneven func(from, to *node) bool
	// The means are single steps of either sort, and then exchanges between two nodes or chains over several.
	handsOver, copies, exchanges, chains bool
	// usesLeeway lets the topics become a little uneven where nothing else relieves a busy node.
	usesLeeway bool
	// wasteMax is the most waste for each unit of gain, or 0 for any. See pays.
	wasteMax float64
}

// pair is a giver and a receiver.
type pair struct{ from, to *node }

// leveller pursues one aim. Each change lowers the sum of the squared fills, so it comes to an end.
type leveller struct {
	*balancer
	aim
	// ranking has the nodes by falling fill.
	ranking []ranked
	// pools has each node's partitions by node.index, the most promising first. Those that have left are not removed.
	pools [][]*part
	// resume is where the search in a long pool goes on.
	resume map[pair]int
	mates  map[*node]map[*node]bool // see matesOf
}

// level pursues an aim until no change helps, and reports whether it changed anything.
func (b *balancer) level(a aim) (changed bool) {
	l := &leveller{balancer: b, aim: a, mates: map[*node]map[*node]bool{}}
	if a.topic == nil {
		b.renewEffort()
	}
	l.rankFirst()
	means := []func(){
		func() { l.sweep(l.crossesMean, l.single) },
		func() { l.sweep(l.isUneven, l.single) },
	}
	if a.chains {
		means = append(means, l.chain)
	}
	if a.exchanges {
		means = append(means, func() { l.sweep(l.hasOutlier, l.singleOrExchange) })
	}
	if a.usesLeeway {
		means = append(means, l.useLeeway)
	}
	// The means take turns until the one that made the last change is next.
	for turn, end := 0, len(means); turn < min(end, tuning.Few*len(means)); turn++ {
		kept := len(b.journal)
		means[turn%len(means)]()
		if len(b.journal) > kept {
			changed, end = true, turn+len(means)
		}
	}
	b.noteChanges()
	return changed
}

func (b *balancer) renewEffort() {
	b.looksMax = b.looks + tuning.LooksMax
}

// crossesMean selects the pairs that go first: load that is given to a node above the mean often has to move once more.
func (l *leveller) crossesMean(from, to *node) bool {
	return l.fill(from) > 1 && l.fill(to) < 1 && l.isUneven(from, to)
}

// hasOutlier selects the pairs that are worth the search for an exchange.
func (l *leveller) hasOutlier(from, to *node) bool {
	ends := min(len(l.ranking), 2+len(l.ranking)/16)
	isAtEnd := l.fill(from) >= l.ranking[ends-1].fill || l.fill(to) <= l.ranking[len(l.ranking)-ends].fill
	return isAtEnd && l.fill(from)-l.fill(to) > tuning.EvenGap && l.isUneven(from, to)
}

func (l *leveller) singleOrExchange(from, to *node) bool {
	return l.single(from, to) || l.exchange(from, to)
}

// isBusy reports a node that has more than a finished plan leaves. It is relieved even at a high price.
func (g *gauge) isBusy(n *node) bool { return g.fill(n) > (1+tuning.EvenGap+tuning.Slack)*g.peak }

// useLeeway relieves busy nodes.
func (l *leveller) useLeeway() {
	isFarOff := func(from, to *node) bool { return l.isBusy(from) && l.isUneven(from, to) }
	l.strictness = withLeeway
	l.sweep(isFarOff, l.singleOrExchange)
	l.strictness = exactly
}

// pool returns a node's partitions: for a count the smallest first, and otherwise the heaviest first.
func (l *leveller) pool(n *node) []*part {
	if l.pools != nil {
		return l.pools[n.index]
	}
	parts := l.parts
	if l.topic != nil {
		parts = l.topic.parts
	}
	parts = xslices.Filter(parts, func(p *part) bool { return !p.locked && !p.isLeftOut })
	slices.SortFunc(parts, func(p, q *part) int {
		switch {
		case p.load[l.kind] != q.load[l.kind]:
			return cmp.Compare(q.load[l.kind], p.load[l.kind])
		case p.toCopy != q.toCopy:
			return cmp.Compare(p.toCopy, q.toCopy)
		}
		return p.place - q.place
	})
	l.pools = make([][]*part, len(l.state.nodes))
	for _, p := range parts {
		for _, id := range p.replicas {
			if holder := l.byID.get(id); holder != nil {
				l.pools[holder.index] = append(l.pools[holder.index], p)
			}
		}
	}
	l.resume = map[pair]int{}
	return l.pools[n.index]
}

// stepFor is stepOf, restricted to the aim's means.
func (l *leveller) stepFor(p *part, from, to *node) (step, bool) {
	l.looks++
	if !l.copies && p.leader != from.ID {
		return step{}, false
	}
	st, exists := stepOf(p, from, to)
	return st, exists && (st.isCopy && l.copies || !st.isCopy && l.handsOver)
}

func (l *leveller) commit(steps ...step) {
	for _, st := range steps {
		l.take(st)
		if st.isCopy {
			l.pools[st.to.index] = append(l.pools[st.to.index], st.p)
		}
	}
}

// gain is how much closer two nodes get to the same fill when net moves between them, or 0 if that is too little.
func (l *leveller) gain(evener, net float64) float64 {
	gain := min(net, 2*evener-net)
	if gain < tuning.GainLeast*l.grain {
		return 0
	}
	return gain
}

func (l *leveller) single(from, to *node) bool {
	st, isFound := l.bestStep(from, to, l.evener(from, to))
	if isFound {
		l.commit(st)
	}
	return isFound
}

// bestStep finds the best allowed step between two nodes that moving evener would make even.
func (l *leveller) bestStep(from, to *node, evener float64) (best step, isFound bool) {
	pool := l.pool(from)
	start := l.resume[pair{from, to}]
	choices := min(tuning.Choices, max(tuning.Few, tuning.ChoicesInAll/len(l.parts)))
	bestRate, bestAt := 0.0, 0
	for i := range pool {
		at := (start + i) % len(pool)
		st, exists := l.stepFor(pool[at], from, to)
		if !exists {
			continue
		}
		moved := st.carries(l.kind)
		gain := l.gain(evener, moved)
		if gain == 0 || !l.isAllowed(st) || !l.pays(gain, l.waste(st), from) {
			continue
		}
		if rate := l.rate(st, l.gauge, gain); rate > bestRate {
			best, bestRate, bestAt = st, rate, at
		}
		choices--
		if choices == 0 {
			// Starting from the top each time would pass over ever more partitions that have left.
			l.resume[pair{from, to}] = bestAt + 1
			break
		}
	}
	return best, bestRate > 0
}

// pays reports whether a gain is worth the bytes that it wastes. Both are taken as parts of a node's mean.
func (l *leveller) pays(gain, waste float64, from *node) bool {
	switch {
	case l.wasteMax == 0 || !l.of[diskBytes].matters():
		return true
	case l.kind.isTraffic() && waste*l.of[diskBytes].mean > gain*tuning.RepaidWithin:
		return false
	case l.kind.isTraffic() && l.isBusy(from):
		return waste <= gain/l.mean*tuning.Decisive
	}
	return waste <= gain/l.mean*l.wasteMax
}

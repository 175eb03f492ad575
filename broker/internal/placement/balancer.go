package placement

import (
	"github.com/ister-mq/ister/broker/internal/placement/tuning"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// balancer takes the goals once, in order of rank. Each goal evens out its load, and then limits the goals below it.
type balancer struct {
	*state
	*gauges
	isUnasked bool
	isDrain   bool
	recalls   bool // see recall
	// isThorough halves the relief that begins a pass, so that a plan does not end just short of what begins the next.
	isThorough bool
	// goal is the one that is being pursued.
	goal Goal
	// sides are the gauges that count in the choice between steps.
	sides     []*gauge
	overlap   overlap
	sources   sources
	meanStake float64

	// What the finished goals protect, and what is outside the scope of the plan.
	bans                                               []func(step) bool
	limits                                             []limit
	keepsTopicReplicas, keepsTopicLeaders, keepsCopies bool
	strictness                                         strictness

	journal []taken
	progress
	looksMax int
}

// progress sums up the first so many steps of the journal.
type progress struct {
	noted                 int
	hasChanged, hasCopied bool
}

// begun is the progress of a plan that already copies data.
var begun = progress{hasChanged: true, hasCopied: true}

func newBalancer(s *state) *balancer {
	b := &balancer{state: s}
	b.survey()
	return b
}

// survey measures the cluster. It has to be repeated after a replica has moved other than by a step.
func (b *balancer) survey() {
	b.state.gauges = nil
	b.gauges = b.gauged()
	b.chooseSides()
	b.findRackBound()
	b.measureOverlap()
}

func (b *balancer) chooseSides() {
	b.sides = xslices.Filter(b.of[:], func(g *gauge) bool {
		return g.isNoticed() && g.kind != diskBytes && (b.recalls || !g.kind.isDormant())
	})
}

func (b *balancer) run() {
	for _, g := range ranking {
		if !b.isDrain || !g.skipsDrains {
			b.goal = g.name
			g.pursue(b)
		}
	}
}

// try takes a step if it is allowed. That begins the plan.
func (b *balancer) try(st step) (isTaken bool) {
	if !b.isAllowed(st) {
		return false
	}
	b.take(st)
	b.noteChanges()
	return true
}

// forbid rules out steps for the rest of this pass.
func (b *balancer) forbid(isBanned func(step) bool) { b.bans = append(b.bans, isBanned) }

// attempt takes back the steps of change unless it returns true.
func (b *balancer) attempt(change func() (isKept bool)) {
	kept, progress := len(b.journal), b.progress
	if !change() {
		b.rollBack(kept)
		b.progress = progress
	}
}

func (b *balancer) noteChanges() {
	for _, t := range b.journal[b.noted:] {
		b.hasChanged = true
		b.hasCopied = b.hasCopied || t.isCopy
	}
	b.noted = len(b.journal)
}

// levelLoad evens out traffic or disk use. It chooses the means of the aim.
func (b *balancer) levelLoad(a aim) {
	isApart := func(gap float64) func(from, to *node) bool {
		return func(from, to *node) bool { return a.fill(from)-a.fill(to) > gap*a.peak }
	}
	a.isUneven, a.exchanges = isApart(tuning.EvenGap), true
	a.handsOver, a.copies = a.kind.isOfLeader(), !a.kind.isOfLeader()
	b.levelIfWorth(a)
	if a.copies {
		return
	}
	// Only what copies achieve beyond hand-overs counts for them.
	b.attempt(func() bool {
		if !b.hasBegun(a) {
			b.level(a)
		}
		handedOver := len(b.journal)
		a.copies, a.isUneven = true, isApart(2*tuning.EvenGap)
		b.levelIfWorth(a)
		return len(b.journal) > handedOver
	})
}

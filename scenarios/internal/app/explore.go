package app

import (
	"cmp"
	"slices"
	"time"

	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/scenarios/internal/dependency"
	"github.com/ister-mq/ister/scenarios/internal/intercept"
)

// directCases apply to every program.
var directCases = []intercept.Case{
	{Kind: Kill, Boundary: "process", Doc: "SIGKILL at any moment", Rank: 40, Cost: 2 * time.Second},
	{Kind: Restart, Boundary: "process", Doc: "SIGTERM, as in a deployment", Rank: 36, Cost: 2 * time.Second},
}

// Table lists every fault that Inject takes, whatever the program does.
func Table() []intercept.Case {
	return append(xslices.Map(slices.Concat(intercept.Table(), dependency.Table()), caseOf),
		append([]intercept.Case{outageCase}, directCases...)...)
}

func caseOf(r intercept.Row) intercept.Case {
	return intercept.Case{Kind: r.Kind, Boundary: r.API, Doc: r.Doc}
}

// Lookup returns the fault of a name. That of a dependency's fault may end with one boundary, and that of a lasting
// fault with a duration.
func Lookup(kind intercept.Kind) (intercept.Case, bool) {
	if bare, _ := intercept.SplitDuration(kind); bare != kind {
		c, _ := Lookup(bare) // A fault that lasts is known.
		c.Kind = kind
		return c, lasts(bare)
	}
	if r, ok := dependency.Lookup(kind); ok {
		return caseOf(r), true
	}
	return xslices.Find(Table(), func(c intercept.Case) bool { return c.Kind == kind })
}

// Coverage says which of the cases that apply to a program have been tried. Each list has the most telling first.
type Coverage struct {
	Traits intercept.Traits
	// Fired cases have hit at least once. Missed ones were tried, but their moment never came.
	Fired, Missed, Untried []intercept.Case
	Attempts               []Attempt
	HasStalled             bool // no fault can hit any more
}

// Coverage is of the boundaries that the program has crossed so far. A recovery may show it new ones. It has no
// case that is left out, or that another shard takes.
func (a *App) Coverage() Coverage {
	a.mu.Lock()
	attempts := slices.Clone(a.attempts)
	a.mu.Unlock()
	cases := slices.Concat(a.proxy.Cases(), a.dependencies.proxy.Cases(), directCases)
	c := CoverageOf(a.selector.pick(cases), attempts)
	c.Traits, c.HasStalled = a.proxy.Traits(), a.hasStalled()
	return c
}

// CoverageOf sorts cases by their attempts. One that turned out not to apply is no case.
func CoverageOf(cases []intercept.Case, attempts []Attempt) Coverage {
	c := Coverage{Attempts: attempts}
	slices.SortStableFunc(cases, func(x, y intercept.Case) int { return cmp.Compare(x.Rank, y.Rank) })
	for _, one := range cases {
		has := func(is func(Attempt) bool) bool {
			return slices.ContainsFunc(attempts, func(x Attempt) bool { return x.Kind == one.Kind && is(x) })
		}
		switch {
		case has(Attempt.HasFired):
			c.Fired = append(c.Fired, one)
		case has(func(x Attempt) bool { return !x.Inapplicable }):
			c.Missed = append(c.Missed, one)
		case !has(func(Attempt) bool { return true }):
			c.Untried = append(c.Untried, one)
		}
	}
	return c
}

// caseOf gives a fault its cost, if it is untried or the outage.
func (c Coverage) caseOf(kind intercept.Kind) intercept.Case {
	if kind == Outage {
		return outageCase
	}
	untried, _ := xslices.Find(c.Untried, func(one intercept.Case) bool { return one.Kind == kind })
	untried.Kind = kind
	return untried
}

// Next is the most telling untried case that costs no more than the time left. Cases at a boundary where more have
// missed than fired come last: the program seldom crosses it, and each would wait in vain.
func (c Coverage) Next(left time.Duration) (next intercept.Case, ok bool) {
	balance := map[string]int{}
	for _, one := range c.Fired {
		balance[one.Boundary]++
	}
	for _, one := range c.Missed {
		balance[one.Boundary]--
	}
	for _, one := range c.Untried {
		switch {
		case one.Cost > left:
		case balance[one.Boundary] >= 0:
			return one, true
		case !ok:
			next, ok = one, true
		}
	}
	return next, ok
}

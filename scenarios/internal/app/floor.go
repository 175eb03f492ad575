package app

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/scenarios/internal/intercept"
)

// floorShare: a run must fire one in so many of the cases that a quiet machine would.
const floorShare = 5

// Floor is the least that a run must have done to pass. It does not depend on the machine's speed.
type Floor struct {
	// Essential faults must hit if they apply.
	Essential []string
	// Fixed faults must have been tried if they apply, and then hit. The cases up to RankMax must have been tried.
	Fixed   []string
	RankMax int
	// IsShort says that the user has given the run too little time for those. It may pass, and names what it lacks.
	IsShort bool
	// Budget is the time that the run had for its faults.
	Budget time.Duration

	// What is missing of the fixed set after the last fault. A case that appears later could not be tried any more.
	untried, missed []intercept.Kind
}

// Quiet is how many cases fit into the budget at their costs, the most telling first. That is what a quick program
// fires on a quiet machine.
func (f Floor) Quiet(c Coverage) (fitting int) {
	cases := slices.Concat(c.Fired, c.Missed, c.Untried)
	slices.SortStableFunc(cases, func(x, y intercept.Case) int { return x.Rank - y.Rank })
	left := f.Budget
	for _, one := range cases {
		if left > 0 && one.Cost <= left {
			left -= one.Cost
			fitting++
		}
	}
	return fitting
}

// HasEnough reports whether enough cases have fired.
func (f Floor) HasEnough(c Coverage) bool { return floorShare*len(c.Fired) >= f.Quiet(c) }

// Unfired is the faults that apply to the program and have not fired: the essential ones, and the fixed ones that were
// tried.
func (f Floor) Unfired(c Coverage) (unfired []intercept.Kind) {
	wasMissed := func(name string) bool {
		return slices.ContainsFunc(c.Missed, func(one intercept.Case) bool { return string(one.Kind) == name })
	}
	for _, name := range slices.Concat(f.Essential, xslices.Filter(f.Fixed, wasMissed)) {
		kind := intercept.Kind(name)
		isCase := func(one intercept.Case) bool { return bareKind(one.Kind) == bareKind(kind) }
		// A fault that hit has shown its bug, and one that cannot apply has none to show.
		isSettled := func(x Attempt) bool {
			return bareKind(x.Kind) == bareKind(kind) && (x.HasFired() || x.Inapplicable)
		}
		if slices.ContainsFunc(slices.Concat(c.Missed, c.Untried), isCase) && !slices.ContainsFunc(c.Attempts, isSettled) {
			unfired = append(unfired, kind)
		}
	}
	return unfired
}

// lacking returns the faults of the fixed set that were not tried, and those whose moment never came.
func (f Floor) lacking(c Coverage) (untried, missed []intercept.Kind) {
	fixed := func(cases []intercept.Case) (kinds []intercept.Kind) {
		for _, one := range cases {
			if one.Rank <= f.RankMax || slices.Contains(f.Fixed, string(one.Kind)) {
				kinds = append(kinds, one.Kind)
			}
		}
		return kinds
	}
	untried, missed = fixed(c.Untried), fixed(c.Missed)
	// The outage is no case, and its parts are attempts of their own.
	isOutage := func(x Attempt) bool { return x.Kind == intercept.ClusterOutage }
	if slices.Contains(f.Fixed, string(Outage)) && !slices.ContainsFunc(c.Attempts, isOutage) {
		untried = append(untried, Outage)
	}
	return untried, missed
}

// Omissions says what a run that has reached the floor lacks of the fixed set, or is "".
func (f Floor) Omissions() string {
	var parts []string
	if len(f.untried) > 0 {
		parts = append(parts, "left out for lack of time: "+joined(f.untried, ", "))
	}
	if len(f.missed) > 0 {
		parts = append(parts, "never fired: "+joined(f.missed, ", "))
	}
	return strings.Join(parts, "; ")
}

func joined(kinds []intercept.Kind, separator string) string {
	return strings.Join(xslices.Map(kinds, func(kind intercept.Kind) string { return string(kind) }), separator)
}

// Shortfall says why a run with this coverage proves too little, or is "".
func (f Floor) Shortfall(c Coverage) string {
	if len(f.untried) > 0 && !f.IsShort {
		return fmt.Sprintf("the time ran out before %s. Raise --timeout, or run it on a less busy machine",
			joined(f.untried, ", "))
	}
	if unfired := f.Unfired(c); len(unfired) > 0 {
		return fmt.Sprintf("a fault of the plan never fired: %s. Run it again; if the program never gets to that moment, "+
			"give --faults default,-%s", joined(unfired, ", "), joined(unfired, ",-"))
	}
	if !f.HasEnough(c) {
		return fmt.Sprintf("only %d cases fired, under a fifth of the %d that a quiet machine fires in that time. Run it "+
			"on a less busy one, or raise --timeout", len(c.Fired), f.Quiet(c))
	}
	return ""
}

// Demand keeps the run from passing unless it has reached a floor by its verdict.
func (a *App) Demand(f Floor) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.floor = f
}

// demanded is the floor of the run.
func (a *App) demanded() Floor {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.floor
}

func (a *App) shortfall() string { return a.demanded().Shortfall(a.Coverage()) }

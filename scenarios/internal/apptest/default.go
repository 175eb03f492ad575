package apptest

import (
	"cmp"
	"slices"
	"time"

	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/scenarios/internal/app"
	"github.com/ister-mq/ister/scenarios/internal/dependency"
	"github.com/ister-mq/ister/scenarios/internal/effect"
	"github.com/ister-mq/ister/scenarios/internal/intercept"
	"github.com/ister-mq/ister/setups"
)

// BudgetDefault is about what the default plan takes of a quick program on a quiet machine.
const BudgetDefault = 3 * time.Minute

// usualFaults are tried on every program, in the order of the harm that they can show.
var usualFaults = []string{
	// An output fails, or its fate is unknown.
	"lose-produce-response", "fail-produce", "reject-produce",
	// The process dies between an output and its commit.
	"kill-after-commit", "kill-before-commit",
	// An output is refused for longer than retries last.
	"reject-produce-lasting",
	// The input is a compacted topic.
	"fetch-compacted-batches",
	// Work in hand is taken away.
	"time-out-transaction", "rebalance", "restart", "freeze-before-commit", "expel", "kill-after-produce",
	// A commit fails, its fate is unknown, or there is no coordinator for long.
	"lose-commit-response", "fail-commit", "coordinator-outage",
}

// lastEssentialFault ends the usual faults that no budget leaves out. They show the commonest losses and duplicates,
// so a pass without them would say nothing.
const lastEssentialFault = "reject-produce-lasting"

// leadingFaults come first under an expectation that forbids duplicates. Most faults cost a restart of the program.
var leadingFaults = map[effect.Expectation][]string{
	effect.MinimalDuplicates: {"lose-produce-response", "fail-produce", "rebalance"},
	effect.ExactlyOnce:       {"lose-produce-response", "fail-produce", "kill-before-commit", "time-out-transaction"},
}

// A budget of outageBudgetMin has room for the outage, which comes last. The other faults end outageReserve earlier.
const outageBudgetMin, outageReserve = 2 * time.Minute, 30 * time.Second

var usualBrokerFaults = []string{"move-leaders", "kill-broker"}

// weakAcksFault loses what a leader has acknowledged before its followers had it.
// It does so in about every second round, since the program's next commit blocks until the leader has been replaced.
const weakAcksFault = "cut-off-broker"

// budgetPerCutOff is how much of the budget allows one round of weakAcksFault.
const budgetPerCutOff = 40 * time.Second

// usualOrder is usualFaults in the order for an expectation.
func usualOrder(expect effect.Expectation) []string {
	leading := leadingFaults[expect]
	rest := slices.DeleteFunc(slices.Clone(usualFaults), func(name string) bool { return slices.Contains(leading, name) })
	return slices.Concat(leading, rest)
}

// IsDefault reports whether the default plan has the fault for every program that it applies to.
func (f Fault) IsDefault() bool {
	lasting := []string{string(app.Outage), string(dependency.PostgresRefusal), string(dependency.HTTPRefusal)}
	return slices.Contains(slices.Concat(usualFaults, usualBrokerFaults, lasting), f.Name)
}

// The ids of the steps that choose faults while the program runs.
const (
	traitsStep    = "traits"
	leadStep      = "lead"
	essentialStep = "essential"
	earlyStep     = "early"
	usualStep     = "usual"
	exploreStep   = "explore"
	outageStep    = "last"
)

// share is so many percent of the time that a run has. What is left at the end is for the verdict and the cleanup.
func (p *Plan) share(percent time.Duration) time.Duration {
	whole := p.Budget
	if whole == 0 && !p.Explore {
		whole = BudgetDefault
	}
	return min(cmp.Or(whole, p.Deadline), p.Deadline) / 100 * percent
}

// isShort reports that the user has given the plan too little time for its fixed set.
func (p *Plan) isShort() bool { return p.share(100) < BudgetDefault || p.Deadline < 2*BudgetDefault }

// lastFaultBy leaves the rest of the deadline to a slow recovery and the verdict.
func (p *Plan) lastFaultBy() time.Duration { return p.Deadline / 10 * 8 }

// addDefault adds the default plan. What the program does decides which of its faults apply. The time that they take
// decides only on the ranked cases, unless the plan is short.
func (p *Plan) addDefault(setup setups.Setup) {
	whole, last := p.share(100), p.lastFaultBy()
	hasOutage := whole >= outageBudgetMin
	// until is a percentage of the time that is left for all but the outage.
	until := p.share
	if hasOutage {
		until = func(percent time.Duration) time.Duration { return (whole - outageReserve) / 100 * percent }
	}
	leadBudget, usualBy, brokersBy, outageBy := last, last, last, last
	if p.isShort() {
		leadBudget, usualBy, brokersBy, outageBy = until(25), until(80), until(85), 0
	}
	essential, usual := p.namedFaults()
	fixed := append(slices.Clone(usual), string(app.Outage))
	// The leading cases have this one, if it applies. So only a run that has missed it there injects it by name.
	demanded := append(slices.Clone(essential), string(intercept.ForgetOffsets))
	p.floor = app.Floor{Essential: demanded, Fixed: fixed, RankMax: intercept.UnusualRank}
	if p.isShort() {
		p.floor.RankMax = intercept.LeadingRank
	}

	if cutOff := mustFind(weakAcksFault); p.obstacle(cutOff, setup) == "" {
		p.Faults = append(p.Faults, choosing(traitsStep, "See how the program uses Kafka", "app.coverage"))
		for range max(1, min(rounds, whole/budgetPerCutOff)) {
			p.Faults = append(p.Faults, cutOff.only(when{traitsStep + ".weak_acks", "==", true}))
		}
	} else {
		p.leftOut = append(p.leftOut, cutOff.Name)
	}
	leading := app.Choice{RankMax: intercept.LeadingRank, Budget: leadBudget}
	p.Faults = append(p.Faults,
		injecting(leadStep, "Inject the most telling cases", leading),
		injecting(essentialStep, "Inject the essential faults", app.Choice{Faults: essential}))
	if !p.isShort() {
		// The usual faults take long. These are quick, so a bug shows sooner in this order.
		unusual := app.Choice{RankMax: intercept.UnusualRank, Budget: last}
		p.Faults = append(p.Faults, injecting(earlyStep, "Inject the unusual cases", unusual))
	}
	p.Faults = append(p.Faults, injecting(usualStep, "Inject the usual faults", app.Choice{Faults: usual, EndBy: usualBy}))
	for _, name := range usualBrokerFaults {
		p.addIfAble(mustFind(name).only(when{usualStep + ".elapsed", "<", brokersBy}), setup)
	}
	if !p.Explore { // Else it follows the last fault of the plan.
		// With a quarter of the default budget, the run of a quick program ends before its budget does.
		p.Faults = append(p.Faults, exploring(max(whole/4, whole-3*BudgetDefault/4), until(90)))
	}
	if hasOutage {
		outage := app.Choice{Faults: []string{string(app.Outage)}, EndBy: outageBy}
		p.Faults = append(p.Faults, injecting(outageStep, "Inject the outage", outage))
	}
}

// namedFaults parts the usual faults into those that even a short plan has, and the others.
func (p *Plan) namedFaults() (essential, usual []string) {
	expect := effect.Expectation(p.Start.Expect)
	for _, name := range usualOrder(expect) {
		if slices.Index(usualFaults, name) <= slices.Index(usualFaults, lastEssentialFault) ||
			slices.Contains(leadingFaults[expect], name) {
			essential = append(essential, name)
		} else {
			usual = append(usual, name)
		}
	}
	if p.Start.Postgres != "" {
		essential = append(essential, string(dependency.PostgresRefusal))
	}
	if len(p.Start.HTTP) > 0 {
		essential = append(essential, string(dependency.HTTPRefusal))
	}
	return essential, usual
}

// exploring takes the cases that no fault before it has tried.
func exploring(budget, endBy time.Duration) Fault {
	return injecting(exploreStep, "Inject the cases that are left", app.Choice{Budget: budget, EndBy: endBy})
}

// injecting is a step that injects a choice of faults.
func injecting(id, title string, c app.Choice) Fault {
	var with []input
	if len(c.Faults) > 0 {
		with = append(with, input{"faults", listOf(c.Faults)})
	}
	if c.RankMax > 0 {
		with = append(with, input{"rank_max", c.RankMax})
	}
	if c.Budget > 0 {
		with = append(with, input{"budget", c.Budget})
	}
	if c.EndBy > 0 {
		with = append(with, input{"end_by", c.EndBy})
	}
	return choosing(id, title, "app.explore", with...)
}

func listOf(names []string) []any {
	return append([]any{}, xslices.Map(names, func(name string) any { return name })...)
}

// choosing is a step that is no fault itself, but decides on faults.
func choosing(id, title, use string, with ...input) Fault {
	return Fault{Name: id, isChoice: true, steps: func(s site) []step {
		return []step{{ID: s.id, Title: title, Use: use, With: with}}
	}}
}

// only is the fault with all its steps under a condition, whose value must not change between them.
func (f Fault) only(condition when) Fault {
	always := f.steps
	f.steps = func(s site) []step {
		steps := always(s)
		for i := range steps {
			steps[i].When = &condition
		}
		return steps
	}
	return f
}

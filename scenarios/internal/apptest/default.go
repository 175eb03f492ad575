package apptest

import (
	"cmp"
	"slices"
	"time"

	"github.com/ister-mq/ister/scenarios/internal/effect"
	"github.com/ister-mq/ister/setups"
)

// BudgetDefault is the time within which a run of the default plan ends.
const BudgetDefault = 3 * time.Minute

// usualFaults are tried on every program, in the order in which they find the most in the least time.
var usualFaults = []string{
	"lose-produce-response", "fail-produce", "reject-produce", "kill-after-commit", "kill-before-commit",
	"time-out-transaction", "rebalance", "kill-after-produce", "lose-commit-response", "fail-commit",
	"freeze-before-commit", "expel", "restart",
}

// lastEssentialFault ends the usual faults that no budget leaves out. They show the commonest losses and duplicates,
// so a pass without them would say nothing.
const lastEssentialFault = "kill-before-commit"

// leadingFaults come first under an expectation that forbids duplicates. Most faults cost a restart of the program.
var leadingFaults = map[effect.Expectation][]string{
	effect.MinimalDuplicates: {"lose-produce-response", "fail-produce", "rebalance"},
	effect.ExactlyOnce:       {"lose-produce-response", "fail-produce", "kill-before-commit", "time-out-transaction"},
}

// leadingRankMax takes the cases that tell more than any usual fault, such as those at a database's commit. They come
// first, since a slow program leaves little time after the usual ones.
const leadingRankMax = 9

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
	return slices.Contains(usualFaults, f.Name) || slices.Contains(usualBrokerFaults, f.Name)
}

// The ids of the steps that choose faults while the program runs.
const (
	traitsStep    = "traits"
	leadStep      = "lead"
	essentialStep = "essential"
	usualStep     = "usual"
	exploreStep   = "explore"
)

// share is so many percent of the time that a run has. What is left at the end is for the verdict and the cleanup.
func (p *Plan) share(percent time.Duration) time.Duration {
	whole := p.Budget
	if whole == 0 && !p.Explore {
		whole = BudgetDefault
	}
	return min(cmp.Or(whole, p.Deadline), p.Deadline) / 100 * percent
}

// addDefault adds the default plan. Which of its faults are injected is decided during the run, by what the program
// does and by the time that it takes.
func (p *Plan) addDefault(setup setups.Setup) {
	if cutOff := mustFind(weakAcksFault); p.obstacle(cutOff, setup) == "" {
		p.Faults = append(p.Faults, choosing(traitsStep, "See how the program uses Kafka", "app.coverage"))
		for range max(1, min(rounds, p.share(100)/budgetPerCutOff)) {
			p.Faults = append(p.Faults, cutOff.only(when{traitsStep + ".weak_acks", "==", true}))
		}
	}
	p.Faults = append(p.Faults, choosing(leadStep, "Inject the most telling cases", "app.explore",
		input{"rank_max", leadingRankMax}, input{"budget", p.share(30)}))
	expect, _ := p.Start["expect"].(string)
	var essential, usual []any
	for _, name := range usualOrder(effect.Expectation(expect)) {
		if slices.Index(usualFaults, name) <= slices.Index(usualFaults, lastEssentialFault) ||
			slices.Contains(leadingFaults[effect.Expectation(expect)], name) {
			essential = append(essential, name)
		} else {
			usual = append(usual, name)
		}
	}
	p.Faults = append(p.Faults,
		choosing(essentialStep, "Inject the essential faults", "app.explore", input{"faults", essential}),
		choosing(usualStep, "Inject the usual faults", "app.explore", input{"faults", usual}, input{"end_by", p.share(80)}))
	for _, name := range usualBrokerFaults {
		p.addIfAble(mustFind(name).only(when{usualStep + ".elapsed", "<", p.share(85)}), setup)
	}
	if p.Explore {
		return // It follows the last fault of the plan.
	}
	// A quarter of the default budget ends the run of a quick program at about half of it.
	whole := p.share(100)
	p.Faults = append(p.Faults, exploring(input{"budget", max(whole/4, whole-3*BudgetDefault/4)},
		input{"end_by", p.share(90)}))
}

// exploring takes the cases that no fault before it has tried.
func exploring(with ...input) Fault {
	return choosing(exploreStep, "Inject the cases that are left", "app.explore", with...)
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

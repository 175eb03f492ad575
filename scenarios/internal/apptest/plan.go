package apptest

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/ister-mq/ister/internal/xslices"
	"github.com/ister-mq/ister/scenarios/internal/effect"
	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/scenarios/internal/verb"
	"github.com/ister-mq/ister/setups"
)

// Plan is all that the scenario of a test depends on.
type Plan struct {
	// Start has the inputs of app.start that the user gave, as values of package spec.
	Start map[string]any
	// Faults are injected in this order. None makes a run without faults.
	Faults []Fault
	// StopEarly skips the remaining faults once a violation is certain.
	StopEarly bool

	Brokers  int
	Attached bool          // the cluster runs already
	Deadline time.Duration // of one run

	// chosen says that the user named the faults, so that one which cannot apply leaves the run inconclusive.
	chosen  bool
	leftOut []string // faults of a set that this cluster cannot do
}

// With is a copy of the plan that has just these faults. Its Start may be changed.
func (p *Plan) With(faults ...Fault) *Plan {
	other := *p
	other.Start, other.Faults, other.chosen, other.leftOut = maps.Clone(p.Start), faults, true, nil
	return &other
}

// Choose adds faults by their names, or by those of sets: default, all, or none alone. Of a set it leaves out what the
// cluster cannot do.
func (p *Plan) Choose(names []string, setup setups.Setup) error {
	if len(names) == 0 || len(names) > 1 && slices.Contains(names, "none") {
		return fmt.Errorf("%q names no plan (expected names of faults, default, all, or none alone)",
			strings.Join(names, ","))
	}
	expect, _ := p.Start["expect"].(string)
	sets := map[string][]string{"default": defaultOrder(effect.Expectation(expect)), "all": Names(Faults()), "none": nil}
	for _, name := range names {
		name = strings.ReplaceAll(strings.TrimSpace(name), "_", "-")
		set, isSet := sets[name]
		if !isSet {
			set, p.chosen = []string{name}, true
		}
		for _, member := range set {
			f, err := faultNamed(member)
			if err != nil {
				return err
			}
			switch why := p.obstacle(f, setup); {
			case why == "":
				p.Faults = append(p.Faults, f)
			case isSet:
				p.leftOut = append(p.leftOut, member)
			default:
				return fmt.Errorf("%s: %s", member, why)
			}
		}
	}
	return nil
}

// Names are those of faults, in their order.
func Names(faults []Fault) []string {
	return append([]string{}, xslices.Map(faults, func(f Fault) string { return f.Name })...)
}

func faultNamed(name string) (Fault, error) {
	all := Faults()
	if f, ok := xslices.Find(all, func(f Fault) bool { return f.Name == name }); ok {
		return f, nil
	}
	hint := "ister test --list-faults names them"
	// The shortest first, since the first name that begins alike is taken.
	byLength := slices.SortedStableFunc(slices.Values(Names(all)), func(a, b string) int { return len(a) - len(b) })
	if near := spec.Suggest(name, byLength); strings.HasPrefix(near, "did you mean") {
		hint = near + " " + hint
	}
	return Fault{}, fmt.Errorf("no fault is called %s (%s)", spec.Named(name), hint)
}

// obstacle is why a fault cannot be done, or "".
func (p *Plan) obstacle(f Fault, setup setups.Setup) string {
	for _, s := range f.steps(site{}) {
		v, _ := verb.Lookup(s.Use)
		for _, ability := range v.Needs {
			if refused := setups.Cannot(setup, ability); refused != nil {
				return refused.Error()
			}
		}
	}
	if p.Brokers < f.brokers {
		return fmt.Sprintf("it needs %d brokers, and there are %d", f.brokers, p.Brokers)
	}
	return ""
}

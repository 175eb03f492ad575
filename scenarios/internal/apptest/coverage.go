package apptest

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios/internal/spec"
)

// Coverage is what a run has tried, and what it has not.
type Coverage struct {
	// Traits is how the program was seen to use Kafka.
	Traits         string `json:"traits"`
	WeakAcks       bool   `json:"weak_acks"`
	StartsAtLatest bool   `json:"starts_at_latest"`
	// Cases counts the faults that apply at the boundaries which the program crossed. Each is in one of the lists.
	Cases   int      `json:"cases"`
	Fired   []string `json:"fired"`
	Missed  []string `json:"missed"` // tried, but the moment never came
	Untried []string `json:"untried"`
	// Outages says how long each kind of lasting fault went on, the longest first.
	Outages []string `json:"outages"`

	BrokerFaults        []string `json:"broker_faults"`
	BrokerFaultsUntried []string `json:"broker_faults_untried"`
}

// Coverage is nil for a run that ended before its verdict.
func (p *Plan) Coverage(r *runfile.Run) *Coverage {
	s, _ := xslices.Find(r.Steps, func(s runfile.Step) bool { return s.ID == coverageStep })
	if s.Status != runfile.StepOK {
		return nil
	}
	list := func(output string) []string {
		values, _ := s.Outputs[output].([]any)
		return append([]string{}, xslices.Map(values, spec.Format)...)
	}
	c := &Coverage{
		Traits: spec.Format(s.Outputs["traits"]), WeakAcks: s.Outputs["weak_acks"] == true,
		StartsAtLatest: s.Outputs["starts_at_latest"] == true,
		Fired:          list("fired"), Missed: list("missed"), Untried: list("untried"), Outages: list("outages"),
		BrokerFaults: []string{}, BrokerFaultsUntried: []string{},
	}
	c.Cases = len(c.Fired) + len(c.Missed) + len(c.Untried)
	hits := p.hits(r)
	for _, f := range brokerFaults {
		if slices.ContainsFunc(hits, func(h hit) bool { return h.Name == f.Name }) {
			c.BrokerFaults = append(c.BrokerFaults, f.Name)
		} else {
			c.BrokerFaultsUntried = append(c.BrokerFaultsUntried, f.Name)
		}
	}
	return c
}

// Notes stand below a verdict. They name the program's traits and, unless it failed, what was not tried.
func (p *Plan) Notes(r *runfile.Run) []string {
	c := p.Coverage(r)
	if c == nil {
		return nil
	}
	var notes []string
	if c.Traits != "" {
		notes = append(notes, "the program: "+c.Traits)
	}
	if r.Verdict == runfile.Fail && !p.Explore {
		return notes
	}
	tried := fmt.Sprintf("fired: %d of %d cases, %d of %d broker faults", len(c.Fired), c.Cases,
		len(c.BrokerFaults), len(brokerFaults))
	if len(c.Missed) > 0 {
		tried += "; never fired: " + strings.Join(c.Missed, ", ")
	}
	outages := cmp.Or(strings.Join(c.Outages, ", "), "none (--faults outage)")
	notes = append(notes, tried, "longest outage tried: "+outages)
	notes = append(notes, p.selectionNotes()...)
	var untried []string
	if len(c.Untried) > 0 {
		untried = append(untried, some(c.Untried)+" (--explore)")
	}
	if len(c.BrokerFaultsUntried) > 0 {
		untried = append(untried, some(c.BrokerFaultsUntried)+" (--faults all)")
	}
	if len(untried) > 0 {
		notes = append(notes, "not tried: "+strings.Join(untried, "; "))
	}
	return notes
}

// some is the first few names, and how many more there are.
func some(names []string) string {
	const shown = 3
	if len(names) <= shown+1 {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:shown], ", "), len(names)-shown)
}

// hit is a fault that has fired, with the ids of its steps.
type hit struct {
	Fault
	ids []string
}

// hits are in the order of the run. They have no conditions, whatever the plan had.
func (p *Plan) hits(r *runfile.Run) []hit {
	var hits []hit
	ids, steps := p.stepIDs(), p.faultSteps()
	for _, s := range r.Steps {
		if s.Status != runfile.StepOK || s.Outputs["hit"] == false {
			continue
		}
		if i := slices.Index(ids, s.ID); i >= 0 && !p.Faults[i].isChoice {
			hits = append(hits, hit{mustFind(p.Faults[i].Name), idsOf(steps[i])})
		} else if s.During != "" { // app.explore chose it.
			hits = append(hits, hit{mustFind(s.Title), []string{s.ID}})
		}
	}
	return hits
}

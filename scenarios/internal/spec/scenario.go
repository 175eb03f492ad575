package spec

import (
	"maps"
	"slices"
	"time"

	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/setups"
)

// APIVersion is the only format version this build reads.
const APIVersion = "scenario/v1"

// Risk says how much a step or a scenario changes.
type Risk string

// The risks, from least to most.
const (
	ReadOnly    Risk = "read-only"
	Additive    Risk = "additive"
	Disruptive  Risk = "disruptive"
	Destructive Risk = "destructive"
)

// Risks lists the risks in order.
var Risks = []string{string(ReadOnly), string(Additive), string(Disruptive), string(Destructive)}

// Signature is what the parser has to know about a verb.
type Signature struct {
	Name, Doc       string
	Risk            Risk
	Inputs, Outputs Type
	// Pollable verbs may carry `until`: they are read-only, or have a read that
	// `until` repeats without doing the change again.
	Pollable bool
	// Limits are what the cluster section has to give the brokers for it.
	Limits Limits
	// Alone verbs cannot run beside another step.
	Alone bool
	// Main is the input that the short form `VERB: VALUE` sets, or "" if the verb has none.
	Main string
	// Undo names the verb that ends this fault, or is "". It is called with those inputs and outputs of the fault's
	// step whose names it has as inputs.
	Undo string
	// Done are the outputs that say whether a step that returned no error did what the verb's name says.
	Done []Outcome
	// Core verbs are the few that most scenarios need. The reference lists them first.
	Core bool
}

// Limits of a cluster, as far as a verb may need them.
type Limits struct{ Links, Disk bool }

// Verbs looks a verb up by name.
type Verbs interface {
	Signature(name string) (Signature, bool)
	Names() []string
}

// Scenario is one parsed and checked file.
type Scenario struct {
	ID, Title, Description string
	Risk                   Risk
	Setups                 []string
	Deadline               time.Duration // bounds the whole run, cleanup excluded
	Brokers                int           // how many form the cluster
	TLS                    bool          // they speak it on every port, in every run
	Limits                 setups.Limits // what steps may use; LimitsOf is what a run does
	Params                 []Field
	Setup                  []*Step // run once before the first aspect
	Aspects                []*Aspect
	OnFailure, Always      []*Step
	Source                 []byte
	File                   string

	// AnySetup says that the file lists no setups. It runs on each that can do its steps, by default on Setups[0].
	AnySetup bool
	// Short says that the runner starts the cluster, the topics and the load, and sees at the end that writes resume.
	Short bool
	// Table has rows of parameters as text, one for each run. See Rows.
	Table []map[string]string
	// Included has the text of each included file, by its path from the directory of File, with slashes.
	Included map[string][]byte

	slips Problems
}

// Aspect is a part of a scenario that can be run and judged alone.
type Aspect struct {
	ID, Title, Description string
	// Needs are aspects whose steps run before this one. They are judged only
	// when they were asked for themselves.
	Needs            []string
	Steps            []*Step
	Guards, Criteria []*Check
	// IsOnlyNeeded says that it was included with `judged: false`: it runs only as the need of another.
	IsOnlyNeeded bool
}

// Step is one use of a verb, or a loop. A `while` block and an included file are no steps: their steps stand in
// their place, and those of a block are followed by the step that undoes its fault.
type Step struct {
	ID, Title string
	Use       string
	Verb      Signature
	With      map[string]*Template
	Feature   setups.Feature // the step is skipped on a setup that lacks it; "": none
	When      *When          // nil: it always runs
	Until     *Until
	Timeout   time.Duration // bounds the step, until included
	Otherwise string        // what to do when it does not hold; "" says nothing
	Meanwhile []*Step       // run in order beside this one, once it is under way
	During    string        // id of the step in whose Meanwhile this one is
	Line      int
	File      string // that Line is in

	// Checks are judged as soon as the step is done: its `expect` and `refused`, and in a loop its guard of overlap.
	Checks  []*Check
	Refused []string // the reason codes of which one is expected
	// Loop is set if the step is a loop, and then Use is no verb.
	Loop *Loop
	// Within is the fault or the loop whose block holds this step. The step is skipped with it.
	Within *Step
	// Undo is the step that ends this fault, if it has `for` or `while`. Undoes is the reverse.
	Undo, Undoes *Step
	For          *Template // the least time that this fault lasts; nil: none
	// TimeoutGrows says that the longest duration among the inputs is added to Timeout.
	TimeoutGrows bool
	// Implicit says that the author did not write this step.
	Implicit bool

	name string // by which the file that is being read refers to it
}

// When is the condition under which a step runs.
type When struct {
	Metric *Template // over the outputs of earlier steps
	Op     string
	Value  *Template
}

// String is the condition as written.
func (w *When) String() string { return w.Metric.String() + " " + w.Op + " " + w.Value.String() }

// Until repeats a step's read until a value holds.
type Until struct {
	Path          *Template // over the step's own outputs
	Op            string
	Value         *Template
	Every, Within time.Duration
	Stable        int // so many reads in a row
	// Patient says that a condition without a value does not hold yet. Otherwise it fails the step.
	Patient bool
}

// Check is a guard or a criterion.
type Check struct {
	ID, Title string
	Metric    *Template
	Op        string
	Value     *Template
	Detail    *Template // optional text beside the observed value
	// Timed: it says how the cluster is at a moment. On a busy machine a miss is no
	// verdict then, as with a bound on a time.
	Timed   bool
	Feature setups.Feature // the check is skipped on a setup that lacks it; "": none
	Line    int
	// AtStep says that it is among the Checks of a step. Its aspect lists it only to show it.
	AtStep bool
	Guard  bool
}

// Defaults of the optional keys.
const (
	stepTimeoutDefault = time.Minute
	deadlineDefault    = 10 * time.Minute
	untilEveryDefault  = 200 * time.Millisecond
	untilWithinDefault = 20 * time.Second
)

// LimitsOf is what a run of the chosen aspects (all when none is chosen) needs of
// its cluster: what no step uses costs something and is left out.
func (s *Scenario) LimitsOf(chosen []string) setups.Limits {
	steps := slices.Clone(s.Setup)
	for _, stage := range s.Stages(chosen) {
		steps = append(steps, stage.Aspect.Steps...)
	}
	var out setups.Limits
	for _, step := range Flatten(steps) {
		out.Links = out.Links || step.Verb.Limits.Links
		if step.Verb.Limits.Disk {
			out.DiskBytes = s.Limits.DiskBytes
		}
	}
	return out
}

// AllSteps lists every use of a verb in file order.
func (s *Scenario) AllSteps() []*Step { return Flatten(s.outerSteps()) }

// Everything is AllSteps with the loops themselves.
func (s *Scenario) Everything() []*Step { return Walk(s.outerSteps()) }

// outerSteps lists the steps that are neither beside another nor in a loop.
func (s *Scenario) outerSteps() []*Step {
	steps := slices.Clone(s.Setup)
	for _, a := range s.Aspects {
		steps = append(steps, a.Steps...)
	}
	return slices.Concat(steps, s.OnFailure, s.Always)
}

// Aspect returns the named aspect.
func (s *Scenario) Aspect(id string) (*Aspect, bool) {
	return xslices.Find(s.Aspects, func(a *Aspect) bool { return a.ID == id })
}

// Judged lists the aspects that a run judges if none is chosen, in order.
func (s *Scenario) Judged() []*Aspect {
	return xslices.Filter(s.Aspects, func(a *Aspect) bool { return !a.IsOnlyNeeded })
}

// AspectIDs lists the ids of the Judged aspects.
func (s *Scenario) AspectIDs() []string { return aspectIDs(s.Judged()) }

func aspectIDs(aspects []*Aspect) []string {
	return xslices.Map(aspects, func(a *Aspect) string { return a.ID })
}

// Stage is one aspect in the order of a run.
type Stage struct {
	Aspect *Aspect
	Judged bool // false: only a need of another aspect
}

// Stages orders the chosen aspects (all when none is chosen) and what they need,
// in file order.
func (s *Scenario) Stages(chosen []string) []Stage {
	judged, needed := map[string]bool{}, map[string]bool{}
	if len(chosen) == 0 {
		chosen = s.AspectIDs()
	}
	var need func(id string)
	need = func(id string) {
		if needed[id] {
			return
		}
		needed[id] = true
		if a, ok := s.Aspect(id); ok {
			for _, n := range a.Needs {
				need(n)
			}
		}
	}
	for _, id := range chosen {
		judged[id] = true
		need(id)
	}
	var stages []Stage
	for _, a := range s.Aspects {
		if needed[a.ID] {
			stages = append(stages, Stage{a, judged[a.ID]})
		}
	}
	return stages
}

// ResolveParams checks given parameters (name to text) and fills in defaults.
func (s *Scenario) ResolveParams(given map[string]string) (map[string]any, Problems) {
	var problems Problems
	object := Type{Kind: KindObject, Fields: s.Params}
	values := map[string]any{}
	for _, f := range s.Params {
		values[f.Name] = f.Default
	}
	names := slices.Sorted(maps.Keys(given))
	for _, name := range names {
		f, ok := object.Field(name)
		if !ok {
			problems = append(problems, Problem{File: "--param", Message: "unknown parameter " + Named(name), Hint: Suggest(name, object.Names())})
			continue
		}
		value, err := ParseScalar(f.Type, given[name])
		if err == nil {
			err = f.CheckBounds(value)
		}
		if err != nil {
			problems = append(problems, Problem{File: "--param", Message: name + ": " + err.Error(), Hint: f.Doc})
			continue
		}
		values[name] = value
	}
	return values, problems
}

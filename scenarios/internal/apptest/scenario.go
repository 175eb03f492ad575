package apptest

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"gopkg.in/yaml.v3"

	"github.com/ister-mq/ister/internal/leaf/names"
	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/scenarios/internal/report"
	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/scenarios/internal/verb"
)

// The ids of the steps that are no faults.
const (
	clusterStep  = "cluster"
	startStep    = "start"
	verifyStep   = "verify"
	coverageStep = "coverage"
)

// document is as much of the scenario format as a test uses.
type document struct {
	APIVersion  string        `yaml:"apiVersion"`
	ID          string        `yaml:"id"`
	Title       string        `yaml:"title"`
	Description string        `yaml:"description"`
	Risk        spec.Risk     `yaml:"risk"`
	Setups      []string      `yaml:"setups,flow"`
	Deadline    time.Duration `yaml:"deadline"`
	Cluster     cluster       `yaml:"cluster,flow"`
	Setup       []step        `yaml:"setup"`
	Aspects     []aspect      `yaml:"aspects"`
}

type cluster struct {
	Brokers int    `yaml:"brokers"`
	Links   bool   `yaml:"links,omitempty"`
	Disk    string `yaml:"disk,omitempty"`
}

type aspect struct {
	ID       string       `yaml:"id"`
	Title    string       `yaml:"title"`
	Steps    lines[step]  `yaml:"steps"`
	Guards   lines[check] `yaml:"guards"`
	Criteria lines[check] `yaml:"criteria"`
}

type step struct {
	ID      string        `yaml:"id"`
	Title   string        `yaml:"title"`
	Use     string        `yaml:"use"`
	With    inputs        `yaml:"with,omitempty"`
	When    *when         `yaml:"when,omitempty"`
	Until   *until        `yaml:"until,omitempty"`
	Timeout time.Duration `yaml:"timeout,omitempty"`
}

type when struct {
	Metric string `yaml:"metric"`
	Op     string `yaml:"op"`
	Value  any    `yaml:"value"`
}

type until struct {
	Path   string        `yaml:"path"`
	Op     string        `yaml:"op"`
	Value  reference     `yaml:"value"`
	Within time.Duration `yaml:"within"`
}

type check struct {
	ID     string    `yaml:"id"`
	Title  string    `yaml:"title"`
	Metric string    `yaml:"metric"`
	Op     string    `yaml:"op"`
	Value  any       `yaml:"value"`
	Detail reference `yaml:"detail,omitempty"`
	Timed  bool      `yaml:"timed,omitempty"`
}

// reference is an expression over the outputs of steps. Any string stays text.
type reference string

// MarshalYAML implements yaml.Marshaler.
func (r reference) MarshalYAML() (any, error) { return nodeOf(r), nil }

// input is one input of a step. Its value is one of package spec, or a reference.
type input struct {
	name  string
	value any
}

// inputs is a mapping that keeps its order.
type inputs []input

// MarshalYAML implements yaml.Marshaler.
func (with inputs) MarshalYAML() (any, error) {
	mapping := &yaml.Node{Kind: yaml.MappingNode}
	for _, in := range with {
		mapping.Content = append(mapping.Content, &yaml.Node{Kind: yaml.ScalarNode, Value: in.name}, nodeOf(in.value))
	}
	return mapping, nil
}

func nodeOf(value any) *yaml.Node {
	switch v := value.(type) {
	case reference:
		return quoted("${" + string(v) + "}")
	case string:
		return quoted(spec.Literal(v))
	case []any:
		return &yaml.Node{Kind: yaml.SequenceNode, Style: yaml.FlowStyle, Content: xslices.Map(v, nodeOf)}
	}
	return &yaml.Node{Kind: yaml.ScalarNode, Value: fmt.Sprint(value)}
}

func quoted(text string) *yaml.Node {
	return &yaml.Node{Kind: yaml.ScalarNode, Style: yaml.DoubleQuotedStyle, Value: text}
}

// lines is a list with each item on one line.
type lines[T any] []T

// MarshalYAML implements yaml.Marshaler.
func (l lines[T]) MarshalYAML() (any, error) {
	var list yaml.Node
	err := list.Encode([]T(l))
	for _, item := range list.Content {
		item.Style = yaml.FlowStyle
	}
	return &list, err
}

func encode(value any) ([]byte, error) {
	var out bytes.Buffer
	encoder := yaml.NewEncoder(&out)
	encoder.SetIndent(2)
	if err := encoder.Encode(value); err != nil {
		return nil, err
	}
	err := encoder.Close()
	return out.Bytes(), err
}

// Scenario is the plan as a scenario file. The steps bound their own waits, so each has the whole deadline.
func (p *Plan) Scenario() ([]byte, error) {
	steps := append(slices.Concat(p.faultSteps()...),
		step{ID: verifyStep, Title: "Judge the outputs", Use: "app.verify"},
		step{ID: coverageStep, Title: "Count what was tried", Use: "app.coverage"})
	d := document{
		APIVersion: spec.APIVersion, ID: "test", Title: "Test a program under faults",
		Description: "Copies of a program get inputs while faults hit them and the cluster. Their outputs are judged.",
		Risk:        spec.Destructive, Setups: []string{"process"}, Deadline: p.Deadline,
		Cluster: cluster{Brokers: p.Brokers},
		Setup: []step{
			{ID: clusterStep, Title: "Start the cluster", Use: "cluster.start"},
			{ID: startStep, Title: "Start the program", Use: "app.start", With: p.startInputs(), Timeout: p.Deadline},
		},
		Aspects: []aspect{{"effects", "Every input has its effect", steps, p.guards(), criteria}},
	}
	if p.Attached {
		d.Setups, d.Setup[0].With = []string{"attach"}, inputs{{"least", 1}}
	}
	for i := range steps {
		steps[i].Timeout = p.Deadline
		v, _ := verb.Lookup(steps[i].Use)
		if d.Cluster.Links = d.Cluster.Links || v.Limits.Links; v.Limits.Disk {
			d.Cluster.Disk = "512MiB"
		}
	}
	source, err := encode(d)
	if err != nil {
		return nil, fmt.Errorf("write the scenario: %w", err)
	}
	return source, nil
}

// startInputs are in the order in which the verb has them.
func (p *Plan) startInputs() inputs {
	start, _ := verb.Lookup("app.start")
	given := p.Start.Given()
	var with inputs
	for _, name := range start.Inputs.Names() {
		if value, isGiven := given[name]; isGiven {
			with = append(with, input{name, value})
		}
	}
	return append(with, input{"stop_early", p.StopEarly}, input{"stop_at_stall", true})
}

// faultSteps has the steps of each fault. A fault may come more than once.
func (p *Plan) faultSteps() [][]step {
	var all [][]step
	for i, id := range p.stepIDs() {
		steps := p.Faults[i].steps(site{id: id, topic: p.struckTopic()})
		for k, s := range steps {
			if steps[k].Title = cmp.Or(s.Title, p.Faults[i].Name); s.ID != id {
				steps[k].Title += " (" + strings.TrimPrefix(s.ID, id+"_") + ")"
			}
		}
		all = append(all, steps)
	}
	return all
}

// struckTopic is the topic whose leaders the broker faults hit: the input, or else the first output.
func (p *Plan) struckTopic() string {
	name, _, _ := strings.Cut(cmp.Or(p.Start.Input, p.Start.Output), ",")
	return names.FullTopic(name)
}

// stepIDs are the ids of the steps that do the faults themselves.
func (p *Plan) stepIDs() []string {
	ids, seen := make([]string, len(p.Faults)), map[string]int{}
	for i, f := range p.Faults {
		ids[i] = strings.ReplaceAll(f.Name, "-", "_")
		seen[f.Name]++
		if seen[f.Name] > 1 {
			ids[i] += "_" + strconv.Itoa(seen[f.Name])
		}
	}
	return ids
}

// none is a check that a count is zero.
func none(id, title, metric string, detail reference) check {
	return check{ID: id, Title: title, Metric: metric, Op: "==", Value: 0, Detail: detail}
}

// guards leave a run inconclusive in which a fault that was asked for hit nothing. A case that the plan chose may miss.
func (p *Plan) guards() []check {
	hit, inapplicable := none("hit", "faults that hit nothing", "verify.missed", "verify.miss"), "verify.inapplicable"
	if p.hitOnce || p.ChoosesFaults() {
		hit.Metric, hit.Detail, inapplicable = "coverage.unfired", "coverage.why", "coverage.inapplicable"
	}
	if p.chosen {
		hit.Metric += " + " + inapplicable
	}
	guards := []check{hit, none("tested", "doubts about the verdict", "verify.doubts", "verify.doubt")}
	if p.ChoosesFaults() {
		guards = append(guards, check{
			ID: "fired", Title: "faults that hit, of which there must be some",
			Metric: "verify.faults", Op: ">", Value: 0, Detail: "coverage.summary",
		})
	}
	if slices.Contains(p.leftOut, weakAcksFault) {
		guards = append(guards, check{
			ID: "acks", Metric: "coverage.weak_acks", Op: "==", Value: false, Detail: "coverage.traits",
			Title: "outputs without acks=all can be lost with a leader, which this cluster cannot try " +
				"(set acks=all, or give --brokers 3 or --faults default,-" + weakAcksFault + ")",
		})
	}
	if p.Explore && p.Budget == 0 {
		guards = append(guards, none("explored", "cases that were left (raise --timeout, or give --budget)",
			exploreStep+".left", "coverage.summary"))
	}
	return guards
}

var criteria = []check{
	none("lost", "inputs without their effect", "verify.lost", ""),
	none("duplicated", "inputs with effects too many", "verify.duplicated", ""),
	none("reordered", "effects out of order", "verify.reordered", ""),
	none("unexpected", "effects that must not be there", "verify.unexpected", ""),
	none("gone", "consumers that left their group for good", "verify.gone", "verify.stall"),
	{
		ID: "stalled", Title: "inputs that were never finished", Metric: "verify.stalled", Op: "==", Value: 0,
		Detail: "verify.stall", Timed: true,
	},
}

// View says which steps make one row of the terminal.
func (p *Plan) View(heading, settings string) report.ProgramPlan {
	view := report.ProgramPlan{
		Heading: heading, Settings: settings, LeftOut: p.leftOut, Notes: p.Notes,
		Rows: []report.ProgramRow{{Name: "start", Steps: []string{clusterStep, startStep}}},
	}
	for i, steps := range p.faultSteps() {
		if f := p.Faults[i]; !f.isChoice {
			view.Rows = append(view.Rows, report.ProgramRow{Name: f.Name, Doc: f.Doc, Steps: idsOf(steps)})
		}
	}
	return view
}

func idsOf(steps []step) []string { return xslices.Map(steps, func(s step) string { return s.ID }) }

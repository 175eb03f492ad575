package verb

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/ister-mq/ister/internal/leaf/names"
	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/setups"
)

// prerequisite says that some verbs work only after another one.
type prerequisite struct {
	starter string
	// what is started, and nameInput is the starter's input that names it. Without one, a run has only one of them.
	what, nameInput string
	// users are verbs, or with a dot at the end all verbs of a family; none: every verb that has input.
	users []string
	input string // of the users, with the name
	// isUnique: a name cannot be started twice.
	isUnique bool
}

var prerequisites = []prerequisite{
	{starter: "load.start", what: "load", nameInput: "id", input: "load", isUnique: true},
	{starter: "load.start", what: "load", nameInput: "id", input: "after", users: []string{"standby.arrived"}},
	{starter: "message.produce", what: "stream", nameInput: "stream", input: "stream"},
	{
		starter: "groups.start", what: "groups on the load", nameInput: "load", input: "load",
		users: []string{"groups.wait", "groups.during", "groups.rebalance", "groups.pause", "groups.resume"},
	},
	{starter: "queue.start", what: "queue on the load", nameInput: "load", input: "load", users: []string{"queue.verify"}},
	{starter: "transactions.start", what: "transactions", nameInput: "id", input: "id", users: []string{"transactions."}},
	{starter: "app.start", what: "program", nameInput: "app", input: "app", isUnique: true},
	{starter: "kafka.start", users: []string{"kafka."}},
	{starter: "store.start", users: []string{"store.stop", "store.slow", "store.unslow"}},
	{starter: "schemas.start", users: []string{"schemas."}},
	{starter: "cluster.gateways", users: []string{"schemas.start"}},
	{starter: "build.find", users: []string{"broker.upgrade"}},
	{starter: "epochs.watch", users: []string{"epochs.check"}},
}

const clusterStarter = "cluster.start"

var (
	// beforeCluster are the verbs that set brokers up, and so must come before they start.
	beforeCluster = []string{"cluster.bandwidth", "cluster.gateways", "cluster.racks"}
	// withoutCluster are the verbs that need no broker of the run.
	withoutCluster = append([]string{clusterStarter, "build.find", "store.start", "store.stop", "run.wait", "capture.state",
		"kafka."}, beforeCluster...)
	// alsoOnKafka are the verbs that may use the Apache Kafka of kafka.start instead.
	alsoOnKafka = []string{"load.", "groups.", "transactions.", "clients."}

	// withDefaultName are the verbs in which a load or transactions that are not named are the only ones.
	withDefaultName = []string{"load.", "groups.", "transactions.", "queue."}
)

func isAmong(verbs []string, use string) bool {
	return slices.ContainsFunc(verbs, func(v string) bool {
		return v == use || strings.HasSuffix(v, ".") && strings.HasPrefix(use, v)
	})
}

// order walks the steps of a scenario in the order of a whole run.
type order struct {
	scenario *spec.Scenario
	problems spec.Problems

	// What follows sums up the earlier steps, so that no step has to look at them all.
	earlier      map[*spec.Step]bool
	uses         map[string]bool
	started      []startedNames // by the index in prerequisites
	loadStarts   []*spec.Step
	racks        map[string]bool
	hasOpenRack  bool // Some rack is known only in a run.
	mayAddBroker bool
}

// startedNames are what the earlier steps have started for one prerequisite.
type startedNames struct {
	names  []string
	has    map[string]bool
	isOpen bool // Some name is known only in a run.
}

// pass makes a step an earlier one.
func (o *order) pass(step *spec.Step) {
	o.earlier[step] = true
	o.uses[step.Use] = true
	if step.Use == "load.start" {
		o.loadStarts = append(o.loadStarts, step)
	}
	for i, p := range prerequisites {
		if step.Use == p.starter {
			o.started[i].add(step, p)
		}
	}
	for _, item := range slices.Concat(step.With["racks"].Items(), step.With["rack"].Items()) {
		value, isConstant := item.Constant()
		o.hasOpenRack = o.hasOpenRack || !isConstant
		o.racks[spec.Format(value)] = true
	}
	v, _ := Lookup(step.Use)
	setsSize := step.Use == clusterStarter && (step.With["brokers"] != nil || step.With["least"] != nil)
	adds := slices.Contains(v.Needs, setups.AbilityAdd) || slices.Contains(v.Needs, setups.AbilityJoin)
	o.mayAddBroker = o.mayAddBroker || setsSize || adds || isAmong([]string{"pods.", "chaos.soak", FollowVerb}, step.Use)
}

func (s *startedNames) add(step *spec.Step, p prerequisite) {
	name, isKnown := constantOf(step, p.nameInput)
	isOfPresentLoad := p.nameInput == "load" && name == ""
	if s.has == nil {
		s.has = map[string]bool{}
	}
	s.names = append(s.names, name)
	s.has[name] = true
	s.isOpen = s.isOpen || !isKnown || isOfPresentLoad || step.When != nil
}

// CheckOrder finds the steps that cannot work, whatever the cluster does: they need what no earlier step starts, or
// name a broker or a topic that cannot exist. Values with expressions are given the benefit of the doubt.
func CheckOrder(s *spec.Scenario) spec.Problems {
	o := &order{
		scenario: s, earlier: map[*spec.Step]bool{}, uses: map[string]bool{}, racks: map[string]bool{},
		started: make([]startedNames, len(prerequisites)),
	}
	lacksCluster := false
	for _, step := range s.AllSteps() {
		if len(o.problems) >= spec.ProblemsMax {
			break
		}
		if step.Undoes != nil { // It has the inputs of its fault.
			continue
		}
		switch hasCluster := o.follows(clusterStarter); {
		case step.Use == "cluster.bandwidth" && o.follows(step.Use): // It changes the links.
		case hasCluster && slices.Contains(beforeCluster, step.Use):
			o.problem(step, nil, spec.RuleOrder, step.Use+" comes after the brokers have started", "put it before "+clusterStarter+
				", or in the short form before all other steps")
		case !hasCluster && !lacksCluster && !isAmong(withoutCluster, step.Use) &&
			(!o.follows("kafka.start") || !isAmong(alsoOnKafka, step.Use)):
			lacksCluster = true // Once is enough.
			o.problem(step, nil, spec.RuleOrder, step.Use+" needs a cluster, and no earlier step starts one",
				"put a step with use: "+clusterStarter+" before it")
		}
		for i, p := range prerequisites {
			o.checkPrerequisite(step, p, o.started[i])
		}
		o.checkNames(step)
		o.checkInputs(step)
		o.pass(step)
	}
	return o.problems
}

func (o *order) follows(use string) bool { return o.uses[use] }

// problem is at a value, or without one at the step.
func (o *order) problem(step *spec.Step, at *spec.Template, rule spec.Rule, message, hint string) {
	p := spec.Problem{File: step.File, Line: step.Line, Column: 1, Rule: rule, Message: message, Hint: hint}
	if at != nil {
		p.Line, p.Column = at.Place()
	}
	if len(o.problems) < spec.ProblemsMax && !slices.Contains(o.problems, p) { // A file may be included twice.
		o.problems = append(o.problems, p)
	}
}

// constantOf is the text of an input, or of its default. It reports false for one with an expression.
func constantOf(step *spec.Step, input string) (string, bool) {
	f, _ := step.Verb.Inputs.Field(input)
	value, isKnown := f.Default, true
	if t := step.With[input]; t != nil {
		value, isKnown = t.Constant()
	}
	text, _ := value.(string)
	return text, isKnown
}

func (o *order) checkPrerequisite(step *spec.Step, p prerequisite, before startedNames) {
	started, isOpen := before.names, before.isOpen
	if step.Use == p.starter {
		name, isKnown := constantOf(step, p.nameInput)
		if p.isUnique && isKnown && !isOpen && before.has[name] && o.startsTwice(step, p, name) {
			o.problem(step, step.With[p.nameInput], spec.RuleRepeated,
				fmt.Sprintf("the %s %s is started twice", p.what, spec.Named(name)), "give this one another "+p.nameInput)
		}
		return
	}
	f, hasInput := step.Verb.Inputs.Field(p.input)
	if p.users == nil && !hasInput || p.users != nil && !isAmong(p.users, step.Use) {
		return
	}
	name, isKnown := constantOf(step, p.input)
	isLeftOut := hasInput && !f.Required && step.With[p.input] == nil
	hasDefault := isAmong(withDefaultName, step.Use)
	switch {
	case isLeftOut && p.starter != "app.start" && !hasDefault:
	case len(started) == 0:
		o.problem(step, nil, spec.RuleOrder, fmt.Sprintf("%s needs an earlier %s", step.Use, p.starter), "")
	case isLeftOut && hasDefault && p.isUnique && !isOpen && len(started) > 1:
		if _, err := chosen(p.starter, "", started); err != nil {
			o.problem(step, nil, spec.RuleMissing, step.Use+" needs "+p.input+", since "+err.Error(), "")
		}
	case name != "" && isKnown && !isOpen && !before.has[name]:
		o.problem(step, step.With[p.input], spec.RuleReference,
			fmt.Sprintf("no earlier %s starts the %s %s", p.starter, p.what, spec.Named(name)), spec.Suggest(name, started))
	}
}

// startsTwice reports whether a name is started before a step in every run that has the step. Aspects that do not need
// each other may be meant to run apart.
func (o *order) startsTwice(step *spec.Step, p prerequisite, name string) bool {
	steps := slices.Clone(o.scenario.Setup)
	for _, a := range o.scenario.Aspects {
		if slices.Contains(spec.Flatten(a.Steps), step) {
			for _, stage := range o.scenario.Stages([]string{a.ID}) {
				steps = append(steps, stage.Aspect.Steps...)
			}
		}
	}
	return slices.ContainsFunc(spec.Flatten(steps), func(other *spec.Step) bool {
		its, _ := constantOf(other, p.nameInput)
		return other.Use == p.starter && its == name && o.earlier[other]
	})
}

func (o *order) checkNames(step *spec.Step) {
	for _, f := range step.Verb.Inputs.Fields {
		for _, item := range step.With[f.Name].Items() {
			value, _ := item.Constant()
			text, _ := value.(string)
			switch {
			case text == "":
			case namesBrokers(f):
				o.checkBrokers(step, f, item, text)
			case slices.Contains(kafkaInputs, f.Name) || adminInputs[step.Use] == f.Name:
				o.checkTopics(step, item, text, f.Type.Kind == spec.KindList && !strings.Contains(text, "=") && f.Name != "more_outputs")
			}
		}
	}
}

// checkTopics judges the topics in a value. isOne: it is an item of a list, where a comma separates nothing.
func (o *order) checkTopics(step *spec.Step, at *spec.Template, text string, isOne bool) {
	topics, _ := cutTopics(text)
	if isOne && step.Use != "app.start" {
		topics = []string{text}
	}
	for _, topic := range topics {
		if step.With["count"] != nil || step.With["like"] != nil { // The name is a prefix.
			topic += "1"
		}
		if _, err := names.ParseTopic(strings.TrimSpace(topic), nil); err != nil {
			o.problem(step, at, spec.RuleValue, err.Error(), "")
		}
	}
}

func (o *order) checkBrokers(step *spec.Step, f spec.Field, at *spec.Template, text string) {
	v, _ := Lookup(step.Use)
	roles, err := parseRoles(text, v.allowsSeveral(f))
	o.refuse(step, at, err)
	for _, r := range roles {
		o.checkRole(step, at, r)
	}
}

func (o *order) checkRole(step *spec.Step, at *spec.Template, r role) {
	switch r.kind {
	case "":
		o.checkBroker(step, at, r.of)
	case roleRack:
		o.checkRack(step, at, r.of)
	}
}

func (o *order) checkRack(step *spec.Step, at *spec.Template, rack string) {
	if o.hasOpenRack || o.racks[rack] {
		return
	}
	racks := slices.Sorted(maps.Keys(o.racks))
	hint := cmp.Or(spec.Suggest(rack, racks), "give the cluster racks, such as racks: [a, b, c]")
	o.problem(step, at, spec.RuleReference, "no broker is in the rack "+spec.Named(rack), hint)
}

func (o *order) checkBroker(step *spec.Step, at *spec.Template, name string) {
	if n, _ := strconv.Atoi(name[1:]); n > o.scenario.Brokers && !o.mayAddBroker {
		o.problem(step, at, spec.RuleReference,
			fmt.Sprintf("there is no broker %s: the cluster has %d, and no earlier step adds one", name, o.scenario.Brokers), "")
	}
}

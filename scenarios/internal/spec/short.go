package spec

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"gopkg.in/yaml.v3"

	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// The verbs that the short form uses by itself.
const (
	startCluster = "cluster.start"
	startStore   = "store.start"
	createTopic  = "topic.create"
	startLoad    = "load.start"
	waitForLoad  = "load.wait"
	captureState = "capture.state"
)

// What the short form starts unless the file says otherwise.
const (
	topicDefault      = "orders"
	partitionsDefault = "6"
	rateDefault       = "100"
)

// storeTimeout bounds the start of a load that may write stored bytes first.
const storeTimeout = 10 * time.Minute

// ShortCriteria says what the runner judges at the end of a file of the short form.
const ShortCriteria = "of each load: partitions that take no record at the end; records lost, duplicated or out of order"

// beforeCluster are the verbs that prepare brokers. Where the steps begin with them, they go before the start.
var beforeCluster = []string{"cluster.bandwidth", "cluster.gateways", "cluster.racks", startStore, startCluster}

// start makes the steps that start the cluster, the topics and the load. It takes the steps that belong before or in
// place of the cluster's start out of m.
func (r *reader) start(root *yaml.Node, m map[string]*yaml.Node, scope *stepScope) []*Step {
	var steps []*Step
	first := "steps"
	if m["setup"] != nil {
		first = "setup"
	}
	if list := m[first]; list != nil && list.Kind == yaml.SequenceNode {
		rest := *list
		for len(rest.Content) > 0 && slices.Contains(beforeCluster, r.useOf(rest.Content[0])) {
			steps = append(steps, r.entry(rest.Content[0], scope)...)
			rest.Content = rest.Content[1:]
		}
		m[first] = &rest
	}
	if !slices.ContainsFunc(steps, func(s *Step) bool { return s.Use == startCluster }) {
		steps = append(steps, r.implicit("cluster", "Start the cluster", startCluster, cmp.Or(m["cluster"], root), nil,
			scope)...)
	}
	r.topics = r.topicSteps(cmp.Or(m["topics"], textAt(root, topicDefault)), scope)
	return slices.Concat(steps, r.topics, r.loadSteps(root, m["load"], scope))
}

// useOf is the verb of a step that has not been read yet, or "".
func (r *reader) useOf(node *yaml.Node) string {
	return cmp.Or(r.verbKey(node), valueOf(node, "use"), node).Value
}

// implicit makes a step that the author did not write. with has its inputs, or is nil.
func (r *reader) implicit(id, title, use string, at, with *yaml.Node, scope *stepScope) []*Step {
	signature, ok := r.verbs.Signature(use)
	if !ok {
		return nil
	}
	s := &Step{
		Title: title, Use: use, Verb: signature, With: map[string]*Template{}, Timeout: stepTimeoutDefault,
		Line: at.Line, File: r.file, Implicit: true,
	}
	r.name(s, id, scope)
	r.inputs(s, r.givenInputs(s, with, nil), at, scope)
	scope.add([]*Step{s})
	return []*Step{s}
}

// topicSteps reads the topics section: names with the inputs of each, or names alone.
func (r *reader) topicSteps(node *yaml.Node, scope *stepScope) []*Step {
	var steps []*Step
	create := func(name, inputs *yaml.Node) {
		if name.Kind != yaml.ScalarNode || !isNull(inputs) && inputs.Kind != yaml.MappingNode {
			r.problem(cmp.Or(inputs, name), RuleType, "topics: want the name of each topic as a key, with a mapping",
				"write topics: {orders: {partitions: 12}}")
			return
		}
		inputs = withDefault(withDefault(inputs, "name", name), "partitions", textAt(name, partitionsDefault))
		steps = append(steps, r.implicit("topic", "Create topic "+name.Value, createTopic, name, inputs, scope)...)
	}
	for name, inputs := range pairs(node) {
		create(name, inputs)
	}
	if node.Kind != yaml.MappingNode {
		for _, name := range oneOrMore(node) {
			create(name, nil)
		}
	}
	return steps
}

// loadSteps reads the load section. The load is warm when the steps begin.
func (r *reader) loadSteps(root, node *yaml.Node, scope *stepScope) []*Step {
	at := cmp.Or(node, root)
	switch {
	case isNull(node) || node.Value == "true":
		node = nil
	case node.Value == "false":
		return nil
	case node.Kind != yaml.MappingNode:
		r.problem(node, RuleType, "load: want a mapping or false, got "+nodeKind(node),
			"write load: {rate: 100}; start further loads with the step "+startLoad)
		return nil
	}
	if len(r.topics) == 0 && valueOf(node, "topics") == nil {
		if len(r.problems) == 0 {
			r.problem(at, RuleMissing, "the load has no topic", "name one under topics, or write load: false")
		}
		return nil
	}
	inputs := withDefault(node, "rate", textAt(at, rateDefault))
	steps := r.implicit("load", "Start the load", startLoad, at, inputs, scope)
	if len(steps) == 0 {
		return nil
	}
	warm := fmt.Sprintf("${max(1, %s.rate / 2)}", steps[0].name) // half a second
	if valueOf(node, "messages") != nil || valueOf(node, "hold_at") != nil {
		warm = "1" // It may send no more than that.
	}
	wait := withDefault(nil, "acked", textAt(at, warm))
	hasOwnTopics := valueOf(node, "per_topic") != nil
	if hasOwnTopics {
		steps[0].Timeout = storeTimeout
	}
	// Stored records are acknowledged already, and a curve may begin at 0.
	if hasOwnTopics || valueOf(inputs, "rate").Kind == yaml.SequenceNode {
		wait = withDefault(nil, "per_partition", textAt(at, "1"))
	}
	return append(steps, r.implicit("warm", "See the load flow", waitForLoad, at, wait, scope)...)
}

// defaultInput gives a step an input that the rest of the file makes plain, and reports whether it has done so.
func (r *reader) defaultInput(s *Step, f Field, at *yaml.Node) bool {
	var node *yaml.Node
	topicsAre := func(format string) []string {
		return xslices.Map(r.topics, func(topic *Step) string { return fmt.Sprintf(format, topic.ID) })
	}
	switch {
	case s.Use == startCluster:
		node = r.startInputs[f.Name]
	case !f.Required || len(r.topics) == 0:
	case f.Name == "topic" && f.Type.Kind == KindString:
		node = textAt(at, topicsAre("${%s.kafka_name}")[0])
	case f.Name == "topics" && len(r.topics) == 1:
		node = textAt(at, topicsAre("${%s.kafka_names}")[0])
	case f.Name == "topics":
		node = textAt(at, "${concat("+strings.Join(topicsAre("%s.kafka_names"), ", ")+")}")
	}
	if node == nil {
		return false
	}
	// An included file may have steps and parameters of its own by these names.
	top := &stepScope{reader: r, visible: map[string]*Step{}}
	for _, topic := range r.topics {
		top.visible[topic.ID] = topic
	}
	r.input(s, f, node, top)
	return true
}

// complete adds to a file of the short form what only all its steps together show to be needed.
func (r *reader) complete(root *yaml.Node, s *Scenario, captures bool, scope *stepScope) {
	starts, hasStore, needsStore := 0, false, false
	for _, step := range s.AllSteps() {
		if step.Use == startCluster {
			starts++
			if starts > 1 {
				r.problemAt(step, RuleOrder, "the cluster has been started already",
					"leave this step out, or make it the first")
			}
		}
		hasStore = hasStore || step.Use == startStore && starts == 0
		needsStore = needsStore || usesStore(step)
	}
	if needsStore && !hasStore {
		s.Setup = append(r.implicit("store", "Start the remote store", startStore, root, nil, scope), s.Setup...)
	}
	if captures {
		s.OnFailure = r.implicit("captured", "Keep the state of the cluster", captureState, root, nil, scope)
	}
}

// usesStore reports whether a step needs the remote store, or may.
func usesStore(step *Step) bool {
	isOn := func(t *Template) bool { return t != nil && t.String() != "false" }
	isTiered := isOn(step.With["tiered"]) || isOn(step.With["config"].Entries()["remote.storage.enable"])
	return strings.HasPrefix(step.Use, "store.") || step.Use == createTopic && isTiered
}

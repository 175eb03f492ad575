package spec

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"gopkg.in/yaml.v3"

	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/setups"
)

// stepList reads steps, and lets scope see them.
func (r *reader) stepList(node *yaml.Node, scope *stepScope) []*Step {
	var steps []*Step
	for _, item := range r.words(node) {
		steps = append(steps, r.entry(item, scope)...)
	}
	return steps
}

// block is stepList for a key that makes no sense without a step.
func (r *reader) block(node *yaml.Node, key string, scope *stepScope) []*Step {
	if node != nil && node.Kind == yaml.SequenceNode && len(node.Content) == 0 {
		r.problem(node, RuleVacuous, key+" needs at least one step", "")
	}
	return r.stepList(node, scope)
}

// entry reads one entry of a list of steps. It stands for several if it has a block or includes a file.
func (r *reader) entry(node *yaml.Node, scope *stepScope) []*Step {
	if len(r.steps) >= stepsMax {
		r.giveUp(node, fmt.Sprintf("more than %d steps", stepsMax), "use a loop")
	}
	if r.hasGivenUp {
		return nil
	}
	if node.Kind == yaml.ScalarNode && !isNull(node) { // a verb alone
		null := &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!null", Line: node.Line, Column: node.Column}
		node = withDefault(nil, node.Value, null)
	}
	switch key := r.verbKey(node); {
	case node.Kind != yaml.MappingNode:
		r.problem(node, RuleType, "step: want a mapping, got "+nodeKind(node), "")
		return nil
	case key != nil || valueOf(node, "use") != nil:
		return r.step(node, key, scope)
	case valueOf(node, "include") != nil:
		return r.include(node, scope)
	case valueOf(node, "repeat") != nil || valueOf(node, "each") != nil || valueOf(node, "steps") != nil:
		return r.loop(node, scope)
	}
	r.noVerb(node, scope)
	return nil
}

// verbKey is the key of a step that names its verb, or nil.
func (r *reader) verbKey(node *yaml.Node) *yaml.Node {
	if valueOf(node, "use") != nil {
		return nil
	}
	for key := range pairs(node) {
		if _, ok := r.verbs.Signature(key.Value); ok {
			return key
		}
	}
	return nil
}

// noVerb tells what is wrong with a step in which no verb was found.
func (r *reader) noVerb(node *yaml.Node, scope *stepScope) {
	var first *yaml.Node
	for key := range pairs(node) {
		// A verb has a dot, as a rule. Other unknown keys may be its inputs.
		isBetter := first == nil || !strings.Contains(first.Value, ".") && strings.Contains(key.Value, ".")
		if !slices.Contains(stepKeys, key.Value) && isBetter {
			first = key
		}
	}
	if first == nil {
		r.problem(node, RuleMissing, `step: key "use" is missing`,
			"name a verb; keys that belong to the step above take no dash of their own")
	} else {
		r.problem(first, RuleUnknownVerb, "no verb is called "+Named(first.Value), r.suggestVerb(first.Value))
	}
	r.standIn(valueOf(node, "id"), scope)
}

// standIn takes the place of a step that cannot be read, so that what refers to it is no further problem.
func (r *reader) standIn(id *yaml.Node, scope *stepScope) {
	if id != nil {
		scope.visible[id.Value] = &Step{ID: id.Value, Verb: Signature{Outputs: anyType}}
	}
}

// step reads a use of a verb. key is the key that names the verb, or nil if `use` does.
func (r *reader) step(node, key *yaml.Node, scope *stepScope) []*Step {
	use, known := cmp.Or(key, valueOf(node, "use")), stepKeys
	if key != nil {
		known = append(slices.Clip(known), key.Value)
	}
	signature, isVerb := r.verbs.Signature(strings.TrimSpace(use.Value))
	m := r.membersWith(node, "step", func(key string) string { return r.misplacedInStep(key, signature) }, known)
	s := &Step{Use: r.text(use), Verb: signature, With: map[string]*Template{}}
	if !isVerb {
		if s.Use != "" {
			r.problem(use, RuleUnknownVerb, "no verb is called "+s.Use, r.suggestVerb(s.Use))
		}
		r.standIn(m["id"], scope)
		return nil
	}
	r.declare(s, node, m, scope)
	s.Otherwise, s.Feature = r.text(m["otherwise"]), setups.Feature(r.word(m["feature"], features))
	s.Timeout, s.TimeoutGrows = r.duration(m["timeout"], stepTimeoutDefault), key != nil && m["timeout"] == nil
	if s.Verb.Limits.Links && r.refusesLinks {
		r.problem(use, RuleReference, s.Use+" needs links between the brokers, and the cluster section gives none",
			"leave out links: false")
	}
	var keyed *yaml.Node
	if key != nil {
		keyed = m[key.Value]
	}
	r.inputs(s, r.givenInputs(s, keyed, m["with"]), node, scope)
	if refiner, ok := r.verbs.(interface{ RiskOf(*Step) Risk }); ok { // The risk of a command depends on its words.
		s.Verb.Risk = refiner.RiskOf(s)
	}
	if m["until"] != nil {
		s.Until = r.until(m["until"], s, scope)
	}
	if m["meanwhile"] != nil {
		r.meanwhile(m["meanwhile"], s, scope)
	}
	r.refused(m, s, scope)
	r.expect(m["expect"], s, scope)
	scope.add([]*Step{s})
	return append([]*Step{s}, r.lasting(m, s, scope)...)
}

// declare gives a step or a loop its id, its place, its title and its condition.
func (r *reader) declare(s *Step, node *yaml.Node, m map[string]*yaml.Node, scope *stepScope) {
	s.Title, s.Line, s.File, s.Within = r.text(m["title"]), node.Line, r.file, scope.within
	if m["when"] != nil {
		s.When = r.when(m["when"], scope)
	}
	id := r.text(m["id"])
	if id == "" {
		r.name(s, strings.ReplaceAll(s.Use, ".", "_"), scope)
		return
	}
	if !stepID.MatchString(id) || id == "params" || id == "run" {
		r.problem(m["id"], RuleName, fmt.Sprintf("step id %q must be lower-case letters, digits and _, and not params or run", id), "")
	}
	if scope.declared[id] {
		r.problem(node, RuleRepeated, fmt.Sprintf("step id %s is used twice in this file", id), "")
	}
	scope.declared[id] = true
	s.ID, s.name = id, id
	if len(scope.including) > 0 {
		s.ID = r.freeID(scope.prefix + id)
	}
	r.steps[s.ID], r.homes[s.ID] = s, scope.home
}

// name gives an id to a step that has none.
func (r *reader) name(s *Step, base string, scope *stepScope) {
	s.ID = r.freeID(scope.prefix + base)
	s.name = strings.TrimPrefix(s.ID, scope.prefix)
	r.steps[s.ID], r.homes[s.ID] = s, scope.home
}

// freeID is base, or base with a number, so that no step has it, also none further down.
func (r *reader) freeID(base string) string {
	id := base
	for n := max(2, r.numbered[base]); r.steps[id] != nil || r.written[id]; n++ {
		id = fmt.Sprint(base, "_", n)
		r.numbered[base] = n
	}
	return id
}

// writtenIDs finds the ids that the steps below a node have.
func writtenIDs(node *yaml.Node) map[string]bool {
	ids := map[string]bool{}
	var walk func(node *yaml.Node)
	walk = func(node *yaml.Node) {
		for _, key := range []string{"setup", "steps", "meanwhile", "while", "on_failure", "always", "aspects"} {
			for _, item := range oneOrMore(valueOf(node, key)) {
				if id := valueOf(item, "id"); id != nil && key != "aspects" {
					ids[id.Value] = true
				}
				walk(item)
			}
		}
	}
	walk(node)
	return ids
}

// lasting reads `for` and `while` of a fault. It returns the steps of the block, and the step that undoes the fault.
func (r *reader) lasting(m map[string]*yaml.Node, fault *Step, scope *stepScope) []*Step {
	at := cmp.Or(m["for"], m["while"])
	if at == nil {
		return nil
	}
	undo, isFault := r.verbs.Signature(fault.Verb.Undo)
	if !isFault {
		r.problem(at, RuleValue, fault.Use+" is no fault that can be undone, so it takes neither for nor while",
			r.insteadOfLasting(fault, m["for"] != nil))
		return nil
	}
	if m["for"] != nil {
		fault.For = r.templateOf(m["for"], Type{Kind: KindDuration}, scope)
	}
	outer := scope.within
	scope.within = fault
	steps := r.block(m["while"], "while", scope)
	scope.within = outer
	fault.Undo = &Step{
		Title: "Undo " + fault.ID, Use: undo.Name, Verb: undo, With: map[string]*Template{},
		Timeout: max(fault.Timeout, undoTimeout), Line: at.Line, File: r.file, Within: outer, Undoes: fault,
	}
	r.name(fault.Undo, fault.name+"_undo", scope)
	scope.add([]*Step{fault.Undo})
	return append(steps, fault.Undo)
}

// undoTimeout is above the time that any undo waits by default, so that the verb says what it waited for.
const undoTimeout = 2 * time.Minute

// faults lists the verbs that take `for` and `while`.
func (r *reader) faults() []string {
	return xslices.Filter(r.verbs.Names(), func(name string) bool {
		signature, _ := r.verbs.Signature(name)
		return signature.Undo != ""
	})
}

// checkDeadline finds a fault that lasts longer than the run may.
func (r *reader) checkDeadline(s *Scenario) {
	for _, step := range s.AllSteps() {
		if step.For == nil {
			continue
		}
		if lasts, isKnown := step.For.Constant(); isKnown && lasts.(time.Duration) >= s.Deadline {
			message := fmt.Sprintf("step %s lasts %s, and the run's deadline is %s", step.ID, lasts, s.Deadline)
			r.problemAt(step, RuleTimeout, message, "raise deadline")
		}
	}
}

// problemAt notes a problem of a step after its file has been read.
func (r *reader) problemAt(s *Step, rule Rule, message, hint string) {
	r.note(Problem{File: s.File, Line: s.Line, Column: 1, Rule: rule, Message: message, Hint: hint})
}

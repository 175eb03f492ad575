package spec

import (
	"fmt"
	"slices"

	"gopkg.in/yaml.v3"
)

// OverlapOutput is the output that every `meanwhile` step has besides those of its verb, once the step that it ran
// beside is done.
const OverlapOutput = "overlap_ms"

// Flatten lists steps in file order, each followed by its `meanwhile` steps.
func Flatten(steps []*Step) []*Step {
	var all []*Step
	for _, step := range steps {
		all = append(append(all, step), Flatten(step.Meanwhile)...)
	}
	return all
}

// Risk is the greatest risk of s and its `meanwhile` steps: whoever lets s run lets those run too.
func (s *Step) Risk() Risk {
	risk := s.Verb.Risk
	for _, step := range s.Meanwhile {
		if inner := step.Risk(); slices.Index(Risks, string(inner)) > slices.Index(Risks, string(risk)) {
			risk = inner
		}
	}
	return risk
}

// Guarded is the `meanwhile` step that has to overlap with s: the first that changes something, else the first. Those
// before it prepare it, and those after it, such as a restart, may come late. It is nil without `meanwhile`.
func (s *Step) Guarded() *Step {
	if len(s.Meanwhile) == 0 {
		return nil
	}
	return s.Meanwhile[max(0, slices.IndexFunc(s.Meanwhile, func(m *Step) bool { return m.Verb.Risk != ReadOnly }))]
}

// Outer is the id of the step in whose `meanwhile` the step id is, at any depth, and else id itself. A run pauses
// and ends only between outer steps.
func (s *Scenario) Outer(id string) string {
	for _, a := range s.Aspects {
		for _, outer := range a.Steps {
			if slices.ContainsFunc(Flatten(outer.Meanwhile), func(m *Step) bool { return m.ID == id }) {
				return outer.ID
			}
		}
	}
	return id
}

// meanwhile reads the steps that run beside host. They see each other and what ran before host, but not host.
func (r *reader) meanwhile(node *yaml.Node, host *Step, scope *stepScope, home string) {
	if !scope.inAspect {
		r.problem(node, RuleValue, "meanwhile is not allowed in "+home,
			"move the step into an aspect, which gets the guard that the steps overlapped")
	}
	if node.Kind == yaml.SequenceNode && len(node.Content) == 0 {
		r.problem(node, RuleVacuous, "meanwhile needs at least one step", "")
	}
	inner := scope.clone()
	inner.running = append(inner.running, host.ID)
	host.Meanwhile = r.stepList(node, inner, home)
	for _, step := range append([]*Step{host}, host.Meanwhile...) {
		if step.Verb.Alone {
			r.problem(&yaml.Node{Line: step.Line, Column: 1}, RuleValue,
				step.Use+" cannot run beside another step", "make it a step of its own, without meanwhile")
		}
	}
	for _, step := range host.Meanwhile {
		step.During = host.ID
		step.Verb.Outputs.Fields = append(slices.Clip(step.Verb.Outputs.Fields), Field{
			Name: OverlapOutput, Type: Type{Kind: KindFloat},
			Doc: "how long step " + host.ID + " went on after this one took effect; 0: they did not overlap",
		})
	}
}

// overlapGuards are the guards that the `meanwhile` steps among steps overlapped. Their ids are added to seen.
func (r *reader) overlapGuards(steps []*Step, scope *stepScope, seen map[string]bool) []*Check {
	var guards []*Check
	for _, host := range Flatten(steps) {
		step := host.Guarded()
		if step == nil || !stepID.MatchString(step.ID) {
			continue
		}
		scalar := func(text string) *yaml.Node {
			return &yaml.Node{Kind: yaml.ScalarNode, Value: text, Line: step.Line, Column: 1}
		}
		c := &Check{
			ID: step.ID + "_overlaps", Line: step.Line,
			Title: fmt.Sprintf("step %s took effect during step %s, ms before its end", step.ID, host.ID),
		}
		c.Metric, c.Op, c.Value = r.comparison(scalar(step.ID+"."+OverlapOutput), scalar(">"), scalar("0"), scope)
		seen[c.ID] = true
		guards = append(guards, c)
	}
	return guards
}

// suggestKey is Suggest, and knows what other formats call `meanwhile`.
func suggestKey(key string, known []string) string {
	others := []string{"parallel", "concurrent", "concurrently", "during", "while", "background", "async"}
	if slices.Contains(others, key) && slices.Contains(known, "meanwhile") {
		return "to run steps side by side, list them under `meanwhile` of the step that they overlap with"
	}
	return Suggest(key, known)
}

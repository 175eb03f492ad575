package spec

import (
	"fmt"
	"maps"
	"regexp"
	"slices"

	"gopkg.in/yaml.v3"
)

// givenInputs collects what a step gives its verb: under the verb's own key, and under `with`. Either may be nil.
func (r *reader) givenInputs(s *Step, keyed, with *yaml.Node) map[string]*yaml.Node {
	read := func(node *yaml.Node, what string) map[string]*yaml.Node {
		return r.membersWith(node, what, func(key string) string { return misplacedInInputs(key, s.Verb) },
			s.Verb.Inputs.Names())
	}
	given := map[string]*yaml.Node{}
	switch {
	case isNull(keyed):
	case keyed.Kind == yaml.MappingNode:
		given = read(keyed, s.Use)
	case s.Verb.Main == "":
		r.problem(keyed, RuleType, fmt.Sprintf("%s has no main input to take %s", s.Use, nodeKind(keyed)),
			inputsHint(s.Verb))
	default:
		given[s.Verb.Main] = keyed
	}
	if with != nil {
		more := read(with, "with of "+s.Use)
		for _, name := range slices.Sorted(maps.Keys(more)) {
			if given[name] != nil {
				r.problem(more[name], RuleRepeated, fmt.Sprintf("%s is given %s twice", s.Use, name), "")
			}
			given[name] = more[name]
		}
	}
	return given
}

// inputs reads the given inputs into s, and the defaults that come from the rest of the file.
func (r *reader) inputs(s *Step, given map[string]*yaml.Node, stepNode *yaml.Node, scope *stepScope) {
	for _, f := range s.Verb.Inputs.Fields {
		if node := given[f.Name]; node != nil {
			r.input(s, f, node, scope)
			continue
		}
		if !r.defaultInput(s, f, stepNode) && f.Required {
			r.problem(stepNode, RuleMissing, fmt.Sprintf("%s needs %s (%s)", s.Use, f.Name, f.Type), f.Doc)
		}
	}
}

func (r *reader) input(s *Step, f Field, node *yaml.Node, scope *stepScope) {
	if f.Type.Kind == KindStep && node.Kind == yaml.ScalarNode {
		step := scope.step(node.Value)
		if step == nil {
			r.problem(node, RuleReference, fmt.Sprintf("%s is not an earlier step", node.Value), Suggest(node.Value, scope.steps()))
			return
		}
		node = textAt(node, step.ID)
	}
	t := r.checkedTemplate(f, node, scope)
	if t == nil {
		return
	}
	s.With[f.Name] = t
	if f.Shell {
		r.markShell(t)
	}
}

// checkedTemplate reads the value of a field, and holds a constant to the field's bounds.
func (r *reader) checkedTemplate(f Field, node *yaml.Node, scope *stepScope) *Template {
	t := r.templateOf(node, f.Type, scope)
	if t == nil {
		return nil
	}
	value, isConstant := t.Constant()
	if f.Type.Kind == KindCurve && len(t.expressions()) == 0 {
		value, _ = t.Eval(nil) // Only an expression can fail.
		isConstant = true
	}
	if isConstant {
		if err := f.CheckBounds(value); err != nil {
			hint := ""
			if text, isText := value.(string); isText {
				hint = Suggest(text, f.Enum)
			}
			r.problem(node, RuleValue, fmt.Sprintf("%s: %v", f.Name, err), hint)
		}
	}
	return t
}

var paramName = regexp.MustCompile(`\bparams\.([a-z0-9_]+)`)

// markShell marks the parameters that come to a shell, also by way of a loop or an included file: who gives them says
// what it runs.
func (r *reader) markShell(t *Template) {
	refs := t.Reads()
	for _, found := range paramName.FindAllStringSubmatch(t.String(), -1) {
		refs = append(refs, Ref{"params", found[1]})
	}
	for i, f := range r.params.Fields { // the scenario's own
		if slices.Contains(refs, Ref{"params", f.Name}) || slices.Contains(refs, Ref{Step: "params"}) {
			r.params.Fields[i].Shell = true
		}
	}
}

package spec

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Values holds what expressions read in a run: the outputs of each step by its id, "params", "run", and the item of
// each loop.
type Values map[string]any

// stepScope is one place in a file: what names stand for there, and what it is inside of.
type stepScope struct {
	reader  *reader
	visible map[string]*Step   // the steps that ran before, by their names here, without those of outer
	outer   *stepScope         // of which this is a clone, or nil
	names   map[string]binding // the items of loops, and in an included file "params"
	self    *Step              // whose outputs go by their bare names, in its `until` and `expect`

	home         string // the part of the scenario, in words
	inAspect     bool
	afterVerdict bool
	running      []string // the steps in whose `meanwhile` this place is
	within       *Step    // the innermost fault or loop whose block this place is in

	prefix    string          // of the ids of steps in an included file
	declared  map[string]bool // the ids that this file has given so far
	including []string        // the included files that lead here
}

// binding is what a name stands for. Names are bound when a file is read, so a run knows steps only by their ids.
type binding struct {
	typ   Type
	value func(Values) (any, error)
	// reads says what is read with a member of it, or with "" what is read with all of it.
	reads func(member string) []Ref
	given string // what the file says that it is, if it is an item or a parameter of an included file
}

// clone is a scope whose further steps sc does not see. It is valid until sc gets further steps.
func (sc *stepScope) clone() *stepScope {
	out := *sc
	out.outer = sc
	out.visible = map[string]*Step{}
	out.running = slices.Clone(sc.running)
	return &out
}

// step is the one that ran before and has this name here, or nil.
func (sc *stepScope) step(name string) *Step {
	for ; sc != nil; sc = sc.outer {
		if step := sc.visible[name]; step != nil {
			return step
		}
	}
	return nil
}

// aftermath is the scope of steps that run after the verdict.
func (sc *stepScope) aftermath(home string) *stepScope {
	out := sc.clone()
	out.home, out.afterVerdict = home, true
	return out
}

// of is the scope in which the outputs of a step go by their bare names.
func (sc *stepScope) of(step *Step) *stepScope {
	out := sc.clone()
	out.self = step
	out.add([]*Step{step})
	return out
}

func (sc *stepScope) bind(name string, b binding) {
	names := map[string]binding{name: b}
	for other, outer := range sc.names {
		if other != name {
			names[other] = outer
		}
	}
	sc.names = names
}

// add lets what follows see steps. Those in a loop have a value for each round, and so none after it.
func (sc *stepScope) add(steps []*Step) {
	for _, step := range steps {
		if step.Loop == nil {
			sc.visible[step.name] = step
			sc.add(step.Meanwhile)
		}
	}
}

// steps lists the ids of the steps that ran before, sorted.
func (sc *stepScope) steps() (ids []string) {
	for ; sc != nil; sc = sc.outer {
		ids = slices.AppendSeq(ids, maps.Keys(sc.visible))
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// RunType is the type of the root "run".
var RunType = Type{Kind: KindObject, Fields: []Field{
	{Name: "id", Type: Type{Kind: KindString}, Doc: "the run's id"},
	{Name: "seed", Type: Type{Kind: KindInt}, Doc: "the run's seed"},
}}

// rootBinding is an entry of Values.
func rootBinding(key string, typ Type) binding {
	return binding{
		typ:   typ,
		reads: func(member string) []Ref { return []Ref{{key, member}} },
		value: func(values Values) (any, error) {
			value, ok := values[key]
			if !ok {
				return nil, fmt.Errorf("%s has no value: its step failed or did not run", key)
			}
			return value, nil
		},
	}
}

// outputBinding is one output of a step.
func outputBinding(step *Step, output Field) binding {
	whole := rootBinding(step.ID, step.Verb.Outputs)
	return binding{
		typ:   output.Type,
		reads: func(string) []Ref { return whole.reads(output.Name) },
		value: func(values Values) (any, error) {
			value, err := whole.value(values)
			outputs, _ := value.(map[string]any)
			return outputs[output.Name], err
		},
	}
}

// resolve finds what a name stands for. The error says why there is nothing.
func (sc *stepScope) resolve(name string) (binding, error) {
	if sc.self != nil {
		if f, ok := sc.self.Verb.Outputs.Field(name); ok {
			return outputBinding(sc.self, f), nil
		}
	}
	if b, ok := sc.names[name]; ok {
		return b, nil
	}
	switch name {
	case "params":
		return rootBinding(name, sc.reader.params), nil
	case "run":
		return rootBinding(name, RunType), nil
	}
	if step := sc.step(name); step != nil {
		return rootBinding(step.ID, step.Verb.Outputs), nil
	}
	return binding{}, sc.unknown(name)
}

func (sc *stepScope) unknown(name string) error {
	if sc.reader.hasGivenUp {
		return fmt.Errorf("nothing here is called %s", name)
	}
	if slices.Contains(sc.running, name) {
		return fmt.Errorf("step %s still runs here and has no outputs yet: read them in a step after it", name)
	}
	if home, ok := sc.reader.homes[name]; ok {
		if loop := sc.reader.steps[name].loop(); loop != nil {
			return &hinted{fmt.Sprintf("step %s is in the loop %s, and has no outputs after it", name, loop.ID),
				"check them with expect on that step"}
		}
		return fmt.Errorf("step %s belongs to %s and has not run here: add it to needs, or move it", name, home)
	}
	known := slices.Concat(sc.steps(), slices.Collect(maps.Keys(sc.names)), []string{"params", "run"})
	if sc.self != nil {
		known = append(known, sc.self.Verb.Outputs.Names()...)
	}
	slices.Sort(known)
	hint := Suggest(name, slices.Compact(known))
	if _, isParam := sc.reader.params.Field(name); isParam {
		hint = "did you mean params." + name + "?"
	} else if !strings.HasPrefix(hint, didYouMean) {
		hint = withHint(sc.whereIs(name), hint)
	}
	return &hinted{"nothing here is called " + name, hint}
}

// whereIs says how to read a name that is an output of some step, or which outputs there are.
func (sc *stepScope) whereIs(name string) string {
	for _, id := range sc.steps() {
		if _, ok := sc.step(id).Verb.Outputs.Field(name); ok {
			return didYouMean + id + "." + name + "?"
		}
	}
	if sc.self == nil {
		return ""
	}
	return fmt.Sprintf("text needs quotes, as in %q; the outputs of %s are %s",
		name, sc.self.Use, strings.Join(sc.self.Verb.Outputs.Names(), ", "))
}

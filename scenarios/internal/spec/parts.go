package spec

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"

	"gopkg.in/yaml.v3"
)

// component is a file that gives aspects to a scenario: its own file, or a scenario that it includes.
type component struct {
	file string
	keys map[string]*yaml.Node
}

// located is a node with the file that it is in.
type located struct {
	*yaml.Node
	file string
}

// listedAspect is an aspect that has not been read yet.
type listedAspect struct {
	located
	title    string // if it has none of its own; "": its id
	isJudged bool
}

// assembly is a scenario with those that it includes, before any step is read.
type assembly struct {
	parts   []component // each after those that it includes, and so the scenario's own file last
	aspects []listedAspect
}

// in reads nodes of another file, so that their problems are told there.
func (r *reader) in(file string, read func()) {
	here := r.file
	r.file = file
	read()
	r.file = here
}

// assemble adds the file that is being read to a. chain has the included files that lead to it.
func (r *reader) assemble(a *assembly, keys map[string]*yaml.Node, isJudged bool, chain []string) {
	entries := r.words(keys["aspects"])
	own := slices.DeleteFunc(slices.Clone(entries), isInclude)
	for _, entry := range entries {
		if isInclude(entry) {
			r.includeScenario(a, entry, isJudged, chain)
			continue
		}
		listed := listedAspect{located: located{entry, r.file}, isJudged: isJudged}
		if len(own) == 1 {
			listed.title = r.text(keys["title"])
		}
		// An aspect that is only needed may be there already, also from a changed copy of its scenario.
		if isJudged || !slices.ContainsFunc(a.aspects, listed.hasSameID) {
			a.aspects = append(a.aspects, listed)
		}
	}
	a.parts = append(a.parts, component{r.file, keys})
}

func isInclude(entry *yaml.Node) bool { return valueOf(entry, "include") != nil }

func (l listedAspect) hasSameID(other listedAspect) bool {
	return isSame(valueOf(l.Node, "id"), valueOf(other.Node, "id"))
}

// includeScenario adds the scenario that an entry of `aspects` names.
func (r *reader) includeScenario(a *assembly, entry *yaml.Node, isJudged bool, chain []string) {
	m := r.members(entry, "included scenario", includedScenarioKeys...)
	isJudged = r.word(m["judged"], []string{"true", "false"}) != "false" && isJudged
	file, source := r.openScenario(m["include"], chain)
	if source == nil {
		return
	}
	var root *yaml.Node
	var keys map[string]*yaml.Node
	r.in(file, func() {
		if root = r.document(source); root != nil {
			keys = r.members(root, "scenario", scenarioKeys...)
		}
	})
	if root == nil {
		return
	}
	for _, key := range []string{"steps", "guards", "criteria", "topics", "load", "table"} {
		if keys[key] != nil {
			message := fmt.Sprintf("cannot include %s, which has the key %s", Named(file), key)
			r.problem(m["include"], RuleInclude, message,
				"an entry of aspects includes a scenario of the long form with aspects, and without a table")
			return
		}
	}
	if keys["aspects"] == nil {
		r.problem(m["include"], RuleInclude, Named(file)+" has no aspects to include", "")
		return
	}

	parts, aspects := len(a.parts), len(a.aspects)
	r.in(file, func() { r.assemble(a, keys, isJudged, append(slices.Clip(chain), file)) })
	if len(a.aspects) == aspects { // All its aspects were there already, and have brought their setup.
		a.parts = a.parts[:parts]
		return
	}
	for id := range writtenIDs(root) {
		r.written[id] = true
	}
}

// openScenario is open for a name that may also be that of a shipped scenario.
func (r *reader) openScenario(node *yaml.Node, chain []string) (file string, source []byte) {
	name := r.text(node)
	if !scenarioID.MatchString(name) || r.sources.Shipped == nil {
		return r.open(node, chain)
	}
	source, err := r.sources.Shipped(name)
	if errors.Is(err, fs.ErrNotExist) {
		r.problem(node, RuleInclude, "no shipped scenario is called "+name,
			"name a scenario of yours by the path of its .yaml file from this file")
	} else if err != nil {
		r.problem(node, RuleInclude, fmt.Sprintf("read %s: %v", name, err), "")
	}
	return path.Join(ShippedDir, name, File), source
}

// setting is a value of the scenario's own file, or else the one on which the included scenarios agree. what names it
// in a problem.
func (r *reader) setting(a *assembly, what string, find func(keys map[string]*yaml.Node) *yaml.Node) located {
	own := a.parts[len(a.parts)-1]
	if node := find(own.keys); node != nil {
		return located{node, own.file}
	}
	first := located{file: own.file}
	for _, p := range a.parts {
		switch node := find(p.keys); {
		case node == nil:
		case first.Node == nil:
			first = located{node, p.file}
		case !isSame(node, first.Node):
			r.in(p.file, func() {
				r.problem(node, RuleInclude, fmt.Sprintf("%s is not as in %s", what, Named(first.file)),
					"make them alike, or set it in "+Named(own.file))
			})
		}
	}
	return first
}

// sharedParams reads the parameters of all parts, each name once.
func (r *reader) sharedParams(a *assembly) []Field {
	var params []Field
	for _, p := range a.parts {
		var declared []Field
		r.in(p.file, func() { declared = r.paramList(p.keys["params"], paramKeys) })
		for _, f := range declared {
			body := func(keys map[string]*yaml.Node) *yaml.Node { return valueOf(keys["params"], f.Name) }
			if r.setting(a, "parameter "+f.Name, body).Node == body(p.keys) {
				params = append(params, f)
			}
		}
	}
	return params
}

// sharedSteps reads the steps that all parts have under a key. A step that an earlier part has too, word for word, runs
// once.
func (r *reader) sharedSteps(a *assembly, key string, scope *stepScope) []*Step {
	var steps []*Step
	var earlier []located
	for _, p := range a.parts {
		r.in(p.file, func() {
			var added []located
			for _, entry := range r.words(p.keys[key]) {
				if !r.repeats(entry, earlier) {
					steps = append(steps, r.entry(entry, scope)...)
					added = append(added, located{entry, p.file})
				}
			}
			earlier = append(earlier, added...)
		})
	}
	return steps
}

// repeats reports a step that is among the earlier ones. It is a problem if only their ids are the same.
func (r *reader) repeats(entry *yaml.Node, earlier []located) bool {
	id := valueOf(entry, "id")
	for _, other := range earlier {
		if isSame(entry, other.Node) {
			return true
		}
		if id != nil && isSame(id, valueOf(other.Node, "id")) {
			r.problem(entry, RuleInclude, fmt.Sprintf("step %s is not as in %s", id.Value, Named(other.file)),
				"make them alike, so that it runs once, or give one another id")
			return true
		}
	}
	return false
}

// isSame reports two nodes with the same content, however they are laid out.
func isSame(a, b *yaml.Node) bool {
	if a == nil || b == nil {
		return a == b
	}
	return a.Kind == b.Kind && a.Value == b.Value && slices.EqualFunc(a.Content, b.Content, isSame)
}

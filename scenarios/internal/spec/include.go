package spec

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"gopkg.in/yaml.v3"
)

// include reads the steps of another file. They see the steps before them, and have parameters of their own.
func (r *reader) include(node *yaml.Node, scope *stepScope) []*Step {
	m := r.members(node, "include", includeKeys...)
	file, source := r.open(m["include"], scope.including)
	if source == nil {
		return nil
	}
	inner := scope.clone()
	inner.names, inner.declared = nil, map[string]bool{}
	inner.including = append(slices.Clip(scope.including), file)
	if id := r.text(m["id"]); id != "" {
		if !stepID.MatchString(id) {
			r.problem(m["id"], RuleName, fmt.Sprintf("id %q must be lower-case letters, digits and _", id), "")
		}
		inner.prefix += id + "_"
	}

	// Problems are told in the file that has them: those of `with` here, all others there.
	here := r.file
	defer func() { r.file = here }()
	r.file = file
	root := r.document(source)
	if root == nil {
		return nil
	}
	group := r.members(root, "included file", groupKeys...)
	params := r.paramList(group["params"], groupParamKeys)
	r.file = here
	inner.bind("params", r.arguments(params, m["with"], node, scope))
	r.file = file
	steps := r.block(group["steps"], "an included file", inner)

	for _, step := range Flatten(steps) {
		step.name = strings.TrimPrefix(step.ID, scope.prefix)
	}
	scope.add(steps)
	return steps
}

// open reads the file that an include names. including has the included files that lead here. The source is nil after a
// problem.
func (r *reader) open(node *yaml.Node, including []string) (file string, source []byte) {
	name := r.text(node)
	file = path.Join(path.Dir(filepath.ToSlash(r.file)), name)
	chain := append([]string{path.Clean(filepath.ToSlash(r.top))}, including...)
	refuse := func(message, hint string) (string, []byte) {
		r.problem(node, RuleInclude, message, hint)
		return "", nil
	}
	r.includes++
	switch {
	case path.IsAbs(name) || filepath.IsAbs(name) || strings.Contains(name, "${") || !fileEnding.MatchString(name):
		return refuse("cannot include "+Named(name), "name a .yaml file by its path from this file, without expressions")
	case slices.Contains(chain, file):
		return refuse(name+" includes itself: "+strings.Join(append(chain[slices.Index(chain, file):], file), ", "), "")
	case r.includes > includesMax:
		return refuse(fmt.Sprintf("more than %d includes", includesMax), "use a loop")
	case r.sources.File == nil:
		return refuse("this scenario is no file, so it can include none", "write the steps here")
	}
	source, err := r.sources.File(file)
	if errors.Is(err, fs.ErrNotExist) {
		return refuse("there is no file "+Named(file), "the path leads from the directory of this file")
	} else if err != nil {
		return refuse(fmt.Sprintf("read %s: %v", Named(file), err), "")
	}
	// The names are joined as they are written, since a path from the top file may leave its directory.
	relative := path.Join(path.Dir(r.relatives[r.file]), name)
	r.included[relative], r.relatives[file] = source, relative
	return file, append([]byte{}, source...)
}

// arguments binds the parameters of an included file to the values under `with`, which are read in scope.
func (r *reader) arguments(params []Field, with, at *yaml.Node, scope *stepScope) binding {
	typ := Type{Kind: KindObject, Fields: params}
	given := map[string]*yaml.Node{}
	if with != nil {
		given = r.members(with, "with of the included file", typ.Names()...)
	}
	all := &Template{entries: map[string]*Template{}}
	for _, f := range params {
		switch node := given[f.Name]; {
		case node != nil:
			if t := r.checkedTemplate(f, node, scope); t != nil {
				all.entries[f.Name] = t
			}
		case f.Default == nil:
			r.problem(at, RuleMissing, fmt.Sprintf("the included file needs %s (%s) under with", f.Name, f.Type), f.Doc)
		default:
			all.entries[f.Name] = &Template{parts: []part{literal{f.Default}}, text: Format(f.Default)}
		}
	}
	return binding{typ: typ, value: all.Eval, given: all.Spelled(), reads: func(member string) []Ref {
		if member == "" {
			return all.Reads()
		}
		return all.entries[member].Reads()
	}}
}

// Files lays out the scenario's file and those that it includes in one directory, so that the includes still lead to
// them. main is the path of the scenario's own. Paths have slashes.
func (s *Scenario) Files() (main string, files map[string][]byte) {
	// It keeps its name, and as many of the directories above it as an include climbs. A file's id may be the name
	// of its directory.
	above := 1
	for name := range maps.Keys(s.Included) {
		above = max(above, strings.Count(name, "../"))
	}
	whole, _ := filepath.Abs(s.File)
	parts := strings.Split(filepath.ToSlash(strings.TrimPrefix(whole, filepath.VolumeName(whole))), "/")[1:]
	parts = append(slices.Repeat([]string{"up"}, above), parts...)
	main = path.Join(parts[len(parts)-above-1:]...)
	files = map[string][]byte{main: s.Source}
	for name, source := range s.Included {
		files[path.Join(path.Dir(main), name)] = source
	}
	return main, files
}

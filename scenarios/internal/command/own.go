package command

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/ister-mq/ister/internal/leaf/invocation"
	"github.com/ister-mq/ister/internal/leaf/plural"
	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/scenarios/internal/catalog"
	"github.com/ister-mq/ister/scenarios/internal/spec"
)

// whereOwn is the part of a command's help that says which scenarios are the repository's.
const whereOwn = `The repository's scenarios are the YAML files with "apiVersion: scenario/v1", and those named
scenario.yaml or *.scenario.yaml, in the Git repository around the working directory (outside one: up to 3
directories below it). Hidden directories, nested repositories, node_modules, vendor, venv, target, build, testdata
and runs are left out. The search stops after 200,000 entries and says so; scenarios/ is searched first.`

// errNoOwn is the error of a command that was asked for the repository's scenarios only.
var errNoOwn = &usageError{
	errors.New("this repository has no scenario"), "write one with: " + invocation.Scenario("new", "NAME"),
}

// known is a scenario that is shipped, or is a file of the repository.
type known struct {
	Listed
	scenario *spec.Scenario // nil: it is broken
}

// argument is what names it in a command.
func (k known) argument() string {
	if k.Note == "" && !isDirOfScenarios(k.ID) {
		return k.ID
	}
	if strings.HasPrefix(k.File, ".") {
		return k.File
	}
	return "./" + k.File
}

// allKnown lists the shipped scenarios unless onlyOwn, and then those of the repository. gaps say where it has not
// looked.
func allKnown(onlyOwn bool) (all []known, gaps []string, err error) {
	own := catalog.Own()
	if !onlyOwn {
		parts := xslices.Filter(catalog.Parts(), func(name string) bool { return !isOwnName(name, own) })
		if all, err = knownShipped(slices.Concat(parts, xslices.Filter(catalog.Names(), isReserved))); err != nil {
			return nil, nil, err
		}
	}
	for _, f := range own.Files {
		l := Listed{ID: f.ID, Setups: []string{}, Aspects: []string{}}
		l.Title = "broken: " + plural.Count(len(f.Problems), "problem")
		if f.Scenario != nil {
			l = listedOf(f.Scenario)
		}
		l.File, l.Problems, l.Note = f.Path, f.Problems, clashOf(own, f)
		all = append(all, known{l, f.Scenario})
	}
	return all, own.Gaps, nil
}

// knownShipped describes shipped scenarios.
func knownShipped(names []string) ([]known, error) {
	var all []known
	for _, name := range names {
		s, err := catalog.Shipped(name)
		if err != nil {
			return nil, err
		}
		l := listedOf(s)
		l.PartOf = catalog.WholeOf(name)
		all = append(all, known{l, s})
	}
	return all, nil
}

// Lint checks the scenarios that names stand for, as the command does, and returns their files.
func Lint(names ...string) (files []string, problems spec.Problems, err error) {
	sources, _, err := lintSources(names)
	if err != nil {
		return nil, nil, err
	}
	for _, f := range sources {
		files = append(files, f.Path)
	}
	return files, (&common{setups: knownSetups}).lint(sources), nil
}

// LintSource checks the text of a scenario, and describes it if there is no problem. file names it in problems,
// and is where its includes lead from.
func LintSource(file string, source []byte) (*Shown, spec.Problems) {
	f := catalog.Parse(file, source)
	if problems := (&common{setups: knownSetups}).lint([]catalog.File{f}); len(problems) > 0 {
		return nil, problems
	}
	return shownOf(f.Scenario), nil
}

// Scaffold is the text of a new scenario that runs as it is.
func Scaffold(id string) ([]byte, error) {
	s, err := scaffoldOf(id, spec.SchemaID)
	if err != nil {
		return nil, err
	}
	return s.Source, nil
}

// OwnPath is the file of the repository's scenario with an id, or where to save a new one so that it is found.
func OwnPath(id string) (string, error) {
	if _, err := Scaffold(id); err != nil {
		return "", err
	}
	if isReserved(id) {
		taken := fmt.Errorf("%s is shipped: its name would stand for that one", id)
		return "", &usageError{taken, "choose another name"}
	}
	switch files := catalog.Own().Named(id); len(files) {
	case 0:
		root, _ := catalog.Root()
		return filepath.Join(root, "scenarios", id, spec.File), nil
	case 1:
		return filepath.FromSlash(files[0].Path), nil
	default:
		return "", &usageError{errors.New(sameID(files)), "give each an id of its own"}
	}
}

// knownIDs are the ids of the shipped scenarios and of the repository's, each once.
func knownIDs() []string {
	ids := catalog.Names()
	for _, f := range catalog.Own().Files {
		if f.Scenario != nil && !slices.Contains(ids, f.ID) {
			ids = append(ids, f.ID)
		}
	}
	return ids
}

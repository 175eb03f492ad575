package command

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ister-mq/ister/internal/leaf/invocation"
	"github.com/ister-mq/ister/internal/leaf/plural"
	"github.com/ister-mq/ister/internal/leaf/shellword"
	"github.com/ister-mq/ister/internal/leaf/userinput"
	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios/internal/app"
	"github.com/ister-mq/ister/scenarios/internal/catalog"
	"github.com/ister-mq/ister/scenarios/internal/run"
	"github.com/ister-mq/ister/scenarios/internal/spec"
)

// target is a scenario that a suite is asked to run on one setup.
type target struct {
	name    string // as load takes it
	setup   string // "" for the scenario's first
	aspects []string

	scenario *spec.Scenario // nil if its file is broken
	broken   error
	label    string
}

// plannedCell is a cell with the options of its runs.
type plannedCell struct {
	runfile.Cell
	options run.Options
}

// asksForSuite reports whether a command line asks for more than one scenario on one setup.
func (f *runFlags) asksForSuite(args []string) bool {
	hasSuiteFlag := f.matrix != "" || f.shard != "" || f.count > 0 || strings.Contains(f.setup, ",")
	return hasSuiteFlag || len(args) > 1 || isDirOfScenarios(args[0])
}

// isDirOfScenarios reports a directory whose name does not stand for one scenario.
func isDirOfScenarios(name string) bool {
	if info, err := os.Stat(name); err != nil || !info.IsDir() {
		return false
	}
	located, _ := locate(name)
	if isShipped(name) {
		return false
	}
	return located == name || located == filepath.Join(name, spec.File) && hasOtherScenarios(name)
}

// hasOtherScenarios reports a directory that has scenarios besides its scenario.yaml and what that includes.
func hasOtherScenarios(dir string) bool {
	main := catalog.Read(filepath.Join(dir, spec.File))
	return slices.ContainsFunc(catalog.Below(dir).Files, func(f catalog.File) bool {
		return f.Path != main.Path && !main.Includes(f.Path)
	})
}

// commaList is a flag whose repeats add to its list, where a string flag would keep only the last.
type commaList string

func (l *commaList) String() string { return string(*l) }
func (l *commaList) Type() string   { return "string" }

func (l *commaList) Set(value string) error {
	if *l == "" {
		*l = commaList(value)
	} else if value != "" && value != string(*l) {
		*l += commaList("," + value)
	}
	return nil
}

// planSuite lists the cells of a command, in the order of its arguments. A mistake in the command line is an error.
// What keeps only some cells from running is their Problem.
func (c *common) planSuite(cmd *cobra.Command, args []string, f *runFlags) ([]plannedCell, error) {
	shard, err := app.ParseShard(f.shard)
	if err != nil {
		return nil, &usageError{fmt.Errorf("--shard: %w", err), ""}
	}
	targets, err := f.targets(args)
	if err != nil {
		return nil, err
	}
	if err := errors.Join(loadTargets(targets), f.checkWords()); err != nil {
		return nil, err
	}
	params, err := paramsOf(f.params)
	if err != nil {
		return nil, err
	}
	for _, name := range slices.Sorted(maps.Keys(params)) {
		if !slices.ContainsFunc(targets, func(t target) bool { return t.broken != nil || hasParam(t.scenario, name) }) {
			err := fmt.Errorf("--param %s: none of the scenarios has such a parameter", spec.Named(name))
			return nil, &usageError{err, "see: " + invocation.Scenario("show", targets[0].name)}
		}
	}
	var cells []plannedCell
	seen := map[string]bool{}
	for _, t := range targets {
		for _, cell := range c.cellsOf(cmd, t, f.forTarget(t, targets)) {
			if !seen[cell.Name()] && shard.Owns(len(seen)) {
				cells = append(cells, cell)
			}
			seen[cell.Name()] = true
		}
	}
	if len(cells) == 0 {
		err := fmt.Errorf("--shard %s has nothing to run: the suite has %s", f.shard, plural.Count(len(seen), "cell"))
		return nil, &usageError{err, "use fewer shards"}
	}
	return cells, nil
}

func (f *runFlags) targets(args []string) (targets []target, err error) {
	if f.matrix != "" {
		if len(args) > 0 || f.setup != "" || len(f.aspects) > 0 {
			err := errors.New("--matrix does not go with SCENARIO, --setup and --aspect")
			return nil, &usageError{err, "its file has them"}
		}
		return readMatrix(f.matrix)
	}
	setups := xslices.Map(strings.Split(f.setup, ","), strings.TrimSpace)
	for _, setup := range setups {
		if err := oneOf("setup", setup, spec.Setups...); err != nil && f.setup != "" {
			return nil, err
		}
	}
	for _, arg := range args {
		names, err := scenariosIn(arg)
		if err != nil {
			return nil, err
		}
		for _, name := range names {
			for _, setup := range setups {
				targets = append(targets, target{name: name, setup: setup, aspects: f.aspects})
			}
		}
	}
	return targets, nil
}

// scenariosIn lists the scenarios that an argument stands for.
func scenariosIn(arg string) ([]string, error) {
	if !isDirOfScenarios(arg) {
		return []string{arg}, nil
	}
	found := catalog.Below(arg)
	switch {
	case len(found.Gaps) > 0: // The suite could pass without a scenario that is there.
		return nil, environment(errors.New(strings.Join(found.Gaps, "; ")))
	case len(found.Files) == 0:
		err := fmt.Errorf("there is no %s in %s, and no scenario below it", spec.File, filepath.Clean(arg))
		return nil, &usageError{err, "name a scenario, its file, or its directory"}
	}
	// A loose file becomes a cell that cannot run, for the same reason.
	return append(xslices.Map(found.Files, func(f catalog.File) string { return f.Path }), found.Loose...), nil
}

// readMatrix reads what `scenario matrix` prints, in either format.
func readMatrix(file string) ([]target, error) {
	var matrix struct{ Include []matrixCell }
	data, err := userinput.ReadFile(file, userinput.FileBytesMax)
	if err == nil && json.Unmarshal(data, &matrix.Include) != nil {
		err = json.Unmarshal(data, &matrix)
	}
	if err == nil && len(matrix.Include) == 0 {
		err = errors.New("it lists no scenario")
	}
	var targets []target
	for _, cell := range matrix.Include {
		err = cmp.Or(err, oneOf("setup", cell.Setup, spec.Setups...))
		targets = append(targets, target{name: cmp.Or(cell.File, cell.Scenario), setup: cell.Setup, aspects: cell.Aspects})
	}
	if err != nil {
		hint := "give a file with the output of: " + invocation.Scenario("matrix")
		return nil, &usageError{fmt.Errorf("--matrix %s: %w", file, err), hint}
	}
	return targets, nil
}

// loadTargets reads each scenario, and labels it so that targets have the same label and setup only if they are the
// same.
func loadTargets(targets []target) error {
	labels := map[string]string{} // by source
	isTaken := map[string]bool{}
	aspectsOf := map[[2]string][]string{} // by label and setup
	for i := range targets {
		t := &targets[i]
		t.label = t.name
		t.scenario, t.broken = load(t.name)
		if _, isOfFile := errors.AsType[spec.Problems](t.broken); isOfFile {
			t.setup = cmp.Or(t.setup, spec.Setups[0])
			continue
		} else if t.broken != nil {
			return t.broken
		}
		t.setup = cmp.Or(t.setup, t.scenario.Setups[0])
		if !isShipped(t.name) {
			source, err := filepath.Abs(t.scenario.File)
			if err != nil {
				return environment(err)
			}
			label := t.scenario.ID
			if isShipped(label) || isTaken[label] {
				label = t.scenario.File
			}
			labels[source] = cmp.Or(labels[source], label)
			t.label = labels[source]
			isTaken[t.label] = true
		}
		place := [2]string{t.label, t.setup}
		if first, isListed := aspectsOf[place]; !isListed {
			aspectsOf[place] = t.aspects
		} else if !slices.Equal(first, t.aspects) {
			t.label += fmt.Sprint(" ", t.aspects)
		}
	}
	return nil
}

func hasParam(s *spec.Scenario, name string) bool {
	return slices.ContainsFunc(s.Params, func(f spec.Field) bool { return f.Name == name })
}

// forTarget leaves out the flags that are meant for other targets.
func (f runFlags) forTarget(t target, all []target) *runFlags {
	f.setup = t.setup
	f.aspects = t.aspects
	isForOthers := func(takes func(target) bool) bool {
		isTaker := func(t target) bool { return t.broken == nil && takes(t) }
		return !isTaker(t) && slices.ContainsFunc(all, isTaker)
	}
	f.params = xslices.Filter(f.params, func(param string) bool {
		name, _, _ := strings.Cut(param, "=")
		return !isForOthers(func(t target) bool { return hasParam(t.scenario, name) })
	})
	if isForOthers(func(t target) bool { return t.setup == "attach" }) {
		f.attach = attachFlags{}
	}
	if isForOthers(func(t target) bool { return t.setup == "kubernetes" }) {
		f.kubernetes = kubernetesFlags{}
	}
	if isForOthers(func(t target) bool { return t.setup != "kubernetes" }) {
		f.binary = ""
	}
	if isForOthers(func(t target) bool { return upgrades(t.scenario) }) {
		f.upgrade = ""
	}
	return &f
}

// cellsOf plans a target. Its number of cells does not depend on the machine, so that all shards count alike.
func (c *common) cellsOf(cmd *cobra.Command, t target, f *runFlags) []plannedCell {
	options, rows, err := c.runOptions(cmd, t.name, f)
	if err != nil {
		params, _ := paramsOf(f.params) // planSuite has checked them.
		rows = []map[string]string{params}
		if t.scenario != nil {
			rows = t.scenario.Rows(params)
		}
	}
	cells := f.rowCells(t.label, t.setup, options, rows)
	for i := range cells {
		setProblem(&cells[i].Cell, err)
	}
	return cells
}

// rowCells makes a cell for each row of a scenario's table.
func (f *runFlags) rowCells(label, setup string, options run.Options, rows []map[string]string) []plannedCell {
	return xslices.Map(rows, func(row map[string]string) plannedCell {
		cell := plannedCell{runfile.Cell{Scenario: label, Setup: setup, Planned: max(f.count, f.repeat)}, options}
		cell.options.Params = row
		if len(rows) > 1 {
			cell.Row = rowFlags(row)
		}
		return cell
	})
}

// rowFlags are the flags that choose one row of a table.
func rowFlags(row map[string]string) string {
	var words []string
	for _, name := range slices.Sorted(maps.Keys(row)) {
		words = append(words, "--param", shellword.Quote(name+"="+row[name]))
	}
	return strings.Join(words, " ")
}

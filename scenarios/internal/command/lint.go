package command

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"

	"github.com/ister-mq/ister/internal/leaf/plural"
	"github.com/ister-mq/ister/internal/leaf/text"
	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios/internal/catalog"
	"github.com/ister-mq/ister/scenarios/internal/run"
	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/scenarios/internal/verb"
)

// lintFilesMax bounds how many files one lint reads.
const lintFilesMax = 1000

func (c *common) lintCommand() *cobra.Command {
	var format string
	cmd := &cobra.Command{
		Use: "lint [SCENARIO|FILE|DIRECTORY...]", Short: "Check scenario files (default: those of this repository)",
		Long: `Check scenario files completely, without running anything: unknown keys and verbs, references that lead
nowhere, values of the wrong type, polls that would repeat a change, steps that need a cluster, a load or a
broker that no earlier step starts. A directory stands for every scenario below it.
Without arguments it checks those of this repository, or the shipped ones if it has none.

` + whereOwn + `

Exit codes: 0 nothing found, 2 something was found or a file cannot be read.`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if c.json() && !cmd.Flags().Changed("format") {
				format = "json"
			}
			if err := oneOf("format", format, "text", "json", "sarif"); err != nil {
				return err
			}
			sources, remarks, err := lintSources(args)
			if err != nil {
				return err
			}
			note(cmd.ErrOrStderr(), remarks...)
			problems := c.lint(sources)
			if err := printProblems(cmd.OutOrStdout(), format, len(sources), problems); err != nil {
				return err
			}
			if len(problems) > 0 {
				return &exitError{code: runfile.ExitUsage, err: errors.New(plural.Count(len(problems), "problem")), silent: format != "text"}
			}
			return nil
		},
	}
	cmd.Flags().StringVar(&format, "format", "text", "text, json or sarif (2.1.0, for code scanning)")
	return cmd
}

// lintAbilities finds the steps that a listed setup cannot do, however it is
// configured. A setup that this build does not have says nothing.
func (c *common) lintAbilities(s *spec.Scenario) spec.Problems {
	steps := map[string]*spec.Step{}
	for _, step := range s.AllSteps() {
		steps[step.ID] = step
	}
	var problems spec.Problems
	for _, name := range s.Setups {
		setup, err := c.setupOf(s, name)
		if err != nil {
			continue
		}
		for _, o := range run.Obstacles(s, nil, "", setup) {
			if o.Refused.Flag != "" || o.Refused.Here {
				continue // a run may be given the flag, or be elsewhere
			}
			hint := "take " + name + " out of setups, or the step out of the scenario"
			if s.AnySetup {
				hint = "list the setups that can do it under setups"
			}
			at := steps[o.Step]
			problems = append(problems, spec.Problem{File: at.File, Line: at.Line, Column: 1, Rule: spec.RuleAbility, Message: o.String(), Hint: hint})
		}
	}
	return problems
}

// lint lists the problems of files.
func (c *common) lint(files []catalog.File) spec.Problems {
	problems := spec.Problems{}
	for _, f := range files {
		problems = append(problems, f.Problems...)
		if f.Scenario != nil {
			problems = append(problems,
				slices.Concat(c.lintAbilities(f.Scenario), verb.CheckOrder(f.Scenario), f.Scenario.Slips())...)
		}
	}
	return problems
}

// lintSources reads what the arguments stand for, each file once, in order. remarks are worth telling, and are no
// problem of any one file.
func lintSources(args []string) (files []catalog.File, remarks []string, err error) {
	if len(args) == 0 {
		own := catalog.OwnAndCopies()
		for _, f := range own.Files {
			if clash := clashOf(own, f); clash != "" && !slices.Contains(remarks, clash) {
				remarks = append(remarks, clash)
			}
		}
		if remarks = slices.Concat(remarks, own.Gaps, looseRemarks(own)); len(own.Files) > 0 {
			return own.Files, remarks, nil
		}
		args, remarks = catalog.Names(), append(remarks, "found no scenario of this repository, so these are the shipped ones")
	}
	seen := map[string]bool{}
	for _, arg := range args {
		named, err := filesOf(arg)
		if err != nil {
			return nil, nil, err
		}
		remarks = append(remarks, looseRemarks(named)...)
		for _, f := range named.Files {
			key := arg
			if !isShipped(arg) {
				key, _ = filepath.Abs(f.Path)
			}
			if !seen[key] {
				seen[key], files = true, append(files, f)
			}
		}
		if len(files) > lintFilesMax {
			return nil, nil, &usageError{fmt.Errorf("more than %d files", lintFilesMax), "name fewer"}
		}
	}
	return files, remarks, nil
}

func looseRemarks(found catalog.Found) (remarks []string) {
	for _, path := range found.Loose {
		remarks = append(remarks, fmt.Sprintf("%s was not checked, since no valid scenario here includes it. "+
			"If it is a scenario, begin it with apiVersion: %s", path, spec.APIVersion))
	}
	return remarks
}

// filesOf is the scenario that an argument names, or every scenario below a directory.
func filesOf(arg string) (catalog.Found, error) {
	// A directory of scenarios may be called like a part.
	isShippedPart := catalog.WholeOf(arg) != "" && isShipped(arg) && len(catalog.Below(arg).Files) == 0
	if source, err := catalog.Source(arg); err == nil && (isReserved(arg) || isShippedPart) {
		return catalog.Found{Files: []catalog.File{catalog.Parse("scenarios/"+arg+"/"+spec.File, source)}}, nil
	}
	var below catalog.Found
	if info, err := os.Stat(arg); err == nil && info.IsDir() {
		if below = catalog.Below(arg); len(below.Gaps) > 0 {
			return below, &usageError{errors.New(text.Lines(below.Gaps[0])), ""}
		}
	}
	if len(below.Files) > 0 {
		return below, nil
	}
	file, err := locate(arg)
	if err != nil {
		return below, err
	}
	if info, err := os.Stat(file); err == nil && info.IsDir() {
		return below, &usageError{fmt.Errorf("there is no %s below %s", spec.File, arg), ""}
	}
	return catalog.Found{Files: []catalog.File{catalog.Read(filepath.Clean(file))}}, nil
}

func printProblems(out io.Writer, format string, files int, problems spec.Problems) error {
	switch format {
	case "json":
		return printJSON(out, problems)
	case "sarif":
		return printJSON(out, sarifOf(problems))
	}
	for _, p := range problems {
		_, _ = fmt.Fprintln(out, text.Lines(p.String()))
	}
	if len(problems) == 0 {
		_, _ = fmt.Fprintln(out, plural.Phrase(files, "scenario is", "scenarios are"), "fine")
	}
	return nil
}

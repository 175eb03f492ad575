package command

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ister-mq/ister/internal/leaf/invocation"
	"github.com/ister-mq/ister/internal/leaf/text"
	"github.com/ister-mq/ister/scenarios/internal/run"
	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/scenarios/internal/verb"
)

// Listed is a scenario in a list.
type Listed struct {
	ID      string   `json:"id"`
	Title   string   `json:"title"`
	Risk    string   `json:"risk"`
	Setups  []string `json:"setups"`
	Aspects []string `json:"aspects"`
	// NeedsRoot are the setups on which it needs root.
	NeedsRoot []string `json:"needs_root,omitempty"`
	// PartOf is the shipped scenario that includes this one.
	PartOf string `json:"part_of,omitempty"`
	// File is the path of a scenario of the user's repository; a shipped one has none.
	File string `json:"file,omitempty"`
	// Problems are those of a broken file, of which only ID and File are known.
	Problems spec.Problems `json:"problems,omitempty"`
	// Note says why ID does not stand for File.
	Note string `json:"note,omitempty"`
}

func listedOf(s *spec.Scenario) Listed {
	return Listed{
		ID: s.ID, Title: s.Title, Risk: string(s.Risk), Setups: s.Setups, Aspects: s.AspectIDs(), NeedsRoot: rootSetups(s),
	}
}

// setupsText names the setups, and marks those on which the scenario needs root.
func (l Listed) setupsText() string {
	names := slices.Clone(l.Setups)
	for i, name := range names {
		if slices.Contains(l.NeedsRoot, name) {
			names[i] += " (as root)"
		}
	}
	return strings.Join(names, ", ")
}

func (c *common) listCommand() *cobra.Command {
	var onlyOwn bool
	cmd := &cobra.Command{
		Use: "list", Aliases: []string{"ls"}, Args: exactly(),
		Short: "List the shipped scenarios and those of this repository",
		Long:  "List the shipped scenarios, and then those of this repository. A broken file is listed as broken.\n\n" + whereOwn,
		RunE: func(cmd *cobra.Command, _ []string) error {
			all, gaps, err := allKnown(onlyOwn)
			if err != nil {
				return err
			}
			note(cmd.ErrOrStderr(), gaps...)
			if c.json() {
				return printJSON(cmd.OutOrStdout(), listedAll(all))
			}
			if len(all) == 0 {
				note(cmd.ErrOrStderr(), errNoOwn.Error())
			}
			printList(cmd.OutOrStdout(), listedAll(all))
			return nil
		},
	}
	cmd.Flags().BoolVar(&onlyOwn, "own", false, "only the scenarios of this repository")
	return cmd
}

// printList gives a shipped scenario one line, and says more of the user's own.
func printList(out io.Writer, all []Listed) {
	for i, l := range all {
		switch {
		case i == 0 && l.File == "":
			_, _ = fmt.Fprintln(out, l.heading())
		case i > 0 && l.heading() != all[i-1].heading():
			_, _ = fmt.Fprintln(out, "\n"+l.heading())
		}
		l.print(out)
	}
}

func (l Listed) heading() string {
	switch {
	case l.File != "":
		return "in this repository"
	case l.PartOf != "":
		return "start here (" + l.PartOf + " runs them all)"
	}
	return "shipped (for aspects, setups and parameters: " + invocation.Scenario("show", "NAME") + ")"
}

func (l Listed) print(out io.Writer) {
	const nameWidth = 21
	below := func(line string) { fold(out, padded("", nameWidth+1), text.Lines(line), "") }
	title := l.Title
	if len(l.Setups) > 0 && slices.Contains(l.NeedsRoot, l.Setups[0]) {
		title += " (as root)"
	}
	fold(out, padded("  "+spec.Named(l.ID), nameWidth)+" ", title, "")
	if len(l.Problems) > 0 {
		below(l.Problems[0].String())
	} else if l.File != "" {
		below(fmt.Sprintf("aspects: %s; setups: %s; %s", strings.Join(l.Aspects, ", "), l.setupsText(), l.Risk))
		below("file: " + l.File)
	}
	if l.Note != "" {
		below("note: " + l.Note)
	}
}

// Shown is a scenario as data.
type Shown struct {
	Listed
	Description string        `json:"description"`
	Params      []spec.Field  `json:"params"`
	Criteria    []ShownCheck  `json:"criteria"`
	Guards      []ShownCheck  `json:"guards"`
	Steps       []PlannedStep `json:"steps"`
	// Table has the parameters of each run, if the scenario has several.
	Table []map[string]string `json:"table,omitempty"`
}

type ShownCheck struct {
	Aspect string `json:"aspect"`
	ID     string `json:"id"`
	Title  string `json:"title"`
	Metric string `json:"metric"`
	Op     string `json:"op"`
	Value  string `json:"value"`
}

// PlannedStep is a step as it would run.
type PlannedStep struct {
	Stage   string `json:"stage"`
	ID      string `json:"id"`
	Title   string `json:"title"`
	Use     string `json:"use"`
	Risk    string `json:"risk"`
	Command string `json:"command" doc:"what a person would type"`
	When    string `json:"when,omitempty"`
	Until   string `json:"until,omitempty"`
	Judged  bool   `json:"judged"`
	// During is the step beside which this one runs.
	During string `json:"during,omitempty"`
	// Within is the fault or the loop whose block holds this step.
	Within string `json:"within,omitempty"`
	// For is the least time that this fault lasts.
	For string `json:"for,omitempty"`
	// Cannot says what the setup, where one was named, lacks for the step.
	Cannot string `json:"cannot,omitempty"`
}

func planOf(s *spec.Scenario, aspects []string) []PlannedStep {
	var plan []PlannedStep
	add := func(stage string, judged bool, steps []*spec.Step) {
		for _, step := range spec.Walk(steps) {
			v, isVerb := verb.Lookup(step.Use)
			p := PlannedStep{Stage: stage, ID: step.ID, Title: step.Title, Use: step.Use, Risk: string(step.Verb.Risk), Judged: judged}
			p.During = step.During
			if step.Within != nil {
				p.Within = step.Within.ID
			}
			if step.For != nil {
				p.For = step.For.String()
			}
			if step.When != nil {
				p.When = step.When.String()
			}
			if !isVerb {
				p.Risk, p.Command = string(step.Risk()), "<"+step.Verb.Doc+">"
				plan = append(plan, p)
				continue
			}
			p.Command = v.CommandLine(func(name string) (string, bool) {
				if t, ok := step.With[name]; ok {
					return t.String(), true
				}
				if f, ok := step.Verb.Inputs.Field(name); ok && f.Default != nil {
					return spec.Format(f.Default), true
				}
				return "", false
			})
			if u := step.Until; u != nil {
				p.Until = fmt.Sprintf("%s %s %s, every %s within %s, %d in a row", u.Path, u.Op, u.Value, u.Every, u.Within, u.Stable)
			}
			plan = append(plan, p)
		}
	}
	add("setup", true, s.Setup)
	for _, stage := range s.Stages(aspects) {
		add(stage.Aspect.ID, stage.Judged, stage.Aspect.Steps)
	}
	add("on_failure", false, s.OnFailure)
	add("always", false, s.Always)
	return plan
}

func checksOf(s *spec.Scenario) (criteria, guards []ShownCheck) {
	for _, a := range s.Judged() {
		for _, c := range a.Criteria {
			criteria = append(criteria, ShownCheck{a.ID, c.ID, c.Title, c.Metric.String(), c.Op, c.Value.String()})
		}
		for _, c := range a.Guards {
			guards = append(guards, ShownCheck{a.ID, c.ID, c.Title, c.Metric.String(), c.Op, c.Value.String()})
		}
	}
	return criteria, guards
}

func shownOf(s *spec.Scenario) *Shown {
	criteria, guards := checksOf(s)
	return &Shown{listedOf(s), s.Description, s.Params, criteria, guards, planOf(s, nil), s.Table}
}

func (c *common) showCommand() *cobra.Command {
	return &cobra.Command{
		Use: "show SCENARIO", Short: "Show a scenario: aspects, parameters, criteria", Args: exactly("SCENARIO"),
		RunE: func(cmd *cobra.Command, args []string) error {
			s, err := load(args[0])
			if err != nil {
				return err
			}
			shown := shownOf(s)
			noteShadowed(cmd.ErrOrStderr(), args[0])
			criteria, guards := shown.Criteria, shown.Guards
			if c.json() {
				return printJSON(cmd.OutOrStdout(), shown)
			}
			out := cmd.OutOrStdout()
			fold(out, "", shown.ID+": "+shown.Title, "")
			_, _ = fmt.Fprintln(out)
			fold(out, "", s.Description, "")
			_, _ = fmt.Fprintln(out)
			fold(out, "", fmt.Sprintf("%s; setups: %s; %d brokers; at most %s",
				s.Risk, listedOf(s).setupsText(), s.Brokers, s.Deadline), "")
			if len(s.Params) > 0 {
				_, _ = fmt.Fprintln(out, "\nparameters")
				var rows [][2]string
				for _, p := range s.Params {
					rows = append(rows, [2]string{fmt.Sprintf("%s (%s) = %s", p.Name, p.Type, spec.Format(p.Default)), p.Doc})
				}
				twoColumns(out, "  ", rows)
			}
			if len(s.Table) > 0 {
				_, _ = fmt.Fprintln(out, "\none run for each of")
				for _, row := range s.Rows(nil) {
					fold(out, "  ", rowFlags(row), "")
				}
			}
			for _, a := range s.Judged() {
				_, _ = fmt.Fprintln(out)
				fold(out, "", "aspect "+a.ID+": "+a.Title, "")
				if len(a.Needs) > 0 {
					_, _ = fmt.Fprintf(out, "  needs: %s\n", strings.Join(a.Needs, ", "))
				}
				showChecks(out, "criteria", a.ID, criteria)
				showChecks(out, "guards (unmet: inconclusive)", a.ID, guards)
			}
			if s.Short {
				_, _ = fmt.Fprintln(out)
				fold(out, "", "The runner also counts, "+spec.ShortCriteria+".", "")
			}
			return nil
		},
	}
}

func showChecks(out io.Writer, heading, aspect string, checks []ShownCheck) {
	var rows [][2]string
	for _, k := range checks {
		if k.Aspect == aspect {
			rows = append(rows, [2]string{k.Title, k.Op + " " + k.Value})
		}
	}
	if len(rows) > 0 {
		_, _ = fmt.Fprintln(out, "  "+heading)
		twoColumns(out, "    ", rows)
	}
}

func (c *common) planCommand() *cobra.Command {
	var aspects []string
	var setup string
	var ofSetup setupFlags
	cmd := &cobra.Command{
		Use: "plan SCENARIO", Short: "Show the steps of a run, with the commands a person would type", Args: exactly("SCENARIO"),
		RunE: func(cmd *cobra.Command, args []string) error {
			s, err := load(args[0])
			if err != nil {
				return err
			}
			noteShadowed(cmd.ErrOrStderr(), args[0])
			plan, err := checkedPlan(s, aspects)
			if err != nil {
				return err
			}
			unable, err := c.planFor(cmd.Context(), s, aspects, setup, &ofSetup, plan)
			if err != nil {
				return err
			}
			if c.json() {
				if err := printJSON(cmd.OutOrStdout(), plan); err != nil {
					return err
				}
				return unable
			}
			stage := ""
			for _, p := range plan {
				if p.Stage != stage {
					stage = p.Stage
					note := ""
					if !p.Judged && stage != "on_failure" && stage != "always" {
						note = "  (needed; not judged)"
					}
					_, _ = fmt.Fprintf(cmd.OutOrStdout(), "%s%s\n", stage, note)
				}
				out, below := cmd.OutOrStdout(), padded("", 21)
				fold(out, "  "+padded(p.ID, 16)+" ", p.Title, "")
				fold(out, below+p.Risk+": ", p.Command, " \\")
				if p.During != "" {
					fold(out, below, "runs beside step "+p.During, "")
				}
				if p.Within != "" {
					fold(out, below, "inside step "+p.Within, "")
				}
				if p.For != "" {
					fold(out, below, "lasts for "+p.For, "")
				}
				if p.When != "" {
					fold(out, below+"only if ", p.When, "")
				}
				if p.Until != "" {
					fold(out, below+"until ", p.Until, "")
				}
				if p.Cannot != "" {
					fold(out, below+"CANNOT: ", p.Cannot, "")
				}
			}
			return unable
		},
	}
	cmd.Flags().StringVar(&setup, "setup", "", "say which steps this setup cannot do")
	ofSetup.add(cmd)
	cmd.Flags().StringArrayVar(&aspects, "aspect", nil, "only this aspect, with what it needs; may be repeated")
	return cmd
}

// planFor notes at each step of a plan what a setup lacks for it. unable is the
// refusal that a run would meet; no name of a setup asks for nothing.
func (c *common) planFor(ctx context.Context, s *spec.Scenario, aspects []string, name string, f *setupFlags, plan []PlannedStep) (unable, err error) {
	if name == "" && f.given() == "" {
		return nil, nil
	}
	setup, err := c.configured(ctx, s, name, f)
	if err != nil {
		return nil, err
	}
	for _, o := range run.Obstacles(s, aspects, "", setup) {
		for i := range plan {
			if plan[i].ID == o.Step && plan[i].Cannot == "" {
				plan[i].Cannot = o.Refused.Error()
			}
		}
	}
	if err := run.CheckAbilities(s, aspects, "", setup); err != nil {
		return &usageError{err: err}, nil
	}
	return nil, nil
}

// checkedPlan is planOf for aspects that somebody has named.
func checkedPlan(s *spec.Scenario, aspects []string) ([]PlannedStep, error) {
	for _, a := range aspects {
		if _, ok := s.Aspect(a); !ok {
			return nil, &usageError{fmt.Errorf("no aspect is called %s", spec.Named(a)), spec.Suggest(a, s.AspectIDs())}
		}
	}
	return planOf(s, aspects), nil
}

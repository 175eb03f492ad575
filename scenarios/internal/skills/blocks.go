package skills

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/ister-mq/ister/scenarios/internal/catalog"
	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/scenarios/internal/verb"
)

// A generated block stands between two marker lines.
func BlockBegin(name string) string {
	return "<!-- BEGIN " + name + " (scenario skills gen) -->"
}
func BlockEnd(name string) string { return "<!-- END " + name + " -->" }

// topBlock is the table of the top skill that leads to every other.
const topBlock = "skills"

// topRows are the lines of that table: scenarios first, and then what else there
// is, each with the first sentence of its description.
func topRows(skills []skill) []string {
	lines := []string{"| What | Skill |", "|---|---|"}
	for _, scenario := range []bool{true, false} {
		for _, s := range skills {
			if s.file != File && strings.HasPrefix(s.file, "scenarios/") == scenario {
				lines = append(lines, fmt.Sprintf("| %s | `%s` |", summary(s), s.file))
			}
		}
	}
	return lines
}

const runbooksIntro = "To read them without a network, run `ister scenario skills install --to DIR` and open " +
	"`DIR/ister/references/skills.md`.\nOver MCP, each is the resource `skill://NAME/SKILL.md`."

// runbookRows lead to the skills that are not installed by themselves. They link to the repository, since the top
// skill may have been copied alone.
func runbookRows(skills []skill) []string {
	lines := []string{"| Runbook | Of | What it does |", "|---|---|---|"}
	for _, s := range skills {
		kind, _, _ := strings.Cut(s.file, "/")
		if kind != installableDir {
			lines = append(lines, fmt.Sprintf("| [%s](%s) | %s | %s |", s.name, repository+s.file, kind, summary(s)))
		}
	}
	return lines
}

// summary is the first sentence of a skill's description, as a cell of a table.
func summary(s skill) string {
	what, _, _ := strings.Cut(frontValue(s, "description"), ". ")
	return Cell(strings.TrimSuffix(what, "."))
}

// toolNameMax bounds the name of a step's MCP tool, in bytes.
const toolNameMax = 48

// stepTool is the name of a step's MCP tool. A part has the tools of its whole.
func stepTool(scenario, step string) string {
	return strings.ReplaceAll(cmp.Or(catalog.WholeOf(scenario), scenario), "-", "_") + "_" + step
}

// findBlock returns the lines after the begin marker and of the end marker,
// counted from 0.
func findBlock(lines []string, name string) (first, end int, found bool) {
	first = -1
	for i, line := range lines {
		switch strings.TrimSpace(line) {
		case BlockBegin(name):
			first = i + 1
		case BlockEnd(name):
			if first >= 0 {
				return first, i, true
			}
		}
	}
	return 0, 0, false
}

// fillBlocks returns the skill's text with its blocks made anew. Skills without a
// scenario have none, but for the top one.
func (tree *Tree) fillBlocks(s skill) (string, spec.Problems) {
	lines := strings.Split(s.text, "\n")
	var problems spec.Problems
	for _, t := range tree.tables(s) {
		first, end, found := findBlock(lines, t.name)
		switch {
		case found:
			lines = slices.Concat(lines[:first], t.rows, lines[end:])
		case !t.linkedFrom(s):
			hint := "link to " + t.link() + ", or add the lines " + BlockBegin(t.name) + " and " + BlockEnd(t.name)
			problems = append(problems, s.problem(1, ruleSkillStale, "there is no generated block "+t.name, hint))
		}
	}
	return strings.Join(lines, "\n"), problems
}

// checkBlocks compares the blocks with what they would be made to now.
func (tree *Tree) checkBlocks(s skill) spec.Problems {
	want, problems := tree.fillBlocks(s)
	problems = slices.Concat(problems, stale(s, want), tree.checkReferences(s))
	if s.scenario == nil {
		return problems
	}
	for _, stage := range s.scenario.Stages(nil) {
		for _, step := range stage.Aspect.Steps {
			if tool := stepTool(s.scenario.ID, step.ID); len(tool) > toolNameMax {
				problems = append(problems, spec.Problem{File: s.scenario.File, Line: step.Line, Column: 1, Rule: spec.RuleName, Message: fmt.Sprintf("%s, the tool of this step, has more than %d characters", tool, toolNameMax), Hint: "shorten the step's id"})
			}
		}
	}
	return problems
}

// nested is <a <b> c>, which reads as <a b c>.
var nested = regexp.MustCompile(`<([^<>]*)<([^<>]*)>`)

var expression = regexp.MustCompile(`\$\{([^}]*)\}`)

// rendered is a template as a person reads it: with the parameters' defaults,
// and <what> for what only a run knows.
func rendered(s *spec.Scenario, t *spec.Template) string {
	params := map[string]any{}
	for _, f := range s.Params {
		params[f.Name] = f.Default
	}
	if value, err := t.Eval(spec.Values{"params": params}); err == nil {
		return spec.Format(value)
	}
	if !expression.MatchString(t.String()) { // a side of a condition in text
		return "<" + t.String() + ">"
	}
	return expression.ReplaceAllString(t.String(), "<$1>")
}

// cell makes a text fit for a table.
func Cell(text string) string {
	return strings.ReplaceAll(strings.Join(strings.Fields(text), " "), "|", `\|`)
}

func Code(text string) string {
	if text == "" {
		return ""
	}
	return "`" + text + "`"
}

// criteriaBlock is the table of criteria and the guards below it. Equal criteria
// of several aspects share a row, and so do those of one aspect that want the
// same.
func criteriaBlock(s *spec.Scenario) []string {
	type row struct{ titles, want, aspects string }
	var rows []*row
	find := func(same func(*row) bool) *row {
		for _, r := range rows {
			if same(r) {
				return r
			}
		}
		return nil
	}
	var guards []string
	for _, a := range s.Judged() {
		for _, c := range a.Criteria {
			title, want := Cell(c.Title), c.Op+" "+rendered(s, c.Value)
			if r := find(func(r *row) bool { return r.titles == title && r.want == want }); r != nil {
				r.aspects += ", " + a.ID
				continue
			}
			rows = append(rows, &row{title, want, a.ID})
		}
		for _, g := range a.Guards {
			guards = append(guards, fmt.Sprintf("%s (`%s %s`)", Cell(g.Title), g.Op, rendered(s, g.Value)))
		}
	}
	all := rows
	rows = nil
	for _, r := range all {
		if same := find(func(x *row) bool { return x.want == r.want && x.aspects == r.aspects }); same != nil {
			same.titles += "; " + r.titles
			continue
		}
		rows = append(rows, r)
	}
	lines := []string{"| Criterion | Want | Aspects |", "|---|---|---|"}
	for _, r := range rows {
		lines = append(lines, fmt.Sprintf("| %s | %s | %s |", r.titles, Code(Cell(r.want)), r.aspects))
	}
	if s.Short {
		lines = append(lines, "| "+spec.ShortCriteria+" | `== 0` | all |")
	}
	if len(guards) > 0 {
		lines = append(lines, "", "Guards; one that is unmet makes the run inconclusive (exit code 3): "+strings.Join(guards, "; ")+".")
	}
	return lines
}

// stepsBlock is the table of steps. Neighbours share a row when only the runner
// can do them, and when nothing is said about what they should give.
func stepsBlock(s *spec.Scenario) []string {
	lines := []string{"| Step | Command | MCP tool | Expect | Otherwise |", "|---|---|---|---|---|"}
	add := func(stage string, steps []*spec.Step) {
		if len(steps) > 0 {
			lines = append(lines, fmt.Sprintf("| **%s** | | | | |", stage))
		}
		for i := 0; i < len(steps); {
			group := steps[i : i+1]
			for len(group) < len(steps)-i && kindOf(s, steps[i]) != "" && kindOf(s, steps[i]) == kindOf(s, steps[i+len(group)]) {
				group = steps[i : i+len(group)+1]
			}
			i += len(group)
			lines = append(lines, stepRow(s, group))
		}
	}
	add("setup", spec.Flatten(s.Setup))
	for _, a := range s.Aspects {
		add(a.ID, spec.Flatten(a.Steps))
	}
	return lines
}

// kindOf is equal for steps that may share a row, and empty for one that may not.
func kindOf(s *spec.Scenario, step *spec.Step) string {
	switch {
	case step.During != "" || len(step.Meanwhile) > 0 || step.When != nil || step.Repeats():
	case runnerOnly(step):
		return "runner"
	case step.Otherwise == "" && len(expectations(s, step)) == 0:
		return "plain"
	}
	return ""
}

// runnerOnly: there is no command for it, so that its pattern is a description.
func runnerOnly(step *spec.Step) bool {
	v, _ := verb.Lookup(step.Use)
	required, _, _ := strings.Cut(v.Command, ">[") // Optional parts may follow the description.
	return strings.HasPrefix(required, "<") && (required != v.Command || strings.HasSuffix(required, ">"))
}

func stepRow(s *spec.Scenario, group []*spec.Step) string {
	var names, commands, tools, expects, otherwise []string
	for _, step := range group {
		title := step.ID
		if step.Title != "" {
			title += ": " + step.Title
		}
		if step.When != nil {
			title += " (only if " + step.When.String() + ")"
		}
		if step.For != nil {
			title += " (for " + rendered(s, step.For) + ")"
		}
		if step.During != "" {
			title += " (during " + step.During + ")" // The tool of that step runs it.
		} else if step.Repeats() {
			title += " (in each round of " + s.Outer(step.ID) + ")"
			tools = append(tools, Code(stepTool(s.ID, s.Outer(step.ID))))
		} else {
			tools = append(tools, Code(stepTool(s.ID, step.ID)))
		}
		names = append(names, Cell(title))
		if !runnerOnly(step) {
			commands = append(commands, Code(Cell(stepCommand(s, step))))
		}
		expects = append(expects, expectations(s, step)...)
		if step.Otherwise != "" {
			otherwise = append(otherwise, Cell(step.Otherwise))
		}
	}
	if len(commands) == 0 {
		commands = []string{"the runner's own"}
	}
	columns := []string{strings.Join(names, "; "), strings.Join(commands, "; "), strings.Join(tools, ", "), strings.Join(expects, ", "), strings.Join(otherwise, "; ")}
	return "| " + strings.Join(columns, " | ") + " |"
}

func stepCommand(s *spec.Scenario, step *spec.Step) string {
	v, _ := verb.Lookup(step.Use)
	line := v.CommandLine(func(name string) (string, bool) {
		if t, ok := step.With[name]; ok {
			return rendered(s, t), true
		}
		if f, ok := step.Verb.Inputs.Field(name); ok && f.Default != nil {
			return spec.Format(f.Default), true
		}
		return "", false
	})
	for nested.MatchString(line) {
		line = nested.ReplaceAllString(line, "<$1$2")
	}
	return line
}

// expectations are what the step waits for, and what the checks want of it.
func expectations(s *spec.Scenario, step *spec.Step) []string {
	var out []string
	seen := map[string]bool{}
	add := func(text, within string) {
		if !seen[text] {
			seen[text] = true
			out = append(out, Code(Cell(text+within)))
		}
	}
	if u := step.Until; u != nil {
		add(fmt.Sprintf("%s %s %s", u.Path, u.Op, rendered(s, u.Value)), " within "+u.Within.String())
	}
	root := regexp.MustCompile(`\b` + step.ID + `\.`)
	for _, a := range s.Judged() {
		for _, c := range append(append([]*spec.Check{}, a.Guards...), a.Criteria...) {
			// A step's own check stays with that step, whose condition may skip it.
			if root.MatchString(c.Metric.String()) && !c.AtStep || slices.Contains(step.Checks, c) {
				add(fmt.Sprintf("%s %s %s", root.ReplaceAllString(c.Metric.String(), ""), c.Op, rendered(s, c.Value)), "")
			}
		}
	}
	return out
}

package report

import (
	"bytes"
	"cmp"
	_ "embed"
	"fmt"
	"html/template"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/ister-mq/ister/internal/leaf/invocation"
	"github.com/ister-mq/ister/internal/leaf/text"
	"github.com/ister-mq/ister/internal/runfile"
)

//go:embed suite.tmpl
var suiteText string

var suiteTemplate = template.Must(template.New("suite").Funcs(template.FuncMap{
	"scenario": invocation.Scenario,
	"took":     runTook,
	"style":    func() template.CSS { return template.CSS(pageStyle) },
	"tone": func(status any) string {
		return map[string]string{green: "good", red: "bad", yellow: "warn"}[colorOfStatus(fmt.Sprint(status))]
	},
}).Parse(suiteText))

func colorOfStatus(status string) string {
	switch runfile.Verdict(status) {
	case runfile.Pass:
		return green
	case runfile.Fail, runfile.StepError:
		return red
	}
	return yellow
}

// Brief is the result of a run in one line: its criteria if it passed, and otherwise the first reason why it did not.
func Brief(r *runfile.Run) string {
	switch reasons := plainReasons(r); {
	case r.ExitCode == runfile.ExitLeftovers:
		return oneLine(fmt.Sprintf("%s, and left behind: %s", r.Verdict, strings.Join(r.Leftovers, ", ")))
	case r.ExitCode != runfile.ExitPass && len(reasons) > 0:
		return briefly(reasons[0].In(r))
	}
	passed, judged := r.Passed()
	clauses := []string{fmt.Sprintf("%d of %d criteria, %s", passed, judged, runTook(r))}
	if gap := gapLine(r); gap != "" {
		clauses = append(clauses, gap)
	}
	return oneLine(strings.Join(append(clauses, r.Notes...), "; "))
}

func briefly(sentence string) string { return oneLine(strings.Join(strings.Fields(sentence), " ")) }

// SuiteHTML renders a suite's index page, which links to the pages of its runs.
func SuiteHTML(r *runfile.Run) ([]byte, error) {
	var out bytes.Buffer
	if err := suiteTemplate.Execute(&out, gridOf(r)); err != nil {
		return nil, fmt.Errorf("render html: %w", err)
	}
	return out.Bytes(), nil
}

// SuiteMarkdown renders a suite for the page of a CI job. That page cannot link to files, so it has the ids of the
// runs.
func SuiteMarkdown(r *runfile.Run) string {
	g := gridOf(r)
	lines := []string{
		fmt.Sprintf("# %s: %s\n", strings.ToUpper(string(r.Verdict)), r.Tally()),
		fmt.Sprintf("Suite `%s`, seed %d, %s.\n", r.ID, r.Seed, runTook(r)),
		"| scenario | " + strings.Join(g.Setups, " | ") + " |",
		strings.Repeat("|---", 1+len(g.Setups)) + "|",
	}
	for _, row := range g.Rows {
		line := "| " + text.Markdown(row.Title)
		if row.IsPart {
			line = "| ↳ " + text.Markdown(row.Title)
		}
		for _, cell := range row.Cells {
			line += " | " + markdownCell(cell, !row.IsPart)
		}
		lines = append(lines, line+" |")
	}
	return strings.Join(lines, "\n") + "\n\nAgain:\n" + fenced([]string{r.Repro})
}

func markdownCell(cell *gridCell, showsID bool) string {
	if cell == nil {
		return "-"
	}
	out := cell.Status
	if !cell.hasPassed() {
		out = "**" + strings.ToUpper(out) + "**"
	}
	for _, line := range []string{strings.Join(cell.Figures, " · "), cell.Summary} {
		if line != "" {
			out += "<br>" + text.Markdown(line)
		}
	}
	if showsID && cell.RunID != "" {
		out += "<br>`" + cell.RunID + "`"
	}
	return out
}

// SuiteJUnit renders all runs of a suite as one file. A cell that could not run, or has not, is an error.
func SuiteJUnit(r *runfile.Run, load func(id string) (*runfile.Run, error)) ([]byte, error) {
	var suites []junitSuite
	for _, cell := range r.FailuresFirst() {
		name := cell.Title() + "/" + cell.Setup
		problem := cell.Problem
		for i, ended := range cell.Runs {
			record, err := load(ended.ID)
			if err != nil {
				problem = err.Error()
				continue
			}
			// Cleaning up takes leftovers out of a run's record, and does not change what the command has found.
			if ended.ExitCode != runfile.ExitPass && record.Exit() == runfile.ExitPass {
				problem = ended.Summary
			}
			runName := name
			if cell.Planned > 1 {
				runName = fmt.Sprintf("%s #%d", name, i+1)
			}
			suites = append(suites, junitSuiteOf(record).renamed(record.Scenario, runName))
		}
		if problem != "" || cell.Exit() == runfile.ExitPass && !cell.HasPassed() {
			why := &junitProblem{cell.Status(), cmp.Or(problem, cell.Summary()), "repro: " + r.Repro}
			suites = append(suites, junitSuite{
				Name: name, Tests: 1, Errors: 1, Time: "0", Timestamp: r.StartedAt.UTC().Format(time.RFC3339),
				Cases: []junitCase{{Class: name + ".run", Name: "run", Time: "0", Error: why}},
			})
		}
	}
	return junitFile(r.TookMS, suites...)
}

// renamed gives the cases of a run a class of their own. Some readers keep only one of the cases with the same class
// and name, and that could be the one which passed.
func (s junitSuite) renamed(scenario, name string) junitSuite {
	s.Name = name
	for i := range s.Cases {
		s.Cases[i].Class = name + strings.TrimPrefix(s.Cases[i].Class, scenario)
	}
	return s
}

// suite writes a line for each cell, and the verdict.
func (t *Terminal) suite(r *runfile.Run) {
	t.line("")
	for _, cell := range r.FailuresFirst() {
		status := t.paint(colorOfStatus(cell.Status()), strings.ToUpper(cell.Status()))
		t.line("%s  %s", status, text.Line(cell.Name()))
		t.indented("      ", cell.Summary())
		if id := cell.Telling().ID; id != "" && !cell.HasPassed() {
			t.line("      %s", text.Line(filepath.Join(r.Directory, "..", id)))
		}
	}
	t.line("")
	verdict := t.paint(bold+";"+colorOf(r.Verdict), strings.ToUpper(string(r.Verdict)))
	t.line("%s  suite: %s; %s, seed %d", verdict, r.Tally(), runTook(r), r.Seed)
	page := filepath.Join(r.Directory, runfile.IndexFile)
	if _, err := os.Stat(page); err != nil {
		page = r.Directory
	}
	t.line("report:   %s", text.Line(page))
}

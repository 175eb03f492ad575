package runfile

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// SuiteFile is the name of a suite's record, which is a Run with Cells. The name is not RunFile, so that a script which
// collects the records of runs finds each run once.
const SuiteFile = "suite.json"

// IndexFile is a suite's page.
const IndexFile = "index.html"

// Cell is one scenario of a suite, with one row of its table, on one setup.
type Cell struct {
	Scenario string `json:"scenario"` // its name, or its path where names clash
	Row      string `json:"row,omitempty"`
	Setup    string `json:"setup"`
	Planned  int    `json:"planned"` // number of runs
	// Runs have ended. An inconclusive try that was repeated is not among them.
	Runs []CellRun `json:"runs,omitempty"`
	// Latest is the id of the run that began last, which may not have ended.
	Latest string `json:"latest,omitempty"`
	// Problem says why it cannot run, and ProblemCode is the exit code for that.
	Problem     string `json:"problem,omitempty"`
	ProblemCode int    `json:"problem_code,omitempty"`
}

// CellRun is the result of one run. Its directory is beside the suite's.
type CellRun struct {
	ID       string `json:"run_id"`
	ExitCode int    `json:"exit_code"`
	Seed     int64  `json:"seed"`
	TookMS   int64  `json:"took_ms"`
	// Summary counts its criteria if it passed, and otherwise says why it did not.
	Summary string `json:"summary"`
	// Parts are its aspects that also run under a name of their own.
	Parts []PartResult `json:"parts,omitempty"`
}

// PartResult is how one aspect of a run came out.
type PartResult struct {
	Name    string   `json:"name"`
	Status  string   `json:"status"`            // a verdict, or "not run"
	Summary string   `json:"summary"`           // as of a CellRun
	Figures []string `json:"figures,omitempty"` // such as "offsets 0..199"
}

// IsSuite reports whether the record is that of a command with several runs.
func (r *Run) IsSuite() bool { return len(r.Cells) > 0 }

// Covers reports whether a run is the latest of one of a suite's cells.
func (r *Run) Covers(id string) bool {
	return slices.ContainsFunc(r.Cells, func(c Cell) bool { return c.Latest == id })
}

func (r *Run) fileName() string {
	if r.IsSuite() {
		return SuiteFile
	}
	return RunFile
}

// Title is the scenario with its row.
func (c Cell) Title() string { return strings.TrimSpace(c.Scenario + " " + c.Row) }

// Name tells a cell from all others of its suite.
func (c Cell) Name() string { return c.Title() + " on " + c.Setup }

// Worse combines exit codes in the order of their runs. An interrupt outranks a failed criterion, and that all others.
func Worse(earlier, later int) int {
	for _, code := range []int{ExitInterrupted, ExitFail} {
		if earlier == code || later == code {
			return code
		}
	}
	return cmp.Or(earlier, later)
}

// VerdictOf is the verdict for the exit code of a suite.
func VerdictOf(code int) Verdict {
	for verdict, its := range exitOf {
		if its == code {
			return verdict
		}
	}
	return Environment
}

// Exit is the worst exit code so far. It is 0 for a cell that has not run, so ask HasPassed for a pass.
func (c Cell) Exit() int {
	code := ExitPass
	for _, r := range c.Runs {
		code = Worse(code, r.ExitCode)
	}
	return Worse(code, c.ProblemCode)
}

// HasPassed reports whether every planned run was done, and passed.
func (c Cell) HasPassed() bool { return c.Exit() == ExitPass && len(c.Runs) == c.Planned }

// Status is a verdict, "cannot run", "leftovers", "not run" or "unfinished".
func (c Cell) Status() string {
	switch {
	case c.HasPassed() || c.Exit() != ExitPass:
		return statusOf(c.Exit())
	case c.Latest == "":
		return "not run"
	}
	return "unfinished"
}

// Status is as for a Cell.
func (r CellRun) Status() string { return statusOf(r.ExitCode) }

func statusOf(code int) string {
	switch code {
	case ExitUsage, ExitEnvironment:
		return "cannot run"
	case ExitLeftovers:
		return "leftovers"
	}
	return string(VerdictOf(code))
}

// Telling is the first of the runs with the cell's exit code. Without one, it has only the id of the latest run.
func (c Cell) Telling() CellRun {
	code := c.Exit()
	if at := slices.IndexFunc(c.Runs, func(r CellRun) bool { return r.ExitCode == code }); at >= 0 {
		return c.Runs[at]
	}
	return CellRun{ID: c.Latest}
}

// Summary says how a cell came out, and counts its runs if it has several.
func (c Cell) Summary() string {
	why := cmp.Or(c.Problem, c.Telling().Summary, "the suite did not get to its verdict")
	if c.Planned == 1 || len(c.Runs) == 0 {
		return why
	}
	statuses := slices.Repeat([]string{"not run"}, max(c.Planned, len(c.Runs)))
	for i, r := range c.Runs {
		statuses[i] = r.Status()
	}
	counted := fmt.Sprintf("%d runs: %s", c.Planned, tally(statuses))
	if c.Exit() == ExitPass {
		return counted
	}
	return fmt.Sprintf("%s; seed %d: %s", counted, c.Telling().Seed, why)
}

// FailuresFirst returns the cells of a suite: those that failed, the others that went wrong, those without a verdict,
// and those that passed.
func (r *Run) FailuresFirst() []Cell {
	rank := func(c Cell) int {
		return slices.Index([]bool{c.Exit() == ExitFail, c.Exit() != ExitPass, !c.HasPassed(), true}, true)
	}
	return slices.SortedStableFunc(slices.Values(r.Cells), func(a, b Cell) int { return rank(a) - rank(b) })
}

// Tally counts the cells of a suite by status, such as "1 fail, 2 pass".
func (r *Run) Tally() string {
	var statuses []string
	for _, c := range r.FailuresFirst() {
		statuses = append(statuses, c.Status())
	}
	return tally(statuses)
}

func tally(statuses []string) string {
	counts := map[string]int{}
	var parts []string
	for _, status := range statuses {
		if counts[status] == 0 {
			parts = append(parts, status)
		}
		counts[status]++
	}
	for i, status := range parts {
		parts[i] = fmt.Sprintf("%d %s", counts[status], status)
	}
	return strings.Join(parts, ", ")
}

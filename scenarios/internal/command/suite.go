package command

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ister-mq/ister/internal/leaf/invocation"
	"github.com/ister-mq/ister/internal/leaf/shellword"
	"github.com/ister-mq/ister/internal/leaf/text"
	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios/internal/catalog"
	"github.com/ister-mq/ister/scenarios/internal/report"
	"github.com/ister-mq/ister/scenarios/internal/run"
)

// countMax bounds --count, since the record of a suite lists every run.
const countMax = 10_000

// suiteRunner runs cells one after the other, since runs that share a machine disturb each other's measurements.
type suiteRunner struct {
	*common
	cmd   *cobra.Command
	flags *runFlags
	// isTable says that the command names one scenario, which has a table. Its JSON output is the record of each run.
	isTable bool

	suite *run.Suite
	show  report.Display
}

func (c *common) runSuite(cmd *cobra.Command, args []string, f *runFlags) error {
	f.pickSeed()
	cells, err := c.planSuite(cmd, args, f)
	if err != nil {
		return err
	}
	return (&suiteRunner{common: c, cmd: cmd, flags: f}).run(cells)
}

func (s *suiteRunner) run(cells []plannedCell) (err error) {
	f, errOut := s.flags, s.cmd.ErrOrStderr()
	if s.show, err = s.view(s.progressOut(s.cmd), f.progress, f.quiet); err != nil {
		return err
	}
	defer s.show.Close()
	ctx, hurry, stop := interruptible(s.cmd.Context(), errOut)
	defer stop()
	options := run.Options{RunsDir: s.runsDir, RunID: f.runID, Seed: f.seed, Reports: f.reports}
	listed := xslices.Map(cells, func(c plannedCell) runfile.Cell { return c.Cell })
	s.suite, err = run.BeginSuite(options, s.repro(), listed)
	if err != nil {
		return beginError(err)
	}
	record := s.suite.Record
	if f.supervisor {
		announce(record.ID, record.Directory)
	}
	for i := 0; i < len(cells) && ctx.Err() == nil; i++ {
		cell := &record.Cells[i]
		_, _ = fmt.Fprintf(errOut, "== %d of %d: %s\n", i+1, len(cells), text.Line(s.suite.NameOf(cell)))
		if cell.Problem == "" {
			cells[i].options.Hurry = hurry
			setProblem(cell, s.runCell(ctx, cell, cells[i].options))
		}
		if cell.Problem != "" {
			_, _ = fmt.Fprintln(errOut, "Error: "+cell.Problem)
		}
		s.suite.CellEnded(cell)
		if f.failFast && !cell.HasPassed() {
			break
		}
	}
	if err := s.suite.End(ctx.Err() != nil); err != nil {
		return &exitError{code: cmp.Or(record.ExitCode, runfile.ExitEnvironment), err: err}
	}
	if s.isTable {
		listRows(errOut, record.Cells)
		if s.json() {
			return exitOf(record)
		}
	}
	return s.shown(s.cmd, s.show, record)
}

// runCell does the runs of a cell. The error says why one could not begin.
func (s *suiteRunner) runCell(ctx context.Context, cell *runfile.Cell, options run.Options) error {
	if err := prepareClients(ctx, options.Scenario, options.Aspects, options.Params, s.cmd.ErrOrStderr()); err != nil {
		return err
	}
	options.RunID = "" // It names the suite.
	options.Show = s.show
	options.Begun = func(id, _ string) { s.suite.RunBegun(cell, id) }
	return s.flags.repeated(ctx, options, func(r *runfile.Run, counts bool) error {
		if counts {
			s.suite.RunEnded(cell, r, partsOf(r))
		}
		if s.isTable {
			return s.printResult(s.cmd, s.show, r)
		}
		if !s.flags.quiet || r.ExitCode != runfile.ExitPass {
			s.show.Summary(r)
		}
		return nil
	})
}

// repro is the command that runs the same suite again.
func (s *suiteRunner) repro() string {
	flags := slices.DeleteFunc(flagsOf(s.cmd), func(word string) bool {
		name, _, _ := strings.Cut(word, "=")
		return slices.Contains([]string{"--seed", "--run-id", "--runs-dir", "--no-color"}, name)
	})
	words := slices.Concat([]string{"run"}, s.cmd.Flags().Args(), flags, []string{fmt.Sprint("--seed=", s.flags.seed)})
	return invocation.Runner + " " + shellword.Join(words)
}

func setProblem(cell *runfile.Cell, err error) {
	if err != nil {
		cell.Problem = text.Line(strings.Join(strings.Fields(err.Error()), " "))
		cell.ProblemCode = ExitCode(err)
	}
}

func listRows(out io.Writer, rows []runfile.Cell) {
	_, _ = fmt.Fprintf(out, "The %d rows of the table:\n", len(rows))
	for _, row := range rows {
		result := row.Status()
		if row.HasPassed() || row.Exit() != runfile.ExitPass {
			result = fmt.Sprint("exit code ", row.Exit())
		}
		_, _ = fmt.Fprintf(out, "  %s: %s\n", result, row.Row)
	}
}

// runsOfSuite are the directories of a suite's runs that still exist. A single run has none.
func runsOfSuite(dir string) (dirs []string) {
	r, err := runfile.LoadRun(dir)
	if err != nil {
		return nil // It is reported by whoever reads the record.
	}
	for _, cell := range r.Cells {
		ids := append(xslices.Map(cell.Runs, func(r runfile.CellRun) string { return r.ID }), cell.Latest)
		for _, id := range slices.Compact(ids) {
			if _, err := os.Stat(run.Beside(dir, id)); id != "" && !errors.Is(err, os.ErrNotExist) {
				dirs = append(dirs, run.Beside(dir, id))
			}
		}
	}
	return dirs
}

// withRuns stops or cleans a run, or a suite and then each of its runs. It returns what is left behind.
func withRuns(dir string, end func(dir string) ([]string, error)) (left []string, err error) {
	for _, dir := range append([]string{dir}, runsOfSuite(dir)...) {
		more, err := end(dir)
		left = append(left, more...)
		if err != nil {
			return left, err
		}
	}
	return left, nil
}

// cleanSuites concludes the suites whose runner is gone, or removes all that have ended.
func (c *common) cleanSuites(ctx context.Context, purge bool, say func(string)) (hasLive bool, err error) {
	suites, err := run.Suites(c.runsDir)
	for _, info := range suites {
		hasLive = hasLive || info.Live
		if !info.Live && info.Problem == "" {
			_, failed := run.Clean(ctx, c.runsDir+string(os.PathSeparator)+info.Run.ID, nil, purge, say)
			err = errors.Join(err, failed)
		}
	}
	return hasLive, err
}

// partsOf lists the aspects of a run that get a row with their figures on the suite's page.
func partsOf(r *runfile.Run) []string {
	if cmp.Or(r.PartOf, r.Scenario) != catalog.Whole {
		return nil
	}
	return r.Aspects
}

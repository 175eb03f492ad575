package command

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"sort"

	"github.com/spf13/cobra"

	"github.com/ister-mq/ister/internal/leaf/text"
	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios/internal/effect"
	"github.com/ister-mq/ister/scenarios/internal/history"
	"github.com/ister-mq/ister/scenarios/internal/report"
	"github.com/ister-mq/ister/scenarios/internal/run"
	"github.com/ister-mq/ister/scenarios/internal/spotcheck"
	"github.com/ister-mq/ister/scenarios/internal/verdict"
)

func (c *common) verifyCommand() *cobra.Command {
	var selftest bool
	var legal int
	cmd := &cobra.Command{
		Use: "verify [RUN]", Short: "Judge the recorded history of a run again, or test the judge",
		Long: "Judge a recorded history again, from the file alone. With --selftest the judge is tested: every anomaly that it\nknows is planted into a good history and must be caught, and legal histories must raise no alarm.",
		Args: func(cmd *cobra.Command, args []string) error {
			if selftest == (len(args) > 0) || len(args) > 1 {
				return &usageError{errors.New("verify takes one RUN, or --selftest"), ""}
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			if selftest {
				return c.selfTest(cmd.OutOrStdout(), legal)
			}
			return c.verify(cmd.OutOrStdout(), args[0])
		},
	}
	cmd.Flags().BoolVar(&selftest, "selftest", false, "test the judge itself")
	cmd.Flags().IntVar(&legal, "legal", verdict.LegalHistories, "with --selftest: how many legal histories to judge")
	return cmd
}

func (c *common) selfTest(out io.Writer, legal int) error {
	if legal < 1 {
		return &usageError{fmt.Errorf("--legal %d: at least one legal history must be judged", legal), ""}
	}
	result := struct {
		verdict.SelfTestResult
		Program verdict.SelfTestResult `json:"program"`
	}{verdict.SelfTest(legal), effect.SelfTest(legal)}
	if c.json() {
		if err := printJSON(out, result); err != nil {
			return err
		}
	} else {
		printSelfTest(out, result.Program, "runs of a correct program raised an alarm")
		printSelfTest(out, result.SelfTestResult, fmt.Sprintf("legal histories raised an alarm; %d client duplicates told apart", result.ClientDuplicates))
	}
	if !result.Passed() || !result.Program.Passed() {
		return &exitError{code: runfile.ExitFail, err: errors.New("the judge is not to be trusted"), silent: c.json()}
	}
	return nil
}

func printSelfTest(out io.Writer, result verdict.SelfTestResult, alarms string) {
	caught := 0
	for _, row := range result.Rows {
		mark := "caught"
		if row.Caught {
			caught++
		} else {
			mark = "MISSED"
		}
		_, _ = fmt.Fprintf(out, "%s  %-48s %s\n", mark, row.Anomaly, row.Want)
	}
	_, _ = fmt.Fprintf(out, "%d of %d planted anomalies caught; %d of %d %s\n", caught, len(result.Rows), len(result.FalseAlarms), result.Legal, alarms)
	for i, alarm := range result.FalseAlarms {
		if i < 5 {
			_, _ = fmt.Fprintln(out, "false alarm: "+alarm)
		}
	}
}

func (c *common) verify(out io.Writer, name string) error {
	dir, err := c.find(name)
	if err != nil {
		return err
	}
	if err := run.CheckSum(dir, run.HistoryFile); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return environment(err)
	}
	h, err := history.Load(filepath.Join(dir, run.HistoryFile))
	if errors.Is(err, fs.ErrNotExist) {
		return &exitError{code: runfile.ExitInconclusive, err: errors.New("the run ended before its history began: nothing can be judged")}
	}
	if err != nil {
		return &exitError{code: runfile.ExitEnvironment, err: err}
	}
	verdicts := []*verdict.Verdict{}
	for _, read := range h.Reads {
		v, err := verdict.Judge(h, read.Load, read.ID)
		if err != nil {
			return &exitError{code: runfile.ExitEnvironment, err: err}
		}
		verdicts = append(verdicts, v)
	}
	sort.SliceStable(verdicts, func(i, j int) bool { return verdicts[i].Load < verdicts[j].Load })
	programs, err := judgePrograms(dir)
	if err != nil {
		return environment(err)
	}
	violations := 0
	if !c.json() && (len(h.Sends) > 0 || len(programs) == 0) {
		_, _ = fmt.Fprintf(out, "%d sends, %d deliveries, %d disturbances, %d complete reads\n", len(h.Sends), len(h.Receives), len(h.Disturbances), len(h.Reads))
		if len(h.Spans) > 0 {
			_, _ = fmt.Fprintf(out, "%d spans stand for further sends and deliveries, which were folded\n", len(h.Spans))
		}
		if h.Partial {
			_, _ = fmt.Fprintln(out, "the history is partial: its runner ended before the run did")
		}
	}
	for _, v := range verdicts {
		violations += v.Violations()
		if c.json() {
			continue
		}
		_, _ = fmt.Fprintf(out, "%s: %d acknowledged, %d unknown (%d in the log), %d refused, %d in the log, %d violations\n", v.Read, v.Acked, v.Unknown, v.UnknownVisible, v.Failed, v.InLog, v.Violations())
		for _, f := range v.Findings {
			_, _ = fmt.Fprintf(out, "  %s: %s\n", f.Check, f.Message)
		}
	}
	all, doubt := []any{}, ""
	for _, v := range verdicts {
		all = append(all, v)
	}
	for _, p := range programs {
		all, violations, doubt = append(all, p), violations+len(p.Violations), cmp.Or(doubt, p.Doubt)
		if !c.json() {
			printProgram(out, p)
		}
	}
	compared, err := comparisonOf(dir)
	if err != nil {
		return environment(err)
	}
	violations, doubt = violations+int(compared.Count(spotcheck.Lost)), cmp.Or(doubt, compared.Doubt())
	if len(compared.Partitions) > 0 && !c.json() {
		_, _ = fmt.Fprintln(out, "as the run compared the cluster's own topics: "+compared.Summary())
	}
	if c.json() {
		if err := printJSON(out, all); err != nil {
			return err
		}
	}
	switch {
	case violations > 0:
		return &exitError{code: runfile.ExitFail, err: fmt.Errorf("%d violations", violations), silent: c.json()}
	case doubt != "":
		return &exitError{code: runfile.ExitInconclusive, err: errors.New("no violation, but no pass: " + doubt)}
	case len(all) == 0:
		return &exitError{code: runfile.ExitInconclusive, err: errors.New("the history holds no complete read: nothing can be judged")}
	case h.Partial:
		return &exitError{code: runfile.ExitInconclusive, err: errors.New("no violation in what there is of the history: that is no pass, since it is partial")}
	}
	return nil
}

// comparisonOf is what a run found of the cluster's own topics. Its samples are not kept, so it cannot be made again.
func comparisonOf(dir string) (*spotcheck.Report, error) {
	if err := run.CheckSum(dir, spotcheck.File); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	compared, err := spotcheck.Load(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return &spotcheck.Report{}, nil
	}
	return compared, err
}

// judgePrograms judges the evidence of users' programs. A file that the run wrote must still be there, unchanged.
func judgePrograms(dir string) ([]report.Judged, error) {
	programs, err := report.JudgePrograms(os.DirFS(dir))
	if err != nil {
		return nil, err
	}
	steps := xslices.Map(programs, func(p report.Judged) string { return p.Step })
	if r, err := runfile.LoadRun(dir); err == nil { // a runner that was killed may have left no record
		for _, p := range r.Programs {
			steps = append(steps, p.Step)
		}
	}
	for _, step := range steps {
		if err := run.CheckSum(dir, effect.FileName(step)); err != nil {
			return nil, err
		}
	}
	return programs, nil
}

// printProgram names every violation, where reports are bounded.
func printProgram(out io.Writer, p report.Judged) {
	_, _ = fmt.Fprintf(out, "%s: %d inputs, %d outputs, %d duplicates (%d allowed by %s), %d violations\n",
		text.Line(p.Step), p.Inputs, p.Outputs, p.Duplicates, p.Excused, p.Expect, len(p.Violations))
	for _, x := range p.Violations {
		_, _ = fmt.Fprintf(out, "  %s\n", report.ViolationLine(x))
	}
}

package command

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/ister-mq/ister/internal/leaf/plural"
	"github.com/ister-mq/ister/internal/leaf/text"
	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios/internal/apptest"
	"github.com/ister-mq/ister/scenarios/internal/report"
	"github.com/ister-mq/ister/scenarios/internal/run"
	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/setups"
	"github.com/ister-mq/ister/setups/attach"
	"github.com/ister-mq/ister/setups/fault"
)

const testHelp = `Test your own Kafka program under faults, and judge its effects.

It starts a cluster and copies of the program, feeds them inputs, injects one fault after the other, and matches outputs
to inputs by id. The faults are chosen by what the program does, and a pass says which were not tried. A failure names
each lost, duplicated or reordered effect and the fault before it. It is shrunk to the fewest faults that still show it,
and left as a file for --replay.

A copy gets these, as variables, and as placeholders in its arguments and in --env:

  KAFKA_BOOTSTRAP_SERVERS    {{bootstrap}}          its own address of the cluster
  SCHEMA_REGISTRY_URL        {{schema_registry}}    the schema registry, by which outputs are decoded
  ISTER_COPY                 {{copy}}               1, 2, ...: the same after a restart, as a transactional id needs
  ISTER_DIR                  {{dir}}                an empty directory that all copies and the output command share
  ISTER_INPUT, ISTER_OUTPUT  {{input}}, {{output}}  the topics

By default an input has the key key-3 and the value {"id":"17","key":"key-3","seq":2,"amount":42}, and its output is
any JSON with the same id.

--expect at-least-once allows any duplicate. minimal-duplicates allows only those that a crash, an expulsion or a failed
commit forces. exactly-once allows none, and also writes inputs in aborted transactions, which must have no effect.
same-result matches no ids: it compares aggregates, joins and tables with those of runs without faults.

Exit codes: 0 pass, 1 a violation or a stall, 2 usage, 3 inconclusive (a fault hit nothing, or too few did),
4 environment, 5 something was left behind, 6 the program does not work at all or a step failed, 130 interrupted.`

const testExamples = `  ister test --input orders --output invoices -- python3 app.py
  ister test --input orders --output invoices --expect exactly-once -- java -jar app.jar {{bootstrap}} tx-{{copy}}
  ister test --input orders --sample orders.json --id order.id --output invoices --output-id orderId -- ./app
  ister test --input orders --output-command 'sqlite3 {{dir}}/app.db "select id from paid"' -- ./sink {{dir}}/app.db
  ister test --input orders --output lines --fan-out 3 --output-part line --where 'amount>50' -- ./split
  ister test --input orders --output invoices --broker-addr 127.0.0.1:9092 -- python3 app.py
  ister test --input orders --input payments --output invoices --expect same-result -- python3 join.py
  ister test --input orders --output invoices --explore -- python3 app.py
  ister test --input orders --output invoices --faults default,-reject-produce --shard 2/4 -- python3 app.py
  ister test --input orders --output invoices --known-failures known-failures.yaml -- python3 app.py
  ister test --replay runs/20260102-150405-test/replay.yaml --times 10`

// appTest is `ister test`: a scenario that is generated from flags.
type appTest struct {
	common
	options *apptest.Options
	attach  attachFlags
}

// NewTestCommand tests a user's program under faults. Its errors carry exit codes; see Failed.
func NewTestCommand() *cobra.Command {
	t := &appTest{}
	cmd := &cobra.Command{
		Use: "test --input TOPIC --output TOPIC [flags] -- PROGRAM [ARGUMENT...]", Long: testHelp, Example: testExamples,
		Short: "Test your own Kafka program under faults, and judge its effects", RunE: t.run,
		SilenceErrors: true, SilenceUsage: true,
	}
	t.options = apptest.Bind(cmd.Flags())
	cmd.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error {
		if cmd.Flags().NArg() > 0 {
			return &usageError{err, "if it is the program's flag, put -- before the program"}
		}
		return flagError(cmd, err)
	})
	return cmd
}

// prepare checks what holds for a test, a replay and a listing alike.
func (t *appTest) prepare(cmd *cobra.Command, command []string) error {
	o := t.options
	o.Start.Command = command
	t.common = common{setups: knownSetups, output: o.Format, noColor: o.NoColor, runsDir: o.RunsDir}
	t.attach = attachFlags{
		admin: o.AdminAddrs, bootstrap: o.BrokerAddrs, command: o.BrokerCommand, commandConfig: o.CommandConfig,
	}
	if err := oneOf("format", o.Format, "text", "json"); err != nil {
		return &usageError{err, "-o is the format here; the output topic is --output"}
	}
	if err := t.attach.readCommandConfig(); err != nil {
		return err
	}
	o.BrokerAddrs = t.attach.bootstrap // The file may have given them.
	if err := o.RefuseConflicts(); err != nil {
		return &usageError{err: err}
	}
	for _, warning := range o.Warnings() {
		_, _ = fmt.Fprintln(cmd.ErrOrStderr(), "Warning:", warning)
	}
	if cmd.ArgsLenAtDash() > 0 {
		return &usageError{fmt.Errorf("%q stands before --, and is no flag", command[0]),
			"put a value with spaces in quotes, and the whole program after --"}
	}
	return nil
}

func (t *appTest) run(cmd *cobra.Command, command []string) error {
	o := t.options
	switch err := t.prepare(cmd, command); {
	case err != nil:
		return err
	case o.ListFaults:
		return t.listFaults(cmd.OutOrStdout())
	case o.IsReplay():
		return t.runReplay(cmd)
	}
	plan, setup, err := t.plan(cmd.Context())
	switch {
	case err != nil:
		return err
	case o.PrintScenario:
		return environment(t.printScenario(cmd.OutOrStdout(), plan))
	case o.Detach:
		return t.detach(cmd, command)
	}
	return t.showing(cmd, setup, func(ctx context.Context, display report.Display, options run.Options) error {
		return t.test(ctx, cmd, plan, report.NewProgramView(display, plan.View(o.Heading())), options)
	})
}

// showing calls do with what every run of this command has.
func (t *appTest) showing(
	cmd *cobra.Command, setup setups.Setup, do func(context.Context, report.Display, run.Options) error,
) error {
	o := t.options
	o.Seed = cmp.Or(o.Seed, 1+rand.Int64N(1_000_000))
	display, err := t.display(t.progressOut(cmd), o.Progress, o.Quiet)
	if err != nil {
		return err
	}
	ctx, hurry, stop := interruptible(cmd.Context(), cmd.ErrOrStderr())
	defer stop()
	return do(ctx, display, run.Options{
		Seed: o.Seed, Setup: setup, Binary: o.Binary, RunsDir: o.RunsDir, RunID: o.RunID,
		Keep: run.KeepNever, Tie: true, Hurry: hurry, Secrets: o.Secrets(),
	})
}

// test runs a plan. It shrinks a failure, and records it.
func (t *appTest) test(
	ctx context.Context, cmd *cobra.Command, plan *apptest.Plan, show *report.ProgramView, options run.Options,
) error {
	o := t.options
	options.Show, options.Repro = show, o.Repro(nil)
	if o.Supervisor {
		options.Begun = announce
	}
	var result testResult
	var unrecorded error
	shrinks := !o.NoShrink && !o.Supervisor
	if !shrinks { // Whoever waits for a detached run takes its verdict for the end.
		options.Concluding = func(r *runfile.Run) { unrecorded = t.record(plan, r, &result) }
	}
	r, err := apptest.Execute(ctx, plan, options)
	if err != nil {
		return notBegun(err)
	}
	if !t.json() {
		show.Summary(r)
	}
	result.Run, result.Coverage = r, plan.Coverage(r)
	if shrinks && r.Verdict == runfile.Fail {
		result.Shrunk = apptest.Shrinker{Plan: plan, Options: options, Say: show.Say, Repro: o.Repro}.Shrink(ctx, r)
		unrecorded = t.record(plan, r, &result)
	}
	if unrecorded != nil { // The exit code stays that of the violation.
		_, _ = fmt.Fprintln(cmd.ErrOrStderr(), "Error:", unrecorded)
	}
	if !t.json() {
		show.Footer(r, result.footer()...)
	}
	return t.ended(cmd, result)
}

// record writes the files that replay and that accept the failure of a run, if it has failed, and names them in result.
func (t *appTest) record(plan *apptest.Plan, r *runfile.Run, result *testResult) (err error) {
	if r.Verdict != runfile.Fail {
		return nil
	}
	result.ReplayFile, result.Replay, err = t.options.Save(plan.Record(r, result.Shrunk), r.Directory)
	if err == nil {
		result.KnownFile, err = apptest.ProposeKnown(r.Directory)
	}
	return err
}

// ended prints a result as JSON if that is asked for, and is the error of its exit code.
func (t *appTest) ended(cmd *cobra.Command, result testResult) error {
	if t.json() {
		if err := printJSON(cmd.OutOrStdout(), result); err != nil {
			return environment(err)
		}
	}
	if result.ExitCode != runfile.ExitPass {
		return &exitError{code: result.ExitCode, silent: true}
	}
	return nil
}

// testResult is what -o json prints: the record of the run, and what was found out about it.
type testResult struct {
	*runfile.Run
	Coverage *apptest.Coverage `json:"coverage,omitempty"`
	Shrunk   *apptest.Shrunk   `json:"shrunk,omitempty"`
	// Replay is the command that runs the failure in ReplayFile again.
	ReplayFile string        `json:"replay_file,omitempty"`
	Replay     string        `json:"replay,omitempty"`
	Rate       *apptest.Rate `json:"rate,omitempty"` // of a replay
	// KnownFile has the known failures and the new ones, for --known-failures.
	KnownFile string `json:"known_failures_file,omitempty"`
}

// footer says how to repeat a run that did not pass.
func (r testResult) footer() (rows []report.Labeled) {
	const namedMax = 6
	add := func(label, text string) { rows = append(rows, report.Labeled{Label: label, Text: text}) }
	repro := r.Repro
	switch s := r.Shrunk; {
	case s == nil:
	case len(s.Faults) > namedMax:
		add("shrunk", "to no fewer than "+plural.Count(len(s.Faults), "fault"))
	case len(s.Faults) == 0:
		repro = s.Repro
		add("shrunk", "it fails without any fault")
	default:
		repro = s.Repro
		add("shrunk", fmt.Sprintf("to %s: %s", plural.Count(len(s.Faults), "fault"), strings.Join(s.Faults, ", ")))
	}
	if r.Verdict != runfile.Pass {
		add("repeat", repro)
	}
	if r.Replay != "" {
		add("replay", r.Replay)
	}
	if r.KnownFile != "" {
		add("accept", "copy "+r.KnownFile+" into your project, and give it with --known-failures")
	}
	return rows
}

func (t *appTest) printScenario(out io.Writer, plan *apptest.Plan) error {
	source, err := plan.Scenario()
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(out, "# Generated by ister test. Run it with: %s\n%s", text.Line(t.options.ScenarioRun()), source)
	return err
}

// plan checks the flags. It starts nothing, and asks only an attached cluster.
func (t *appTest) plan(ctx context.Context) (*apptest.Plan, setups.Setup, error) {
	plan, err := t.options.Draft()
	if err != nil {
		return nil, nil, &usageError{err: err}
	}
	var setup setups.Setup = fault.Setup{}
	if plan.Attached {
		if setup, err = t.attach.applied(ctx, attach.Setup{}); err != nil {
			return nil, nil, err
		}
	}
	if err := t.options.Complete(plan, setup); err != nil {
		return nil, nil, &usageError{err: err}
	}
	return plan, setup, nil
}

// notBegun gives its exit code to the error of a run that could not begin.
func notBegun(err error) error {
	if _, isUsage := errors.AsType[spec.Problems](err); isUsage {
		return &usageError{err: err}
	}
	return environment(err)
}

func (t *appTest) listFaults(out io.Writer) error {
	type listed struct {
		Name    string `json:"name"`
		Default bool   `json:"default"`
		Doc     string `json:"doc"`
	}
	var all []listed
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	for _, f := range apptest.Faults() {
		all = append(all, listed{f.Name, f.IsDefault(), f.Doc})
	}
	if t.json() {
		return environment(printJSON(out, all))
	}
	_, _ = fmt.Fprintln(table, "FAULT\tDEFAULT\tWHAT HAPPENS") // Flush returns the error.
	for _, f := range all {
		_, _ = fmt.Fprintf(table, "%s\t%s\t%s\n", f.Name, map[bool]string{true: "yes", false: "no"}[f.Default], f.Doc)
	}
	return environment(table.Flush())
}

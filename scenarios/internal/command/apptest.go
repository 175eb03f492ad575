package command

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/ister-mq/ister/internal/flagname"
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
to inputs by id. A failure names each lost, duplicated or reordered effect and the fault before it, and is then shrunk
to the fewest faults that still show it.

A copy gets these, as variables, and as placeholders in its arguments and in --env:

  KAFKA_BOOTSTRAP_SERVERS    {{bootstrap}}          its own plaintext address of the cluster
  SCHEMA_REGISTRY_URL        {{schema_registry}}    the schema registry, by which outputs are decoded
  ISTER_COPY                 {{copy}}               1, 2, ...: the same after a restart, as a transactional id needs
  ISTER_DIR                  {{dir}}                an empty directory that all copies and the output command share
  ISTER_INPUT, ISTER_OUTPUT  {{input}}, {{output}}  the topics

By default an input has the key key-3 and the value {"id":"17","key":"key-3","seq":2,"amount":42}, and its output is
any JSON with the same id.

--expect at-least-once allows any duplicate. minimal-duplicates allows only those that a crash, an expulsion or a failed
commit forces. exactly-once allows none, and also writes inputs in aborted transactions, which must have no effect.

Exit codes: 0 pass, 1 a violation or a stall, 2 usage, 3 inconclusive (a fault hit nothing), 4 environment,
5 something was left behind, 6 the program does not work at all or a step failed, 130 interrupted.`

const testExamples = `  ister test --input orders --output invoices -- python3 app.py
  ister test --input orders --output invoices --expect exactly-once -- java -jar app.jar {{bootstrap}} tx-{{copy}}
  ister test --input orders --sample orders.json --id order.id --output invoices --output-id orderId -- ./app
  ister test --input orders --output-command 'sqlite3 {{dir}}/app.db "select id from paid"' -- ./sink {{dir}}/app.db
  ister test --input orders --output lines --fan-out 3 --output-part line --where 'amount>50' -- ./split
  ister test --input orders --output invoices --broker-addr 127.0.0.1:9092 -- python3 app.py`

// appTest is `ister test`: a scenario that is generated from flags.
type appTest struct {
	common
	flags   runFlags
	start   map[string]any // see addStartFlags
	brokers int
	faults  []string

	print, list, noShrink bool
}

// NewTestCommand tests a user's program under faults. Its errors carry exit codes; see Failed.
func NewTestCommand() *cobra.Command {
	t := &appTest{common: common{setups: knownSetups}}
	cmd := &cobra.Command{
		Use: "test --input TOPIC --output TOPIC [flags] -- PROGRAM [ARGUMENT...]", Long: testHelp, Example: testExamples,
		Short: "Test your own Kafka program under faults, and judge its effects", RunE: t.run,
		SilenceErrors: true, SilenceUsage: true,
	}
	flags, f := cmd.Flags(), &t.flags
	flags.SortFlags = false
	t.start = addStartFlags(flags)
	flags.StringSliceVar(&t.faults, "faults", []string{"default"}, "names of faults in their order, default, all or none")
	flags.BoolVar(&t.list, "list-faults", false, "list the faults, and do nothing else")
	flags.Int64Var(&f.seed, "seed", 0, "seed of the inputs and of random choices; 0 picks one")
	flags.BoolVar(&t.noShrink, "no-shrink", false, "after a failure, do not look for the fewest faults that show it")
	flags.BoolVar(&t.print, "print-scenario", false, "print the test as a scenario, and do nothing else")
	flags.IntVar(&t.brokers, "brokers", 3, "brokers of the cluster that is started")
	flags.StringSliceVar(&f.attach.bootstrap, flagname.Kafka, nil, "attach to a running cluster, such as Apache Kafka")
	flags.StringSliceVar(&f.attach.admin, flagname.Admin, nil, "attach to a running Ister: admin addresses of all brokers")
	flags.StringVar(&f.attach.command, "broker-command", "", "an executable that starts and ends attached brokers")
	flags.DurationVar(&f.timeout, "timeout", 15*time.Minute, "bound on one run")
	flags.StringVarP(&t.output, "format", "o", "text", "text or json")
	flags.BoolVarP(&f.quiet, "quiet", "q", false, "show the result only")
	flags.BoolVar(&t.noColor, "no-color", false, "no colours (also with NO_COLOR set)")
	progressFlag(cmd, &f.progress)
	flags.StringVar(&t.runsDir, "runs-dir", runfile.DefaultRunsDir, "directory of the evidence")
	flags.StringVar(&f.runID, "run-id", "", "name of the run, which must be free")
	flags.StringVar(&f.binary, "ister-bin", "", "ister binary of the brokers (default: this one)")
	flags.BoolVar(&f.detach, "detach", false, "print the run's id and return; it goes on, without shrinking")
	flags.BoolVar(&f.supervisor, "supervisor", false, "")
	_ = flags.MarkHidden("supervisor") // It exists.
	cmd.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error {
		if cmd.Flags().NArg() > 0 {
			return &usageError{err, "if it is the program's flag, put -- before the program"}
		}
		return flagError(cmd, err)
	})
	return cmd
}

func (t *appTest) run(cmd *cobra.Command, command []string) error {
	if err := oneOf("format", t.output, "text", "json"); err != nil {
		return &usageError{err, "-o is the format here; the output topic is --output"}
	}
	if t.list {
		return t.listFaults(cmd.OutOrStdout())
	}
	plan, setup, err := t.plan(cmd, command)
	if err != nil {
		return err
	}
	if t.print {
		source, err := plan.Scenario()
		if err == nil {
			_, err = fmt.Fprintf(cmd.OutOrStdout(), "# Generated by ister test. Run it with: ister scenario run FILE\n%s", source)
		}
		return environment(err)
	}
	if t.flags.detach {
		return t.detach(cmd, command)
	}
	t.flags.seed = cmp.Or(t.flags.seed, 1+rand.Int64N(1_000_000))
	display, err := t.display(t.progressOut(cmd), t.flags.progress, t.flags.quiet)
	if err != nil {
		return err
	}
	show := report.NewProgramView(display, plan.View(t.heading(command)))
	ctx, hurry, stop := interruptible(cmd.Context(), cmd.ErrOrStderr())
	defer stop()
	options := run.Options{
		Seed: t.flags.seed, Setup: setup, Binary: t.flags.binary, RunsDir: t.runsDir, RunID: t.flags.runID, Show: show,
		Keep: run.KeepNever, Tie: true, Hurry: hurry,
		Repro: testRepro(cmd, command, t.flags.seed, strings.Join(t.faults, ",")),
	}
	if t.flags.supervisor {
		options.Begun = announce
	}
	record, err := apptest.Execute(ctx, plan, options)
	if err != nil {
		return notBegun(err)
	}
	if !t.json() {
		show.Summary(record)
	}
	result, repro, fewest := testResult{Run: record}, record.Repro, []string(nil)
	if record.Verdict == runfile.Fail && !t.noShrink && !t.flags.supervisor {
		s := apptest.Shrinker{Plan: plan, Options: options, Say: show.Say, Repro: func(faults []string) string {
			return testRepro(cmd, command, t.flags.seed, apptest.List(faults))
		}}
		if result.Shrunk = s.Shrink(ctx, record); result.Shrunk != nil {
			repro, fewest = result.Shrunk.Repro, result.Shrunk.Faults
		}
	}
	if t.json() {
		err = printJSON(cmd.OutOrStdout(), result)
	} else {
		show.Footer(record, repro, fewest)
	}
	if err == nil && record.ExitCode != runfile.ExitPass {
		return &exitError{code: record.ExitCode, silent: true}
	}
	return environment(err)
}

// testResult is what -o json prints: the record of the run, and what shrinking found.
type testResult struct {
	*runfile.Run
	Shrunk *apptest.Shrunk `json:"shrunk,omitempty"`
}

// plan checks the flags. It starts nothing, and asks only an attached cluster.
func (t *appTest) plan(cmd *cobra.Command, command []string) (*apptest.Plan, setups.Setup, error) {
	const brokersMax = 9
	a := &t.flags.attach
	p := &apptest.Plan{
		Brokers: t.brokers, Attached: len(a.admin)+len(a.bootstrap) > 0, Deadline: t.flags.timeout, StopEarly: true,
	}
	switch dash := cmd.ArgsLenAtDash(); {
	case len(command) == 0 && t.deployed() == "":
		return nil, nil, &usageError{errors.New("there is no program to test"),
			"give it after --, as in: ister test --input orders --output invoices -- python3 app.py"}
	case dash > 0:
		return nil, nil, &usageError{fmt.Errorf("%q stands before --, and is no flag", command[0]),
			"put a value with spaces in quotes, and the whole program after --"}
	case t.brokers < 1 || t.brokers > brokersMax:
		return nil, nil, &usageError{err: fmt.Errorf("--brokers %d: expected 1 to %d", t.brokers, brokersMax)}
	case p.Attached && cmd.Flags().Changed("brokers"):
		return nil, nil, &usageError{fmt.Errorf("--brokers does not go with %s", a.given()), "that cluster has its brokers"}
	case !p.Attached && a.command != "":
		return nil, nil, &usageError{errors.New("--broker-command is for an attached cluster"), "give --admin-addr too"}
	case t.runsDir == "":
		return nil, nil, &usageError{errors.New("--runs-dir is empty"), "leave it out, and it is runs"}
	}
	err := above(cmd, "timeout", t.flags.timeout)
	if err != nil {
		return nil, nil, err
	}
	if p.Start, err = startInputs(cmd, t.start, command); err != nil {
		return nil, nil, err
	}
	var setup setups.Setup = fault.Setup{}
	if p.Attached {
		if setup, err = a.applied(cmd.Context(), attach.Setup{}); err != nil {
			return nil, nil, err
		}
		p.Brokers = max(1, len(a.admin))
	}
	if err := p.Choose(t.faults, setup); err != nil {
		return nil, nil, &usageError{err: fmt.Errorf("--faults: %w", err)}
	}
	return p, setup, nil
}

// notBegun gives its exit code to the error of a run that could not begin.
func notBegun(err error) error {
	if _, isUsage := errors.AsType[spec.Problems](err); isUsage {
		return &usageError{err: err}
	}
	return environment(err)
}

// deployed is the file or the image that stands for the program, or "".
func (t *appTest) deployed() string {
	return cmp.Or(*t.start["services"].(*string), *t.start["compose"].(*string), *t.start["image"].(*string))
}

func (t *appTest) heading(command []string) (heading, settings string) {
	text := func(name string) string { return *t.start[name].(*string) }
	expect, copies := text("expect"), "1 copy"
	if *t.start["ordered"].(*bool) {
		expect += ", ordered"
	}
	if n := *t.start["copies"].(*int64); n > 1 {
		copies = fmt.Sprint(n, " copies")
	}
	if text("services")+text("compose") != "" {
		copies = "services" // Each has its own number of copies.
	}
	if t.deployed() != "" {
		command = append([]string{t.deployed()}, command...)
	}
	return fmt.Sprintf("%s -> %s -> %s", text("input"), shellLine(command), cmp.Or(text("output"), "output command")),
		fmt.Sprintf("%s, %s, seed %d", copies, expect, t.flags.seed)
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

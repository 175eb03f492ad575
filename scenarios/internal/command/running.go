package command

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios/internal/catalog"
	"github.com/ister-mq/ister/scenarios/internal/run"
	"github.com/ister-mq/ister/scenarios/internal/spec"
)

type runFlags struct {
	aspects []string
	params  []string
	client  string
	seed    int64
	setup   string
	runID   string
	binary  string
	upgrade string
	keep    string
	timeout time.Duration
	quiet   bool
	secure  bool

	detach     bool
	supervisor bool // started by another command, which is told where the run is
	progress   string

	pause       string
	pauseMax    time.Duration
	from, until string
	repeat      int
	tries       int
	reports     []string
	setupFlags

	matrix, shard string
	count         int // 0: not given
	failFast      bool
}

// The words of flags.
var (
	keepWords  = []string{string(run.KeepNever), string(run.KeepOnFailure), string(run.KeepAlways)}
	pauseWords = []string{string(run.PauseNever), string(run.PauseOnFailure), string(run.PauseEach)}
)

func (c *common) runCommand() *cobra.Command {
	f := &runFlags{}
	cmd := &cobra.Command{
		Use: "run SCENARIO...", Short: "Run scenarios and judge them",
		Long: `Run a scenario and judge it: a name that "ister scenario list" shows, a file, or a directory with a scenario.yaml.
The evidence is in runs/<id>/; "ister scenario report last" shows the result again.

Several scenarios, a directory of them, several setups or --count make a suite. It runs each scenario on each setup,
and has one exit code, and one junit.xml, summary.md and index.html in a directory of its own.

` + exitCodes,
		Example: `  ister scenario run scale-up
  ister scenario run scale-down --seed 7
  ister scenario run reliable-topic-move --client python
  ister scenario run broker-scaling                # all three
  ister scenario run broker-scaling --aspect scale-up --aspect reliable-topic-move
  ister scenario run kill-and-recover --param rounds=20
  ister scenario run broker-scaling --setup process,container,compose
  ister scenario run scale-up rolling-restart --count 5
  ister scenario watch $(ister scenario run broker-scaling --detach)`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 && f.matrix == "" {
				return exactly("SCENARIO")(cmd, args)
			}
			for _, name := range args {
				noteShadowed(cmd.ErrOrStderr(), name)
			}
			isSuite := f.asksForSuite(args)
			pauses := f.pause != string(run.PauseNever) || f.from != ""
			if err := errors.Join(above(cmd, "timeout", f.timeout), above(cmd, "pause-max", f.pauseMax)); err != nil {
				return err
			}
			switch {
			case f.repeat < 1:
				return &usageError{fmt.Errorf("--repeat %d is not a number of runs", f.repeat), "1 or more"}
			case f.tries < 1:
				return &usageError{fmt.Errorf("--tries %d is not a number of runs", f.tries), "1 or more"}
			case cmd.Flags().Changed("count") && (f.count < 1 || f.count > countMax):
				return &usageError{fmt.Errorf("--count %d is not a number of runs", f.count), fmt.Sprint("1 to ", countMax)}
			case f.count > 0 && f.repeat > 1:
				return &usageError{errors.New("--count does not go with --repeat"),
					"--count does all runs, --repeat stops at a failure"}
			case isSuite && pauses:
				return &usageError{errors.New("--pause and --from do not go with a suite"), "name one scenario and one setup"}
			case !isSuite && (f.repeat > 1 || f.tries > 1) && (f.detach || pauses || f.runID != ""):
				return &usageError{errors.New("--repeat and --tries do not go with --detach, --pause, --from and --run-id"), ""}
			case f.tries > 1 && f.until != "":
				return &usageError{errors.New("--tries does not go with --until, which leaves every run inconclusive"), ""}
			case f.runID == "" && cmd.Flags().Changed("run-id"):
				return &usageError{errors.New("--run-id is empty"), "leave it out, and one is made"}
			case f.detach:
				return c.detach(cmd, args)
			case isSuite:
				return c.runSuite(cmd, args, f)
			case pauses && !f.supervisor:
				return c.conduct(cmd, args, f)
			}
			return c.run(cmd, args[0], f)
		},
	}
	cmd.Flags().StringArrayVar(&f.aspects, "aspect", nil, "only this aspect, with what it needs; may be repeated")
	cmd.Flags().StringArrayVarP(&f.params, "param", "p", nil, "name=value; may be repeated")
	cmd.Flags().StringVar(&f.client, "client", "",
		"produce and consume with the library of go, python, java or rust: sets the scenario's parameter client")
	cmd.Flags().Int64Var(&f.seed, "seed", 0, "seed of random choices; 0 picks one")
	cmd.Flags().Var((*commaList)(&f.setup), "setup", "process, netns, container, compose, pods, kubernetes, attach or kafka, or several with commas (default: the scenario's first)")
	cmd.Flags().StringVar(&f.runID, "run-id", "", "name of the run, which must be free (default: one of the time and the scenario)")
	f.add(cmd)
	cmd.Flags().StringVar(&f.binary, "ister-bin", "", "ister binary to run (default: this one, or built from the source tree)")
	cmd.Flags().BoolVar(&f.secure, "secure", false, "brokers and clients speak TLS on every port")
	cmd.Flags().StringVar(&f.upgrade, "upgrade-bin", "", "ister binary of another version to upgrade to (default: the source tree, built with another version)")
	cmd.Flags().StringVar(&f.keep, "keep", "never", "leave the cluster running: never, failure or always")
	cmd.Flags().DurationVar(&f.timeout, "timeout", 0, "bound on the whole run (default: the scenario's deadline)")
	cmd.Flags().BoolVar(&f.detach, "detach", false, "print the run's id and return; the run goes on by itself")
	cmd.Flags().BoolVar(&f.supervisor, "supervisor", false, "")
	_ = cmd.Flags().MarkHidden("supervisor") // it exists
	progressFlag(cmd, &f.progress)
	cmd.Flags().StringVar(&f.pause, "pause", "never", "stop and keep the cluster: never, on-failure, or each (before every step); go on with step or resume")
	cmd.Flags().DurationVar(&f.pauseMax, "pause-max", run.PauseMax, "a pause that lasts longer ends the run")
	cmd.Flags().StringVar(&f.from, "from", "", "pause before this step, and before each after it")
	cmd.Flags().StringVar(&f.until, "until", "", "end the run after this step; what was not judged is inconclusive")
	cmd.Flags().StringSliceVar(&f.reports, "report", run.Formats, "which reports are written: json, junit, md, html")
	cmd.Flags().IntVar(&f.repeat, "repeat", 1, "so many runs, each with the next seed, until one does not pass")
	cmd.Flags().IntVar(&f.count, "count", 0, "so many runs of each, each with the next seed; counts passes and failures")
	cmd.Flags().BoolVar(&f.failFast, "fail-fast", false, "stop a suite at the first run that does not pass")
	cmd.Flags().StringVar(&f.shard, "shard", "", "run one part of a suite, such as 2/4")
	cmd.Flags().StringVar(&f.matrix, "matrix", "", "run what this file lists, which has the output of the command matrix")
	cmd.Flags().IntVar(&f.tries, "tries", 1, "run again with the next seed while a run is inconclusive, so many times at most; a failure counts at once")
	cmd.Flags().BoolVarP(&f.quiet, "quiet", "q", false, "show failures and the result only")
	cmd.SetUsageFunc(printRunUsage)
	return cmd
}

// run runs one scenario on one setup.
func (c *common) run(cmd *cobra.Command, name string, f *runFlags) error {
	f.pickSeed()
	options, rows, err := c.runOptions(cmd, name, f)
	if err = cmp.Or(err, f.checkWords()); err != nil {
		return err
	}
	s := options.Scenario
	if len(rows) > 1 && (f.supervisor || f.runID != "") {
		return &usageError{fmt.Errorf("%s has a table of %d runs, and only one can be detached, paused or named", s.ID, len(rows)),
			"choose a row by its parameters, such as " + rowFlags(rows[0]) + ", or take all as a suite with --count 1"}
	}
	if len(rows) > 1 {
		table := &suiteRunner{common: c, cmd: cmd, flags: f, isTable: true}
		return table.run(f.rowCells(s.ID, options.Setup.Name(), options, rows))
	}
	show, err := c.view(c.progressOut(cmd), f.progress, f.quiet)
	if err != nil {
		return err
	}
	defer show.Close() // before an error is printed
	if f.supervisor {
		options.Begun = announce
	}
	ctx, hurry, stop := interruptible(cmd.Context(), cmd.ErrOrStderr())
	defer stop()
	if err := prepareClients(ctx, s, f.aspects, rows[0], cmd.ErrOrStderr()); err != nil {
		return err
	}
	options.Params = rows[0]
	options.Show = show
	options.Hurry = hurry
	var result error
	passed := 0
	err = f.repeated(ctx, options, func(r *runfile.Run, _ bool) error {
		if result = exitOf(r); result == nil {
			passed++
		}
		return c.printResult(cmd, show, r)
	})
	if err == nil && f.repeat > 1 {
		_, _ = fmt.Fprintf(cmd.ErrOrStderr(), "%d of %d runs passed; --repeat stops at a failure, --count goes on\n",
			passed, f.repeat)
	}
	return cmp.Or(err, result)
}

func (f *runFlags) pickSeed() {
	if f.seed == 0 {
		f.seed = 1 + rand.Int64N(1_000_000)
	}
}

func (f *runFlags) checkWords() error {
	return cmp.Or(oneOf("keep", f.keep, keepWords...), oneOf("pause", f.pause, pauseWords...), knownFormats(f.reports))
}

// runOptions checks the flags against a scenario. rows are the parameters of each run that its table asks for.
func (c *common) runOptions(
	cmd *cobra.Command, name string, f *runFlags,
) (options run.Options, rows []map[string]string, err error) {
	s, err := load(name)
	if err != nil {
		return options, nil, err
	}
	setup, err := c.configured(cmd.Context(), s, f.setup, &f.setupFlags)
	if err == nil {
		err = cmp.Or(addressed(setup), checkImage(setup, f.binary))
	}
	if err != nil {
		return options, nil, err
	}
	params, err := paramsOf(f.params)
	if err == nil && cmd.Flags().Changed("client") {
		err = setClient(s, f.aspects, f.client, params)
	}
	if err != nil {
		return options, nil, err
	}
	if f.upgrade != "" && !upgrades(s) {
		return options, nil, &usageError{fmt.Errorf("--upgrade-bin does not go with %s, which upgrades no broker", s.ID), "upgrade-rolling does"}
	}
	if secured := []string{"process", "netns", "container"}; (f.secure || s.TLS) && !slices.Contains(secured, setup.Name()) {
		return options, nil, &usageError{fmt.Errorf("TLS does not go with --setup %s", setup.Name()), "these do: " + strings.Join(secured, ", ")}
	}
	var named, partOf string
	if isShipped(name) {
		partOf = catalog.WholeOf(name)
	} else {
		file := s.File
		if filepath.Join(name, spec.File) == filepath.FromSlash(file) {
			file = name // the directory, as it was typed
		}
		if named, err = filepath.Abs(file); err != nil {
			return options, nil, environment(err)
		}
	}
	return run.Options{
		Scenario: s, Named: named, PartOf: partOf, Aspects: f.aspects, Seed: f.seed, Setup: setup, Secure: f.secure,
		Binary: f.binary, UpgradeBinary: f.upgrade, RunsDir: c.runsDir, RunID: f.runID, Reports: f.reports,
		Keep: run.Keep(f.keep), Deadline: f.timeout, Pause: run.Pause(f.pause), PauseMax: f.pauseMax,
		From: f.from, Until: f.until,
	}, s.Rows(params), nil
}

// repeated does the runs that --repeat, --count and --tries ask for, and passes each on when it has ended. A run that is
// tried again does not count.
func (f *runFlags) repeated(
	ctx context.Context, options run.Options, ended func(r *runfile.Run, counts bool) error,
) error {
	stopsAtFailure := f.count == 0 || f.failFast
	for n, try := 1, 1; n <= max(f.count, f.repeat); options.Seed++ {
		record, err := run.Execute(ctx, options)
		if record == nil {
			return beginError(err)
		}
		triesAgain := record.ExitCode == runfile.ExitInconclusive && try < f.tries
		if err := ended(record, !triesAgain); err != nil {
			return err
		}
		switch {
		case triesAgain:
			try++
		case record.ExitCode == runfile.ExitInterrupted, record.ExitCode != runfile.ExitPass && stopsAtFailure:
			return nil
		default:
			n, try = n+1, 1
		}
	}
	return nil
}

// upgrades reports whether a scenario looks for a second build.
func upgrades(s *spec.Scenario) bool {
	return slices.ContainsFunc(s.AllSteps(), func(step *spec.Step) bool { return step.Use == "build.find" })
}

// beginError is notBegun for a run whose setup the user has chosen.
func beginError(err error) error {
	if _, isUnable := errors.AsType[*run.UnableError](err); isUnable {
		return &usageError{err: err}
	}
	return notBegun(err)
}

func paramsOf(given []string) (map[string]string, error) {
	params := map[string]string{}
	for _, text := range given {
		name, value, ok := strings.Cut(text, "=")
		if !ok || name == "" {
			return nil, &usageError{fmt.Errorf("--param %q is not name=value", text), ""}
		}
		if _, twice := params[name]; twice {
			return nil, &usageError{fmt.Errorf("--param %s is given twice", name), ""}
		}
		params[name] = value
	}
	return params, nil
}

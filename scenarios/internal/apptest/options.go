package apptest

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/ister-mq/ister/internal/kafkalogin"
	"github.com/ister-mq/ister/internal/leaf/flagname"
	"github.com/ister-mq/ister/internal/leaf/shellword"
	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios/internal/verb"
	"github.com/ister-mq/ister/setups"
)

// Options is the command line of `ister test`. Bind ties each field to its flag. The errors of its methods are
// mistakes in the flags, and name them.
type Options struct {
	// Start describes the program. Its Command is the words after --, and its topics are in Inputs and Outputs.
	Start           verb.AppStart
	Inputs, Outputs []string

	Faults    []string
	Explore   bool
	Budget    time.Duration
	StopEarly bool
	Seed      int64
	NoShrink  bool
	Timeout   time.Duration

	Replay string // the path of a Recording
	Times  int

	ListFaults, PrintScenario bool

	// The cluster is started with so many Brokers, unless an address attaches the test to one that runs.
	Brokers                      int
	BrokerAddrs, AdminAddrs      []string
	CommandConfig, BrokerCommand string
	Binary                       string

	Format, Progress   string
	Quiet, NoColor     bool
	RunsDir, RunID     string
	Detach, Supervisor bool

	// flags tells which of the fields were given, and writes them again for the command that repeats a test.
	flags   *pflag.FlagSet
	singles []*singleValue
}

// Bind defines the flags of `ister test`, and returns the options that parsing them fills.
func Bind(flags *pflag.FlagSet) *Options {
	o := &Options{Start: verb.DefaultAppStart(), flags: flags}
	flags.SortFlags = false
	o.bindStart()
	flags.StringSliceVar(&o.Faults, "faults", []string{"default"},
		"names of faults in their order, default, all or none; default,-NAME leaves one out")
	flags.BoolVar(&o.Explore, "explore", false, "also inject every case that applies to the program")
	flags.DurationVar(&o.Budget, "budget", 0,
		"time for a run, which a slow one exceeds; under 3m it cuts the plan (default 3m; with --explore, none)")
	flags.BoolVar(&o.StopEarly, "stop-early", false, "inject no more faults once a violation is certain")
	flags.StringVar(&o.Replay, "replay", "", "repeat the failure in this file; other flags replace what it has")
	flags.IntVar(&o.Times, "times", 1, "runs of a replay")
	flags.BoolVar(&o.ListFaults, "list-faults", false, "list the faults, and do nothing else")
	flags.Int64Var(&o.Seed, "seed", 0, "seed of the inputs and of random choices; 0 picks one")
	flags.BoolVar(&o.NoShrink, "no-shrink", false, "after a failure, do not look for the fewest faults that show it")
	flags.BoolVar(&o.PrintScenario, "print-scenario", false, "print the test as a scenario, and do nothing else")
	flags.IntVar(&o.Brokers, "brokers", 3, "brokers of the cluster that is started")
	flags.StringSliceVar(&o.BrokerAddrs, flagname.Kafka, nil, "attach to a running cluster, such as Apache Kafka")
	flags.StringSliceVar(&o.AdminAddrs, flagname.Admin, nil, "attach to a running Ister: admin addresses of all brokers")
	kafkalogin.AddFlag(flags, &o.CommandConfig)
	flags.StringVar(&o.BrokerCommand, "broker-command", "", "an executable that starts and ends attached brokers")
	flags.DurationVar(&o.Timeout, "timeout", 15*time.Minute, "bound on one run; --explore and a long --budget raise it")
	flags.StringVarP(&o.Format, "format", "o", "text", "text or json")
	flags.BoolVarP(&o.Quiet, "quiet", "q", false, "show the result only")
	flags.BoolVar(&o.NoColor, "no-color", false, "no colours (also with NO_COLOR set)")
	flags.StringVar(&o.Progress, "progress", "auto", "auto, tty, plain or ndjson")
	flags.StringVar(&o.RunsDir, "runs-dir", runfile.DefaultRunsDir, "directory of the evidence")
	flags.StringVar(&o.RunID, "run-id", "", "name of the run, which must be free")
	flags.StringVar(&o.Binary, "ister-bin", "", "ister binary of the brokers (default: this one)")
	flags.BoolVar(&o.Detach, "detach", false, "print the run's id and return; it goes on, without shrinking")
	flags.BoolVar(&o.Supervisor, "supervisor", false, "")
	_ = flags.MarkHidden("supervisor") // It exists.
	o.singles = watchSingles(flags)
	return o
}

// withHint adds to a mistake what to do about it.
func withHint(err error, hint string) error { return fmt.Errorf("%w (%s)", err, hint) }

// IsAttached reports that the test runs on a cluster which it does not start.
func (o *Options) IsAttached() bool { return len(o.AdminAddrs)+len(o.BrokerAddrs) > 0 }

// IsReplay reports that --replay was given, even without a path.
func (o *Options) IsReplay() bool { return o.flags.Changed("replay") }

const (
	brokersMax = 9
	// exploreTimeout bounds a run that takes every case.
	exploreTimeout = 2 * time.Hour
)

// deadline bounds one run.
func (o *Options) deadline() time.Duration {
	if o.flags.Changed("timeout") {
		return o.Timeout
	}
	deadline := max(o.Timeout, 2*o.Budget)
	if o.Explore || slices.Contains(o.Faults, "all") {
		return max(deadline, exploreTimeout)
	}
	return deadline
}

func (o *Options) checkBounds() error {
	const likeThis = "such as 90s or 5m"
	switch {
	case o.Timeout <= 0:
		return withHint(fmt.Errorf("--timeout %s is not a time above zero", o.Timeout), likeThis)
	case o.Budget <= 0 && o.flags.Changed("budget"):
		return withHint(fmt.Errorf("--budget %s is not a time above zero", o.Budget), likeThis)
	case o.Brokers < 1 || o.Brokers > brokersMax:
		return fmt.Errorf("--brokers %d: expected 1 to %d", o.Brokers, brokersMax)
	case o.Budget > o.deadline():
		return fmt.Errorf("--budget %s is above --timeout %s", o.Budget, o.deadline())
	case o.RunsDir == "":
		return withHint(errors.New("--runs-dir is empty"), "leave it out, and it is runs")
	}
	return nil
}

// Draft checks the options, and returns their plan without its faults. It asks no cluster.
func (o *Options) Draft() (*Plan, error) {
	if err := o.checkBounds(); err != nil {
		return nil, err
	}
	start, err := o.checkedStart()
	if err != nil {
		return nil, err
	}
	start.RestartAtStall = true
	p := &Plan{
		Start: start, Brokers: o.Brokers, Attached: o.IsAttached(), Deadline: o.deadline(),
		StopEarly: o.StopEarly, Explore: o.Explore, Budget: o.Budget,
	}
	if p.Attached {
		p.Brokers = max(1, len(o.AdminAddrs))
	}
	return p, nil
}

// Complete adds the faults to a draft, as far as the cluster can do them.
func (o *Options) Complete(p *Plan, setup setups.Setup) error {
	if err := p.Select(o.Faults, setup); err != nil {
		return fmt.Errorf("--faults: %w", err)
	}
	if o.Budget > 0 && !p.ChoosesFaults() {
		return withHint(errors.New("--budget has no effect: faults that are named are all injected"),
			"it bounds the default plan and --explore; --timeout bounds any run")
	}
	return nil
}

// Heading is the two lines above a test: what flows where, and how it is judged.
func (o *Options) Heading() (heading, settings string) {
	s := o.Start
	expect, copies, command := s.Expect, "1 copy", s.Command
	if s.Ordered {
		expect += ", ordered"
	}
	if s.Copies > 1 {
		copies = fmt.Sprint(s.Copies, " copies")
	}
	if s.Services != "" || s.Compose != "" {
		copies = "services" // Each has its own number of copies.
	}
	if deployed := cmp.Or(s.Services, s.Compose, s.Image); deployed != "" {
		command = append([]string{deployed}, command...)
	}
	heading = fmt.Sprintf("%s -> %s -> %s", cmp.Or(strings.Join(o.Inputs, ", "), "inputs"), shellword.Join(command),
		cmp.Or(strings.Join(o.Outputs, ", "), "its effects"))
	return o.Secrets().Text(heading), fmt.Sprintf("%s, %s, seed %d", copies, expect, o.Seed)
}

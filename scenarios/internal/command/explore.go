package command

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/ister-mq/ister/internal/leaf/plural"
	"github.com/ister-mq/ister/internal/leaf/text"
	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios/internal/driver"
	"github.com/ister-mq/ister/scenarios/internal/explore"
	"github.com/ister-mq/ister/scenarios/internal/run"
	"github.com/ister-mq/ister/setups"
)

type exploreFlags struct {
	budget     time.Duration
	seed       int64
	setup      string
	binary     string
	upgrade    string
	parallel   int
	id         string
	detach     bool
	supervisor bool
	setupFlags
}

const (
	// parallelMax bounds the clusters of an exploration at a time.
	parallelMax = 16
	// exploreIDMax leaves room for the kind of a failure in the id of a file.
	exploreIDMax = 32
)

// ownSetups start their brokers on this machine, in any number and with any flags.
var ownSetups = []string{"process", "netns", "container"}

func (c *common) exploreCommand() *cobra.Command {
	f := &exploreFlags{}
	cmd := &cobra.Command{
		Use: "explore", Short: "Write scenarios, run them, and shrink those that fail", Args: exactly(),
		Long: `Write scenarios and run them until the budget is spent. Each is an operation beside one to three overlapping faults,
and pairs that were not tried before come first. A failure is shrunk to a short scenario file in the runs directory.
An exploration in which no run passed or failed is inconclusive.

` + exitCodes,
		Example: `  ister scenario explore
  ister scenario explore --budget 1h --ister-bin ./ister
  ister scenario explore --setup kafka`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := f.check(cmd); err != nil {
				return err
			}
			if f.detach {
				return c.detachExploration(cmd)
			}
			return c.explore(cmd, f)
		},
	}
	flags := cmd.Flags()
	flags.DurationVar(&f.budget, "budget", 5*time.Minute, "no run begins after this time; those under way are finished")
	flags.Int64Var(&f.seed, "seed", 0, "seed of what is drawn; 0 picks one")
	flags.StringVar(&f.setup, "setup", "process", "process, netns, container, compose, pods, kubernetes, attach or kafka")
	flags.StringVar(&f.binary, "ister-bin", "", "ister binary to run (default: this one, or built from the source tree)")
	flags.StringVar(&f.upgrade, "upgrade-bin", "", "ister binary of another version; without it no upgrade is drawn")
	flags.IntVar(&f.parallel, "parallel", 1, "runs at a time, each with a cluster of its own")
	flags.StringVar(&f.id, "run-id", "", "name of the exploration, with which its files begin (default: one of the time)")
	flags.BoolVar(&f.detach, "detach", false, "print the exploration's name and return; it goes on by itself")
	f.add(cmd)
	// A supervisor is given these two.
	flags.BoolVar(&f.supervisor, "supervisor", false, "")
	flags.String("progress", "", "")
	_ = errors.Join(flags.MarkHidden("supervisor"), flags.MarkHidden("progress")) // They exist.
	return cmd
}

func (f *exploreFlags) check(cmd *cobra.Command) error {
	if err := above(cmd, "budget", f.budget); err != nil {
		return err
	}
	switch {
	case f.parallel < 1 || f.parallel > parallelMax:
		return &usageError{fmt.Errorf("--parallel %d is not a number of runs", f.parallel), fmt.Sprint("1 to ", parallelMax)}
	case f.parallel > 1 && f.setup == "attach":
		return &usageError{errors.New("--parallel does not go with --setup attach, which has one cluster"), ""}
	case f.setup == "kafka" && f.binary+f.upgrade != "":
		return &usageError{errors.New("--ister-bin and --upgrade-bin do not go with --setup kafka"), "KAFKA_HOME names a Kafka"}
	case len(f.id) > exploreIDMax:
		return &usageError{fmt.Errorf("--run-id has %d characters", len(f.id)), fmt.Sprint("at most ", exploreIDMax)}
	}
	if cmd.Flags().Changed("run-id") {
		if err := run.CheckID(f.id); err != nil {
			return &usageError{err: err}
		}
	}
	for _, binary := range [][2]string{{"--ister-bin", f.binary}, {"--upgrade-bin", f.upgrade}} {
		if _, err := os.Stat(binary[1]); binary[1] != "" && err != nil {
			return &usageError{fmt.Errorf("%s: %w", binary[0], err), "give the path of an ister binary"}
		}
	}
	return nil
}

// exploredSetup is the setup that the flags name.
func (c *common) exploredSetup(ctx context.Context, f *exploreFlags) (setups.Setup, error) {
	names := xslices.Map(c.setups, setups.Setup.Name)
	if err := oneOf("setup", f.setup, names...); err != nil {
		return nil, err
	}
	setup, err := f.applied(ctx, c.setups[slices.Index(names, f.setup)])
	if err != nil {
		return nil, err
	}
	return setup, cmp.Or(addressed(setup), checkImage(setup, f.binary))
}

func (c *common) explore(cmd *cobra.Command, f *exploreFlags) error {
	setup, err := c.exploredSetup(cmd.Context(), f)
	if err != nil {
		return err
	}
	ctx, hurry, stop := interruptible(cmd.Context(), cmd.ErrOrStderr())
	defer stop()
	host := &exploreHost{common: c, flags: f, setup: setup, hurry: hurry, out: c.progressOut(cmd)}
	_, isKafka := setup.(setups.Foreign)
	space, err := explore.NewSpace(explore.Target{
		Setup: f.setup, IsKafka: isKafka, IsOwn: slices.Contains(ownSetups, f.setup), CanUpgrade: f.upgrade != "",
		Can: host.can,
	})
	if err != nil {
		return &usageError{fmt.Errorf("setup %s cannot be explored: %w", f.setup, err), ""}
	}
	f.seed = cmp.Or(f.seed, 1+rand.Int64N(1_000_000))
	if err := host.begin(space); err != nil {
		return environment(err)
	}
	if f.supervisor {
		announce("", f.id)
	}
	// This may run a compiler, so it comes after the announcement, for which the starter waits.
	space.Clients = driver.Available(ctx)[1:]
	fold(host.out, "", fmt.Sprintf("%s: seed %d, setup %s, budget %s, clients %s", f.id, f.seed, f.setup, f.budget,
		strings.Join(append([]string{"franz-go"}, space.Clients...), ", ")), "")
	for _, name := range slices.Sorted(maps.Keys(space.LeftOut)) {
		fold(host.out, "  not drawn: ", name+": "+space.LeftOut[name], "")
	}
	options := explore.Options{ID: f.id, Seed: f.seed, Budget: f.budget, Parallel: f.parallel}
	result := explore.Explore(ctx, space, host.coverage, host, options)
	if err := host.Progress("", result); err != nil {
		note(cmd.ErrOrStderr(), err.Error())
	}
	if !c.json() {
		printExploration(cmd.OutOrStdout(), result)
	} else if err := printJSON(cmd.OutOrStdout(), result); err != nil {
		return err
	}
	if result.ExitCode != runfile.ExitPass {
		return &exitError{code: result.ExitCode, silent: true}
	}
	return nil
}

// detachExploration starts one that goes on by itself.
func (c *common) detachExploration(cmd *cobra.Command) error {
	id, pid, err := c.supervise(cmd, nil)
	if err != nil {
		return environment(err)
	}
	state := explore.StateFile(c.runsDir, id)
	if c.json() {
		return printJSON(cmd.OutOrStdout(), map[string]any{"id": id, "state": state, "supervisor": pid})
	}
	_, _ = fmt.Fprintln(cmd.OutOrStdout(), id)
	_, _ = fmt.Fprintf(cmd.ErrOrStderr(), "how far it is: %s; end it: kill %d\n", state, pid)
	return nil
}

func printExploration(out io.Writer, r explore.Result) {
	say := func(format string, args ...any) { _, _ = fmt.Fprintf(out, format+"\n", args...) }
	for _, f := range r.Findings {
		say("\n%s: %s, seen %s", f.Kind, f.Plan, plural.Count(f.Seen, "time"))
		fold(out, "  ", text.Line(f.Message), "")
		say("  %s. %s", plural.Count(f.Steps, "step"), f.Reliability())
		say("  run it:    %s\n  evidence:  %s", f.Command, f.Evidence)
	}
	for _, u := range r.Undecided {
		say("\nundecided: %s", u.Plan)
		fold(out, "  ", text.Line(u.Message), "")
		say("  run it:    %s\n  evidence:  %s", u.Command, u.Evidence)
	}
	for _, left := range r.Leftovers {
		say("\nleft behind: %s", left)
	}
	if r.Error != "" {
		say("\n%s", text.Line(r.Error))
	}
	took := (time.Duration(r.TookMS) * time.Millisecond).Round(time.Second)
	say("\n%s  %s in %s, seed %d",
		strings.ToUpper(string(r.Verdict)), plural.Count(len(r.Findings), "finding"), took, r.Seed)
	say("  runs:   %d passed, %d failed, %d inconclusive, %d in all", r.Passed, r.Failed, r.Inconclusive, r.Runs)
	say("  pairs:  %d of %d tried, %d of them new", r.PairsTried, r.Pairs, r.PairsTried-r.PairsBefore)
}

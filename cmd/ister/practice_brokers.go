package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/internal/leaf/platform"
	"github.com/ister-mq/ister/internal/leaf/practice"
	"github.com/ister-mq/ister/internal/leaf/text"
	"github.com/ister-mq/ister/setups"
	"github.com/ister-mq/ister/setups/process"
)

const (
	// practiceStartMax bounds the wait for a new broker.
	practiceStartMax = time.Minute
	// practiceGrace is how long a broker has to stop in order. Its data is deleted anyway.
	practiceGrace = 5 * time.Second
)

func newPracticeStartCommand() *cobra.Command {
	var brokers int
	c := &cobra.Command{
		Use: "start", Short: "Start a practice cluster in the background",
		Long: `Start a practice cluster in the background, and wait until it is ready.

An earlier one is stopped and deleted first. Every shell with the same user and $TMPDIR
reaches the cluster by --practice, until "ister practice stop".`,
		Args: cobra.NoArgs,
		RunE: runPractice(func(c *cobra.Command) error { return startPractice(c.Context(), c.OutOrStdout(), brokers) }),
	}
	c.Flags().IntVar(&brokers, "brokers", 3, fmt.Sprintf("number of brokers, at most %d", practice.BrokersMax))
	return c
}

func newPracticeAddCommand() *cobra.Command {
	return &cobra.Command{
		Use: "add", Short: "Start one more broker with --join, and print its admin address",
		Long: `Start one more broker with --join, and print its admin address.

It stands for a new machine, and waits until you add it to the cluster.`,
		Example: "  ister admin brokers add $(ister practice add) --wait --practice",
		Args:    cobra.NoArgs,
		RunE:    runPractice(func(c *cobra.Command) error { return addToPractice(c.Context(), c.OutOrStdout()) }),
	}
}

func newPracticeStopCommand() *cobra.Command {
	return &cobra.Command{
		Use: "stop", Short: "Stop the practice cluster, and delete its data", Args: cobra.NoArgs,
		RunE: runPractice(func(c *cobra.Command) error {
			if endBoundPractice(c.OutOrStdout()) {
				return nil
			}
			err := practice.Discard(c.Context(), os.TempDir(), endBrokers)
			switch {
			case errors.Is(err, practice.ErrNone):
				_, err = fmt.Fprintln(c.OutOrStdout(), "There is no practice cluster; nothing was changed.")
			case err == nil:
				_, err = fmt.Fprintln(c.OutOrStdout(), "The practice cluster has stopped, and its data is deleted.")
			}
			return err
		}),
	}
}

// runPractice runs a command when no other of its kind runs. It gives exit status 1 to every error but wrong usage.
func runPractice(do func(*cobra.Command) error) func(*cobra.Command, []string) error {
	return func(c *cobra.Command, _ []string) error {
		if runtime.GOOS == "windows" {
			return wrongUsage("a broker runs on Linux and macOS, not on Windows", "practise in WSL")
		}
		release, err := practice.TakeTurn(c.Context(), os.TempDir())
		if err == nil {
			defer release()
			err = do(c)
		}
		if err == nil || client.AsRefusal(err) != nil {
			return err
		}
		_, _ = fmt.Fprintln(c.ErrOrStderr(), "Error:", text.Lines(err.Error()))
		return errUnhealthy
	}
}

func startPractice(ctx context.Context, out io.Writer, brokers int) error {
	if brokers < 1 || brokers > practice.BrokersMax {
		return wrongUsage(fmt.Sprintf("--brokers: got %d, expected 1 to %d", brokers, practice.BrokersMax), "correct it")
	}
	endBoundPractice(out) // --practice would prefer that one.
	switch err := practice.Discard(ctx, os.TempDir(), endBrokers); {
	case err == nil:
		_, _ = fmt.Fprintln(out, "The earlier practice cluster has stopped, and its data is deleted.")
	case !errors.Is(err, practice.ErrNone):
		return err
	}
	p, err := practice.New(os.TempDir())
	if err != nil {
		return err
	}
	// It is published before any broker starts, so that none runs which `practice stop` cannot find.
	if err := p.Publish(); err != nil {
		return errors.Join(err, os.RemoveAll(p.Dir))
	}
	ctx, cancel := context.WithTimeout(ctx, practiceStartMax)
	defer cancel()
	cluster, err := practiceCluster(ctx, p)
	if err == nil {
		_, err = cluster.Form(ctx, brokers)
	}
	if err != nil {
		practice.End(p.Dir) // Its logs stay until the next start.
		return errors.Join(err, endBrokers(p.Dir))
	}
	_, err = fmt.Fprintf(out, `The practice cluster is ready. Commands reach it with --practice, from any shell.
  Kafka clients  %s
  console        http://%s/ui/
  data and logs  %s
It runs until: ister practice stop
`, firstAddresses(p.Kafka, brokers), p.Admin(1), text.Line(p.Dir))
	return err
}

func addToPractice(ctx context.Context, out io.Writer) error {
	p, err := practice.Started(os.TempDir())
	if bound, isBound := practice.Bound(); isBound && bound != p {
		return wrongUsage("this shell is bound to a practice whose brokers you start yourself",
			"start one with --join, or run `ister practice start`")
	}
	if err != nil {
		return withoutPractice(err)
	}
	started := process.BrokersStarted(p.Dir)
	if started >= practice.BrokersMax {
		return wrongUsage(fmt.Sprintf("a practice has addresses for %d brokers, and all were used", practice.BrokersMax),
			"begin again with `ister practice start`")
	}
	ctx, cancel := context.WithTimeout(ctx, practiceStartMax)
	defer cancel()
	// With seeds, the broker tells the cluster that it is waiting.
	cluster, err := practiceCluster(ctx, p, "--seed-nodes", firstAddresses(p.Raft, started))
	if err != nil {
		return err
	}
	added, err := cluster.Add(ctx)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintln(out, added.Admin)
	return err
}

// practiceCluster is the setup process in the directory of a practice, and on its addresses. Its brokers get further
// flags, and outlive this process and its terminal.
func practiceCluster(ctx context.Context, p practice.Practice, flags ...string) (setups.Cluster, error) {
	binary, err := os.Executable()
	if err != nil {
		return nil, err
	}
	cluster, err := process.Setup{NoDigest: true, Continues: true}.New(ctx, setups.Options{Dir: p.Dir, Binary: binary})
	if err != nil {
		return nil, err
	}
	detach := func(cmd *exec.Cmd) {
		cmd.Env = append(cmd.Env, practice.Variable+"="+p.Dir)
		platform.NewSession(cmd)
	}
	number := process.BrokersStarted(p.Dir)
	cluster.(process.Placer).Place(func(string) (process.Place, error) {
		number++
		return process.Place{Kafka: p.Kafka(number), Admin: p.Admin(number), Raft: p.Raft(number), Adjust: detach}, nil
	})
	// The setup would allow clients from other machines, but these brokers keep the default and do not.
	cluster.(process.Flagged).SetFlags(append(flags, "--insecure=false")...)
	return cluster, nil
}

// endBrokers ends the brokers that were started in the directory of a practice, also those that are frozen.
func endBrokers(dir string) error {
	ledger, err := process.LoadLedger(dir)
	if err != nil {
		return err
	}
	if left := ledger.EndAll(practiceGrace); len(left) > 0 {
		return fmt.Errorf("could not stop %s", strings.Join(left, ", "))
	}
	return nil
}

// firstAddresses lists one kind of address for the brokers from 1 to count.
func firstAddresses(of func(number int) string, count int) string {
	addresses := make([]string, count)
	for i := range addresses {
		addresses[i] = of(i + 1)
	}
	return strings.Join(addresses, ",")
}

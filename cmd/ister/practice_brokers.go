package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"runtime"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/internal/leaf/practice"
	"github.com/ister-mq/ister/internal/leaf/text"
)

// practiceStartMax bounds the wait for a new broker.
const practiceStartMax = time.Minute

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
			err := practice.Discard(c.Context(), os.TempDir())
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

// runPractice gives exit status 1 to every error but wrong usage.
func runPractice(do func(*cobra.Command) error) func(*cobra.Command, []string) error {
	return func(c *cobra.Command, _ []string) error {
		err := do(c)
		if err == nil || client.AsRefusal(err) != nil {
			return err
		}
		_, _ = fmt.Fprintln(c.ErrOrStderr(), "Error:", text.Lines(err.Error()))
		return errUnhealthy
	}
}

func startPractice(ctx context.Context, out io.Writer, brokers int) error {
	if runtime.GOOS == "windows" {
		return wrongUsage("a broker runs on Linux and macOS, not on Windows", "practise in WSL")
	}
	if brokers < 1 || brokers > practice.BrokersMax {
		return wrongUsage(fmt.Sprintf("--brokers: got %d, expected 1 to %d", brokers, practice.BrokersMax), "correct it")
	}
	endBoundPractice(out) // --practice would prefer that one.
	switch err := practice.Discard(ctx, os.TempDir()); {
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
		return errors.Join(fmt.Errorf("another start may be under way: %w", err), os.RemoveAll(p.Dir))
	}
	if err := launchBrokers(ctx, p, 1, brokers); err != nil {
		return errors.Join(err, p.Stop(context.WithoutCancel(ctx)))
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
	number := p.Launched() + 1
	if number > practice.BrokersMax {
		return wrongUsage(fmt.Sprintf("a practice has addresses for %d brokers, and all were used", practice.BrokersMax),
			"begin again with `ister practice start`")
	}
	if err := launchBrokers(ctx, p, number, number); err != nil {
		return err
	}
	_, err = fmt.Fprintln(out, p.Admin(number))
	return err
}

// launchBrokers starts the brokers from first to last. If they form the cluster, it waits until they are ready. Later
// ones join, and it waits until they answer.
func launchBrokers(ctx context.Context, p practice.Practice, first, last int) error {
	binary, err := os.Executable()
	if err != nil {
		return err
	}
	formsCluster := first == 1
	flags := []string{"--seed-nodes", firstAddresses(p.Raft, last)}
	if !formsCluster {
		flags = []string{"--join", "--seed-nodes", firstAddresses(p.Raft, first-1)}
	}
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	var admins []string
	for number := first; number <= last; number++ {
		broker, err := p.Launch(binary, number, flags...)
		if err != nil {
			return fmt.Errorf("start a broker: %w", err)
		}
		// Nobody waits for this goroutine, since the broker is meant to outlive the command.
		go func() {
			_ = broker.Wait()
			fail(fmt.Errorf("a broker has exited; %s ends with: %s", p.Log(number), lastLine(p.Log(number))))
		}()
		admins = append(admins, p.Admin(number))
	}
	check := probe{ready: formsCluster, wait: practiceStartMax, timeout: 2 * time.Second}
	answer := check.run(ctx, admins)
	if answer.Healthy || ctx.Err() != nil {
		return context.Cause(ctx)
	}
	var states strings.Builder
	_ = check.print(&states, answer) // A Builder does not fail.
	return fmt.Errorf("not every broker is %s after %s:\n%sThe logs are in %s", answer.Probe, check.wait, &states, p.Dir)
}

// firstAddresses lists one kind of address for the brokers from 1 to count.
func firstAddresses(of func(number int) string, count int) string {
	addresses := make([]string, count)
	for i := range addresses {
		addresses[i] = of(i + 1)
	}
	return strings.Join(addresses, ",")
}

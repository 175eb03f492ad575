package command

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ister-mq/ister/internal/leaf/plural"
	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios/internal/run"
	"github.com/ister-mq/ister/setups"
)

func (c *common) stopCommand() *cobra.Command {
	return &cobra.Command{
		Use: "stop RUN", Short: "End a run, or the cluster that it kept", Args: exactly("RUN"),
		Long: "End a run: its runner is asked to, cleans up and writes the evidence. Where the runner is gone, the\nprocesses that it recorded are ended. RUN is an id, a unique part of one, a directory, or last.",
		RunE: func(cmd *cobra.Command, args []string) error {
			dir, err := c.findResult(args[0])
			if err != nil {
				return err
			}
			left, err := c.stop(cmd.Context(), dir, func(text string) { fmt.Fprintln(cmd.OutOrStdout(), text) })
			return ended(cmd, "stopped "+dir, left, err)
		},
	}
}

// ended reports how a stop or clean came out.
func ended(cmd *cobra.Command, done string, left []string, err error) error {
	if err := endError(left, err); err != nil {
		return err
	}
	fmt.Fprintln(cmd.OutOrStdout(), done)
	return nil
}

func endError(left []string, err error) error {
	if errors.Is(err, run.ErrRunning) {
		return &usageError{err: err}
	}
	if err != nil {
		return &exitError{code: runfile.ExitEnvironment, err: err}
	}
	if len(left) > 0 {
		return &exitError{code: runfile.ExitLeftovers, err: fmt.Errorf("left behind: %s", strings.Join(left, ", "))}
	}
	return nil
}

// cleanerOf is the cleaner of the setup that a run used; nil where there is none.
func (c *common) cleanerOf(dir string) setups.Cleaner {
	r, err := runfile.LoadRun(dir)
	if err != nil || r.IsSuite() {
		return nil // told by who looks at the run
	}
	for _, setup := range c.setups {
		if cleaner, ok := setup.(setups.Cleaner); ok && setup.Name() == r.Setup {
			return cleaner
		}
	}
	return nil
}

// clean ends and removes what a run left.
func (c *common) clean(ctx context.Context, dir string, purge bool, say func(string)) ([]string, error) {
	return withRuns(dir, func(dir string) ([]string, error) { return run.Clean(ctx, dir, c.cleanerOf(dir), purge, say) })
}

// stop ends a run, or the cluster that it kept.
func (c *common) stop(ctx context.Context, dir string, say func(string)) ([]string, error) {
	return withRuns(dir, func(dir string) ([]string, error) { return run.Stop(ctx, dir, c.cleanerOf(dir), say) })
}

func (c *common) cleanCommand() *cobra.Command {
	var all, purge bool
	cmd := &cobra.Command{
		Use: "clean [RUN]", Short: "End what ended runs left behind, and remove their brokers' data",
		Long: "End processes that a finished or abandoned run started and that still run, and remove its brokers' data.\nThe evidence stays unless --purge is given. Only what a run recorded is touched; a live run is refused.",
		Args: func(cmd *cobra.Command, args []string) error {
			if all == (len(args) > 0) || len(args) > 1 {
				return &usageError{errors.New("clean takes one RUN, or --all"), ""}
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			say := func(text string) { fmt.Fprintln(cmd.OutOrStdout(), text) }
			if !all {
				dir, err := c.findResult(args[0])
				if err != nil {
					return err
				}
				left, err := c.clean(cmd.Context(), dir, purge, say)
				return ended(cmd, "cleaned "+dir, left, err)
			}
			infos, err := run.List(c.runsDir)
			if err != nil {
				return &exitError{code: runfile.ExitEnvironment, err: err}
			}
			var left []string
			cleaned := 0
			for _, info := range infos {
				if info.Live {
					say("left alone, running: " + info.Run.ID)
					continue
				}
				more, err := c.clean(cmd.Context(), c.runsDir+string(os.PathSeparator)+info.Run.ID, purge, say)
				if err != nil {
					return &exitError{code: runfile.ExitEnvironment, err: err}
				}
				left = append(left, more...)
				cleaned++
			}
			hasLiveSuite, err := c.cleanSuites(cmd.Context(), purge, say)
			if err != nil {
				return environment(err)
			}
			if cleaned == len(infos) && !hasLiveSuite {
				if err := run.RemoveCache(c.runsDir); err != nil {
					return &exitError{code: runfile.ExitEnvironment, err: err}
				}
			}
			return ended(cmd, "cleaned "+plural.Count(cleaned, "run"), left, nil)
		},
	}
	cmd.Flags().BoolVar(&all, "all", false, "every run that is not live")
	cmd.Flags().BoolVar(&purge, "purge", false, "remove the evidence as well")
	return cmd
}

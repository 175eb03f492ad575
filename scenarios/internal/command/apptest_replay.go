package command

import (
	"context"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/ister-mq/ister/internal/leaf/text"
	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios/internal/apptest"
	"github.com/ister-mq/ister/scenarios/internal/report"
	"github.com/ister-mq/ister/scenarios/internal/run"
)

// runReplay is ister test --replay.
func (t *appTest) runReplay(cmd *cobra.Command) error {
	o := t.options
	dir, err := os.MkdirTemp("", "ister-replay-")
	if err != nil {
		return environment(err)
	}
	defer func() { _ = os.RemoveAll(dir) }() // What stays only takes room.
	// The command is taken before the recording adds its flags.
	repro := o.Repro(nil)
	recording, err := o.AdoptRecording(dir)
	if err != nil {
		return &usageError{err: err}
	}
	plan, setup, err := t.plan(cmd.Context())
	if err != nil {
		return fmt.Errorf("replay of %s: %w", text.Show(o.Replay), err)
	}
	return t.showing(cmd, setup, func(ctx context.Context, display report.Display, options run.Options) error {
		options.Repro = repro
		return t.showReplay(ctx, cmd, display, apptest.Replayer{
			Plan: plan, Options: options, Violations: recording.Violations, Times: o.Times,
		})
	})
}

// showReplay shows the faults of the first run, and a line for each run if there are several.
func (t *appTest) showReplay(
	ctx context.Context, cmd *cobra.Command, display report.Display, x apptest.Replayer,
) error {
	var show *report.ProgramView
	var ran *apptest.Plan
	x.Show = func(n int, p *apptest.Plan) runfile.Sink {
		if n > 1 {
			show.Say(fmt.Sprintf("  run %d of %d", n, x.Times))
			return nil
		}
		ran, show = p, report.NewProgramView(display, p.View(t.options.Heading()))
		return show
	}
	x.Ended = func(n int, r *runfile.Run) {
		if x.Times > 1 {
			show.RunEnded(n, x.Times, r)
		}
	}
	last, rate, err := x.Replay(ctx)
	if err != nil {
		return notBegun(err)
	}
	if !t.json() {
		show.Summary(last)
		show.Footer(last, report.Labeled{Label: "replay", Text: rate.String()})
	}
	return t.ended(cmd, testResult{Run: last, Coverage: ran.Coverage(last), Rate: &rate})
}

package run

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/ister-mq/ister/internal/leaf/platform"
	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/setups/process"
)

// HistoryFile is what clients saw, in a run's directory.
const HistoryFile = "history.ndjson.gz"

// followEvery is how often a run of another process is looked at.
const followEvery = 50 * time.Millisecond

// ErrAbandoned: the runner went without finishing the run.
var ErrAbandoned = errors.New("the runner is gone and has not finished the run")

// running reports whether a runner may still run on this machine.
func running(runner runfile.Process) bool {
	return runner.PID > 1 && !process.Elsewhere(runner.Started) && platform.MayRun(runner.PID, runner.Started)
}

// look reads the record of a run and whether its runner is alive. A runner writes its
// verdict and ends. So when it is gone, a record without a verdict may be one of the
// moment before, and is read again: only then is the run abandoned.
func look(dir string, alive func(runfile.Process) bool) (*runfile.Run, bool, error) {
	r, err := runfile.LoadRun(dir)
	if err != nil {
		return nil, false, err
	}
	if alive(r.Runner) {
		return r, true, nil
	}
	if r.Verdict == runfile.Running {
		r, err = runfile.LoadRun(dir)
	}
	return r, false, err
}

// Follow passes the events of a run, of this process or another, on to show
// until it has ended or enough says so, and returns the record of then. A run
// whose runner is gone is ErrAbandoned.
func Follow(ctx context.Context, dir string, show runfile.Sink, enough func(runfile.Event) bool) (*runfile.Run, error) {
	ticker := time.NewTicker(followEvery)
	defer ticker.Stop()
	var offset int64
	for {
		// The record is read before the events: what it calls ended has written them.
		r, alive, err := look(dir, running)
		if err != nil {
			return nil, err
		}
		done := false
		offset, err = runfile.ReadEvents(dir, offset, func(e runfile.Event) bool {
			show.Event(e)
			done = enough != nil && enough(e)
			return !done
		})
		if err != nil {
			return nil, fmt.Errorf("follow the run: %w", err)
		}
		switch {
		case done || r.Verdict != runfile.Running:
			return r, nil
		case !alive:
			return r, ErrAbandoned
		}
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return r, ctx.Err()
		}
	}
}

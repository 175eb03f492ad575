package command

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/ister-mq/ister/internal/leaf/atomicfile"
	"github.com/ister-mq/ister/internal/leaf/invocation"
	"github.com/ister-mq/ister/internal/leaf/shellword"
	"github.com/ister-mq/ister/internal/leaf/text"
	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios/internal/explore"
	"github.com/ister-mq/ister/scenarios/internal/run"
	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/scenarios/internal/verb"
	"github.com/ister-mq/ister/setups"
	"github.com/ister-mq/ister/setups/process"
)

// exploreHost runs the files of an exploration as `scenario run` does. It implements explore.Host.
type exploreHost struct {
	*common
	flags    *exploreFlags
	setup    setups.Setup
	hurry    <-chan struct{}
	out      io.Writer
	coverage *explore.Coverage
}

// can is nil if the setup has what a file needs.
func (h *exploreHost) can(file []byte) error {
	s, err := spec.Parse(spec.File, file, verb.Registry{})
	if err != nil {
		return err
	}
	if obstacles := run.Obstacles(s, nil, "", h.setup); len(obstacles) > 0 {
		return obstacles[0].Refused
	}
	return nil
}

// begin takes a name for the exploration, and reads the pairs that earlier ones have tried.
func (h *exploreHost) begin(space *explore.Space) (err error) {
	if err := os.MkdirAll(filepath.Join(h.runsDir, explore.Folder), 0o755); err != nil {
		return fmt.Errorf("make the runs directory: %w; %s", err, run.RunsDirHint)
	}
	if h.coverage, err = explore.LoadCoverage(explore.CoverageFile(h.runsDir, h.setup.Name())); err != nil {
		return err
	}
	isChosen := h.flags.id != ""
	for at := time.Now().UTC(); ; at = at.Add(time.Second) {
		if !isChosen {
			h.flags.id = at.Format("explore-20060102-150405")
		}
		file, err := os.OpenFile(explore.StateFile(h.runsDir, h.flags.id), os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o644)
		switch {
		case err == nil:
			// Whoever is told the name may read the state at once.
			begun := space.Begun(h.flags.id, h.flags.seed, h.coverage)
			return errors.Join(file.Close(), h.Progress("", begun))
		case !errors.Is(err, fs.ErrExist):
			return fmt.Errorf("%w; %s", err, run.RunsDirHint)
		case isChosen:
			return &usageError{fmt.Errorf("there is an exploration %s already", h.flags.id), "choose another --run-id"}
		}
	}
}

// Run keeps the file in the run's directory, so that the run can be repeated.
func (h *exploreHost) Run(ctx context.Context, file []byte, seed int64) (*runfile.Run, error) {
	s, err := spec.Parse(spec.File, file, verb.Registry{})
	if err != nil {
		return nil, fmt.Errorf("a drawn scenario is not valid: %w\n%s", err, file)
	}
	// After an interrupt the run below ends at once, and says so.
	if err := prepareClients(ctx, s, nil, nil, h.out); err != nil && ctx.Err() == nil {
		return nil, err
	}
	id := fmt.Sprintf("%s-%d", h.flags.id, seed-h.flags.seed)
	path := filepath.Join(h.runsDir, id, spec.File)
	var writeErr error
	options := run.Options{
		Scenario: s, Seed: seed, Setup: h.setup, Binary: h.flags.binary, UpgradeBinary: h.flags.upgrade,
		RunsDir: h.runsDir, RunID: id, Keep: run.KeepNever, Hurry: h.hurry, HasAmpleBounds: true,
		Repro: fmt.Sprintf("%s --seed %d", h.commandFor(path, file), seed),
		Begun: func(string, string) { writeErr = os.WriteFile(path, file, 0o600) },
	}
	r, err := run.Execute(ctx, options)
	if err == nil && r.Verdict == runfile.Inconclusive { // The brokers' data proves nothing either.
		_, err = h.clean(context.WithoutCancel(ctx), r.Directory, false, func(string) {})
	}
	return r, errors.Join(err, writeErr)
}

// commandFor is the command that runs a file on what the exploration ran it on.
func (h *exploreHost) commandFor(path string, file []byte) string {
	words := []string{"run", path}
	if configured, ok := h.setup.(setups.Configured); ok {
		words = slices.Concat(words, []string{"--setup", h.setup.Name()}, configured.Flags())
	}
	if h.flags.binary != "" {
		words = append(words, "--ister-bin", h.flags.binary)
	}
	if strings.Contains(string(file), "- build.find") {
		words = append(words, "--upgrade-bin", h.flags.upgrade)
	}
	return invocation.Runner + " " + shellword.Join(words)
}

// Discard leaves a run that has left something behind, since `scenario clean` needs its records.
func (h *exploreHost) Discard(r *runfile.Run) {
	if len(r.Leftovers) > 0 {
		return
	}
	if _, err := run.Clean(context.Background(), r.Directory, nil, true, func(string) {}); err != nil {
		note(h.out, err.Error())
	}
}

func (h *exploreHost) Keep(id string, file []byte) (path, command string, err error) {
	path = filepath.Join(h.runsDir, id+".yaml")
	return path, h.commandFor(path, file), atomicfile.Write(path, file, 0o644)
}

// progressMax bounds a line of progress.
const progressMax = 200

func (h *exploreHost) Progress(line string, sofar explore.Result) error {
	if line != "" {
		took := time.Duration(sofar.TookMS) * time.Millisecond
		_, _ = fmt.Fprintf(h.out, "%3d:%02d  %d of %d pairs  %s\n", int(took.Minutes()), int(took.Seconds())%60,
			sofar.PairsTried, sofar.Pairs, text.Abridge(text.Line(line), progressMax))
	}
	state := explore.State{Result: sofar, Runner: runfile.Process{PID: os.Getpid(), Started: process.StartTime(os.Getpid())}}
	// The state is written last, since whoever sees a verdict in it takes the exploration for ended.
	err := h.coverage.Save(explore.CoverageFile(h.runsDir, h.setup.Name()))
	return errors.Join(err, state.Save(h.runsDir))
}

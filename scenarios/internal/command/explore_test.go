package command

import (
	"context"
	"encoding/json"
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios/internal/explore"
	"github.com/ister-mq/ister/scenarios/internal/fakecluster"
	"github.com/ister-mq/ister/setups"
)

func TestEveryFileThatExploreWritesPassesLint(t *testing.T) {
	t.Parallel()
	for _, target := range []explore.Target{
		{Setup: "process", IsOwn: true, CanUpgrade: true, Clients: []string{"librdkafka", "java"}},
		{Setup: "kafka", IsKafka: true, Can: (&exploreHost{setup: knownSetups[len(knownSetups)-1]}).can},
	} {
		if target.Can == nil {
			target.Can = func([]byte) error { return nil }
		}
		space, err := explore.NewSpace(target)
		if err != nil {
			t.Fatal(err)
		}
		rng, seen := rand.New(rand.NewPCG(1, 1)), map[string]bool{}
		for range 100 {
			p, isDrawn := space.Draw(rng, explore.NewCoverage(), func(p explore.Plan) bool { return seen[p.String()] })
			if !isDrawn {
				break
			}
			seen[p.String()] = true
			file := space.File(p, "drawn")
			if _, problems := LintSource("drawn.yaml", file); len(problems) > 0 {
				t.Fatalf("%v\n%s", problems, file)
			}
		}
	}
}

func TestExploreRefusesWhatCannotWork(t *testing.T) {
	t.Parallel()
	var every []setups.Ability
	for _, a := range setups.Abilities {
		every = append(every, a.Ability)
	}
	for args, want := range map[string]string{
		"--budget 0s":          "not a time above zero",
		"--parallel 0":         "1 to 16",
		"--setup proces":       "did you mean process?",
		"--ister-bin /no/such": "give the path of an ister binary",
		"--run-id A/b":         "is no name of a run",
		"--seed 1":             "it can do none of the faults",
	} {
		words := append([]string{"explore", "--runs-dir", t.TempDir()}, strings.Fields(args)...)
		code, _, errOut := scenario(t, fakecluster.Setup{Without: every}, words...)
		if code != runfile.ExitUsage || !strings.Contains(errOut, want) {
			t.Errorf("%s: exit %d, %s", args, code, errOut)
		}
	}
}

func TestExploringWhereNothingStartsIsNoPass(t *testing.T) {
	t.Parallel()
	runs := t.TempDir()
	code, out, errOut := scenario(t, fakecluster.Setup{NoStart: true}, "explore", "--runs-dir", runs, "-o", "json")
	var r explore.Result
	if err := json.Unmarshal([]byte(out), &r); err != nil || code != runfile.ExitEnvironment {
		t.Fatalf("exit %d, %v\n%s%s", code, err, out, errOut)
	}
	if r.Pairs == 0 || r.PairsTried != 0 || r.Error == "" {
		t.Errorf("%+v", r)
	}
	if state, err := explore.LoadState(runs, r.ID); err != nil || state.Verdict != runfile.Environment {
		t.Errorf("%+v, %v", state, err)
	}
}

// Whoever reads a verdict may start the next exploration, or remove the directory.
func TestThePairsOfAnExplorationAreSavedBeforeItsVerdictShows(t *testing.T) {
	t.Parallel()
	for range 100 {
		runs := t.TempDir()
		host := &exploreHost{common: &common{runsDir: runs}, setup: fakecluster.Setup{}, coverage: explore.NewCoverage()}
		if err := os.Mkdir(filepath.Join(runs, explore.Folder), 0o755); err != nil {
			t.Fatal(err)
		}
		saved := make(chan error, 1)
		go func() { saved <- host.Progress("", explore.Result{ID: "x", Verdict: runfile.Pass}) }()
		for len(saved) == 0 {
			if _, err := os.Stat(explore.StateFile(runs, "x")); err == nil {
				break
			}
		}
		_, err := os.Stat(explore.CoverageFile(runs, host.setup.Name()))
		if err := errors.Join(err, <-saved); err != nil {
			t.Fatal(err)
		}
	}
}

func TestAnInterruptedExplorationEndsWithItsSummary(t *testing.T) {
	t.Parallel()
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	runs := t.TempDir()
	setup := interruptingSetup{interrupt: interrupt}
	var out strings.Builder
	code := execute(ctx, NewCommandOn(setup), []string{"explore", "--runs-dir", runs, "--run-id", "x"}, &out, &out)
	if code != runfile.ExitInterrupted || !strings.Contains(out.String(), "pairs:  0 of") {
		t.Errorf("exit %d\n%s", code, &out)
	}
	if _, err := os.Stat(filepath.Join(runs, "x-1")); err == nil {
		t.Error("the run that was interrupted is still there")
	}
}

// interruptingSetup interrupts the command while the first cluster is made.
type interruptingSetup struct {
	fakecluster.Setup
	interrupt func()
}

func (s interruptingSetup) New(ctx context.Context, _ setups.Options) (setups.Cluster, error) {
	s.interrupt()
	<-ctx.Done()
	return nil, ctx.Err()
}

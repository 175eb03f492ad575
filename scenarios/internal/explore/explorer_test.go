package explore

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ister-mq/ister/internal/runfile"
)

// fakeHost takes 20 s of a bubble's time for each run, which ends as outcome says.
type fakeHost struct {
	outcome func(file string, seed int64) runfile.Run

	mu    sync.Mutex
	runs  map[string]bool // that were not discarded
	files map[string]string
}

func (h *fakeHost) Run(ctx context.Context, file []byte, seed int64) (*runfile.Run, error) {
	r := h.outcome(string(file), seed)
	select {
	case <-time.After(20 * time.Second):
	case <-ctx.Done():
		r = runfile.Run{Verdict: runfile.Interrupted}
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	r.Directory = fmt.Sprint("run-", seed)
	h.runs[r.Directory] = true
	return &r, nil
}

func (h *fakeHost) Discard(r *runfile.Run) {
	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.runs, r.Directory)
}

func (h *fakeHost) Keep(id string, file []byte) (string, string, error) {
	h.files[id] = string(file)
	return id, "scenario run " + id, nil
}

func (*fakeHost) Progress(string, Result) error { return nil }

var passes = runfile.Run{Verdict: runfile.Pass}

func failsIn(step runfile.Step, verdict runfile.Verdict, status runfile.CheckStatus) runfile.Run {
	step.ID = "s"
	return runfile.Run{Verdict: verdict, Steps: []runfile.Step{step}, Criteria: []runfile.Check{{Step: "s", Status: status}}}
}

var (
	lost = runfile.Step{Use: "load.verify", Outputs: map[string]any{"first_violation": "acked_lost: record 7 is gone"}}
	hid  = runfile.Step{Use: "health.verify", Outputs: map[string]any{"hidden": "writes", "why": "it says healthy"}}

	loses  = failsIn(lost, runfile.Fail, runfile.CheckFail)
	lies   = failsIn(hid, runfile.Fail, runfile.CheckFail)
	isLate = failsIn(runfile.Step{Use: "load.wait"}, runfile.Inconclusive, runfile.NotEvaluated)
)

// explored explores for an hour, or until it is interrupted after some time.
func explored(t *testing.T, parallel int, interrupt time.Duration, outcome func(string, int64) runfile.Run) (r Result, h *fakeHost) {
	t.Helper()
	space := spaceOf(t, everything)
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), interrupt)
		defer cancel()
		h = &fakeHost{outcome: outcome, runs: map[string]bool{}, files: map[string]string{}}
		r = Explore(ctx, space, NewCoverage(), h, Options{ID: "x", Seed: 100, Budget: time.Hour, Parallel: parallel})
	})
	return r, h
}

const never = 24 * time.Hour

func has(file string, words ...string) bool {
	return !slices.ContainsFunc(words, func(word string) bool { return !strings.Contains(file, word) })
}

func TestEachBugIsShrunkToItsFaultsAndTheSearchGoesOn(t *testing.T) {
	for _, parallel := range []int{1, 3} {
		r, h := explored(t, parallel, never, func(file string, _ int64) runfile.Run {
			switch {
			case has(file, "broker.pause", "network.cut_off"):
				return loses
			case has(file, "broker.slow", "health.verify"):
				return lies
			}
			return passes
		})
		if r.Verdict != runfile.Fail || r.ExitCode != runfile.ExitFail || r.Passed < 50 {
			t.Fatalf("%+v", r)
		}
		kinds := map[string]bool{}
		for _, f := range r.Findings {
			faults := map[string]int{"acked-lost": 2, "health-hides-writes": 1}[f.Kind]
			isShrunk := strings.Count(f.Plan, "+") == faults-1 && f.Steps <= 4
			if !kinds[f.Kind] && (!isShrunk || !has(h.files[f.File], "failed again in 5 of 5 runs", f.Message)) {
				t.Errorf("%+v\n%s", f, h.files[f.File])
			}
			kinds[f.Kind] = true
			if !h.runs[f.Evidence] {
				t.Errorf("the evidence of %s was removed", f.File)
			}
		}
		if len(kinds) != 2 || len(r.Findings) > 4 || len(h.runs) != len(r.Findings) {
			t.Errorf("%d runs are kept for %+v", len(h.runs), r.Findings)
		}
	}
}

func TestAFailureThatDoesNotRepeatIsStillReported(t *testing.T) {
	r, h := explored(t, 1, never, func(_ string, seed int64) runfile.Run {
		if seed == 103 {
			return loses
		}
		return passes
	})
	if r.ExitCode != runfile.ExitFail || len(r.Findings) != 1 || !h.runs["run-103"] {
		t.Fatalf("%+v", r)
	}
	if file := h.files[r.Findings[0].File]; !has(file, "failed again in 0 of 5 runs") {
		t.Error(file)
	}
}

func TestAnotherFailureDoesNotCountWhileShrinking(t *testing.T) {
	r, _ := explored(t, 1, never, func(_ string, seed int64) runfile.Run {
		if seed == 101 {
			return loses
		}
		return lies
	})
	if len(r.Findings) != 2 || r.Findings[0].Kind != "acked-lost" || r.Findings[0].Repeated != 0 ||
		!strings.Contains(r.Findings[0].Plan, "+") || r.Findings[1].Repeated != 5 {
		t.Errorf("%+v", r.Findings)
	}
}

func TestAStepThatABusyMachineExcusesIsNoSymptomOfAFailure(t *testing.T) {
	r := &runfile.Run{
		Verdict: runfile.StepError,
		Steps: []runfile.Step{
			{ID: "wait", Use: "load.wait", Within: "kill", Status: runfile.StepFailed},
			{ID: "join", Use: "broker.join", Status: runfile.StepFailed},
			{ID: "ended", Use: "broker.pause", Status: runfile.StepFailed},
		},
		Failures: []runfile.Failure{
			{Message: "step wait (load.wait) did not do its work; this proves nothing: the machine was busy"},
			{Message: "step join (broker.join): it crashed"},
		},
	}
	if got := symptomsOf(r); len(got) != 1 || got[0].Kind != "broker-join-fails" {
		t.Errorf("%+v", got)
	}
}

func TestWhatAnExplorationAmountsTo(t *testing.T) {
	brokenStep := runfile.Run{Verdict: runfile.StepError, Steps: []runfile.Step{{Use: "admin", Status: runfile.StepFailed}}}
	brokenStep.Failures = []runfile.Failure{{Message: "step  (admin): refused"}}
	for name, c := range map[string]struct {
		run       runfile.Run
		interrupt time.Duration
		exit      int
		findings  int
	}{
		"all pass":           {passes, never, runfile.ExitPass, 0},
		"a busy machine":     {isLate, never, runfile.ExitInconclusive, 0},
		"nothing can start":  {runfile.Run{Verdict: runfile.Environment}, never, runfile.ExitEnvironment, 0},
		"a step fails":       {brokenStep, never, runfile.ExitStep, 1},
		"a broker is left":   {runfile.Run{Verdict: runfile.Pass, Leftovers: []string{"b1"}}, never, runfile.ExitLeftovers, 0},
		"Ctrl-C in a shrink": {loses, 30 * time.Second, runfile.ExitInterrupted, 1},
	} {
		t.Run(name, func(t *testing.T) {
			r, _ := explored(t, 1, c.interrupt, func(string, int64) runfile.Run { return c.run })
			if r.ExitCode != c.exit || len(r.Findings) != c.findings {
				t.Errorf("exit code %d, findings %+v", r.ExitCode, r.Findings)
			}
			if isJudged := r.Passed+r.Failed > 0; isJudged != (r.PairsTried > 0) {
				t.Errorf("%d runs were judged, and %d pairs count as tried", r.Passed+r.Failed, r.PairsTried)
			}
			if took := time.Duration(r.TookMS) * time.Millisecond; took > time.Hour+20*time.Second {
				t.Errorf("it took %s", took)
			}
		})
	}
}

package mcp

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios"
)

// The first release's broker-scaling lacks steps before six others, a destructive one among them.
func TestStepsInTheOrderOfTheFirstReleasePass(t *testing.T) {
	t.Parallel()
	unknownThen := []string{"group", "further", "traffic_up", "further_down", "balance_down", "quiet_down", "read_down"}
	all, err := shippedSteps()
	if err != nil {
		t.Fatal(err)
	}
	c, _ := overPipes(t, onFakeCluster(t, nil), revisions[1])
	c.ok("scenario_start", map[string]any{"scenario": "broker-scaling", "params": quick, "seed": 7, "pause": "each", "run_id": "old"})
	for _, one := range all {
		if one.Scenario != "broker-scaling" || slices.Contains(unknownThen, one.Step) {
			continue
		}
		args := map[string]any{"run_id": "old", "step": one.Step}
		if one.Step == "unloaded" {
			c.fails("scenario_step", map[string]any{"run_id": "old", "step": "removed"}, codeStepNotNext)
		}
		if body := c.step("scenario_step", args); body["step"] != one.Step || body["recorded"] != false {
			t.Fatalf("%s: %v", one.Step, body)
		}
	}
	if _, last := finish(c, "old", 0); last["verdict"] != "pass" {
		t.Fatalf("ended with %v", last)
	}
}

// pausedBefore is a call to a run that waits before a step. The run has no runner, and the call does not look for one.
func pausedBefore(t *testing.T, s *Server, scenario string, pause runfile.Pause, left []string) (*orderedStep, *standing) {
	t.Helper()
	at := &standing{
		record: &runfile.Run{ID: "run", Scenario: scenario, Verdict: runfile.Running},
		state:  &runfile.State{State: runfile.StatePaused, Pause: &pause, StepsLeft: left},
	}
	return &orderedStep{server: s, watch: &watcher{dir: t.TempDir()}, run: "run", asked: time.Now().Add(time.Hour)}, at
}

// Every step with inserted ones, on each kind of server: they are ordered one at a time, never on a read-only server
// if they change something, never again after a failure, and the tool's annotations cover them.
func TestInsertedStepsStayWithinFiltersAndAnnotations(t *testing.T) {
	t.Parallel()
	all, err := shippedSteps()
	if err != nil {
		t.Fatal(err)
	}
	for _, filter := range []Filter{{}, {NoDestructive: true}, {ReadOnly: true}} {
		s := newTestServer(t, func(c *Config) { c.Filter = filter })
		for scenario, steps := range releasedAfter {
			for id := range steps {
				one := s.stepTable[scenario][id]
				between := insertedBefore(all, one).steps
				if len(between) == 0 {
					t.Fatalf("no step is inserted before %s of %s", id, scenario)
				}
				checkInserted(t, s, one, between)
			}
		}
	}
}

func checkInserted(t *testing.T, s *Server, one scenarios.StepTool, between []scenarios.StepTool) {
	t.Helper()
	filter, left := s.config.Filter, []string{}
	changes, destroys := false, false
	for _, step := range between {
		left = append(left, step.Step)
		changes = changes || Risk(step.Risk) != ReadOnly
		destroys = destroys || Risk(step.Risk).destructive()
	}
	isRefused := changes && filter.ReadOnly
	if row := s.byName[one.Name]; row != nil && !isRefused {
		a := row.annotations()
		saysHarmless := a.ReadOnlyHint != nil || a.DestructiveHint != nil
		if changes && a.ReadOnlyHint != nil || destroys && !filter.NoDestructive && saysHarmless {
			t.Errorf("%+v: %s does more than %s says", filter, one.Name, mustJSON(a))
		}
	}
	for _, hasFailed := range []bool{false, true} {
		o, at := pausedBefore(t, s, one.Scenario, runfile.Pause{Number: 1, Step: left[0], Failed: hasFailed}, append(left, one.Step))
		o.step = one.Step
		o.inserted = insertedSteps{steps: between}.under(filter)
		code := ""
		if refusal, isOne := errors.AsType[*failure](o.order(t.Context(), at)); isOne {
			code = refusal.Code
		}
		order, isGiven, err := runfile.OrderOf(o.watch.dir, 1)
		if err != nil {
			t.Fatal(err)
		}
		wantCode := ""
		switch {
		case isRefused:
			wantCode = codeStepNotNext
		case hasFailed:
			wantCode = codeStepFailed
		}
		if code != wantCode || isGiven != (wantCode == "") || isGiven && order.Until != left[0] {
			t.Errorf("%+v: %s, failed %v: got %q and the order %+v, expected %q", filter, one.Name, hasFailed, code, order, wantCode)
		}
	}
}

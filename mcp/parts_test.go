package mcp

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/ister-mq/ister/scenarios"
)

func TestPartsAreListedShownAndPlannedByTheirNames(t *testing.T) {
	c := inProject(t, Filter{})
	listed := fmt.Sprint(c.ok("scenario_list", nil)["scenarios"])
	for _, name := range []string{"scale-up", "scale-down", "reliable-topic-move"} {
		if !strings.Contains(listed, "aspects:["+name+"] id:"+name) {
			t.Errorf("%s is not listed: %s", name, listed)
		}
		if shown := c.ok("scenario_show", map[string]any{"scenario": name}); shown["id"] != name {
			t.Errorf("%s is shown as %v", name, shown["id"])
		}
		byName := c.ok("scenario_plan", map[string]any{"scenario": name, "limit": 20})
		byAspect := c.ok("scenario_plan", map[string]any{"scenario": "broker-scaling", "aspects": name, "limit": 20})
		if fmt.Sprint(byName["steps"]) != fmt.Sprint(byAspect["steps"]) {
			t.Errorf("the plan of %s is %v, and that of the aspect %v", name, byName["steps"], byAspect["steps"])
		}
		started := c.ok(startName, map[string]any{"scenario": name})
		if started["command"] != "ister scenario run "+name {
			t.Errorf("%s is started by %v", name, started["command"])
		}
		c.ok("scenario_stop", map[string]any{"run_id": started["run_id"]})
	}
}

func TestAPartIsAToolsetWithItsStepsAndWhatStartsThem(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"scale-up", "scale-down", "reliable-topic-move", "broker-scaling"} {
		s := onFakeCluster(t, func(c *Config) { c.Filter.Toolsets = []string{name} })
		c, _ := overPipes(t, s, revisions[1])
		plan, err := scenarios.Plan(name, nil)
		must(t, err)
		want := slices.Clone(toolsOfARun)
		for _, step := range plan {
			if step.Within == "" && step.Stage != "on_failure" {
				want = append(want, "broker_scaling_"+step.ID)
			}
		}
		if got := c.tools(); !slices.Equal(got, want) {
			t.Errorf("%s has %v, want %v", name, got, want)
		}
		c.fails(startName, map[string]any{"scenario": "soak"}, codeInvalidArgument)
		c.fails(startName, map[string]any{"scenario": name, "more_scenarios": "soak"}, codeInvalidArgument)
		c.fails(startName, map[string]any{"scenario": name, "setup": "attach"}, codeInvalidArgument)
		started := c.ok(startName, map[string]any{"scenario": name, "pause": "each"})
		done := c.ok("broker_scaling_cluster", nil)
		if next, _ := done["next_step"].(map[string]any); done["scenario"] != name || next["tool"] != "broker_scaling_topics" {
			t.Errorf("the first step of %s gives %v", name, done)
		}
		c.ok("scenario_stop", map[string]any{"run_id": started["run_id"]})
	}
}

func TestTheFirst40ToolsRunAndFindWhateverIsSwitchedOn(t *testing.T) {
	t.Parallel()
	s := newTestServer(t, nil)
	c, _ := overPipes(t, s, revisions[1])
	for _, toolset := range slices.Concat([]string{toolsetScenario, "scale-up", "broker-scaling"}, optional[:4]) {
		c.ok(enableName, map[string]any{"toolset": toolset})
		names := c.tools()
		for _, needed := range []string{startName, "scenario_wait", "scenario_report", findName, callName} {
			if !slices.Contains(names[:40], needed) {
				t.Errorf("with %s, %s is not among the first 40", toolset, needed)
			}
		}
		distinct := slices.Compact(slices.Sorted(slices.Values(names)))
		if on := len(s.tools); len(names) != on || len(distinct) != on {
			t.Errorf("with %s, the pages have %d tools, %d distinct, of %d", toolset, len(names), len(distinct), on)
		}
	}
}

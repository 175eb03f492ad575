package mcp

import "testing"

func TestASuiteIsStoppedAndReportedAsOneRun(t *testing.T) {
	t.Parallel()
	s := newTestServer(t, func(c *Config) { c.Runner = []string{c.Runner[0], roleScenario} })
	c, _ := overPipes(t, s, revisions[1])
	c.fails(startName, map[string]any{"scenario": "scale-up", "setups": []string{attached}}, codeRunNotContained)
	c.fails(startName, map[string]any{"scenario": "scale-up", "setups": []string{"pods,attach"}}, codeInvalidArgument)
	start := map[string]any{"scenario": "scale-down", "more_scenarios": []string{"scale-up"}, "count": 50, "run_id": "both"}
	suite := map[string]any{"run_id": c.ok(startName, start)["run_id"]}
	if again := c.ok(startName, start); again["already"] != true {
		t.Errorf("again: %v", again)
	}
	if runs := c.ok("scenario_status", suite)["runs"].([]any); len(runs) != 1 {
		t.Errorf("status: %v", runs)
	}
	for _, tool := range []string{"scenario_stop", "scenario_wait"} {
		if got := c.ok(tool, suite); got["verdict"] != "interrupted" || got["ended"] != true {
			t.Errorf("%s: %v", tool, got)
		}
	}
	report := c.ok("scenario_report", map[string]any{"run_id": latest})
	rows := report["rows"].([]any)
	if report["run_id"] != suite["run_id"] || len(rows) != 2 || rows[1].(map[string]any)["status"] != "not run" {
		t.Errorf("report: %v", report)
	}
}

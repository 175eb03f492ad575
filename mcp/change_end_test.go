package mcp

import (
	"encoding/json"
	"maps"
	"regexp"
	"testing"

	protocol "github.com/mark3labs/mcp-go/mcp"
)

// underWay matches what the stub says only in its first response to a change, and the words and calls for that state.
var underWay = regexp.MustCompile(`RUNNING|CANCELLING|LEARNER|"running":true|"moves":3[,}]|` +
	`is being|has begun|under way|comes into|leaves|gets its share|see how far|wait for its end|wait until it`)

func TestEveryChangeThatIsAwaitedTellsOnlyOfItsEnd(t *testing.T) {
	t.Parallel()
	cluster := newStub(t)
	cluster.isQuick = true
	s := newTestServer(t, func(c *Config) { c.Endpoints = []string{cluster.url} })
	try := func(row *tool, args map[string]any) {
		in, err := validate(row, mustJSON(args))
		must(t, err)
		a, err := s.replanAndChange(t.Context(), in, "")
		must(t, err)
		if found := underWay.Find(mustJSON([]any{a.summary, a.body, a.next})); found != nil {
			t.Errorf("%s says %q, and has %s", row.name, a.summary, found)
		}
	}
	for i := range s.known {
		if row := &s.known[i]; row.changesCluster() && !needsMore[row.name] {
			args := map[string]any{}
			maps.Copy(args, plausible[row.name])
			try(row, args)
		}
	}
	for _, stage := range []string{"start", "drain", "advance", "cancel", "remove"} {
		try(s.find("cluster_scale_in"), map[string]any{"node_id": 3, "step": stage})
	}
}

func TestATaskHasNoFieldFromItsStartThatItsEndContradicts(t *testing.T) {
	t.Parallel()
	ended := waited{RunID: "one", Ended: true, Verdict: "pass"}
	running, idle := kafkaStatus{}, kafkaStatus{Outcome: &kafkaOutcome{Moved: 3}}
	running.State, idle.State = "running", "idle"
	result := func(body any) *protocol.CallToolResult { return toolResult(json.RawMessage(mustJSON(body)), false) }
	stale := regexp.MustCompile(`"running"|"ended":false|next_step|"outcome":null`)
	for _, c := range [][3]any{
		{startedRun{RunID: "one", First: &nextStep{}}, ended, reported{Verdict: "pass"}},
		{resumed{RunID: "one", Verdict: "running"}, ended, reported{Verdict: "pass"}},
		{exploration{Verdict: "running"}, exploration{Verdict: "fail", Ended: true}, exploration{Ended: true}},
		{running, idle, idle},
	} {
		whole, err := withOutcome(result(c[0]), result(c[1]), result(c[2]))
		must(t, err)
		if found := stale.Find(mustJSON(whole.StructuredContent)); found != nil {
			t.Errorf("a task that began with %T ends with %s", c[0], found)
		}
	}
}

func TestAnOrderThatComesBeforeItsPauseIsNotLost(t *testing.T) {
	t.Parallel()
	c, _ := overPipes(t, onFakeCluster(t, nil), revisions[1])
	c.ok(startName, map[string]any{"scenario": "broker-scaling", "params": quick, "pause": "each", "run_id": "one"})
	defer c.ok("scenario_stop", map[string]any{"run_id": "one"})
	for _, until := range []string{"cluster", "topics"} {
		for isRefused := true; isRefused; {
			out := c.call("scenario_resume", map[string]any{"run_id": "one", "until": until})
			isRefused = out.isError
			if isRefused && out.body["code"] != codeRunNotPaused {
				t.Fatal(out.body)
			}
		}
	}
	_, last := finishOrPause(c, "one")
	if next := last["pause"].(map[string]any)["next_step"].(map[string]any); next["step"] != "load" {
		t.Errorf("the run is paused before %v", next["step"])
	}
}

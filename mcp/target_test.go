package mcp

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ister-mq/ister/internal/runfile"
)

func TestAdminToolsNameTheirClusterAndStayOnIt(t *testing.T) {
	t.Parallel()
	own, ofRun := newStub(t), newStub(t)
	s := newTestServer(t, func(c *Config) { c.Endpoints = []string{own.url} })
	c, _ := overPipes(t, s, revisions[1])
	c.ok(startName, map[string]any{"scenario": "kill-and-recover", "run_id": "one"})
	c.fails("brokers_balance", map[string]any{"run_id": "one"}, codeUnreachable)
	if err := (runfile.Endpoints{Admin: []string{ofRun.url}}).Save(filepath.Join(s.config.RunsDir, "one")); err != nil {
		t.Fatal(err)
	}
	body := c.ok("brokers_balance", nil)
	if !strings.Contains(fmt.Sprint(body["cluster"]), own.url) ||
		!strings.Contains(body["summary"].(string), "NOT that of run one") {
		t.Errorf("without run_id: %v, %v", body["cluster"], body["summary"])
	}

	body = c.ok("brokers_balance", map[string]any{"run_id": "last"})
	if got := fmt.Sprint(body["cluster"]); got != fmt.Sprintf("map[admin:[%s] run_id:one]", ofRun.url) {
		t.Errorf("with run_id: %s", got)
	}
	tool, planned := firstNext(c.ok(firstNext(body)))
	c.fails(tool, map[string]any{"plan_id": planned["plan_id"]}, codePlanArguments)
	c.ok(tool, planned)
	if len(own.made()) != 0 || len(ofRun.made()) != 1 {
		t.Errorf("changed %v in the server's cluster, and %v in the run's", own.made(), ofRun.made())
	}
	refused := c.fails("topics_describe", map[string]any{"name": "none", "run_id": "one"}, "TOPIC_NOT_FOUND")
	if got := fmt.Sprint(refused["fix"], refused["cluster"]); strings.Count(got, "run_id:one") != 2 {
		t.Errorf("a refusal: %s", got)
	}

	c.ok("scenario_stop", map[string]any{"run_id": "one"})
	c.fails("brokers_balance", map[string]any{"run_id": "one"}, codeRunEnded) // Another cluster may have its ports.
}

// The runner writes its last event some time before its record.
func TestNoResultSaysBothAVerdictAndRunning(t *testing.T) {
	t.Parallel()
	s := serverWithARun(t)
	c, _ := overPipes(t, s, revisions[1])
	events, err := os.OpenFile(filepath.Join(s.config.RunsDir, "one", runfile.EventsFile), os.O_APPEND|os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = events.Close() }()
	if _, err := events.WriteString(`{"seq":303,"event":"run_ended","text":"pass"}` + "\n"); err != nil {
		t.Fatal(err)
	}
	body := c.ok("scenario_wait", map[string]any{"run_id": "one", "until": "end", "max_wait_s": 0})
	if got := string(mustJSON(body)); body["verdict"] != "running" || strings.Contains(got, "pass") {
		t.Errorf("%s", got)
	}
}

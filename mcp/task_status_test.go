package mcp

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ister-mq/ister/internal/runfile"
)

// taskMessage has the fields by which requests, responses and notifications speak of a task.
type taskMessage struct {
	ID     any
	Method string
	Params struct {
		Status string
		Meta   map[string]struct{ TaskID string } `json:"_meta"`
	}
	Result struct {
		Status string
		Task   struct{ TaskID string }
	}
}

func TestTheStatusOfATaskFollowsItsQuestionAndItsResult(t *testing.T) {
	t.Parallel()
	for action, want := range map[string]string{"decline": "failed", "accept": "completed"} {
		cluster := newStub(t)
		send, got := rawStdio(t, newTestServer(t, func(c *Config) { c.Endpoints = []string{cluster.url} }))
		var seen []taskMessage
		await := func(id any, method string) taskMessage {
			for i := 0; ; i++ {
				if i == len(seen) {
					seen = append(seen, taskMessage{})
					got.lines.Scan()
					must(t, json.Unmarshal(got.lines.Bytes(), &seen[i]))
				}
				if m := seen[i]; m.Method == method && (method != "" || m.ID == id) {
					return m
				}
			}
		}
		withForms := strings.Replace(handshake, `"capabilities":{}`, `"capabilities":{"elicitation":{}}`, 1)
		send(request(1, "initialize", withForms))
		got.next()
		send(request(2, "tools/call", `{"name":"topics_delete","arguments":{"name":"/default/orders"}}`))
		_, planned := firstNext(rawBody(t, got.next()))
		send(request(3, "tools/call", fmt.Sprintf(`{"name":"topics_delete","arguments":%s,"task":{}}`, mustJSON(planned))))
		task, question := await(3.0, "").Result.Task.TaskID, await(nil, "elicitation/create")
		if named := question.Params.Meta["io.modelcontextprotocol/related-task"].TaskID; named != task {
			t.Errorf("the question of task %s names %q", task, named)
		}
		send(request(4, "tasks/get", `{"taskId":"`+task+`"}`))
		if status := await(4.0, "").Result.Status; status != "input_required" {
			t.Errorf("while it asks, the task is %s", status)
		}
		send(fmt.Sprintf(`{"jsonrpc":"2.0","id":%s,"result":{"action":%q}}`, mustJSON(question.ID), action))
		notified := await(nil, "notifications/tasks/status").Params.Status
		send(request(5, "tasks/get", `{"taskId":"`+task+`"}`))
		if status := await(5.0, "").Result.Status; status != want || notified != want {
			t.Errorf("after %s, the task is %s, and was announced as %s", action, status, notified)
		}
	}
}

func TestAResultIsToldFromARunOnlyWhileThatHasACluster(t *testing.T) {
	t.Parallel()
	own := newStub(t)
	s := newTestServer(t, func(c *Config) { c.Endpoints = []string{own.url} })
	c, _ := overPipes(t, s, revisions[1])
	c.ok(startName, map[string]any{"scenario": "kill-and-recover", "run_id": "one"})
	must(t, runfile.Endpoints{Admin: []string{newStub(t).url}}.Save(filepath.Join(s.config.RunsDir, "one")))
	c.ok("scenario_stop", map[string]any{"run_id": "one"})
	if summary := fmt.Sprint(c.ok("brokers_balance", nil)["summary"]); strings.Contains(summary, "run one") {
		t.Error(summary)
	}
}

func TestThePlanOfADecommissionSaysWhatMoves(t *testing.T) {
	t.Parallel()
	cluster := newStub(t)
	c, _ := overPipes(t, newTestServer(t, func(c *Config) { c.Endpoints = []string{cluster.url} }), revisions[1])
	plan := string(mustJSON(c.ok("cluster_decommission", map[string]any{"node_id": 3})))
	for _, want := range []string{`"replicas":3`, `"bytes_moved":`, "a new home"} {
		if !strings.Contains(plan, want) {
			t.Errorf("%s is not in %s", want, plan)
		}
	}
}

func TestAListOfTopicsKeepsTheirPartitions(t *testing.T) {
	t.Parallel()
	if got := fmt.Sprintf("%q", splitPartitioned("7, orders:0,2,audit,5")); got != `["7" "orders:0,2" "audit" "5"]` {
		t.Error(got)
	}
}

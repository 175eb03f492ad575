//go:build e2e

package mcp

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/modelcontextprotocol/go-sdk/mcp"
	"github.com/twmb/franz-go/pkg/kgo"
)

// What a task may cost an agent. The bytes are the arguments and the whole results, which carry their JSON twice: as
// text and as structured content.
const (
	taskCallsMax = 8
	taskBytesMax = 30_000
)

// build compiles the program in a directory.
func build(t *testing.T, dir string) string {
	t.Helper()
	bin := filepath.Join(t.TempDir(), filepath.Base(dir))
	if out, err := exec.Command("go", "build", "-C", dir, "-o", bin, ".").CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return bin
}

// agent makes a first call, and after it only calls that a result suggests.
type agent struct {
	*foreign
	calls []string
	bytes int
}

// newAgent starts a server in an empty project. Its runs end with the test.
func newAgent(t *testing.T, ister string, flags ...string) *agent {
	project := t.TempDir()
	must(t, os.Mkdir(filepath.Join(project, ".git"), 0o755))
	t.Cleanup(func() {
		_ = exec.Command(ister, "scenario", "stop", "last", "--runs-dir", filepath.Join(project, "runs")).Run()
	})
	server := exec.Command(ister, append([]string{"mcp", "--work-dir", project}, flags...)...)
	return &agent{foreign: connectForeign(t, &mcp.CommandTransport{Command: server})}
}

func (a *agent) ask(tool string, args map[string]any) map[string]any {
	a.t.Helper()
	result, err := a.session.CallTool(a.t.Context(), &mcp.CallToolParams{Name: tool, Arguments: args})
	if err != nil || result.IsError {
		a.t.Fatalf("%s: %v %s", tool, err, mustJSON(result))
	}
	size := len(mustJSON(args)) + len(mustJSON(result))
	a.calls, a.bytes = append(a.calls, fmt.Sprint(tool, " ", size)), a.bytes+size
	if len(a.calls) > taskCallsMax {
		a.t.Fatalf("more than %d calls: %v", taskCallsMax, a.calls)
	}
	body := result.StructuredContent.(map[string]any)
	if body["shortened"] != nil {
		a.t.Errorf("%s: the result is cut", tool)
	}
	return body
}

// until makes the first suggested call of each result, up to that of a tool.
func (a *agent) until(last string, body map[string]any) map[string]any {
	a.t.Helper()
	for {
		tool, args := firstNext(body)
		if tool == "" {
			a.t.Fatalf("nothing is suggested after %v: %v", a.calls, body)
		}
		if body = a.ask(tool, args); tool == last {
			return body
		}
	}
}

// done checks and prints the cost of a task.
func (a *agent) done(answer any) {
	a.t.Helper()
	a.t.Logf("%d calls, %d bytes: %s\n%v", len(a.calls), a.bytes, strings.Join(a.calls, ", "), answer)
	if a.bytes > taskBytesMax {
		a.t.Errorf("more than %d bytes", taskBytesMax)
	}
}

// rowOf finds the object with an id in a list of a result.
func rowOf(t *testing.T, rows any, key, id string) map[string]any {
	t.Helper()
	list, _ := rows.([]any)
	i := slices.IndexFunc(list, func(row any) bool { return row.(map[string]any)[key] == id })
	if i < 0 {
		t.Fatalf("no %s %s in %v", key, id, rows)
	}
	return list[i].(map[string]any)
}

func TestAgentTasks(t *testing.T) {
	ister := build(t, "../cmd/ister")

	t.Run("why is this group lagging", func(t *testing.T) {
		admin := clusterWithAStuckConsumer(t, ister)
		a := newAgent(t, ister, "--admin-addr", admin, "--read-only")
		why := a.until(lagName, a.ask(lagName, nil))
		if lag := rowOf(t, why["groups"], "group_id", "billing")["lag"]; string(mustJSON(lag)) != "260" {
			t.Errorf("the lag is %v", lag)
		}
		rowOf(t, why["reasons"], "code", "STALLED")
		rowOf(t, why["reasons"], "code", "NEVER_COMMITTED")
		rowOf(t, a.until("records_read", why)["records"], "value", "order 40")
		a.done(why["reasons"])
	})

	t.Run("kill the controller during a rebalance", func(t *testing.T) {
		a := newAgent(t, ister)
		found := a.ask("scenario_list", map[string]any{"about": "kill the controller during a rebalance"})
		lesson := a.ask(verbsName, rowOf(t, found["next"], "tool", verbsName)["args"].(map[string]any))
		rowOf(t, lesson["verbs"], "verb", "broker.kill")
		rowOf(t, lesson["verbs"], "verb", "brokers.rebalance")
		report := a.until("scenario_report", lesson)
		overlap := rowOf(t, report["rows"], "id", "broker_kill_overlaps")
		if report["verdict"] != "pass" || overlap["status"] != "pass" {
			t.Errorf("%v", report)
		}
		a.done(report["summary"])
	})

	verdicts := map[string]string{"ignored_delivery_error": "fail", "ignored_delivery_error_fixed": "pass"}
	for program, verdict := range verdicts {
		t.Run("test "+program, func(t *testing.T) {
			a := newAgent(t, ister, "--allow-commands")
			args := map[string]any{"command": []string{build(t, "../examples/go/"+program)},
				"input": "orders", "output": "invoices", "flags": []string{"--budget=45s"}}
			report := a.until("scenario_report", a.ask(programName, args))
			if report["verdict"] != verdict {
				t.Fatalf("%v", report)
			}
			if verdict == "fail" {
				rowOf(t, report["violations"], "kind", "lost")
				a.until("scenario_logs", report)
			}
			a.done(report["summary"])
		})
	}

	t.Run("run scale-down and give the CV", func(t *testing.T) {
		a := newAgent(t, ister)
		report := a.until("scenario_report", a.ask("scenario_list",
			map[string]any{"about": "run scale-down and give the CV"}))
		cv := rowOf(t, report["rows"], "id", "cv")
		if _, err := strconv.ParseFloat(cv["observed"].(string), 64); err != nil || cv["aspect"] != "scale-down" {
			t.Errorf("%v", cv)
		}
		a.done(fmt.Sprint(report["summary"], "; CV ", cv["observed"]))
	})
}

// clusterWithAStuckConsumer has 300 records in 3 partitions, and a member that has committed 40 and hangs. It returns
// the admin address.
func clusterWithAStuckConsumer(t *testing.T, ister string) string {
	idle, err := os.ReadFile("sdktest/testdata/idle/scenario.yaml")
	must(t, err)
	f := newAgent(t, ister)
	run := f.ok(firstNext(f.ok(writeName, map[string]any{"yaml": string(idle)})))["run_id"]
	within(t, "the broker is up", func() bool {
		news := f.ok("scenario_wait", map[string]any{"run_id": run, "after_seq": 0, "until": "end", "max_wait_s": 1})
		return strings.HasPrefix(news["doing"].(string), "main/idle")
	})
	f.ok("topics_create", map[string]any{"run_id": run, "name": "bills", "partitions": 3})
	for i := range 6 {
		var values []string
		for j := range 50 {
			values = append(values, fmt.Sprint("order ", i%2*50+j))
		}
		f.ok("records_write", map[string]any{"run_id": run, "name": "bills", "partition": i / 2, "values": values})
	}
	at := f.ok("cluster_status", map[string]any{"run_id": run})["self_endpoints"].(map[string]any)
	consumer, err := kgo.NewClient(kgo.SeedBrokers(at["kafka"].(string)), kgo.ConsumeTopics("bills"),
		kgo.ConsumerGroup("billing"), kgo.DisableAutoCommit())
	must(t, err)
	t.Cleanup(consumer.Close)
	read := consumer.PollRecords(t.Context(), 40).Records()
	must(t, consumer.CommitRecords(t.Context(), read...))
	return at["admin"].(string)
}

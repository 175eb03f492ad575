//go:build e2e

package mcp

import (
	"fmt"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/ister-mq/ister/setups/porttest"
)

// realBroker has addresses that are kept for it until it starts.
type realBroker struct{ kafka, admin, raft string }

func newRealBrokers(t *testing.T, n int) []realBroker {
	brokers := make([]realBroker, n)
	for i := range brokers {
		at := porttest.Addresses(t, 3)
		brokers[i] = realBroker{kafka: at[0], admin: at[1], raft: at[2]}
	}
	return brokers
}

func (b realBroker) start(t *testing.T, ister string, flags ...string) {
	own := []string{"broker", "--data-dir", t.TempDir(), "--broker-addr", b.kafka, "--admin-addr", b.admin, "--raft-addr", b.raft}
	process := exec.Command(ister, append(own, flags...)...)
	must(t, process.Start())
	t.Cleanup(func() {
		_ = process.Process.Signal(syscall.SIGKILL)
		_ = process.Wait()
	})
}

// proven makes a call, and the calls that it suggests up to the verdict, which has to be a pass.
func (a *agent) proven(tool string, args map[string]any) {
	a.t.Helper()
	a.calls, a.bytes = nil, 0
	body := a.ask(tool, args)
	if body["status"] == statusPlanned {
		body = a.ask(firstNext(body))
	}
	a.t.Log(body["summary"])
	report := a.until("scenario_report", body)
	if report["verdict"] != "pass" || len(report["leftovers"].([]any)) > 0 {
		a.t.Fatalf("%v", report)
	}
	a.done(report["summary"])
}

// The cluster is the user's: no run has started it.
func TestAgentTasksOnTheUsersCluster(t *testing.T) {
	ister, brokers := build(t, "../cmd/ister"), newRealBrokers(t, 4)
	seeds := strings.Join([]string{brokers[0].raft, brokers[1].raft, brokers[2].raft}, ",")
	for _, b := range brokers[:3] {
		b.start(t, ister, "--seed-nodes", seeds)
	}
	a := newAgent(t, ister, "--admin-addr", brokers[0].admin)
	within(t, "the cluster is up", func() bool {
		status, _ := a.call("cluster_status", nil)
		return status["active_brokers"] == 3.0
	})
	for _, topic := range []string{"orders", "old"} {
		a.ok("topics_create", map[string]any{"name": topic, "partitions": "4"})
		a.ok("records_write", map[string]any{"name": topic, "values": []any{map[string]any{"id": 1}, 2, "three"}})
	}

	t.Log(a.fails(addNodeName, map[string]any{"prove": true}, codeNoBrokerWaits)["advice"])
	brokers[3].start(t, ister, "--join", "--seed-nodes", seeds)
	within(t, "the broker waits", func() bool { _, isError := a.call(addNodeName, nil); return !isError })
	a.proven(addNodeName, map[string]any{"prove": "true"})
	if added := rowOfID(t, a.ok("brokers_list", nil)["brokers"], 4); added["replicas"] == 0.0 {
		t.Errorf("the new broker is %v", added)
	}
	a.proven(callName, map[string]any{"tool": "topics_delete", "args": map[string]any{"name": "old", "prove": true}})
	a.proven("cluster_decommission", map[string]any{"node_id": 1, "prove": true}) // the one that the server talks to

	watch := map[string]any{"scenario": proofScenario, "setup": attached, "params": map[string]any{"topics": 1, "watch": "3s"}}
	again := a.fails(startName, watch, codePlanRequired)["fix"].(map[string]any)
	a.proven(startName, again["args"].(map[string]any))
	if topics := a.ok("topics_list", nil); topics["total"] != 1.0 {
		t.Errorf("left are %v", topics["topics"])
	}
}

func rowOfID(t *testing.T, rows any, id int) map[string]any {
	t.Helper()
	for _, row := range rows.([]any) {
		if broker := row.(map[string]any); fmt.Sprint(broker["broker_id"]) == fmt.Sprint(id) {
			return broker
		}
	}
	t.Fatalf("no broker %d in %v", id, rows)
	return nil
}

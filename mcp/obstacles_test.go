package mcp

import (
	"strings"
	"testing"

	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/admin/health"
	"github.com/ister-mq/ister/admin/ops"
)

// An agent tells its user the summary, so that has to name what keeps replicas from moving.
func TestSummariesNameWhatKeepsReplicasFromMoving(t *testing.T) {
	t.Parallel()
	cluster := newStub(t)
	cluster.isQuick, cluster.isFull = true, true
	s := newTestServer(t, func(c *Config) { c.Endpoints = []string{cluster.url} })
	c, _ := overPipes(t, s, revisions[2])
	check := func(what, summary string) {
		if !strings.Contains(summary, "the disk of node 4 is full") || strings.Contains(summary, "has its share") {
			t.Errorf("%s: %s", what, summary)
		}
	}
	calls := map[string]map[string]any{
		"cluster_onboarding": {"node_id": 4}, "cluster_onboard": {"node_id": 4}, "cluster_departures": {},
		"cluster_decommission": {"node_id": 3}, "cluster_scale_in": {"node_id": 3, "step": "start"},
	}
	for _, name := range []string{"brokers_rebalance", "brokers_unload", "topics_move", "topics_set_replication"} {
		calls[name] = plausible[name]
		plan := c.ok(callName, map[string]any{"tool": name, "args": calls[name]})
		_, args := firstNext(plan)
		check(name+", carried out", c.ok(callName, map[string]any{"tool": name, "args": args})["summary"].(string))
	}
	for name, args := range calls {
		check(name, c.ok(callName, map[string]any{"tool": name, "args": args})["summary"].(string))
	}
	in, err := validate(s.find(addNodeName), mustJSON(map[string]any{"node_addr": "127.0.0.1:4"}))
	must(t, err)
	added, err := s.replanAndChange(t.Context(), in, "")
	must(t, err)
	check(addNodeName, added.summary)
	if !client.IsReason(added.failed, ops.ReasonShareIncomplete) {
		t.Errorf("a broker with a full disk was added with the error %v", added.failed)
	}
	c.fails(addNodeName, map[string]any{"node_addr": "127.0.0.1:4"}, ops.ReasonShareIncomplete)
}

func TestAnUnknownResultIsAnErrorThatKeepsWhatWasFound(t *testing.T) {
	t.Parallel()
	cluster := newStub(t)
	s := newTestServer(t, func(c *Config) { c.Endpoints = []string{cluster.url} })
	c, _ := overPipes(t, s, revisions[2])
	args := map[string]any{"tool": "replicas_verify", "args": map[string]any{"topic": "/default/away"}}
	got := c.fails(callName, args, "REPLICAS_UNKNOWN")
	if found, _ := got["partitions"].([]any); len(found) != 1 || got["retry"] != true {
		t.Errorf("got %v, expected one partition, and that a retry may help", got)
	}
}

func TestALeavingBrokerLeadsToWhatBlocksIt(t *testing.T) {
	t.Parallel()
	if call := lead(health.Finding{Code: "BROKER_LEAVING"}, health.Facts{}); call == nil || call.Tool != "cluster_departures" {
		t.Errorf("got %v", call)
	}
}

func TestAWaitForHealthOutlastsADeparture(t *testing.T) {
	t.Parallel()
	report := health.Report{Status: health.Healthy}
	if !isSettled(health.Facts{}, report) {
		t.Error("a cluster at rest is not settled")
	}
	report.Findings = []health.Finding{{Code: "BROKER_LEAVING", Severity: health.Info}}
	if isSettled(health.Facts{}, report) {
		t.Error("a cluster is settled while a broker leaves")
	}
}

// Work may end between two calls, so each tool that follows it leads on, whether it finds the work running or ended.
func TestToolsThatFollowWorkLeadOn(t *testing.T) {
	t.Parallel()
	for _, hasEnded := range []bool{false, true} {
		cluster := newStub(t)
		cluster.isQuick = hasEnded
		s := newTestServer(t, func(c *Config) { c.Endpoints = []string{cluster.url} })
		c, _ := overPipes(t, s, revisions[2])
		for name, args := range map[string]map[string]any{
			"cluster_departures": {}, "cluster_moves": {}, "operations_show": plausible["operations_show"],
		} {
			result := c.ok(callName, map[string]any{"tool": name, "args": args})
			if next, _ := result["next"].([]any); len(next) == 0 {
				t.Errorf("%s leads nowhere; the work has ended: %t", name, hasEnded)
			}
		}
	}
}

func TestADeletionThatAPartitionDoesNotConfirmIsAnError(t *testing.T) {
	t.Parallel()
	cluster := newStub(t)
	c, _ := overPipes(t, newTestServer(t, func(c *Config) { c.Endpoints = []string{cluster.url} }), revisions[2])
	call := map[string]any{"tool": "topics_delete_records", "args": map[string]any{"name": "orders", "everything": true}}
	_, call["args"] = firstNext(c.ok(callName, call))
	c.fails(callName, call, "DELETION_INCOMPLETE")
}

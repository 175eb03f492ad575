package mcp

import (
	"encoding/json"
	"io"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ister-mq/ister/internal/runfile"
)

// recordingRunner is a runner that only writes its words and its token into a file.
func recordingRunner(t *testing.T) (runner []string, said func() string) {
	file := filepath.Join(t.TempDir(), "words")
	return []string{"sh", "-c", `echo "$* token=$ISTER_ADMIN_TOKEN" >` + file, "sh", "scenario"}, func() string {
		raw, _ := os.ReadFile(file)
		return string(raw)
	}
}

// Each tool that changes a cluster leaves its change to the proof's command, which makes it once the proof runs.
func TestEveryChangeRunsUnderTheProof(t *testing.T) {
	t.Parallel()
	cluster := newStub(t)
	cluster.isQuick = true
	runner, said := recordingRunner(t)
	s := newTestServer(t, func(c *Config) { c.Endpoints, c.Runner = []string{cluster.url}, runner })
	for i := range s.known {
		row := &s.known[i]
		if !row.changesCluster() {
			continue
		}
		args := map[string]any{"prove": true, "name": "a", "values": "b"}
		if !needsMore[row.name] {
			args = map[string]any{"prove": true}
			maps.Copy(args, plausible[row.name])
		}
		in, err := validate(row, mustJSON(args))
		must(t, err)
		if needsMore[row.name] {
			continue
		}
		if row.planned() {
			in.effect, err = row.plan(t.Context(), s, in)
			must(t, err)
		}
		id, before := s.newRunID("prove"), len(cluster.made())
		must(t, s.startProof(t.Context(), id, in))
		if len(cluster.made()) != before || !strings.Contains(said(), "mcp --carry-out "+s.besideRun(id, callSuffix)) {
			t.Fatalf("%s: changed %v, and ran %s", row.name, cluster.made()[before:], said())
		}
		cluster.drift() // as the proof's topics do
		call, err := readProvenCall(s.besideRun(id, callSuffix))
		must(t, err)
		if err := s.carryOut(t.Context(), call, io.Discard); err != nil || len(cluster.made()) == before {
			t.Fatalf("%s: %v, and changed %v", row.name, err, cluster.made()[before:])
		}
		run := &runfile.Run{ID: id}
		a, err := s.proofAnswer(proofState{RunID: id, Verdict: string(runfile.Pass)}, run)
		must(t, err)
		result, err := s.result(row, in, a)
		must(t, err)
		var body map[string]any
		must(t, json.Unmarshal(result.StructuredContent.(json.RawMessage), &body))
		checkResult(t, row, body)
		for _, verdict := range []string{"fail", "inconclusive", verdictAbandoned} {
			if _, err := s.proofAnswer(proofState{RunID: id, Verdict: verdict}, run); err == nil {
				t.Errorf("%s: the verdict %s is no error", row.name, verdict)
			}
		}
	}
	if _, err := s.proofAnswer(proofState{Verdict: string(runfile.Pass)}, &runfile.Run{ID: "none"}); err == nil {
		t.Error("a proof passes whose change was not made")
	}
}

func TestAProofDoesNotCarryOutAnotherEffect(t *testing.T) {
	t.Parallel()
	cluster := newStub(t)
	s := newTestServer(t, func(c *Config) { c.Endpoints = []string{cluster.url} })
	call := &provenCall{
		Tool: "topics_delete", Effect: "of a topic with another id", args: []byte(`{"name":"/default/orders"}`),
		file: filepath.Join(t.TempDir(), "call"),
	}
	err := s.carryOut(t.Context(), call, io.Discard)
	if err == nil || !strings.Contains(err.Error(), codePlanDrifted) || len(cluster.made()) > 0 {
		t.Errorf("%v, and changed %v", err, cluster.made())
	}
}

func TestAProofThatFailsIsAnError(t *testing.T) {
	t.Parallel()
	cluster := newStub(t)
	s := newTestServer(t, func(c *Config) { c.Endpoints = []string{cluster.url} })
	release(t, s.config.RunsDir)
	c, _ := overPipes(t, s, revisions[2])
	_, planned := firstNext(c.ok("brokers_rebalance", nil))
	planned["prove"] = true
	body := c.fails("brokers_rebalance", planned, codeProofFailed)
	if !strings.Contains(body["message"].(string), "has not been begun") || len(body["blockers"].([]any)) != 1 {
		t.Errorf("%v", body)
	}
}

func TestAddingABrokerOffersAPlan(t *testing.T) {
	t.Parallel()
	cluster := newStub(t)
	c, _ := overPipes(t, newTestServer(t, func(c *Config) { c.Endpoints = []string{cluster.url} }), revisions[2])
	if body := c.fails(addNodeName, nil, codeNoBrokerWaits); !strings.Contains(body["advice"].(string), "--join") {
		t.Errorf("%v", body)
	}
	plan := c.ok(addNodeName, map[string]any{"node_addr": "127.0.0.1:4", "dry_run": true})
	if plan["dry_run"] != true || plan["role"] != "LEARNER" || plan["status"] != statusPlanned || len(cluster.made()) > 0 {
		t.Fatalf("%v", plan)
	}
	c.fails(addNodeName, map[string]any{"node_addr": "127.0.0.1:5", "plan_id": plan["plan_id"]}, codePlanArguments)
	if done := c.ok(firstNext(plan)); done["status"] != statusDone || len(cluster.made()) != 1 {
		t.Errorf("%v", done)
	}
}

func TestARunAttachesToTheServersClusterWithAPlan(t *testing.T) {
	t.Parallel()
	cluster := newStub(t)
	runner, said := recordingRunner(t)
	configure := func(c *Config) { c.Endpoints, c.Runner, c.Token = []string{cluster.url}, runner, "a-secret" }
	s := newTestServer(t, configure)
	c, _ := overPipes(t, s, revisions[2])
	args := map[string]any{"scenario": "broker-scaling", "setup": attached}
	again := c.fails(startName, args, codePlanRequired)["fix"].(map[string]any)
	if said() != "" {
		t.Fatalf("without a plan it ran %s", said())
	}
	id := c.ok(startName, again["args"].(map[string]any))["run_id"].(string)
	words, token, _ := strings.Cut(said(), "token=")
	if !strings.Contains(words, "--setup attach --admin-addr="+cluster.url) || strings.Contains(words, "a-secret") ||
		token != "a-secret\n" {
		t.Errorf("it ran %s", said())
	}
	must(t, s.contained(&runfile.Run{ID: id, Setup: attached}))
	careful, _ := overPipes(t, newTestServer(t, func(c *Config) { configure(c); c.Filter.NoDestructive = true }), revisions[2])
	careful.fails(startName, args, codeInvalidArgument)
}

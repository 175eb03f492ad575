package verb

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/scenarios/internal/fakecluster"
	"github.com/ister-mq/ister/scenarios/internal/history"
	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/setups"
)

// fakeEnv has a fake cluster of three brokers with the topic orders.
func fakeEnv(t *testing.T) *Env {
	dir := t.TempDir()
	cluster, err := fakecluster.Setup{}.New(t.Context(), setups.Options{Dir: dir})
	if err != nil {
		t.Fatal(err)
	}
	env := NewEnv(Config{
		Dir: dir, Brokers: 3, Cluster: cluster, Recorder: history.NewRecorder(), Topics: []string{"orders"},
		Say: func(string) {},
	})
	t.Cleanup(func() {
		env.Close()
		cluster.Close(t.Context())
	})
	mustStep(t, env, "cluster.start", nil)
	mustStep(t, env, "topic.create", map[string]any{"name": "orders"})
	return env
}

func resolved(t *testing.T, env *Env, use, broker string) string {
	t.Helper()
	with, err := registry[use].Resolve(t.Context(), env, map[string]any{"broker": broker})
	if err != nil {
		t.Fatalf("%s: %v", broker, err)
	}
	return with["broker"].(string)
}

func TestRolesMeanWhatTheClusterSays(t *testing.T) {
	env := fakeEnv(t)
	env.racks = []string{"a", "b"}
	controller := env.label(mustStep(t, env, "cluster.status", nil)["controller"].(int64))
	leader := env.label(mustStep(t, env, "topic.describe", map[string]any{"name": "orders"})["leader"].(int64))
	for role, want := range map[string]string{
		"controller": controller, "leader": leader, "leader:orders/0": leader, "newest": "b3", "b2": "b2",
		"all": "b1,b2,b3", "rack:a": "b1,b3", "b3, rack:a": "b3,b1",
	} {
		if got := resolved(t, env, "broker.kill", role); got != want {
			t.Errorf("%s is %s, expected %s", role, got, want)
		}
	}
	for env.Seed = range int64(4) {
		if other := resolved(t, env, "broker.kill", "other"); other == controller {
			t.Errorf("other is the controller %s", other)
		}
		if follower := resolved(t, env, "broker.kill", "follower"); follower == leader {
			t.Errorf("follower is the leader %s", follower)
		}
	}
	first := mustStep(t, env, "broker.pause", map[string]any{"broker": "other"})["broker"]
	if second := resolved(t, env, "broker.kill", "other"); second == first || second == controller {
		t.Errorf("other is %s, while %s is frozen and %s is the controller", second, first, controller)
	}
	with, err := registry["broker.unload"].Resolve(t.Context(), env, map[string]any{"broker": "newest"})
	if err != nil || with["node_id"] != int64(3) {
		t.Errorf("%v, %v", with, err)
	}
	_, err = tryStep(t.Context(), env, "broker.kill", map[string]any{"broker": "leader:orders/7"})
	if err == nil || !strings.Contains(err.Error(), "orders has no partition 7") {
		t.Errorf("got %v", err)
	}
}

func TestRestartOfARoleMeansTheBrokerThatWasKilledInIt(t *testing.T) {
	env := fakeEnv(t)
	killed := mustStep(t, env, "broker.kill", map[string]any{"broker": "leader"})["broker"].(string)
	if next := resolved(t, env, "broker.pause", "leader:orders"); next == killed {
		t.Fatalf("%s still leads", killed)
	}
	if removed := resolved(t, env, "cluster.remove", "leader"); removed != killed {
		t.Errorf("%s is to be removed, and %s was killed", removed, killed)
	}
	out := mustStep(t, env, "broker.restart", map[string]any{"broker": "leader"})
	if !env.runs(killed) || out["serves"] != true {
		t.Errorf("%s runs: %t; %v", killed, env.runs(killed), out)
	}
}

func TestUndoingAKillStartsOnlyWhatItEnded(t *testing.T) {
	env := fakeEnv(t)
	undo := func(out map[string]any) map[string]any {
		return mustStep(t, env, "broker.restart", map[string]any{"broker": out["broker"], "stopped": out["stopped"]})
	}
	outer := mustStep(t, env, "broker.kill", map[string]any{"broker": "b1,b2"})
	undo(mustStep(t, env, "broker.stop", map[string]any{"broker": "b1"}))
	last := undo(mustStep(t, env, "broker.kill", map[string]any{"broker": "all"}))
	if running := namesOf(env.running()); !slices.Equal(running, []string{"b3"}) {
		t.Errorf("%v run", running)
	}
	if last["back"] != true || last["serves"] != false || !strings.Contains(last["says"].(string), "only 1 of 3") {
		t.Errorf("without a majority: %v", last)
	}
	mustStep(t, env, "broker.restart", map[string]any{"broker": "b1"})
	if out := undo(outer); out["serves"] != true || len(env.running()) != 3 {
		t.Errorf("%v", out)
	}
}

func TestRestartStopsABrokerThatRuns(t *testing.T) {
	env := fakeEnv(t)
	out := mustStep(t, env, "broker.restart", map[string]any{"broker": "b2"})
	if seen := env.Recorder.Snapshot().Disturbances; out["serves"] != true || len(seen) != 1 {
		t.Errorf("%v, with the disturbances %v", out, seen)
	}
}

// parsedStep reads a file with a cluster in racks and one more step, and lints it.
func parsedStep(t *testing.T, step string) (*spec.Step, string) {
	t.Helper()
	s, err := spec.Parse("t.yaml", []byte(`apiVersion: scenario/v1
id: t
title: T
description: D
risk: destructive
setups: [process]
cluster: {brokers: 3}
setup:
  - {id: cluster, use: cluster.start, with: {racks: [east, west]}}
aspects:
  - id: a
    title: A
    steps:
      - {id: s, `+step+`}
    criteria:
      - {id: c, title: C, metric: cluster.count, op: "==", value: 3}
`), Registry{})
	if err != nil {
		t.Fatalf("%s: %v", step, err)
	}
	var said []string
	for _, p := range CheckOrder(s) {
		said = append(said, p.Message+"; "+p.Hint)
	}
	return s.Aspects[0].Steps[0], strings.Join(said, "\n")
}

func TestLintJudgesRolesSettingsAndCommands(t *testing.T) {
	admin := func(command string) string { return `use: admin, with: {command: ["` + command + `"]}` }
	settings := func(entry string) string { return "use: broker.restart, with: {broker: b1, settings: {" + entry + "}}" }
	config := func(entry string) string { return "use: topic.create, with: {name: t, config: {" + entry + "}}" }
	for step, want := range map[string]string{
		"use: broker.kill, with: {broker: 'rack:east'}":               "",
		"use: broker.kill, with: {broker: 'leader:/default/t/3'}":     "",
		"use: broker.kill, with: {broker: controler}":                 "did you mean controller?",
		"use: broker.kill, with: {broker: 'rack:esat'}":               "no broker is in the rack",
		"use: broker.kill, with: {broker: 'b1,b4'}":                   "there is no broker b4",
		"use: broker.kill, with: {broker: 'leader:t/x'}":              "leader:TOPIC/PARTITION",
		"use: broker.kill, with: {broker: coordinator}":               "coordinator:GROUP",
		"use: broker.unload, with: {broker: all}":                     "one is expected here",
		"use: broker.unload":                                          "needs either broker or node_id",
		"use: broker.start, with: {settings: {max.connections: 5}}":   "use broker.join",
		settings("max.connections: 5, disk-reserve-bytes: 1MiB"):      "",
		settings("max.conections: 5"):                                 "did you mean max.connections?",
		settings("max.connections: 0"):                                "expected 1 to 2147483647",
		settings("log-levle: debug"):                                  "did you mean log-level?",
		settings("data-dir: /tmp"):                                    "for the setup to choose",
		settings("connections.max.reauth.ms: 5"):                      "give the flag login-lifetime",
		config("retention.ms: 10m, cleanup.policy: 'compact,delete'"): "",
		config("retention.msec: 5"):                                   "did you mean retention.ms?",
		config("cleanup.policy: compacted"):                           "expected delete, compact",
		admin("topics create a -p 3 -c retention.ms=1h"):              "",
		admin("brokers unload --broker-id controller --wait"):         "",
		admin("topics describe ${cluster.first}"):                     "",
		admin("topics ${cluster.first}"):                              "",
		admin("topics craete a"):                                      "did you mean create?",
		admin("topics"):                                               "needs a command",
		admin("topics create"):                                        "missing argument",
		admin("topics create a --partitons 3"):                        "did you mean --partitions?",
		admin("topics create a --partitions many"):                    "many",
		admin("topics alter a --config retention=1"):                  "no topic setting",
		admin("config set max.connections=many"):                      "cannot be",
		admin("cluster decommission b7"):                              "there is no broker b7",
		admin("topics list | jq ."):                                   "no shell",
		admin("topics list --watch"):                                  "use until",

		admin("topics delete a") + ", until: json != 1":              "until would repeat",
		admin("config set max.connections=0") + ", refused: INVALID": "",
	} {
		if _, got := parsedStep(t, step); !strings.Contains(got, want) || (want == "") != (got == "") {
			t.Errorf("%s:\n got %q\nwant %q", step, got, want)
		}
	}
}

func TestEveryDefaultOfTheReferencePassesLint(t *testing.T) {
	for _, page := range []settingsPage{brokerSettings(), topicSettings()} {
		rows := 0
		text, err := os.ReadFile("../../../docs/reference/" + page.file)
		if err != nil {
			t.Fatal(err)
		}
		for line := range strings.Lines(string(text)) {
			cells := strings.Split(line, " | ")
			if !strings.HasPrefix(line, "| `") || cells[2] == "read-only" {
				continue
			}
			rows++
			value := ""
			if quoted := strings.Split(cells[1], "`"); len(quoted) > 1 {
				value = quoted[1]
			}
			if err := page.check(strings.Trim(cells[0], "| `"), value); err != nil {
				t.Error(err)
			}
		}
		if rows < 40 {
			t.Errorf("%s has %d settings", page.file, rows)
		}
	}
}

func TestNeedsAndRiskFollowTheInputs(t *testing.T) {
	for _, c := range []struct {
		step   string
		risk   spec.Risk
		beyond string // what it needs besides the abilities of its verb
	}{
		{"use: admin, with: {command: [cluster status]}", spec.ReadOnly, ""},
		{"use: admin, with: {command: [topics, delete, a, -d]}", spec.ReadOnly, ""},
		{"use: admin, with: {command: [topics delete a --dry-run --dry-run=false]}", spec.Destructive, "administer"},
		{"use: admin, with: {command: [cluster balancing off]}", spec.Disruptive, "administer"},
		{"use: admin, with: {command: [topics create a]}", spec.Additive, "administer"},
		{"use: admin, with: {command: ['${cluster.first}']}", spec.Destructive, "administer"},
		{"use: broker.join, with: {settings: {max.connections: 9}}", spec.Additive, "settings"},
		{"use: broker.join, with: {rack: a, settings: {log-level: debug}}", spec.Additive, "racks settings flags"},
	} {
		step, _ := parsedStep(t, c.step)
		var beyond []string
		for _, ability := range NeedsOf(step)[len(registry[step.Use].Needs):] {
			beyond = append(beyond, string(ability))
		}
		if RiskOf(step) != c.risk || strings.Join(beyond, " ") != c.beyond {
			t.Errorf("%s: %s, and needs %v", c.step, RiskOf(step), beyond)
		}
	}
}

func TestWithoutABrokerNoDefaultAddressIsDialled(t *testing.T) {
	client, err := kgo.NewClient((NewEnv(Config{Cluster: storedCluster{}})).bootstrap().Options()...)
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	if err := client.Ping(t.Context()); err == nil || !strings.Contains(err.Error(), "no broker runs") {
		t.Errorf("got %v", err)
	}
}

package command

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios/internal/fakecluster"
	"github.com/ister-mq/ister/setups"
)

// ranUnlinted runs a scenario with this text after its apiVersion, whether or not lint takes it.
func ranUnlinted(t *testing.T, setup setups.Setup, text string, reports ...string) *runfile.Run {
	t.Helper()
	args := []string{"run", shortFile(t, text), "-o", "json", "--runs-dir", t.TempDir(), "--seed", "7", "--report",
		strings.Join(append(reports, "json"), ",")}
	var out, progress bytes.Buffer
	execute(t.Context(), NewCommandOn(setup), args, &out, &progress)
	var r runfile.Run
	if err := json.Unmarshal(out.Bytes(), &r); err != nil {
		t.Fatalf("%v: %s%s\n%s", err, out.String(), progress.String(), text)
	}
	return &r
}

func TestWhatWasNotTestedDoesNotPass(t *testing.T) {
	t.Parallel()
	const (
		noItem = `each: "${filter(cluster.names, # == 'b9')}"`
		open   = runfile.Inconclusive
	)
	for steps, c := range map[string]struct {
		want runfile.Verdict
		says string
	}{
		"network.cut_off: b2":                              {open, "no step ran while it lasted"},
		"{network.cut_off: b2}, network.heal":              {open, "no step ran while it lasted"},
		"{load.rate: 500}":                                 {open, "the fault load_rate (load.rate)"},
		"{broker.pause: b2, for: 1ms}":                     {open, "it lasted only 1ms"},
		"{broker.kill: b2}, {broker.pause: b2, for: 20ms}": {open, "b2 did not run"},
		"{broker.pause: b2, for: 20ms}":                    {runfile.Pass, ""},
		"{broker.pause: b2, while: [{load.wait: 1}]}":      {runfile.Pass, ""},
		"{network.cut_off: b2}, {run.wait: 100ms}":         {runfile.Pass, ""},
		"{broker.kill: b2}":                                {runfile.Pass, ""},

		"{network.cut_off: b2}, {run.wait: 1ms}":                     {runfile.Pass, ""},
		"{network.cut_off: b2}, {run.wait: 1ms}, network.heal":       {runfile.Pass, ""},
		"{broker.pause: b2, while: [{run.wait: 1ms}]}":               {runfile.Pass, ""},
		"{broker.pause: b2, while: [{broker.kill: b2}]}":             {runfile.Pass, ""},
		"{network.slow: b1, while: [{broker.kill: b2}]}":             {runfile.Pass, ""},
		"{network.slow: b1, while: [{broker.pause: b2, for: 20ms}]}": {runfile.Pass, ""},

		"{load.rate: 500}, {load.wait: 5}, {load.rate: 20}": {runfile.Pass, ""},
		"{load.rate: 50}, {load.wait: 5}, {load.rate: 500}": {open, "no step ran while it lasted"},

		"{broker.kill: 'b2,b3'}, {network.slow: b1, for: 20ms}":                                {open, "no link"},
		"{broker.kill: b3}, {network.slow: all, for: 20ms}":                                    {runfile.Pass, ""},
		"{disk.fill: {broker: b1, leave_bytes: 1000000000}, for: 20ms}":                        {open, "leave_bytes"},
		"{network.slow: all, for: 20ms, while: [network.heal]}":                                {open, "no step ran while"},
		"{network.slow: b1}, {network.heal: all}, {load.wait: 1}":                              {open, "no step ran while"},
		"{network.slow: all, for: 20ms, while: [{network.heal: b1}]}":                          {runfile.Pass, ""},
		"{broker.pause: b2, for: 20ms, while: [{cluster.in_sync: 50ms, expect: not in_sync}]}": {runfile.Pass, ""},

		"{" + noItem + ", steps: [{broker.kill: b1}]}":                           {open, "the loop each: it had no round"},
		"{" + noItem + ", steps: [cluster.status]}":                              {runfile.Pass, "had no round"},
		"{" + noItem + ", steps: [{broker.kill: b1}], when: 1 > 2}":              {runfile.Pass, ""},
		"{broker.kill: b1, when: 'cluster.names[7] == \"b1\"'}":                  {open, "its when has no value"},
		"{cluster.status: , expect: 'all(filter(voters, # > 9), # < 0)'}":        {runfile.Pass, "has no entry"},
		"{cluster.status: , expect: 'all(voters, all(take(voters, 0), false))'}": {runfile.Pass, ""},
		"{cluster.status: , expect: voter_count / 4 < 0.5}":                      {open, "is cut to 0"},
		"{cluster.status: , expect: voter_count / 2 == 1}":                       {runfile.Pass, ""},
		"{cluster.status: , expect: offline / voter_count < 0.001}":              {runfile.Pass, ""},
		"{load.wait: 1, expect: '\"NOT_ENOUGH_REPLICA\" not in refusals'}":       {runfile.Pass, "is no Kafka error"},

		"{broker.kill: b2}, {" + noItem + ", steps: [{broker.kill: b1}]}":                        {open, "had no round"},
		"{broker.kill: b2}, {" + noItem + ", steps: [{topic.delete: orders}]}":                   {runfile.Pass, "had no round"},
		"{broker.kill: b2}, {" + noItem + ", steps: [{cluster.status: , expect: offline == 0}]}": {open, "had no round"},
		"{broker.kill: b2}, {broker.kill: b1, when: 'cluster.names[7] == \"b1\"'}":               {open, "its when has no value"},
		"{cluster.status: , expect: voter_count == 3}, {network.cut_off: b2}":                    {open, "no step ran while it lasted"},
		"{broker.activate: {broker: b1}, expect: 'state != \"Active\"'}":                         {open, "is no state of a broker"},
		"{broker.activate: {broker: b1}, expect: 'state in [\"active\", \"Active\"]'}":           {runfile.Pass, "is no state"},

		"{topic.delete: orders}, {topic.create: orders}": {runfile.Pass, "deleted its topic"},
	} {
		t.Run(steps, func(t *testing.T) {
			t.Parallel()
			r := ranUnlinted(t, &hindered{}, oneTopic+"load: {rate: 20}\nsteps: ["+steps+"]")
			if told := fmt.Sprint(r.Failures, r.Notes); r.Verdict != c.want || !strings.Contains(told, c.says) {
				t.Errorf("%s, want %s with %q: %s", r.Verdict, c.want, c.says, told)
			}
		})
	}
}

func TestRecordsThatAreWrittenAfterTheirTopicCameBackAreOwed(t *testing.T) {
	t.Parallel()
	const produce = "{message.produce: {stream: s, topics: [orders], count: 1}}"
	r := ranUnlinted(t, fakecluster.Setup{},
		oneTopic+"load: false\nsteps: ["+produce+", {topic.delete: orders}, {topic.create: orders}, "+produce+"]")
	isTold := strings.Contains(fmt.Sprint(r.Failures), "acknowledged after that: 1")
	if r.Verdict != runfile.Inconclusive || !isTold {
		t.Errorf("%s: %+v", r.Verdict, r.Failures)
	}
}

func TestLintRefusesAConditionThatCannotMeanWhatItSays(t *testing.T) {
	t.Parallel()
	for step, hint := range map[string]string{
		`{cluster.health: , expect: status != "Unhealthy"}`:                       "did you mean unhealthy?",
		`{cluster.health: , until: 'status in ["healthy", "degrade"]'}`:           "did you mean degraded?",
		`{cluster.health: , expect: 'not (codes contains "UNDER_REPLICATED")'}`:   "PARTITIONS_UNDER_REPLICATED?",
		`{cluster.health: , expect: 'none(codes, # == "QUORUM_LOSS")'}`:           "did you mean QUORUM_LOST?",
		`{cluster.health: , expect: 'none(codes, # startsWith "PARTITON")'}`:      "is no code of a finding",
		`{cluster.health: , expect: '"BROKER_FENCED" not in named'}`:              "read codes instead",
		`{cluster.health: , until: {path: codes, op: excludes, value: DISK_FUL}}`: "did you mean DISK_FULL?",
		`{load.wait: , expect: 'not (refusals contains "NOT_ENOUGH_REPLICA")'}`:   "did you mean NOT_ENOUGH_REPLICAS?",
		`{brokers.rebalance: , expect: state != "FAILED"}`:                        "did you mean failed?",
		`{load.verify: , expect: acked_missing / acked < 0.001}`:                  "float(a) / b",
		`{load.verify: , expect: acked_missing / acked * 100 < 1}`:                "float(a) / b",
		`{load.start: {id: l, settings: {linger: 5}}}`:                            "linger.ms",

		`{load.verify: , expect: float(acked_missing) / acked < 0.001}`:         "",
		`{load.verify: , expect: acked - acked / 3 * 3 < 3}`:                    "",
		`{load.verify: , expect: acked / sent * sent <= acked}`:                 "",
		`{load.verify: , expect: acked >= sent / 3 * 2}`:                        "",
		`{load.verify: , expect: acked >= sent / 2}`:                            "",
		`{cluster.health: , expect: 'none(codes, # startsWith "PARTITIONS_")'}`: "",
		`{cluster.health: , expect: named contains "BROKER_FENCED node 3"}`:     "",
		`{cluster.health: , expect: upper(status) == "HEALTHY"}`:                "",
		`{load.wait: , expect: '"NOT_LEADER_OR_FOLLOWER" not in refusals'}`:     "",
	} {
		_, problems := LintSource("own.yaml", []byte("apiVersion: scenario/v1\nsteps: ["+step+"]"))
		if got := problems.Error(); !strings.Contains(got, hint) || hint == "" && got != "" {
			t.Errorf("%s: got %q, want %q", step, got, hint)
		}
	}
}

func TestARoleMeansTheSameBrokerInTheBlockOfAFault(t *testing.T) {
	t.Parallel()
	for steps, isSame := range map[string]bool{
		"{network.cut_off: controller, while: [{id: inner, broker.kill: controller}]}":                       true,
		"{broker.pause: leader, while: [{repeat: 1, steps: [{id: inner, broker.kill: 'leader:orders/0'}]}]}": true,
		"{broker.pause: follower, while: [{id: inner, broker.kill: follower}]}":                              false,
		"{network.cut_off: other, while: [{id: inner, broker.kill: other}]}":                                 false,
		"{network.cut_off: other, while: [{id: inner, broker.kill: 'current:other'}]}":                       false,
		"{broker.pause: other, while: [{id: inner, broker.pause: other}]}":                                   false,
		"{broker.kill: leader, while: [{id: inner, broker.pause: leader}]}":                                  false,
	} {
		t.Run(steps, func(t *testing.T) {
			t.Parallel()
			r := ranUnlinted(t, &hindered{}, oneTopic+"load: false\nsteps: [{id: outer, "+steps[1:]+"]")
			outer, inner := recordOf(t, r, "outer").Inputs["broker"], recordOf(t, r, "inner").Inputs["broker"]
			if inner == nil || (outer == inner) != isSame {
				t.Errorf("the outer fault hit %v, and the inner one %v", outer, inner)
			}
		})
	}
}

// busy is a setup on a machine that never has the time.
type busy struct{ fakecluster.Setup }

type busyCluster struct {
	setups.Cluster
	setups.Wiper
}

func (s busy) New(ctx context.Context, o setups.Options) (setups.Cluster, error) {
	inner, err := s.Setup.New(ctx, o)
	return busyCluster{inner, inner.(setups.Wiper)}, err
}

func (busyCluster) Strain() string { return "the machine is busy" }

func TestABusyMachineDoesNotExcuseAPartitionWithoutAReplica(t *testing.T) {
	t.Parallel()
	const wipe = "{broker.kill: leader}, {broker.wipe: leader}, "
	for _, wait := range []string{
		"{load.wait: {per_partition: 1000000}, timeout: 50ms}", "{load.wait: {more: 1000000, within: 50ms}}",
	} {
		for replicas, want := range map[int]runfile.Verdict{1: runfile.StepError, 3: runfile.Inconclusive} {
			t.Run(fmt.Sprint(wait, replicas), func(t *testing.T) {
				t.Parallel()
				topic := fmt.Sprintf("topics: {orders: {partitions: 1, replication_factor: %d}}\n", replicas)
				if r := ranUnlinted(t, busy{}, topic+"steps: ["+wipe+wait+"]"); r.Verdict != want {
					t.Errorf("%s, want %s: %+v", r.Verdict, want, r.Failures)
				}
			})
		}
	}
}

func TestALossThatIsAllowedIsToldAndThePassIsGreen(t *testing.T) {
	t.Parallel()
	r := ranUnlinted(t, losing{loss: loss{topic: "orders"}}, oneTopic+`
steps: [{broker.kill: b3, for: 1ms}, load.stop, {load.verify: , expect: acked_missing < 5}]`, "html")
	if r.Verdict != runfile.Pass || !strings.Contains(fmt.Sprint(r.Notes), "acknowledged records lost (1)") {
		t.Fatalf("%s: %v %q", r.Verdict, r.Failures, r.Notes)
	}
	page, err := os.ReadFile(filepath.Join(r.Directory, "report.html"))
	if err != nil || !bytes.Contains(page, []byte(`<span class="pill good">pass</span>`)) {
		t.Errorf("the page has no green pass: %v", err)
	}
	same(t, "title", recordOf(t, r, "broker_kill").Title, "broker.kill: b3")
}

func TestAPausedGroupLagsAndThenReadsEverything(t *testing.T) {
	t.Parallel()
	r := ranUnlinted(t, fakecluster.Setup{}, oneTopic+`
load: {settings: {linger.ms: 20, batch.size: 1024}}
steps:
  - groups.start: {members: 1}
  - groups.pause:
    for: 1s
  - groups.during: {step: groups_pause, settle: 0s}
    expect: pause_ms > 100
  - groups.pause: {rate: 5}
    while: [{load.wait: 20}]
`)
	if r.Verdict != runfile.Pass {
		t.Errorf("%s: %+v", r.Verdict, r.Failures)
	}
}

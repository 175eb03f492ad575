package command

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios/internal/fakecluster"
	"github.com/ister-mq/ister/setups"
)

// expectFinding holds a run to a verdict with a finding that has some words, or else to a pass without them.
func expectFinding(t *testing.T, r *runfile.Run, want runfile.Verdict, words string) {
	t.Helper()
	told := fmt.Sprint(r.Failures, r.Notes)
	if r.Verdict != want || strings.Contains(told, words) == (want == runfile.Pass) {
		t.Errorf("%s, want %s, and %q only if that is no pass: %s", r.Verdict, want, words, told)
	}
}

// adviceIn finds the step that a finding shows, by which a file says that it means what was found.
var adviceIn = regexp.MustCompile(`\{(load\.during|load\.stop|cluster\.status): \{[^}]*\}, [^}]*\}`)

// withAdvice runs a file whose steps end at $, and then again with the steps that its findings show, which has to pass.
func withAdvice(t *testing.T, setup setups.Setup, text string) *runfile.Run {
	t.Helper()
	r := ranUnlinted(t, setup, strings.Replace(text, ", $]", "]", 1))
	if r.Verdict == runfile.Pass {
		return r
	}
	advice := strings.Join(adviceIn.FindAllString(fmt.Sprint(r.Failures), -1), ", ")
	meant := ranUnlinted(t, setup, strings.Replace(text, "$]", advice+"]", 1))
	if meant.Verdict != runfile.Pass || len(meant.Notes) == 0 {
		t.Errorf("with %s: %s, want a pass with a note: %v %q", advice, meant.Verdict, meant.Failures, meant.Notes)
	}
	return r
}

func TestADisturbanceThatMetNoSendPassesOnlyIfTheFileSaysSo(t *testing.T) {
	t.Parallel()
	start, wait := sideBySide(t)
	defer wait()
	for _, disturbance := range []string{
		"broker.kill: b2, for: 20ms", "broker.stop: b2, for: 20ms", "broker.pause: b2, for: 20ms",
		"network.cut_off: b2, for: 20ms", "network.slow: all, for: 20ms", "topic.move: orders", "brokers.rebalance: {}",
	} {
		for steps, isMet := range map[string]bool{
			"load.start, load.wait, %s":                                 true,
			"%s, load.start, load.wait":                                 false,
			"load.start, load.wait, load.stop, %s":                      false,
			"{load.start: {messages: 3}}, load.wait, %s":                false,
			"{load.start: {hold_at: [3]}}, {load.wait: {acked: 3}}, %s": false,
		} {
			steps = fmt.Sprintf(steps, "{id: it, "+disturbance+"}")
			start(steps, func(t *testing.T) {
				r := withAdvice(t, &hindered{}, oneTopic+"load: false\nsteps: ["+steps+", $]")
				want := runfile.Inconclusive
				if isMet {
					want = runfile.Pass
				}
				expectFinding(t, r, want, "no send was in flight")
				it := r.Steps[slices.IndexFunc(r.Steps, func(s runfile.Step) bool { return s.ID == "it" })]
				if it.PartitionsMet == nil || (*it.PartitionsMet > 0) != isMet || r.LongestGap == nil {
					t.Errorf("the step is %+v, and the longest gap %v", it, r.LongestGap)
				}
				claimsWrites := strings.Contains(fmt.Sprint(r.Criteria), "take records")
				if claimsWrites && strings.HasPrefix(steps, "{load.start") {
					t.Error("a load that sends nothing has shown that partitions take records")
				}
			})
		}
	}
}

func TestWhatTheLoadDidNotTouchDoesNotPass(t *testing.T) {
	t.Parallel()
	// The only replica of orders is on b1, and that of audit on b2.
	const head = `title: Two topics
cluster: {brokers: 3}
id: two
risk: destructive
setups: [process]
deadline: 5m
setup:
  - cluster.start
  - topic.create: {name: orders, replication_factor: 1}
  - topic.create: {name: audit, replication_factor: 1}
`
	const load = "{load.start: [orders]}, load.wait, "
	start, wait := sideBySide(t)
	defer wait()
	for _, c := range []struct {
		steps, words string
		want         runfile.Verdict
	}{
		{load + "{broker.kill: 'leader:audit/0', for: 20ms}", "no load sent a record to audit/0", runfile.Inconclusive},
		{load + "{topic.move: {name: audit, to: 3, replicas: true}}", "no load sent a record to audit", runfile.Inconclusive},
		{load + "{broker.kill: 'leader:orders/0', for: 20ms}", "no load sent", runfile.Pass},
		{load + "{broker.kill: b3, for: 20ms}", "no broker with a replica", runfile.Inconclusive},
		{load + "{each: [b3, b1], steps: [{broker.kill: '${item}', for: 20ms}]}", "no broker with a replica", runfile.Pass},
		{load + "{broker.kill: b2}", "audit/0 offline", runfile.Fail},
		{load + "{broker.kill: b1, for: 20ms}", "offline", runfile.Pass},
		{"{broker.kill: b3}, " + load + "{broker.restart: b3}", "no broker with a replica", runfile.Inconclusive},
		{"{broker.kill: b3}, {broker.restart: b3}, " + load + "load.stop", "no send", runfile.Inconclusive},
		{load + "load.stop, cluster.kill, cluster.restart", "no send", runfile.Pass},
	} {
		start(c.steps, func(t *testing.T) {
			const check = "{cluster.status: , expect: voter_count == 3}"
			aspect := "aspects: [{id: main, title: Main, steps: [" + c.steps + ", " + check + ", $]}]"
			expectFinding(t, withAdvice(t, fakecluster.Setup{}, head+aspect), c.want, c.words)
		})
	}
}

func TestOnlyWhatAFileExpectsOfItsEndExcusesAnOfflinePartition(t *testing.T) {
	t.Parallel()
	// The only replica of audit is on b1. The long form leaves a dead broker dead.
	const file = `setup: [cluster.start, {topic.create: {name: audit, replication_factor: 1}}]
aspects: [{id: main, criteria: [cluster_start.count == 3], steps: [%s]}]`
	start, wait := sideBySide(t)
	defer wait()
	const (
		kill     = "{broker.kill: b1}, "
		expected = "{cluster.status: , expect: offline == 1}"
	)
	for last, want := range map[string]runfile.Verdict{
		kill + "cluster.status":                            runfile.Fail,
		kill + "{cluster.status: , expect: offline >= 0}":  runfile.Fail,
		kill + expected:                                    runfile.Pass,
		kill + "{cluster.status: , until: offline > 0}":    runfile.Pass,
		kill + expected + ", {broker.kill: b3, for: 20ms}": runfile.Fail,
		kill + expected + ", {broker.restart: b1}":         runfile.Pass,
		"{topic.create: {name: spare, replication_factor: 1}}, " + kill + expected + ", {broker.kill: b2}": runfile.Fail,
		"cluster.kill":                  runfile.Inconclusive,
		"cluster.kill, cluster.restart": runfile.Pass,
	} {
		start(last, func(t *testing.T) {
			if r := ranUnlinted(t, fakecluster.Setup{}, fmt.Sprintf(file, last)); r.Verdict != want {
				t.Errorf("%s, want %s: %v %q", r.Verdict, want, r.Failures, r.Notes)
			}
		})
	}
}

func TestALoadThatStopsAtOnceStillReachesWhatAStepAimedAt(t *testing.T) {
	t.Parallel()
	const head = "topics: {orders: {partitions: 6}, refunds: {partitions: 1}}\nload: {rate: 1}\n"
	steps := []string{"topic.move: refunds", "broker.pause: 'leader:refunds/0', for: 20ms"}
	for partition := range 6 {
		steps = append(steps, fmt.Sprintf("broker.pause: 'leader:orders/%d', for: 20ms", partition))
	}
	var cases []verdictCase
	for _, step := range steps {
		cases = append(cases, verdictCase{&hindered{}, head + "steps: [{" + step + "}, load.stop]", runfile.Pass, ""})
	}
	expectVerdicts(t, cases...)
}

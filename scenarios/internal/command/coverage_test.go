package command

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/ister-mq/ister/internal/feature/runfile"
	"github.com/ister-mq/ister/scenarios/internal/fakecluster"
)

// expectNote holds a run to a pass that has a note with some words, or has none.
func expectNote(t *testing.T, r *runfile.Run, words string, isWanted bool) {
	t.Helper()
	if r.Verdict != runfile.Pass || strings.Contains(fmt.Sprint(r.Notes), words) != isWanted {
		t.Errorf("%s, want a pass, and a note with %q: %t: %v %q", r.Verdict, words, isWanted, r.Failures, r.Notes)
	}
}

func TestADisturbanceHasANoteExactlyIfItMetNoSend(t *testing.T) {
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
				r := ranUnlinted(t, &hindered{}, oneTopic+"load: false\nsteps: ["+steps+"]")
				expectNote(t, r, "no send was in flight", !isMet)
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

func TestWhatTheLoadDidNotTouchIsNamed(t *testing.T) {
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
		isWanted     bool
	}{
		{load + "{broker.kill: 'leader:audit/0', for: 20ms}", "no load sent a record to audit/0", true},
		{load + "{topic.move: {name: audit, to: 3, replicas: true}}", "no load sent a record to audit", true},
		{load + "{broker.kill: 'leader:orders/0', for: 20ms}", "no load sent", false},
		{load + "{broker.kill: b3, for: 20ms}", "no broker with a replica", true},
		{load + "{each: [b3, b1], steps: [{broker.kill: '${item}', for: 20ms}]}", "no broker with a replica", false},
		{load + "{broker.kill: b2}", "audit/0 offline", true},
		{load + "{broker.kill: b2, for: 20ms}", "offline", false},
		{"{broker.kill: b3}, " + load + "{broker.restart: b3}", "no send", false},
		{"{broker.kill: b3}, {broker.restart: b3}, " + load + "load.stop", "no send", true},
		{load + "load.stop, cluster.kill, cluster.restart", "no send", false},
	} {
		start(c.steps, func(t *testing.T) {
			const check = "{cluster.status: , expect: voter_count == 3}"
			aspect := "aspects: [{id: main, title: Main, steps: [" + c.steps + ", " + check + "]}]"
			expectNote(t, ranUnlinted(t, fakecluster.Setup{}, head+aspect), c.words, c.isWanted)
		})
	}
}

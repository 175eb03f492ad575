package command

import (
	"fmt"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"testing/fstest"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios/internal/fakecluster"
)

// These tests are about what a pass must not keep silent about.

func TestAStallIsToldUnlessABoundOrAFaultCoversIt(t *testing.T) {
	t.Parallel()
	const (
		stall = "{run.wait: 6s}, {topic.create: over}, {load.wait: 1}" // Stops of the runner are no part of a gap.
		bound = ", expect: produce_gap_ms < 600000}"
	)
	start, wait := sideBySide(t)
	defer wait()
	for steps, want := range map[string]bool{
		stall:                              true,
		stall + ", load.stop, load.verify": true,
		stall + ", {topic.move: orders}, {load.during: {settle: 0s}" + bound: true,
		stall + ", load.stop, {load.verify: {}" + bound:                      false,
		"{broker.pause: b2, while: [" + stall + ", load.stop]}":              false,
	} {
		start(steps, func(t *testing.T) {
			setup := fakecluster.Setup{OnForm: func(k *kfake.Cluster) { refuseUntilTopic(k, kerr.RequestTimedOut, "over") }}
			r := ranUnlinted(t, setup, twoTopics+"load: false\nsteps: [{load.start: [orders]}, "+steps+"]")
			if r.Verdict != runfile.Pass || strings.Contains(fmt.Sprint(r.Notes), "acknowledged nothing") != want {
				t.Errorf("%s: %v %q", r.Verdict, r.Failures, r.Notes)
			}
		})
	}
}

func TestARunThatSkipsItsOnlyFaultSaysSo(t *testing.T) {
	t.Parallel()
	const text = oneTopic + `params: {mode: kil}
steps: [{broker.kill: b2, when: 'params.mode == "kill"'}]`
	expectVerdicts(t, verdictCase{fakecluster.Setup{}, text, runfile.Pass, "and that is kil"})
}

func TestABusyMachineIsNotBlamedWhenABrokerHasEnded(t *testing.T) {
	t.Parallel()
	r := ranUnlinted(t, ailing{ailment: ailment{ends: true, strain: "the machine was busy"}},
		oneTopic+"steps: [{broker.kill: b3}, {cluster.status: , until: {that: voter_count == 9, within: 1s}}]")
	if told := fmt.Sprint(r.Failures); !strings.Contains(told, "b2 ended") || strings.Contains(told, "was busy") {
		t.Error(told)
	}
}

func TestAProofFollowsTheReassignmentsOfKafka(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		first, last int64 // the looks that see it; the first of all comes before the command
		adding      int32
		want        runfile.Verdict
		says        string
	}{
		"done":      {2, 2, 1, runfile.Pass, ""},
		"cancelled": {2, 2, 9, runfile.Inconclusive, "was cancelled"},
		"earlier":   {1, 1 << 30, 9, runfile.Pass, "began before the run"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			kafka := foreign(t)
			var looks atomic.Int64
			kafka.ControlKey(int16(kmsg.ListPartitionReassignments), func(request kmsg.Request) (kmsg.Response, error, bool) {
				kafka.KeepControl()
				response := request.ResponseKind().(*kmsg.ListPartitionReassignmentsResponse)
				if look := looks.Add(1); c.first <= look && look <= c.last {
					moving := []kmsg.ListPartitionReassignmentsResponseTopicPartition{{AddingReplicas: []int32{c.adding}}}
					response.Topics = []kmsg.ListPartitionReassignmentsResponseTopic{{Topic: "mine", Partitions: moving}}
				}
				return response, nil, true
			})
			r, _ := checked(t, kafka, t.TempDir(), "-p", "changes_min=0", "-p", "during=cd .")
			if told := fmt.Sprint(r.Failures, r.Notes); r.Verdict != c.want || !strings.Contains(told, c.says) {
				t.Errorf("%s: %s", r.Verdict, told)
			}
		})
	}
}

func TestNoScenarioOfADirectoryIsDroppedForItsHeader(t *testing.T) {
	t.Parallel()
	const steps = "steps: [{broker.kill: b2}]\n"
	for text, want := range map[string]struct {
		isTold   bool
		lintCode int
	}{
		"apiversion: scenario/v1\n" + steps: {true, 2},
		"version: scenario/v1\n" + steps:    {true, 2},
		"apiVersion scenario/v1\n" + steps:  {true, 2},
		"apiVersion: senario/v1\n" + steps:  {true, 2},
		"apiVersion: v1\n" + steps:          {true, 2},
		"load: {rate: 5}\n" + steps:         {true, 2},
		steps:                               {true, 0}, // A scenario elsewhere may include it.
		"steps: [{script: make}]\n":         {},
		"apiVersion: v1\nkind: Pod\n":       {},
	} {
		dir := t.TempDir()
		err := os.CopyFS(dir, fstest.MapFS{
			"ok.yaml":   {Data: []byte("apiVersion: scenario/v1\nsteps: [{include: part.yaml}]")},
			"part.yaml": {Data: []byte(steps)},
			"slip.yaml": {Data: []byte(text)},
		})
		if err != nil {
			t.Fatal(err)
		}
		cells, err := scenariosIn(dir)
		code, out, errOut := attached(t, "lint", dir)
		for _, told := range []string{fmt.Sprint(cells, err), out + errOut} {
			isTold := strings.Contains(told, "slip.yaml")
			if isTold != want.isTold || strings.Contains(told, "part.yaml") || code != want.lintCode {
				t.Errorf("%q: exit %d: %s", text, code, told)
			}
		}
	}
}

package command

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios/internal/fakecluster"
)

// released is a file as the releases read it, with its steps and its one criterion left open. An aspect that it needs
// expects a wait to run out.
const released = `id: released
title: Released
description: A file of the long form.
risk: destructive
setups: [process]
cluster: {brokers: 3}
setup:
  - {id: cluster, use: cluster.start}
  - {id: topic, use: topic.create, with: {name: orders}}
  - {id: load, use: load.start, with: {id: orders, topics: [orders], rate: 200, consume: false}}
  - {id: warm, use: load.wait, with: {load: orders, more: 5}}
aspects:
  - id: first
    title: First
    steps: [{id: early, use: load.wait, with: {load: orders, more: 1000000, within: 1ms}}]
    criteria: [{id: late, title: late, metric: early.reached, op: "==", value: false}]
  - id: main
    title: Main
    needs: [first]
    steps: [%s]
    criteria: [{id: own, title: own, metric: %s, op: %q, value: %s}]
`

// losesOnSignal is a cluster that acknowledges one batch without keeping it, once a topic called signal is created.
func losesOnSignal() fakecluster.Setup {
	return fakecluster.Setup{OnForm: func(kafka *kfake.Cluster) {
		var isArmed atomic.Bool
		kafka.ControlKey(int16(kmsg.CreateTopics), func(request kmsg.Request) (kmsg.Response, error, bool) {
			isArmed.Store(request.(*kmsg.CreateTopicsRequest).Topics[0].Topic == "signal")
			return nil, nil, false
		})
		lieWhen(kafka, func(*kmsg.ProduceRequest) bool { return isArmed.Swap(false) })
	}}
}

func TestNoReleasedFilePassesALossOrAFailedStep(t *testing.T) {
	t.Parallel()
	const (
		verify = "{id: verify, use: load.verify, with: {load: orders}}, "
		stop   = "{id: stop, use: load.stop, with: {load: orders}}, "
		lose   = "{id: lose, use: topic.create, with: {name: signal}}, " +
			"{id: more, use: load.wait, with: {load: orders, more: 20}}, "
		drop    = "{id: drop, use: topic.delete, with: {name: orders}}, "
		down    = "{id: down, use: cluster.kill}, "
		wipe    = "{id: wipe, use: broker.wipe}, "
		linger  = "{id: linger, use: load.wait, with: {load: orders, more: 1000000, within: 200ms}}, "
		refuse  = "{id: no, use: message.produce, with: {stream: s, topics: [orders], count: 1, size: 2000000, once: true}}, "
		trivial = "cluster.count == 3"
	)
	for name, c := range map[string]struct {
		steps, criterion string
		want             runfile.Verdict
		says             string // in a failure or a note
	}{
		"never read":                    {"", trivial, runfile.Pass, ""},
		"lost, and never read":          {lose, trivial, runfile.Fail, "acknowledged records lost (load orders)"},
		"lost after the last read":      {verify + lose, "verify.violations == 0", runfile.Fail, "records lost"},
		"read, and not looked at":       {lose + stop + verify, "verify.acked > 0", runfile.Fail, "records lost"},
		"only duplicates are looked at": {lose + stop + verify, "verify.duplicates == 0", runfile.Fail, "records lost"},
		"a loss that is expected":       {lose + stop + verify, "verify.acked_missing > 0", runfile.Pass, "may follow from"},
		"a loss that is allowed later":  {verify + lose, "verify.acked_missing < 1000", runfile.Pass, "the file expects them"},
		"lost, and deleted":             {lose + drop, trivial, runfile.Fail, "records lost"},
		"deleted":                       {drop, trivial, runfile.Pass, "step drop deleted its topic"},
		"the cluster is left down":      {verify + down, "verify.violations == 0", runfile.Pass, ""},
		"lost, and left down":           {lose + down, trivial, runfile.Fail, "records lost"},
		"wiped after a read":            {verify + down + wipe, "verify.violations == 0", runfile.Pass, "wiped every broker"},
		"wiped, and the load goes on":   {verify + down + wipe + linger, "linger.reached == false", runfile.Pass, "wiped every"},
		"wiped without a read":          {down + wipe, trivial, runfile.Inconclusive, "cannot be read back"},
		"a step without effect":         {refuse, trivial, runfile.StepError, "step no (message.produce) did not do its work"},
		"which a criterion reads":       {refuse, "no.refused == 1", runfile.Pass, ""},
		"and a criterion that fails":    {refuse, "cluster.count == 4", runfile.Fail, "did not do its work"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			sides := strings.Fields(c.criterion)
			file := shortFile(t, fmt.Sprintf(released, c.steps, sides[0], sides[1], sides[2]))
			r := ranShort(t, losesOnSignal(), c.want, file, "--aspect", "main")
			if told := fmt.Sprint(r.Failures, r.Notes); !strings.Contains(told, c.says) {
				t.Errorf("%q is not in %s", c.says, told)
			}
		})
	}
}

func TestAnOutcomeCountsAsReadOnlyByWhatIsJudged(t *testing.T) {
	t.Parallel()
	const refuse = "{id: no, message.produce: {stream: s, count: 1, size: 2000000, once: true}}"
	for name, text := range map[string]string{
		"a skipped expect": "steps: [" + refuse + ", {cluster.status: , when: 1 > 2, expect: no.refused == 1}]",
		"a later round": "steps: [{repeat: 2, steps: [" + refuse +
			", {cluster.status: , when: item == 2, expect: no.refused == 1}]}]",
		"another aspect that does not hold": "setup: [" + refuse + "]\naspects: [{id: main, steps: []}, " +
			"{id: other, steps: [], criteria: [no.refused == 0]}]",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := ranShort(t, fakecluster.Setup{}, runfile.StepError, shortFile(t, "load: false\n"+text), "--aspect", "main")
			if got := recordOf(t, r, "no"); got.Status != runfile.StepFailed {
				t.Errorf("%+v", got)
			}
		})
	}
}

func TestTheShortFormLooksForALossAfterAFailedStep(t *testing.T) {
	t.Parallel()
	r := ranShort(t, losesOnSignal(), runfile.Fail, shortFile(t, oneTopic+`load: {consume: false}
steps:
  - topic.create: signal
  - load.wait: 20
  - broker.kill: b2
    while: [{topic.describe: none}]
`))
	same(t, "ending", stepsOf(r, "on_failure")+" "+stepsOf(r, "ending"), "captured broker_kill_undo_2 load_stop load_verify")
}

func TestARunThatJudgesNothingSaysSo(t *testing.T) {
	t.Parallel()
	for _, criteria := range []string{"", "criteria: [1 == 1]"} {
		r := ranShort(t, fakecluster.Setup{}, runfile.Inconclusive, shortFile(t, "load: false\nsteps: [cluster.status]\n"+criteria))
		if len(r.Failures) != 1 || !strings.Contains(r.Failures[0].Message, "judged nothing") {
			t.Errorf("failures %v", r.Failures)
		}
	}
}

func TestALoadWithoutAnAcknowledgementProvesNothing(t *testing.T) {
	t.Parallel()
	refusing := fakecluster.Setup{OnForm: func(kafka *kfake.Cluster) { refuseUntilTopic(kafka, kerr.MessageTooLarge, "") }}
	r := ranShort(t, refusing, runfile.Inconclusive, shortFile(t, oneTopic+`
load: false
steps:
  - load.start: {size: 100000, consume: false}
  - load.stop
`))
	if !strings.Contains(fmt.Sprint(r.Failures), "none was acknowledged") {
		t.Errorf("failures %v", r.Failures)
	}
}

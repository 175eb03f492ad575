package command

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios/internal/fakecluster"
	"github.com/ister-mq/ister/setups"
)

// The method: a scenario is drawn in which topics, groups, loads and streams come and go, and in which b3 is killed at
// a drawn place. It runs twice. On a sound cluster it has to pass, if all of it was done. On one that loses a record
// or a group's offsets at that kill, it has to fail, whatever the file has read or mentioned before and after. A third
// run is on a cluster that keeps every record, but has one of the ailments of cluster_test.go from that kill on. Every
// other scenario ends with a step that tests nothing, which must be told. If that is a fault, or if the kill comes when
// no load runs, the run is inconclusive at best.

// loss is what a cluster loses when b3 is killed.
type loss struct {
	topic   string // its first record; "": none
	offsets bool   // those of every group
}

// losing is a setup whose clusters have a loss.
type losing struct {
	fakecluster.Setup
	loss
}

type losingCluster struct {
	setups.Cluster
	loss
	kafka     *kfake.Cluster
	hasForgot atomic.Bool
}

func (s losing) New(ctx context.Context, o setups.Options) (setups.Cluster, error) {
	c := &losingCluster{loss: s.loss}
	s.OnForm = func(kafka *kfake.Cluster) {
		c.kafka = kafka
		kafka.ControlKey(int16(kmsg.OffsetFetch), c.fetchOffsets)
	}
	var err error
	c.Cluster, err = s.Setup.New(ctx, o)
	return c, err
}

func (c *losingCluster) fetchOffsets(request kmsg.Request) (kmsg.Response, error, bool) {
	c.kafka.KeepControl()
	fetch := request.(*kmsg.OffsetFetchRequest)
	isForAll := len(fetch.Groups) == 1 && fetch.Groups[0].Topics == nil // Members name their partitions.
	if !c.hasForgot.Load() || !isForAll {
		return nil, nil, false
	}
	response := fetch.ResponseKind().(*kmsg.OffsetFetchResponse)
	response.Groups = []kmsg.OffsetFetchResponseGroup{{Group: fetch.Groups[0].Group}}
	return response, nil, true
}

func (c *losingCluster) Kill(ctx context.Context, name string) error {
	if err := c.Cluster.Kill(ctx, name); err != nil || name != "b3" {
		return err
	}
	c.hasForgot.Store(c.offsets)
	if c.topic == "" {
		return nil
	}
	return loseFirstRecord(ctx, c.kafka, c.topic)
}

func loseFirstRecord(ctx context.Context, kafka *kfake.Cluster, topic string) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(kafka.ListenAddrs()...))
	if err != nil {
		return err
	}
	defer client.Close()
	var before kadm.Offsets
	before.AddOffset(topic, 0, 1, -1)
	deleted, err := kadm.NewClient(client).DeleteRecords(ctx, before)
	if err != nil {
		return err
	}
	return deleted.Error()
}

// drawing is a scenario that is being drawn, with what its steps have done so far.
type drawing struct {
	*rand.Rand
	steps   []string
	written []string // the topics that hold a record
	deleted []string // those that could be created again
	loads   []string
	running []string
	deletes bool   // its steps may delete topics
	group   string // the state of the group: "", reading, paused or stopped
}

func (d *drawing) add(steps ...string) { d.steps = append(d.steps, steps...) }

// mentions are checks that read the loss, and hold also if there is one.
var mentions = []string{
	"acked_missing >= 0", "acked_missing / acked == 0", "'acked > 0 or acked_missing == 0'", "violations >= 0",
}

// hollow are last steps that look like a test, and are none. The first two are faults.
var hollow = []string{
	"broker.pause: b2",
	`{each: "${filter([1], # > 1)}", steps: [{broker.kill: b1}]}`,
	"{cluster.status: , expect: 'all(filter(voters, # > 9), # < 0)'}",
	`{load.wait: {load: load, acked: 1}, expect: '"NOT_ENOUGH_REPLICA" not in refusals'}`,
}

// step adds a step that fits, or nothing.
func (d *drawing) step() {
	isFirstRunning := slices.Contains(d.running, "load")
	switch d.IntN(9) {
	case 0, 1:
		scratch := slices.Index(d.written, []string{"scratch", "spare", "notes"}[d.IntN(3)])
		if scratch >= 0 && d.deletes {
			d.add("topic.delete: " + d.written[scratch])
			d.deleted = append(d.deleted, d.written[scratch])
			d.written = slices.Delete(d.written, scratch, scratch+1)
		}
	case 2:
		if len(d.deleted) > 0 {
			topic, id := d.deleted[0], fmt.Sprint("again", len(d.steps))
			d.add("topic.create: "+topic, fmt.Sprintf("load.start: {id: %s, topics: [%s, orders], rate: 50}", id, topic),
				"load.wait: {load: "+id+"}")
			d.deleted, d.written = d.deleted[1:], append(d.written, topic)
			d.loads, d.running = append(d.loads, id), append(d.running, id)
		}
	case 3:
		if len(d.running) > 0 {
			at := d.IntN(len(d.running))
			d.add("load.stop: {load: " + d.running[at] + "}")
			d.running = slices.Delete(d.running, at, at+1)
		}
	case 4:
		d.add("load.verify: {load: " + d.loads[d.IntN(len(d.loads))] + "}")
	case 5:
		if d.group == "reading" {
			d.group = "stopped"
			d.add("clients.stop_consumers: load")
		}
	case 6:
		if d.group == "reading" && isFirstRunning {
			d.add(fmt.Sprintf("{groups.pause: {leave: %v}, while: [{load.wait: 5}]}", d.IntN(2) == 0))
		}
	case 7:
		if isFirstRunning {
			d.add("load.wait: 5")
		}
	case 8:
		d.add("message.compare: notes")
	}
}

// drawScenario gives the text of a scenario, a loss that its kill can cause, and whether that kill meets a send.
func drawScenario(seed uint64) (_ string, _ loss, isMet bool) {
	d := &drawing{
		Rand: rand.New(rand.NewPCG(seed, 0)), written: []string{"orders", "scratch", "spare", "notes", "memos"},
		loads: []string{"load"}, running: []string{"load"}, deletes: seed%3 > 0,
	}
	d.add("topic.create: notes", "topic.create: memos",
		"message.produce: {stream: notes, topics: [notes, memos], count: 3}")
	if d.IntN(2) == 0 {
		d.group = "reading"
		d.add("groups.start: {members: 1}", "groups.wait")
	}
	for range d.IntN(8) {
		d.step()
	}
	lost := loss{topic: d.written[d.IntN(len(d.written))]}
	if d.group != "" && d.IntN(2) == 0 {
		lost = loss{offsets: true}
	}
	isMet = len(d.running) > 0
	d.add("broker.activate: {broker: b1}", "{broker.kill: b3, for: 1ms}")
	for range d.IntN(6) {
		d.step()
	}
	if d.IntN(2) == 0 {
		d.add("load.stop: {load: load}", "{load.verify: {load: load}, expect: "+mentions[d.IntN(len(mentions))]+"}")
	}
	list := func(steps []string) string { return "\n    - " + strings.Join(steps, "\n    - ") + "\n" }
	start := []string{
		"topic.create: {name: orders}", "topic.create: {name: scratch}", "topic.create: {name: spare}",
		"load.start: {topics: [orders, scratch, spare], rate: 50}", "load.wait",
	}
	if d.IntN(2) == 0 {
		return "load: false\ntopics: []\nsteps:" + list(slices.Concat(start, d.steps)), lost, isMet
	}
	return "setup:" + list(append([]string{"cluster.start"}, start...)) +
		"aspects:\n- id: main\n  criteria: [cluster_start.count == 3]\n  steps:" + list(d.steps), lost, isMet
}

func TestADrawnScenarioFailsIfAndOnlyIfSomethingIsLost(t *testing.T) {
	t.Parallel()
	start, wait := sideBySide(t)
	defer wait()
	for seed := range uint64(18) {
		text, lost, isAllDone := drawScenario(seed)
		toldOfHollow := ""
		if last := seed / 2 % uint64(len(hollow)); seed%2 == 0 {
			text += "    - " + hollow[last]
			isAllDone = isAllDone && last >= 2
			toldOfHollow = []string{"the fault broker_pause", "the loop each", "the check", "the check"}[last]
		}
		try := func(name string, setup setups.Setup, want runfile.Verdict, says string) {
			if want == runfile.Pass && !isAllDone {
				want = runfile.Inconclusive
			}
			start(fmt.Sprint(seed, " ", name), func(t *testing.T) {
				r := ranUnlinted(t, setup, text)
				told := fmt.Sprint(r.Failures, r.Notes)
				isTold := strings.Contains(told, says) && strings.Contains(told, toldOfHollow)
				if r.Verdict != want || !isTold || (want == runfile.Pass) != (len(r.Failures) == 0) {
					t.Errorf("%s, want %s: %+v %q\n%s", r.Verdict, want, r.Failures, r.Notes, text)
				}
			})
		}
		try("sound", losing{}, runfile.Pass, "")
		try(fmt.Sprintf("%+v", lost), losing{loss: lost}, runfile.Fail, "")
		a := ailments[seed%uint64(len(ailments))]
		try(a.name, ailing{ailment: a}, a.want, a.says)
	}
}

package kafkaops

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/broker/planner"
	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// The contract is a script that asks a cluster all that the model has an opinion on, and writes the answers down.
// testdata/contract has those of real Kafka, which contract_live_test.go asks again: make kafka-contract.

// lab is a cluster of the brokers 1 to 3, of which 1 votes. Broker 2 has the log directories a and b.
type lab struct {
	t *testing.T
	*wire
	// fill gives partition 0 of a topic more than a throttle of one byte lets through.
	fill    func(topic string)
	stop    func(broker int32)
	failDir func(broker int32, path string)
	lines   []string
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func (l *lab) note(question string, answers ...any) {
	l.lines = append(l.lines, question+": "+strings.TrimSpace(fmt.Sprintln(answers...)))
}

func nameOf(code int16) string {
	if code == 0 {
		return "ok"
	}
	return kerr.TypedErrorForCode(code).Message
}

// outcome is all that the executor tells apart in an error.
func outcome(err error) string {
	switch {
	case err == nil:
		return "ok"
	case isTransientError(err):
		return "fails"
	}
	return "refused " + causeOf("", err).Code
}

// until returns the first look that shows something.
func (l *lab) until(what string, holds func(*View) bool) (v *View) {
	l.t.Helper()
	isShown := sleep.Within(2*time.Minute, 100*time.Millisecond, func() bool {
		var err error
		v, err = l.look(l.t.Context(), []string{"a", "b", "c", JournalTopic})
		return err == nil && holds(v)
	})
	if !isShown {
		l.t.Fatalf("still waiting for %s, after:\n%s", what, strings.Join(l.lines, "\n"))
	}
	return v
}

// settled is a look that has every change so far: brokers learn of changes in their order, here of a topic's deletion.
func (l *lab) settled() *View {
	l.create("marker", 1)
	l.check(l.deleteTopic(l.t.Context(), "marker"))
	return l.until("a look", func(*View) bool { return true })
}

func (l *lab) check(err error) {
	l.t.Helper()
	if err != nil {
		l.t.Fatal(err)
	}
}

func (l *lab) create(topic string, replicas ...int32) {
	request := kmsg.NewPtrCreateTopicsRequest()
	request.TimeoutMillis = int32(requestTimeout.Milliseconds())
	request.Topics = []kmsg.CreateTopicsRequestTopic{{
		Topic: topic, NumPartitions: -1, ReplicationFactor: -1,
		ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: replicas}},
	}}
	l.check(kerr.ErrorForCode(must(ask(l.t.Context(), l, request)).Topics[0].ErrorCode))
	for _, b := range must(l.metadata(l.t.Context(), l, []string{})).Brokers {
		l.check(l.awaitTopic(l.t.Context(), l.broker(b.NodeID), topic,
			func(t kmsg.MetadataResponseTopic) bool { return t.ErrorCode == 0 }))
	}
}

func (l *lab) set(on resource, name string, value *string) string {
	return outcome(l.configure(l.t.Context(), on, map[string]*string{name: value}))
}

func (l *lab) get(on resource, name string) string {
	l.settled()
	values, unread, _ := l.configs(l.t.Context(), []configKey{{on, name}})
	if value, isSet := values[on][name]; isSet {
		return fmt.Sprintf("%q", value)
	} else if unread[on] == nil {
		return "not set"
	}
	return outcome(unread[on])
}

func (l *lab) assign(topic string, replicas ...int32) string {
	request := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	request.AllowReplicationFactorChange, request.TimeoutMillis = false, int32(requestTimeout.Milliseconds())
	request.Topics = []kmsg.AlterPartitionAssignmentsRequestTopic{
		{Topic: topic, Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Replicas: replicas}}},
	}
	return nameOf(must(ask(l.t.Context(), l, request)).Topics[0].Partitions[0].ErrorCode)
}

func first(topic string) partitionID { return partitionID{Topic: topic} }

func describe(v *View, topic string) string {
	p := find(v.Partitions, first(topic))
	return fmt.Sprintf("replicas %v, ISR %v, leader %d, moving to %v",
		p.Replicas, slices.Sorted(slices.Values(p.ISR)), p.Leader, v.Moving[first(topic)])
}

func describeBrokers(v *View) []string {
	return xslices.Map(v.Brokers, func(b planner.Broker) string {
		return fmt.Sprintf("%d(rack %q, down %t)", b.ID, b.Rack, b.Down)
	})
}

func describeDirs(v *View, broker int32) []string {
	return xslices.Map(v.Dirs[broker], func(d LogDir) string {
		return fmt.Sprintf("%s(sized %t, failed %t)", filepath.Base(d.Path), d.TotalBytes > 0 && d.UsableBytes > 0,
			d.IsFailed)
	})
}

func (l *lab) play() string {
	l.create("a", 1, 3)
	l.create("b", 3)
	l.fill("a")
	l.fill("b")
	v := must(l.look(l.t.Context(), nil))
	l.note("brokers", describeBrokers(v), "voters", v.Voters)
	l.note("lists brokers that are down, tells of cordons", v.showsFenced, v.canCordon[2])
	l.note("log directories", describeDirs(v, 2))
	l.playConfigs()
	l.playCordon()
	l.playMoves(v.Dirs[2][1].Path)
	l.playTopics()
	l.playFailures(v.Dirs[2][1].Path)
	return strings.Join(l.lines, "\n") + "\n"
}

func (l *lab) playConfigs() {
	a, none := resource{Topic: "a"}, resource{Topic: "none"}
	l.note("a list with a space", l.set(a, leaderReplicas, new("0:1, 0:3")), l.get(a, leaderReplicas))
	l.note("an empty list", l.set(a, leaderReplicas, new("")), l.get(a, leaderReplicas))
	l.note("* beside an entry", l.set(a, leaderReplicas, new("*,0:1")))
	l.note("a deleted list", l.set(a, leaderReplicas, nil), l.get(a, leaderReplicas))
	l.note("a list of no topic", l.set(none, leaderReplicas, new("0:1")), l.get(none, leaderReplicas))
	l.note("a rate", l.set(brokerResource(2), followerRate, new("1")), l.get(brokerResource(2), followerRate))
	request := kmsg.NewPtrIncrementalAlterConfigsRequest()
	request.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: "2",
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: leaderRate, Value: new("1")}},
	}}
	l.note("a rate through another broker", nameOf(must(ask(l.t.Context(), l.broker(1), request)).Resources[0].ErrorCode))
}

func (l *lab) playCordon() {
	on := brokerResource(3)
	set := l.set(on, cordonedDirs, new(everything))
	l.note("a cordon", set, l.get(on, cordonedDirs))
	isCordoned := set == "ok" && l.settled().canCordon[3]
	if isCordoned {
		l.until("the cordon", func(v *View) bool { return v.isCordoned(3) })
		// The controller learns of it by the broker's next heartbeat. The order that is asked for is the present one.
		l.until("the controller", func(*View) bool { return l.assign("a", 1, 3) != "ok" })
		l.note("an assignment that keeps a replica on a cordoned broker", l.assign("a", 3, 1))
	}
	l.note("lifting it", l.set(on, cordonedDirs, nil), l.get(on, cordonedDirs))
	l.until("the controller", func(*View) bool { return l.assign("a", 1, 3) == "ok" })
}

func (l *lab) playMoves(secondDir string) {
	ctx := l.t.Context()
	for _, topic := range []string{"a", "b"} {
		l.set(resource{Topic: topic}, followerReplicas, new("0:2"))
	}
	l.settled()
	l.check(l.preferDirs(ctx, 2, map[partitionID]string{first("a"): secondDir}))
	l.note("a move", l.assign("a", 3, 2))
	v := l.until("its log", func(v *View) bool { return v.dirOf(2, first("a")) >= 0 })
	l.note("its directory", filepath.Base(v.Dirs[2][v.dirOf(2, first("a"))].Path))
	l.note("under way", describe(l.settled(), "a"))
	l.note("cancelled", l.assign("a"), describe(l.settled(), "a"))
	l.note("cancelled again", l.assign("a"))
	l.note("a move to no broker, and of no topic", l.assign("a", 1, 9), l.assign("none", 1))
	l.check(l.elect(ctx, []partitionID{first("a")}))
	l.note("elected", describe(l.settled(), "a"))
	l.until("its log to go", func(v *View) bool { return v.dirOf(2, first("a")) < 0 })
}

func (l *lab) playTopics() {
	ctx, c := l.t.Context(), resource{Topic: "c"}
	l.create("c", 1)
	l.note("another replication factor", l.assign("c", 1, 2))
	l.set(c, leaderReplicas, new("0:1"))
	id := l.settled().TopicIDs["c"]
	l.check(l.deleteTopic(ctx, "c"))
	l.create("c", 1)
	l.note("a topic that is made again", "is another", l.settled().isAnotherTopic("c", id), l.get(c, leaderReplicas))
	l.assign("c", 2)
	l.until("the move's end", func(v *View) bool { return len(v.Moving) == 0 })
	l.note("a move that has ended", describe(l.settled(), "c"))

	l.check(l.createJournal(ctx, []int32{1, 2, 3}))
	offsets := []int64{must(l.appendJournal(ctx, []byte("x"))), must(l.appendJournal(ctx, []byte("y")))}
	tail, end, err := l.readJournal(ctx, 1)
	l.note("the journal", offsets, fmt.Sprintf("%s", tail), end, outcome(err), outcome(l.createJournal(ctx, []int32{1})))
	l.check(l.deleteTopic(ctx, JournalTopic))
	_, err = l.appendJournal(ctx, []byte("z"))
	l.note("a write after its deletion", outcome(err))
}

func (l *lab) playFailures(secondDir string) {
	ctx := l.t.Context()
	l.note("a move from the only replica", l.assign("b", 2))
	l.until("its log", func(v *View) bool { return v.dirOf(2, first("b")) >= 0 })
	l.stop(3)
	l.until("the stop", func(v *View) bool { return v.isDown(3) })
	v := l.settled()
	l.note("its source is down", describeBrokers(v), describe(v, "b"))
	l.note("cancelled", l.assign("b"))
	l.note("a rate of a broker that is down", l.set(brokerResource(3), leaderRate, new("1")))
	l.check(cmp.Or(l.deleteTopic(ctx, "a"), l.deleteTopic(ctx, "b"), l.deleteTopic(ctx, "c")))
	l.note("it holds nothing", describeBrokers(l.settled()))
	l.note("unregistered, and again", must(l.unregister(ctx, 3)), must(l.unregister(ctx, 3)), describeBrokers(l.settled()))

	l.check(l.preferDirs(ctx, 2, map[partitionID]string{first("c"): secondDir}))
	l.create("c", 1)
	l.assign("c", 2)
	l.until("the move's end", func(v *View) bool { return len(v.Moving) == 0 })
	l.failDir(2, secondDir)
	v = l.until("the failure", func(v *View) bool { return v.Dirs[2] != nil && v.stored[2] == nil })
	l.note("a directory has failed", describeDirs(v, 2), describeBrokers(v))
}

func recordingOf(r release) string { return filepath.Join("testdata", "contract", r.name+".txt") }

func expectRecording(t *testing.T, r release, got string) {
	t.Helper()
	want := strings.Split(string(must(os.ReadFile(recordingOf(r)))), "\n")
	lines := strings.Split(got, "\n")
	if !slices.Equal(lines, want) {
		t.Errorf("got:\n%s\nthe recording has:\n%s",
			strings.Join(without(lines, want), "\n"), strings.Join(without(want, lines), "\n"))
	}
}

func TestTheModelAnswersAsKafkaDoes(t *testing.T) {
	for _, r := range releases {
		t.Run(r.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := emptyModel(t, r)
				m.addBroker(1, "r1", 1<<40)
				m.addBroker(2, "r2", 1<<40, 1<<40)
				m.addBroker(3, "r3", 1<<40)
				cluster, _ := m.connect()
				l := &lab{t: t, wire: cluster.kafka}
				l.fill = func(topic string) {
					m.place()
					m.grow(first(topic), 5<<20)
				}
				l.stop = func(broker int32) { m.setDown(broker, true) }
				l.failDir = func(broker int32, _ string) { m.setFailed(m.disks[broker][1], true) }
				m.isScripted = true
				expectRecording(t, r, l.play())
			})
		})
	}
}

package command

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios/internal/fakecluster"
	"github.com/ister-mq/ister/setups"
)

// ailment is what befalls b2, or the whole cluster, when a step kills b3.
type ailment struct {
	name string
	want runfile.Verdict
	says string

	ends, restarts bool
	digests        *adminv1.MetadataCheck
	logs           string
	busyFor        int64 // so many looks find an operation that runs
	losesRecord    bool  // when that operation ends
	endsAs         adminv1.Operation_State
	strain         string
	isInOrder      bool // its end is not by a signal
	freezes        bool
	pid            int // of b2
}

var ailments = []ailment{
	{name: "an exit", want: runfile.Fail, says: "b2 ended", ends: true},
	{name: "a restart", want: runfile.Fail, says: "b2 ended and was started again", restarts: true},
	{name: "a panic", want: runfile.Fail, says: "b2 crashed with panic: no", logs: "panic: no\n"},
	{name: "a removal", want: runfile.Pass, ends: true, logs: "node 2 was removed and must not serve again\n"},
	{name: "a slow change", want: runfile.Pass, busyFor: 3},
	{name: "a freeze", want: runfile.Fail, says: "b2 stopped answering", freezes: true},
	{name: "a cancel", want: runfile.Inconclusive, says: "was cancelled", busyFor: 1, endsAs: adminv1.Operation_CANCELLED},
	{name: "a failed change", want: runfile.Inconclusive, says: "has failed", busyFor: 1, endsAs: adminv1.Operation_FAILED},
	{name: "a fork", want: runfile.Fail, says: "b2 differs", digests: &adminv1.MetadataCheck{Differing: []int32{2}}},
	{name: "a healing", want: runfile.Fail, says: "b2 had forked", digests: &adminv1.MetadataCheck{Healed: []int32{2}}},
	{name: "an old fork", want: runfile.Fail, says: "b2 has logged", logs: `msg="metadata differed from that of"`},
}

// ailing is a setup whose clusters have an ailment.
type ailing struct {
	fakecluster.Setup
	ailment
}

type ailingCluster struct {
	setups.Cluster
	ailment
	dir      string
	hasBegun atomic.Bool
	looks    atomic.Int64
}

func (s ailing) New(ctx context.Context, o setups.Options) (_ setups.Cluster, err error) {
	c := &ailingCluster{ailment: s.ailment, dir: o.Dir}
	var kafka *kfake.Cluster
	s.OnForm = func(formed *kfake.Cluster) { kafka = formed }
	s.Digests = s.digests
	s.IsFrozen = func(name string) bool { return c.freezes && name == "b2" && c.hasBegun.Load() }
	s.EndedOperations = []*adminv1.Operation{{OperationId: 9, State: cmp.Or(s.endsAs, adminv1.Operation_SUCCEEDED)}}
	s.LiveOperations = func() []*adminv1.Operation {
		if c.hasBegun.Load() && c.looks.Add(1) <= c.busyFor {
			return []*adminv1.Operation{{OperationId: 9, State: adminv1.Operation_RUNNING}}
		}
		if c.losesRecord {
			_ = loseFirstRecord(ctx, kafka, "orders") // Without the loss, the test fails.
		}
		return nil
	}
	c.Cluster, err = s.Setup.New(ctx, o)
	return c, err
}

func (c *ailingCluster) Brokers() []setups.Broker {
	brokers := c.Cluster.Brokers()
	if len(brokers) > 1 {
		brokers[1].PID = c.pid
	}
	if len(brokers) > 1 && c.restarts {
		brokers[1].PID = os.Getpid()
		if c.hasBegun.Load() {
			brokers[1].PID = os.Getppid()
		}
	}
	return brokers
}

func (c *ailingCluster) Strain() string { return c.strain }

func (c *ailingCluster) WasKilled(string) bool { return !c.isInOrder }

func (c *ailingCluster) Kill(ctx context.Context, name string) error {
	if err := c.Cluster.Kill(ctx, name); err != nil || name != "b3" {
		return err
	}
	c.hasBegun.Store(true)
	if err := os.WriteFile(filepath.Join(c.dir, "brokers", "b2", "log"), []byte(c.logs), 0o600); err != nil || !c.ends {
		return err
	}
	return c.Cluster.Kill(ctx, "b2")
}

func TestAPassCoversTheCluster(t *testing.T) {
	t.Parallel()
	const begin = "{broker.activate: {broker: b1}}, {broker.kill: b3, for: 1ms}"
	start, wait := sideBySide(t)
	defer wait()
	try := func(a ailment, steps string) {
		start(a.name+steps, func(t *testing.T) {
			r := ranUnlinted(t, ailing{ailment: a}, oneTopic+"steps: ["+steps+"]")
			if told := fmt.Sprint(r.Failures, r.Notes); r.Verdict != a.want || !strings.Contains(told, a.says) {
				t.Errorf("%s, want %s with %q: %s", r.Verdict, a.want, a.says, told)
			}
		})
	}
	for _, a := range ailments {
		// No later step may cover it up.
		for _, later := range []string{"", ", cluster.restart", ", {broker.stop: b2}", ", {broker.restart: b2}"} {
			try(a, begin+later)
		}
	}
	try(ailment{name: "a wipe", want: runfile.Pass, ends: true, logs: "ister broker: DISK_WIPED: data directory\n"}, begin)
	const byHand = "{hand.run: {command: 'cd .', topics: [orders], watch: 0s"
	try(ailment{want: runfile.Pass, says: "may have", ends: true, isInOrder: true}, byHand+"}}, "+begin)
	harmless := strings.Replace(byHand, "cd .", "echo a; true", 1)
	try(ailment{want: runfile.Fail, says: "b2 ended", ends: true, isInOrder: true}, harmless+"}}, "+begin)
	try(ailment{want: runfile.Pass, says: "may have", ends: true},
		strings.Replace(byHand, "cd .", "sleep 600 &", 1)+"}}, "+begin)
	try(ailment{want: runfile.Fail, says: "lost", busyFor: 3, losesRecord: true},
		begin+`, {admin: cluster operations list, expect: 'json.operations[0].state contains "RUNNING"'}`)
	// A script may have cancelled its own change, but not after its end.
	const cancelled, awaited = adminv1.Operation_CANCELLED, ", await: true}}"
	try(ailment{want: runfile.Pass, says: "was cancelled", endsAs: cancelled}, byHand+awaited)
	try(ailment{want: runfile.Inconclusive, says: "was cancelled", endsAs: cancelled}, harmless+awaited)
	try(ailment{want: runfile.Inconclusive, says: "was cancelled", busyFor: 1, endsAs: cancelled},
		begin+", "+byHand+awaited)
	try(ailment{want: runfile.Inconclusive, says: "has failed", endsAs: adminv1.Operation_FAILED}, byHand+awaited)
	try(ailment{want: runfile.Fail, says: "crashed", ends: true, logs: "SIGABRT: abort\n"}, byHand+"}}, "+begin)
	try(ailment{want: runfile.Fail, says: "lost", busyFor: 2, losesRecord: true}, begin+", load.stop, load.verify")
	try(ailment{want: runfile.Pass, busyFor: 3}, begin+", "+byHand+", await: true}}")
	try(ailment{want: runfile.Inconclusive, says: "operation 9", busyFor: 1 << 30},
		begin+", "+byHand+", await: true, within: 4s}}")
}

func TestABusyMachineDoesNotExcuseRefusedSends(t *testing.T) {
	t.Parallel()
	const wait = "{load.wait: {more: 1, within: 3s}"
	for steps, refused := range map[string]runfile.Verdict{
		wait + "}": runfile.StepError,
		wait + ", expect: not reached}, {load.during: {settle: 0s, within: 0s}, expect: produce_gap_ms < 1}": runfile.Fail,
	} {
		for code, want := range map[*kerr.Error]runfile.Verdict{
			kerr.NotEnoughReplicas: refused, kerr.RequestTimedOut: runfile.Inconclusive,
		} {
			t.Run(code.Message+steps, func(t *testing.T) {
				t.Parallel()
				setup := busy{fakecluster.Setup{OnForm: func(kafka *kfake.Cluster) { refuseUntilTopic(kafka, code, "over") }}}
				r := ranUnlinted(t, setup, oneTopic+"load: false\nsteps: [{load.start: [orders]}, "+steps+", {topic.create: over}]")
				if r.Verdict != want {
					t.Errorf("%s, want %s: %+v", r.Verdict, want, r.Failures)
				}
			})
		}
	}
}

// refuseUntilTopic answers every produce request with an error, until a topic of that name is created.
func refuseUntilTopic(kafka *kfake.Cluster, code *kerr.Error, last string) {
	var isOver atomic.Bool
	kafka.ControlKey(int16(kmsg.CreateTopics), func(request kmsg.Request) (kmsg.Response, error, bool) {
		isOver.Store(request.(*kmsg.CreateTopicsRequest).Topics[0].Topic == last)
		return nil, nil, false
	})
	kafka.ControlKey(int16(kmsg.Produce), func(request kmsg.Request) (kmsg.Response, error, bool) {
		kafka.KeepControl()
		response := request.ResponseKind().(*kmsg.ProduceResponse)
		for _, topic := range request.(*kmsg.ProduceRequest).Topics {
			refused := kmsg.ProduceResponseTopic{Topic: topic.Topic, TopicID: topic.TopicID}
			for _, p := range topic.Partitions {
				partition := kmsg.NewProduceResponseTopicPartition()
				partition.Partition, partition.ErrorCode = p.Partition, code.Code
				refused.Partitions = append(refused.Partitions, partition)
			}
			response.Topics = append(response.Topics, refused)
		}
		return response, nil, !isOver.Load()
	})
}

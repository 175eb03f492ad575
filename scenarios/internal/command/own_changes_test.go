package command

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios/internal/fakecluster"
	"github.com/ister-mq/ister/setups"
)

// These tests are about what a file changes under its own clients. That excuses what follows from it, and no more.

const twoTopics = "topics: {orders: {partitions: 1}, refunds: {partitions: 1}}\n"

// atRest says that a file means the step with this id to meet no send.
func atRest(id string) string { return "{load.during: {step: " + id + "}, expect: in_flight == 0}" }

// shifting is a setup whose clusters shift one committed offset of the load's group when a broker is killed.
type shifting struct {
	fakecluster.Setup
	topic string
	to    int64 // 0: where it is
	// unreadable is for how long the group's offsets cannot be fetched after that.
	unreadable time.Duration
}

const logEnd = -1

type shiftingCluster struct {
	setups.Cluster
	shift shifting
	kafka *kfake.Cluster
}

func (s shifting) New(ctx context.Context, o setups.Options) (_ setups.Cluster, err error) {
	c := &shiftingCluster{shift: s}
	s.OnForm = func(kafka *kfake.Cluster) { c.kafka = kafka }
	c.Cluster, err = s.Setup.New(ctx, o)
	return c, err
}

func (c *shiftingCluster) Kill(ctx context.Context, name string) error {
	const group = "load-cooperative"
	admin, err := kadm.NewOptClient(kgo.SeedBrokers(c.kafka.ListenAddrs()...))
	if err != nil {
		return err
	}
	defer admin.Close()
	committed, err := admin.FetchOffsets(ctx, group)
	if err != nil {
		return err
	}
	to := cmp.Or(c.shift.to, committed[c.shift.topic][0].At)
	if to == logEnd {
		to = c.kafka.PartitionInfo(c.shift.topic, 0).HighWatermark
	}
	var shifted kadm.Offsets
	shifted.AddOffset(c.shift.topic, 0, to, -1)
	if err := admin.CommitAllOffsets(ctx, group, shifted); err != nil {
		return err
	}
	readable := time.Now().Add(c.shift.unreadable)
	c.kafka.ControlKey(int16(kmsg.OffsetFetch), func(request kmsg.Request) (kmsg.Response, error, bool) {
		c.kafka.KeepControl()
		response := request.ResponseKind().(*kmsg.OffsetFetchResponse)
		response.Groups = []kmsg.OffsetFetchResponseGroup{{Group: group, ErrorCode: kerr.CoordinatorLoadInProgress.Code}}
		return response, nil, time.Now().Before(readable)
	})
	return c.Cluster.Kill(ctx, name)
}

// verdictCase is a file with the verdict that it has to get, and a part of the reason.
type verdictCase struct {
	setup setups.Setup
	text  string
	want  runfile.Verdict
	says  string
}

func expectVerdicts(t *testing.T, cases ...verdictCase) {
	start, wait := sideBySide(t)
	defer wait()
	for i, c := range cases {
		start(fmt.Sprint(i), func(t *testing.T) {
			r := ranUnlinted(t, c.setup, c.text)
			if told := fmt.Sprint(r.Failures, r.Notes); r.Verdict != c.want || !strings.Contains(told, c.says) {
				t.Errorf("%s, want %s with %q: %s\n%s", r.Verdict, c.want, c.says, told, c.text)
			}
		})
	}
}

func TestAResetExcusesOnlyWhatItHasMoved(t *testing.T) {
	t.Parallel()
	const (
		admin = "{admin: groups reset-offsets load-cooperative --topic orders --to "
		kill  = "{broker.kill: b3, for: 1ms}"
	)
	file := func(first, second string) string {
		return twoTopics + `load: {rate: 40}
steps:
  - groups.start: {members: 1}
  - load.wait: {per_partition: 30}
  - groups.wait
  - groups.pause: {leave: true}
    while: [{load.wait: {per_partition: 30}}, ` + first + ", " + second + "]"
	}
	// The targets do not depend on the committed offset. A member that leaves may have read any number of records
	// beyond that, and its last commit may be applied without being acknowledged.
	var cases []verdictCase
	for _, reset := range []string{
		admin + "5}", admin + "latest}", "{groups.position: {group: load-cooperative, topics: [orders], commit: true}}",
	} {
		cases = append(cases,
			verdictCase{shifting{topic: "refunds"}, file(reset, kill), runfile.Pass, ""},
			verdictCase{shifting{topic: "refunds", to: 1}, file(kill, reset), runfile.Fail, "refunds/0"},
			verdictCase{shifting{topic: "orders", to: 1}, file(kill, reset), runfile.Fail, "orders/0"})
	}
	slow := shifting{topic: "orders", to: 1, unreadable: 8 * time.Second}
	expectVerdicts(t, append(cases,
		verdictCase{slow, file(kill, admin+"5}"), runfile.Fail, "orders/0"},
		verdictCase{slow, file(kill, admin+"5, timeout: 8s}"), runfile.Inconclusive, "before they were replaced"},
		verdictCase{shifting{topic: "refunds", to: logEnd}, file(admin+"5}", kill), runfile.Fail, "never given"},
		verdictCase{shifting{topic: "orders", to: 8}, file(admin+"5}", kill), runfile.Fail, "never given"})...)
}

func TestRecordsThatAFileDeletesAreNotOwedToItsConsumers(t *testing.T) {
	t.Parallel()
	const (
		start     = twoTopics + "load: {topics: [orders], rate: 40}\ndeadline: 90s\nsteps: "
		transfers = start + "[{transactions.start: {into: refunds, processors: 1}}, {transactions.wait: {more: 3}}, "
		truncate  = "{admin: topics delete-records orders --before latest}"
	)
	var cases []verdictCase
	for _, text := range []string{
		transfers + "{admin: topics delete-records refunds --before latest}]",
		transfers + "{admin: topics delete-records refunds --before 1}]",
		start + "[" + truncate + ", {transactions.start: {into: refunds, processors: 1}}, {load.wait: 5}]",
		start + "[{groups.start: {members: 1}}, " +
			"{groups.pause: {leave: true}, while: [{load.wait: 5}, load.stop, " + truncate + "]}]",
		start + "[" + truncate + ", {groups.start: {kinds: [share], members: 1}}]",
	} {
		cases = append(cases, verdictCase{fakecluster.Setup{}, text, runfile.Pass, ""})
	}
	expectVerdicts(t, cases...)
}

func TestALoadLeavesTheOutputOfTransactionsAlone(t *testing.T) {
	t.Parallel()
	const steps = "deadline: 90s\nsteps: [{transactions.start: {into: /default/refunds, processors: 1}}]"
	expectVerdicts(t,
		verdictCase{fakecluster.Setup{}, twoTopics + steps, runfile.Pass, ""},
		verdictCase{fakecluster.Setup{}, twoTopics + "load: {topics: [orders, refunds]}\n" + steps, runfile.StepError,
			"load load writes to refunds"})
}

func TestALoadGoesOnWritingToADeletedTopicIfTheFileExpectsErrors(t *testing.T) {
	t.Parallel()
	file := func(wait string) string {
		return twoTopics + "steps: [{topic.delete: refunds}, " + wait + ", {broker.kill: b3, for: 1ms}]"
	}
	const stalls = "{load.wait: {within: 300ms}, expect: reached == false}"
	expectVerdicts(t,
		verdictCase{losing{}, file("{load.wait: {within: 1m}, expect: reached and given_up == 0}"), runfile.Pass, ""},
		verdictCase{losing{}, file("{load.wait: 1, until: refused_sends + given_up > 0}"), runfile.Pass, ""},
		verdictCase{losing{}, file(stalls), runfile.Pass, ""},
		verdictCase{losing{loss: loss{topic: "orders"}}, file(stalls), runfile.Fail, "acked_lost"})
}

func TestTransactionsAreReadAgainAfterALaterFault(t *testing.T) {
	t.Parallel()
	const steps = twoTopics + "steps: [{transactions.start: {into: refunds, processors: 1}}, load.stop, " +
		"transactions.wait, transactions.verify, {broker.kill: b3, for: 1ms}, %s]"
	text := fmt.Sprintf(steps, "{load.during: {load: load, step: broker_kill}, expect: in_flight == 0}")
	expectVerdicts(t,
		verdictCase{losing{}, text, runfile.Pass, ""},
		verdictCase{losing{loss: loss{topic: "refunds"}}, text, runfile.Fail, "committed entries lost"})
}

// Wipe implements setups.Wiper, as the fake cluster does.
func (*losingCluster) Wipe(context.Context, string) error { return nil }

func TestAStepExcusesOnlyWhatWasThereWhenItBegan(t *testing.T) {
	t.Parallel()
	const alter = "{admin: topics alter orders --config "
	lossy := losing{loss: loss{topic: "orders"}}
	var cases []verdictCase
	for _, written := range []string{
		"load: {keys: 1}\nsteps: [load.stop, load.verify",
		"load: false\nsteps: [{message.produce: {stream: s, topics: [orders], count: 5}}, {message.compare: {stream: s}}",
	} {
		for _, excuse := range []string{
			alter + "retention.bytes=1}",
			alter + "retention.ms=1000}",
			alter + "cleanup.policy=compact}",
			"{admin: topics delete-records orders --before 3}, {admin: topics delete-records orders --before latest}",
			"{topic.delete: orders}",
			"{admin: topics delete orders nothing, refused: TOPIC_NOT_FOUND}",
			"cluster.kill, broker.wipe",
			"{broker.kill: b1}, cluster.stop, {broker.wipe: 'b1,b2,b3'}",
		} {
			text := twoTopics + "deadline: 30s\n" + written + ", {broker.kill: b3, for: 1ms}, " + excuse
			for _, id := range []string{"broker_kill", "broker_kill_2"}[:strings.Count(text, "broker.kill")] {
				if strings.Contains(written, "load.stop") {
					text += ", " + atRest(id)
				}
			}
			text += "]"
			cases = append(cases,
				verdictCase{losing{}, text, runfile.Pass, ""},
				verdictCase{lossy, text, runfile.Fail, "acknowledged at offset 0 of orders/0"})
			for _, reason := range []string{"retention.bytes=2}, ", "retention.ms=2000}, "} {
				allowed := strings.Replace(text, "{broker.kill: b3", alter+reason+"{broker.kill: b3", 1)
				cases = append(cases, verdictCase{lossy, allowed, runfile.Pass, ""})
			}
		}
	}
	expectVerdicts(t, cases...)
}

func TestALoadGoesOnWithWhatARefusedDeletionHasLeft(t *testing.T) {
	t.Parallel()
	file := func(topics string) string {
		return twoTopics + "deadline: 30s\nsteps: [{admin: topics delete " + topics + ", refused: TOPIC_NOT_FOUND}, " +
			"{broker.kill: b3, for: 1ms}]"
	}
	expectVerdicts(t,
		verdictCase{losing{}, file("orders nothing"), runfile.Pass, ""},
		verdictCase{losing{}, file("nothing orders"), runfile.Pass, ""},
		verdictCase{losing{loss: loss{topic: "refunds"}}, file("orders nothing"), runfile.Fail, "acked_lost"})
}

package spotcheck

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// rig has the topic t with one partition, and a watch whose looks the test makes.
type rig struct {
	t      *testing.T
	kafka  *kfake.Cluster
	client *kgo.Client
	watch  *Watch
}

func (r *rig) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *rig) connect(more ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(more, kgo.SeedBrokers(r.kafka.ListenAddrs()...), kgo.DefaultProduceTopic("t"),
		kgo.ProducerLinger(0), kgo.ProducerBatchCompression(kgo.NoCompression()))...)
	r.must(err)
	r.t.Cleanup(client.Close)
	return client
}

// write appends an hour-old record for each of n keys, in batches of their own.
func (r *rig) write(n, size int) { r.writeKeys(0, n, size) }

func (r *rig) writeKeys(first, end, size int) {
	client := r.connect()
	for i := first; i < end; i++ {
		record := &kgo.Record{
			Key: fmt.Append(nil, i), Value: bytes.Repeat([]byte{'v'}, size), Timestamp: time.Now().Add(-time.Hour),
		}
		r.must(client.ProduceSync(r.t.Context(), record).FirstErr())
	}
}

func (r *rig) move() { r.must(r.kafka.MoveTopicPartition("t", 0, 1-r.kafka.LeaderFor("t", 0))) }

func (r *rig) deny(key kmsg.Key) {
	r.kafka.Fault(kfake.Fault{Keys: []kmsg.Key{key}, Err: kerr.TopicAuthorizationFailed, Count: -1})
}

// lose has the partition come back with only so many of its records. kfake cannot cut a log, so the topic is made again
// from its own records, and the watch is told that it has the same id.
func (r *rig) lose(kept int, config map[string]string) {
	var records []*kgo.Record
	for reader := r.connect(kgo.ConsumeTopics("t")); len(records) < kept; {
		records = append(records, reader.PollFetches(r.t.Context()).Records()...)
	}
	r.must(r.kafka.DeleteTopic("t"))
	r.must(r.kafka.CreateTopic("t", 1, config))
	r.must(r.connect().ProduceSync(r.t.Context(), records[:kept]...).FirstErr())
	p := r.watch.all()[0]
	p.topicID, p.epoch, p.lastAt.epoch = r.kafka.TopicInfo("t").TopicID, -1, -1
	r.watch.partitions = map[name]*partition{p.name: p}
}

// transact leaves a committed, an aborted and an open transaction.
func (r *rig) transact() {
	client := r.connect(kgo.TransactionalID(fmt.Sprint(r.watch == nil)))
	for _, end := range []kgo.TransactionEndTry{kgo.TryCommit, kgo.TryAbort, kgo.TryCommit} {
		r.must(client.BeginTransaction())
		r.must(client.ProduceSync(r.t.Context(), kgo.KeyStringRecord("k", "v")).FirstErr())
		r.must(client.EndTransaction(r.t.Context(), end))
	}
	r.must(client.BeginTransaction())
	r.must(client.ProduceSync(r.t.Context(), kgo.KeyStringRecord("k", "open")).FirstErr())
}

// The rule: a partition is lost only if it is, and the same only if that was seen.
func TestWhatHappensToAPartitionGetsItsOutcome(t *testing.T) {
	compact, brief := map[string]string{"cleanup.policy": "compact"}, map[string]string{"retention.ms": "60000"}
	trim := func(to int64) func(*rig) {
		return func(r *rig) { r.move(); r.must(r.kafka.DeleteRecords("t", 0, to)) }
	}
	sized := func(bytes string) map[string]string { return map[string]string{"retention.bytes": bytes} }
	// The first record stays, since kfake, unlike Kafka and Ister, would move the log start offset.
	compacts := func(r *rig) { r.writeKeys(1, 61, 2); r.kafka.Compact(); r.move() }
	noRead, noConfigs := func(r *rig) { r.deny(kmsg.Fetch) }, func(r *rig) { r.deny(kmsg.DescribeConfigs) }
	for name, c := range map[string]struct {
		config         map[string]string
		before, during func(*rig)
		want           Outcome
		says           string
	}{
		"a move":                  {during: func(r *rig) { r.move(); r.write(3, 1) }, want: Same, says: "by 48 sampled records; 1 moved"},
		"large batches":           {before: func(r *rig) { r.write(20, 200<<10) }, during: (*rig).move, want: Same},
		"transactions":            {before: (*rig).transact, during: func(r *rig) { r.move(); r.transact() }, want: Same},
		"a lost end":              {during: func(r *rig) { r.lose(59, nil) }, want: Lost, says: "from 60 to 59"},
		"an overwritten end":      {during: func(r *rig) { r.lose(59, nil); r.write(5, 2) }, want: Lost, says: "offset 59 holds"},
		"a compacted one too":     {config: compact, during: func(r *rig) { r.lose(9, compact); r.write(60, 2) }, want: Lost},
		"a lost end without Read": {before: noRead, during: func(r *rig) { r.lose(0, nil) }, want: Lost},
		"a loss of what came meanwhile": {want: Lost, says: "offset 64 holds", during: func(r *rig) {
			r.write(5, 1)
			r.must(r.watch.look(r.t.Context()))
			r.lose(60, nil)
			r.write(9, 2)
			r.must(r.watch.look(r.t.Context()))
		}},
		"an overwritten end that has expired": {config: brief, want: Lost, says: "offset 59 holds", during: func(r *rig) {
			r.lose(59, brief)
			r.write(5, 2)
			r.must(r.watch.look(r.t.Context()))
			r.must(r.kafka.DeleteRecords("t", 0, 62))
		}},
		"a lost end that has expired": {config: brief, want: Unknown, says: "went back", during: func(r *rig) {
			r.lose(59, brief)
			r.must(r.watch.look(r.t.Context()))
			r.write(5, 2)
			r.must(r.kafka.DeleteRecords("t", 0, 62))
		}},
		"retention of some":           {config: brief, during: trim(30), want: Same},
		"retention of all":            {config: brief, during: trim(60), want: EndOnly, says: "by end offset only"},
		"deleted records":             {during: trim(30), want: Unknown, says: "retention does not explain"},
		"compaction":                  {config: compact, during: compacts, want: Same, says: "by 1 sampled"},
		"compaction without settings": {config: compact, before: noConfigs, during: compacts, want: Unknown, says: "DescribeConfigs"},
		"retention without settings":  {config: brief, before: noConfigs, during: trim(30), want: Unknown, says: "DescribeConfigs"},
		"a move without settings":     {before: noConfigs, during: (*rig).move, want: Same},
		"a move without Read":         {before: noRead, during: (*rig).move, want: Unknown, says: "ACL Read"},
		"no move without Read":        {before: noRead, want: NotRead, says: "ACL Read"},
		"a revoked Read":              {during: noRead, want: Unknown, says: "ACL Read"},
		"a deleted topic":             {during: func(r *rig) { r.must(r.kafka.DeleteTopic("t")) }, want: Unknown, says: "deleted"},
		"retention by size":           {config: sized("1000"), during: trim(30), want: Same},
		"a log below its size":        {config: sized("100000"), during: trim(30), want: Unknown, says: "does not explain"},
		"a trimmed compacted log":     {config: compact, during: trim(30), want: Unknown, says: "does not explain"},
		"retention that is not in force": {
			config: map[string]string{"cleanup.policy": "compact", "retention.ms": "60000", "retention.bytes": "1000"},
			during: trim(30), want: Unknown, says: "does not explain",
		},
		"retention by a size that is not told": {
			config: sized("1000"), during: trim(30), want: Unknown, says: "Describe on the cluster",
			before: func(r *rig) {
				r.kafka.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.DescribeLogDirs}, Err: kerr.ClusterAuthorizationFailed, Count: -1})
			},
		},
		"a topic made again": {want: Unknown, says: "deleted", during: func(r *rig) {
			r.must(r.kafka.DeleteTopic("t"))
			r.must(r.kafka.CreateTopic("t", 1, nil))
			r.write(70, 2)
		}},
		"a leader that does not serve": {want: Unknown, says: "NOT_LEADER", during: func(r *rig) {
			r.kafka.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.ListOffsets}, Err: kerr.NotLeaderForPartition, Count: -1})
		}},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, c.config)
			if c.before != nil {
				c.before(r)
			}
			var err error
			r.watch, err = Begin(t.Context(), r.client, Config{Topics: []string{"*"}, Except: []string{"own"}, Every: time.Hour})
			r.must(err)
			r.watch.Close()
			if c.during != nil {
				c.during(r)
			}
			report, err := r.watch.Compare(t.Context(), 0)
			r.must(err)
			if len(report.Partitions) != 1 || report.Count(c.want) != 1 || !strings.Contains(report.Summary(), c.says) {
				t.Errorf("got %+v\n%s\nexpected %s, %q", report.Partitions, report.Summary(), c.want, c.says)
			}
			passes := report.Count(Lost) == 0 && report.Doubts() == 0 && report.Doubt() == ""
			if passes != (c.want == Same || c.want == EndOnly) {
				t.Errorf("%s: %d doubts, %q", c.want, report.Doubts(), report.Doubt())
			}
		})
	}
}

func newRig(t *testing.T, config map[string]string) *rig {
	r := &rig{t: t}
	var err error
	r.kafka, err = kfake.NewCluster(kfake.NumBrokers(2), kfake.SeedTopics(1, "own"))
	r.must(err)
	t.Cleanup(r.kafka.Close)
	r.must(r.kafka.CreateTopic("t", 1, config))
	r.write(60, 1)
	r.client = r.connect()
	return r
}

func TestAWatchOnlyReadsAndWaitsForANewLeader(t *testing.T) {
	r := newRig(t, nil)
	r.kafka.Control(func(request kmsg.Request) (kmsg.Response, error, bool) {
		switch key := kmsg.Key(request.Key()); key {
		case kmsg.ApiVersions, kmsg.Metadata, kmsg.ListOffsets, kmsg.Fetch, kmsg.DescribeConfigs, kmsg.GetTelemetrySubscriptions,
			kmsg.PushTelemetry, kmsg.ListGroups:
		default:
			t.Errorf("it sends %s", key.Name())
		}
		return nil, nil, false
	})
	if _, err := Begin(t.Context(), r.client, Config{Topics: []string{"t", "tpyo"}}); !strings.Contains(fmt.Sprint(err), "tpyo") {
		t.Errorf("a topic that is not there: got %v", err)
	}
	w, err := Begin(t.Context(), r.client, Config{Topics: []string{"t*"}, Every: time.Hour})
	r.must(err)
	r.kafka.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.ListOffsets}, Err: kerr.OffsetNotAvailable, Count: 2})
	report, err := w.Compare(t.Context(), time.Minute)
	r.must(err)
	if len(report.Partitions) != 1 || report.Count(Same) != 1 {
		t.Errorf("got %s", report.Summary())
	}
}

func TestAPartitionWithNothingToLoseLeavesNoDoubt(t *testing.T) {
	r := newRig(t, nil)
	r.must(r.kafka.CreateTopic("empty", 1, nil))
	w, err := Begin(t.Context(), r.client, Config{Topics: []string{"empty", "[nt]*"}, Every: time.Hour})
	r.must(err)
	w.Close()
	r.must(r.kafka.DeleteTopic("empty"))
	r.must(r.kafka.CreateTopic("new", 1, nil))
	r.must(w.locate(t.Context(), true)) // The last look finds it, and does not get as far as its offsets.
	report, err := w.Compare(t.Context(), 0)
	r.must(err)
	if len(report.Partitions) != 3 || report.Doubts() != 0 {
		t.Errorf("got %s", report.Summary())
	}
}

func TestAMissingReadIsKnownFromTheStart(t *testing.T) {
	r := newRig(t, nil)
	r.deny(kmsg.Fetch)
	w, err := Begin(t.Context(), r.client, Config{Topics: []string{"t"}, Every: time.Hour})
	r.must(err)
	w.Close()
	if fmt.Sprint(w.Denied) != "[t]" {
		t.Errorf("got %v", w.Denied)
	}
}

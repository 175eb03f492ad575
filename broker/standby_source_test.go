package broker

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/broker/internal/metadata"
)

// standbyPair is the topic "orders" in one cluster and its standby "copy" in the same or in another.
type standbyPair struct {
	*testing.T
	source, standby *testCluster
}

func (s standbyPair) must(_ any, err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func (s standbyPair) create(partitions int32, config map[string]string) {
	s.Helper()
	request := &adminv1.CreateTopicRequest{Name: "orders", Partitions: partitions, Config: config}
	s.must(s.source.admin.Topics.CreateTopic(s.source.context(), request))
}

func (s standbyPair) follow(config map[string]string) {
	s.Helper()
	request := &adminv1.FollowTopicRequest{Name: "copy", Source: &adminv1.Source{Topic: "orders"}, Config: config}
	if s.source != s.standby {
		request.Source.Cluster = strings.Join(s.source.bootstrap(), ",")
	}
	s.standby.mustFollow(request)
}

// write gives each partition of the source as many records as counts says.
func (s standbyPair) write(counts ...int) {
	s.Helper()
	var records []*kgo.Record
	for partition, count := range counts {
		for i := range count {
			value := fmt.Append(nil, i)
			r := &kgo.Record{Topic: "orders", Partition: int32(partition), Key: value, Value: value}
			records = append(records, r)
		}
	}
	producer := s.source.client(kgo.RecordPartitioner(kgo.ManualPartitioner()))
	defer producer.Close()
	s.must(nil, producer.ProduceSync(s.source.context(), records...).FirstErr())
}

func (s standbyPair) commit(group, metadata string, offsets ...int64) {
	s.Helper()
	var at kadm.Offsets
	for partition, offset := range offsets {
		at.Add(kadm.Offset{
			Topic: "orders", Partition: int32(partition), At: offset, LeaderEpoch: -1, Metadata: metadata,
		})
	}
	s.must(nil, kadm.NewClient(s.source.client()).CommitAllOffsets(s.source.context(), group, at))
}

// positions are a group's offsets in the standby, each with its metadata.
func (s standbyPair) positions(group string) string {
	reader := s.standby.client()
	defer reader.Close()
	at, _ := kadm.NewClient(reader).FetchOffsets(s.standby.context(), group) // After an error there are none.
	var words []string
	for _, o := range at.Sorted() {
		if o.Topic == "copy" {
			words = append(words, fmt.Sprint(o.At, o.Metadata))
		}
	}
	return strings.Join(words, " ")
}

func (s standbyPair) status() []*adminv1.StandbyPartition {
	s.Helper()
	r, err := s.standby.admin.Topics.GetStandby(s.standby.context(), &adminv1.GetStandbyRequest{Name: "copy"})
	s.must(r, err)
	return r.GetStandby().GetPartitions()
}

// shows waits until each partition tells "end+lacks" as wanted, with "?" for unknown.
func (s standbyPair) shows(want string) {
	s.Helper()
	eventually(s.T, "the standby shows "+want, func() bool {
		var words []string
		for _, p := range s.status() {
			lacks := "?"
			if p.GetLacks() != nil {
				lacks = fmt.Sprint(p.GetLacks().GetValue())
			}
			words = append(words, fmt.Sprintf("%d+%s", p.GetEndOffset().GetValue(), lacks))
		}
		return strings.Join(words, " ") == want
	})
}

func (s standbyPair) promote(request *adminv1.PromoteTopicRequest) error {
	request.Name = "copy"
	_, err := s.standby.admin.Topics.PromoteTopic(s.standby.context(), request)
	return err
}

func TestStandbyOnThreeBrokersFollowsEveryPartitionThroughARestart(t *testing.T) {
	t.Parallel()
	s := standbyPair{t, newTestCluster(t, 1), newTestCluster(t, 3)}
	s.create(3, map[string]string{"cleanup.policy": "compact", "retention.ms": "-1", "max.message.bytes": "5000"})
	s.write(10, 10, 10)
	s.commit("gr\xfcn", "\xff", 7, 8, 9)
	s.commit("gr\xfdn", "", 1, 2, 3)
	s.follow(nil)
	s.shows("10+0 10+0 10+0")
	eventually(t, "the positions arrive", func() bool {
		return s.positions("gr\xfcn") == "7\xff 8\xff 9\xff" && s.positions("gr\xfdn") == "1 2 3"
	})
	request := &adminv1.DescribeTopicRequest{Name: "copy"}
	described, err := s.standby.admin.Topics.DescribeTopic(s.standby.context(), request)
	s.must(described, err)
	if got := fmt.Sprint(described.GetTopic().GetConfig()); got != "map[cleanup.policy:compact retention.ms:-1]" {
		t.Errorf("the standby has the settings %s, want those by which the source keeps more", got)
	}

	s.source.nodes[0].kill()
	s.shows("10+? 10+? 10+?")
	s.source.nodes[0].start(t)
	s.source.nodes[0].ready(t)
	s.must(kadm.NewClient(s.source.client()).UpdatePartitions(s.source.context(), 4, "orders"))
	s.write(10, 10, 10, 5)
	s.commit("gr\xfdn", "", 20, 0, 20, 5)
	isPromoted := func(im *metadata.Image) bool { return im.TopicByKafkaName("copy").Follows == nil }
	mayBeDone := false
	eventually(t, "the standby is promoted", func() bool {
		err := s.promote(&adminv1.PromoteTopicRequest{Force: true})
		mayBeDone = mayBeDone || client.IsReason(err, client.ReasonOutcomeUnknown)
		return err == nil || mayBeDone && isPromoted(s.standby.nodes[0].broker.Image())
	})
	s.standby.awaitImages("the promotion is known", isPromoted)
	ends, err := kadm.NewClient(s.standby.client()).ListEndOffsets(s.standby.context(), "copy")
	s.must(ends, err)
	records := int64(0)
	ends.Each(func(o kadm.ListedOffset) { records += o.Offset })
	if at := s.positions("gr\xfdn"); records != 65 || at != "20 0 20 5" {
		t.Errorf("promoted with %d of 65 records, and the group at %s", records, at)
	}
}

func TestRecordsBehindAnOpenTransactionAreLacking(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 1)
	s := standbyPair{t, c, c}
	s.create(1, nil)
	s.write(10)
	open := c.client(kgo.TransactionalID("job"), kgo.TransactionTimeout(15*time.Minute),
		kgo.DefaultProduceTopic("orders"))
	s.must(nil, open.BeginTransaction())
	s.must(nil, open.ProduceSync(c.context(), kgo.StringRecord("open")).FirstErr())
	s.write(100)
	s.follow(nil)
	s.shows("10+101")
	err := s.promote(&adminv1.PromoteTopicRequest{Force: true})
	if !client.IsReason(err, "NOT_IN_SYNC") ||
		!strings.Contains(err.Error(), "offsets 10 to 110 (a transaction is open at the source from offset 10)") {
		t.Fatal("a forced promotion gave:", err)
	}
	s.must(nil, s.promote(&adminv1.PromoteTopicRequest{AcceptDataLoss: true, DryRun: true}))
	s.must(nil, open.EndTransaction(c.context(), kgo.TryAbort))
	s.shows("112+0")
}

func TestGroupThatReadsTheSourceHasItsPositionInTheStandby(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 1)
	s := standbyPair{t, c, c}
	s.create(1, nil)
	s.write(100)
	member := c.client(kgo.ConsumerGroup("g"), kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit())
	for n := 0; n < 100; {
		fetches := member.PollFetches(c.context())
		s.must(nil, fetches.Err())
		n += fetches.NumRecords()
	}
	s.must(nil, member.CommitUncommittedOffsets(c.context()))
	s.follow(nil)
	eventually(t, "the position arrives", func() bool { return strings.HasPrefix(s.positions("g"), "100") })
}

func TestStandbyKeepsTheOldTopicWhenItsSourceIsCreatedAgain(t *testing.T) {
	t.Parallel()
	s := standbyPair{t, newTestCluster(t, 1), newTestCluster(t, 1)}
	s.create(2, nil)
	s.write(100)
	s.commit("g", "", 90)
	s.follow(nil)
	s.shows("100+0 0+0")
	eventually(t, "the position arrives", func() bool { return s.positions("g") == "90" })

	s.standby.nodes[0].kill() // It must not depend on what it remembers.
	s.must(s.source.admin.Topics.DeleteTopic(s.source.context(), &adminv1.DeleteTopicRequest{Name: "orders"}))
	s.create(3, nil)
	s.write(5, 5, 5)
	s.commit("g", "", 2, 2, 2)
	s.standby.nodes[0].start(t)
	s.standby.nodes[0].ready(t)
	s.shows("100+? 0+?")
	if problem := s.status()[1].GetProblem(); !strings.Contains(problem, "the source was deleted") {
		t.Errorf("the standby says: %s", problem)
	}
	eventually(t, "the standby is promoted", func() bool { return s.promote(&adminv1.PromoteTopicRequest{}) == nil })
	if kept, at := len(s.standby.keptValues("copy")), s.positions("g"); kept != 100 || at != "90" {
		t.Errorf("the standby has %d records, and the group is at %s", kept, at)
	}
}

func TestRecordsThatOnlyTheStandbyHasDeletedAreMissing(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 1)
	s := standbyPair{t, c, c}
	s.create(1, nil)
	s.write(10)
	s.follow(nil)
	s.shows("10+0")
	for _, one := range []struct {
		topic   string
		expired int64
	}{{"copy", 4}, {"orders", 0}} {
		var before kadm.Offsets
		before.AddOffset(one.topic, 0, 4, -1)
		s.must(kadm.NewClient(c.client()).DeleteRecords(c.context(), before))
		if got := s.status()[0]; got.GetExpired() != one.expired {
			t.Errorf("after a deletion in %s: %v", one.topic, got)
		}
	}
}

func TestAStandbyKeepsWhatItsSourceKeepsLater(t *testing.T) {
	t.Parallel()
	const week, month, year = "604800000", "2592000000", "31536000000"
	source := newTestCluster(t, 1)
	standbyPair{t, source, source}.create(1, map[string]string{"retention.ms": month})
	clusters := []*testCluster{source, newTestCluster(t, 1)}
	keeps := func(c *testCluster, topic string) string {
		value, _ := c.nodes[0].broker.Image().TopicByKafkaName(topic).Setting("retention.ms")
		return value
	}
	for _, c := range clusters {
		standbyPair{t, source, c}.follow(nil)
		from := c.nodes[0].broker.Image().TopicByKafkaName("copy").Follows
		c.mustFollow(&adminv1.FollowTopicRequest{
			Name: "short", Source: &adminv1.Source{Topic: from.Topic, Cluster: from.Cluster},
			Config: map[string]string{"retention.ms": week},
		})
		eventually(t, "the retention arrives", func() bool { return keeps(c, "copy") == month })
	}
	clusters[1].restartAfter(func(string) {
		longer := &adminv1.AlterTopicRequest{Name: "orders", Config: map[string]string{"retention.ms": year}}
		source.mustNot(ignoreResult(source.admin.Topics.AlterTopic(source.context(), longer)))
	})
	for _, c := range clusters {
		eventually(t, "the longer retention arrives", func() bool { return keeps(c, "copy") == year })
		if got := keeps(c, "short"); got != week {
			t.Errorf("a standby that was told to keep less has the retention %s", got)
		}
	}
}

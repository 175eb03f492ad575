package broker

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/adminv1/adminv1connect"
	"github.com/ister-mq/ister/admin/backup"
	"github.com/ister-mq/ister/admin/records"
	"github.com/ister-mq/ister/internal/leaf/userinput"
)

// requestCounts counts the requests of a Kafka client by their API.
type requestCounts struct {
	mu    sync.Mutex // guards byAPI
	byAPI map[kmsg.Key]int
}

func (r *requestCounts) OnBrokerWrite(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, _ error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.byAPI[kmsg.Key(key)]++
}

// createReadTopics creates topics that each have a record, and a group that has read it.
func (c *testCluster) createReadTopics(prefix string, count int) (names []string) {
	var records []*kgo.Record
	for i := range count {
		names = append(names, fmt.Sprint(prefix, i))
		records = append(records, &kgo.Record{Topic: names[i]})
	}
	kafka := c.client()
	defer kafka.Close()
	admin := kadm.NewClient(kafka)
	created, err := admin.CreateTopics(c.context(), 1, 1, nil, names...)
	c.mustNot(err)
	c.mustNot(created.Error())
	c.mustNot(kafka.ProduceSync(c.context(), records...).FirstErr())
	var commits errgroup.Group
	for _, name := range names {
		var position kadm.Offsets
		position.AddOffset(name, 0, 1, -1)
		commits.Go(func() error { return admin.CommitAllOffsets(c.context(), name, position) })
	}
	c.mustNot(commits.Wait())
	return names
}

// beforeLists calls a function whenever the topics are listed.
type beforeLists struct {
	adminv1connect.TopicsServiceClient
	call func()
}

func (b *beforeLists) ListTopics(ctx context.Context, r *adminv1.ListTopicsRequest) (
	*adminv1.ListTopicsResponse, error,
) {
	b.call()
	return b.TopicsServiceClient.ListTopics(ctx, r)
}

// A large backup outlasts the client's cache of metadata. Here the cache never expires, but is emptied whenever the
// backup lists the topics, which it does just before it copies them.
func TestBackupOnlyFetchesForEachTopic(t *testing.T) {
	t.Parallel()
	const topics = 150
	const othersMax = 30 // requests of each other API
	c := newTestCluster(t, 1)
	names := c.createReadTopics("t", topics)
	lists := &beforeLists{TopicsServiceClient: c.admin.Topics}
	c.admin.Topics = lists
	store, _ := newStore(t)
	for _, which := range []string{"first", "second"} {
		counts := &requestCounts{byAPI: map[kmsg.Key]int{}}
		kafka := c.client(kgo.WithHooks(counts), kgo.MetadataMinAge(time.Minute))
		lists.call = func() { kafka.PurgeTopicsFromClient(slices.Clone(names)...) }
		made, err := backup.Create(c.context(), backup.Options{Admin: c.admin, Kafka: kafka, Store: store}, nil)
		c.mustNot(err)
		if m := made.Manifest; len(m.Topics) != topics || len(m.Groups) != topics {
			t.Fatalf("the %s backup has %d topics and %d groups", which, len(m.Topics), len(m.Groups))
		}
		counts.mu.Lock()
		for api, count := range counts.byAPI {
			limit := othersMax
			if api == kmsg.Fetch {
				limit += topics
			}
			if count > limit {
				t.Errorf("the %s backup sent %d %s requests, expected at most %d", which, count, api.Name(), limit)
			}
		}
		counts.mu.Unlock()
	}
}

// recordsIn has the partition, offset and key of each committed record of a topic.
func (c *testCluster) recordsIn(kafka *kgo.Client, topic string) map[string]bool {
	earliest := userinput.Position{Kind: userinput.AtEarliest}
	present, err := records.Locate(c.context(), kafka, topic, records.AllPartitions, earliest)
	c.mustNot(err)
	got := map[string]bool{}
	c.mustNot(present.Each(c.context(), 0, func(r *kgo.Record) error {
		got[fmt.Sprintf("%d %d %x", r.Partition, r.Offset, r.Key)] = true
		return nil
	}))
	return got
}

// The partitions are of all kinds: empty, short, longer than what is fetched ahead, and with aborted records.
func TestBackupFetchesShortPartitionsTogether(t *testing.T) {
	t.Parallel()
	const partitions, longEvery = 60, 10
	c := newTestCluster(t, 1)
	manual, plain := kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression())
	writer, aborter := c.client(manual, plain), c.client(manual, kgo.TransactionalID("aborter"))
	_, err := kadm.NewClient(writer).CreateTopic(c.context(), partitions, 1, nil, "orders")
	c.mustNot(err)
	store, _ := newStore(t)
	want := map[string]bool{} // partition, offset and key
	for round := range 2 {
		var kept, aborted []*kgo.Record
		for p := range int32(partitions) {
			for i := range p % 4 {
				r := &kgo.Record{Topic: "orders", Partition: p, Key: fmt.Append(nil, round, p, i)}
				if p%longEvery == 3 {
					r.Value = make([]byte, 50<<10)
				}
				kept, aborted = append(kept, r), append(aborted, &kgo.Record{Topic: "orders", Partition: p})
			}
		}
		c.mustNot(aborter.BeginTransaction())
		c.mustNot(aborter.ProduceSync(c.context(), aborted...).FirstErr())
		c.mustNot(aborter.EndTransaction(c.context(), kgo.TryAbort))
		c.mustNot(writer.ProduceSync(c.context(), kept...).FirstErr())
		for _, r := range kept {
			want[fmt.Sprintf("%d %d %x", r.Partition, r.Offset, r.Key)] = true
		}
		c.recordsIn(writer, "orders") // This waits for the markers, which would otherwise take further fetches.
		counts := &requestCounts{byAPI: map[kmsg.Key]int{}}
		options := backup.Options{Admin: c.admin, Kafka: c.client(kgo.WithHooks(counts)), Store: store}
		made, err := backup.Create(c.context(), options, []string{"orders"})
		c.mustNot(err)
		counts.mu.Lock()
		fetches := counts.byAPI[kmsg.Fetch]
		counts.mu.Unlock()
		if round == 0 && fetches > partitions/2 { // The next backup also compares each partition with its chunks.
			t.Errorf("%d fetches for %d partitions", fetches, partitions)
		}
		as := fmt.Sprint("restored", round)
		what := backup.What{Topics: []string{"orders"}, As: "/default/" + as}
		_, err = backup.Restore(c.context(), options, made.Manifest, what)
		c.mustNot(err)
		if got := c.recordsIn(writer, as); !maps.Equal(got, want) {
			t.Errorf("round %d: the %d restored records are not the %d committed ones", round, len(got), len(want))
		}
	}
}

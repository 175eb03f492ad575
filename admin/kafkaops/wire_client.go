package kafkaops

import (
	"cmp"
	"context"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/internal/kafkalogin"
)

// retryFor is how long franz-go tries other brokers for a request that any can answer.
const retryFor = 3 * time.Second

// clients is the transport to a real cluster.
type clients struct {
	login kafkalogin.Login
	admin *kgo.Client

	mu sync.Mutex
	// producer is guarded by mu. Each journal gets a new one, since a client remembers the id of a topic.
	producer *kgo.Client
}

func newClients(login kafkalogin.Login) (*clients, error) {
	c := &clients{login: login}
	var err error
	c.admin, err = c.connect()
	return c, err
}

func (c *clients) connect(more ...kgo.Opt) (*kgo.Client, error) {
	return c.login.Connect(append(more,
		kgo.ClientID("ister-kafka"), kgo.RetryTimeout(retryFor), kgo.MetadataMinAge(pollFirst),
		kgo.RetryBackoffFn(func(tries int) time.Duration { return min(time.Duration(tries)*pollFirst, pollLast) }))...)
}

func (c *clients) Request(ctx context.Context, request kmsg.Request) (kmsg.Response, error) {
	return c.admin.Request(ctx, request)
}

func (c *clients) broker(id int32) kmsg.Requestor { return c.admin.Broker(int(id)) }

func (c *clients) close() {
	c.forgetJournal()
	c.admin.Close()
}

func (c *clients) fetchJournal(ctx context.Context, count int) (tail [][]byte, end int64, err error) {
	reader, err := c.connect(kgo.FetchMaxWait(pollLast))
	if err != nil {
		return nil, 0, err
	}
	defer reader.Close()
	starts, err := kadm.NewClient(reader).ListStartOffsets(ctx, JournalTopic)
	if err = cmp.Or(err, starts.Error()); err != nil {
		return nil, 0, err
	}
	ends, err := kadm.NewClient(reader).ListEndOffsets(ctx, JournalTopic)
	if err = cmp.Or(err, ends.Error()); err != nil {
		return nil, 0, err
	}
	end = ends[JournalTopic][0].Offset
	next := max(starts[JournalTopic][0].Offset, end-int64(count))
	reader.AddConsumePartitions(map[string]map[int32]kgo.Offset{JournalTopic: {0: kgo.NewOffset().At(next)}})
	for next < end {
		fetches := reader.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return nil, 0, err
		}
		for record := range fetches.RecordsAll() {
			if next = record.Offset + 1; next <= end {
				tail = append(tail, record.Value)
			}
		}
	}
	return tail, end, nil
}

func (c *clients) produceJournal(ctx context.Context, record []byte) (offset int64, err error) {
	c.mu.Lock()
	if c.producer == nil {
		// Offsets fence the writes, and make a duplicate void. Without idempotence a write ends with its context.
		c.producer, err = c.connect(kgo.DisableIdempotentWrite(), kgo.ProducerLinger(0),
			kgo.RecordPartitioner(kgo.ManualPartitioner()))
	}
	producer := c.producer
	c.mu.Unlock()
	if err != nil {
		return 0, err
	}
	written, err := producer.ProduceSync(ctx, &kgo.Record{Topic: JournalTopic, Value: record}).First()
	if err != nil {
		c.forgetJournal()
		return 0, err
	}
	return written.Offset, nil
}

func (c *clients) forgetJournal() {
	c.mu.Lock()
	producer := c.producer
	c.producer = nil
	c.mu.Unlock()
	if producer != nil {
		producer.Close()
	}
}

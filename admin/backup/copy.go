package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/time/rate"

	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

const (
	fetchBytes = 8 << 20
	fetchWait  = 500 * time.Millisecond
	// The pause between two attempts, where a partition has no leader or another one, doubles up to the longest.
	retryPause    = 5 * time.Millisecond
	retryPauseMax = 200 * time.Millisecond
	// retriesMax ends a backup or a restore whose partition does not come back.
	retriesMax = 150
	// requestsAtOnce is how many small requests, such as one for each group, are under way at the same time.
	requestsAtOnce = 8
)

// isolation is the isolation level of a fetch.
type isolation int8

const (
	readUncommitted isolation = 0
	readCommitted   isolation = 1
)

// partitionOf names a partition, by the name that Kafka clients use.
type partitionOf struct {
	topic string
	id    [16]byte
	index int32
}

func (p partitionOf) String() string { return fmt.Sprintf("%s, partition %d", p.topic, p.index) }

// partition names a partition of a topic that exists in the cluster.
func (t Topic) partition(index int) partitionOf {
	return partitionOf{t.KafkaName, t.kafkaID, int32(index)}
}

// cluster is the data side of a cluster.
type cluster struct {
	client *kgo.Client
	admin  *kadm.Client
	limit  *rate.Limiter // of record bytes; nil: none
	// fetchBytes bounds the answer to a fetch, unless one batch is larger.
	fetchBytes int32
	// smallChunkBytes takes the place of chunkBytes in a simulation, and is 0 otherwise.
	smallChunkBytes int
	// isDeleted asks whether the topic of a partition is gone. It is nil where a reader cannot go on without it.
	isDeleted func(context.Context, partitionOf) bool
	// acceptsKnownEnds lets a partition whose leader cannot tell its latest offset end at its high watermark.
	acceptsKnownEnds bool
	// fetchFrom is fetch, unless the cluster has no quorum.
	fetchFrom fetcher
	ahead     fetchedAhead
	// unrested is the time that the last pieces of partitions took. The next partition rests for them, so that many
	// small partitions are no harder on the brokers than a large one, and no backup ends with a rest.
	unrested atomic.Int64
}

// fullBytes is the size at which a chunk is full.
func (c *cluster) fullBytes() int { return cmp.Or(c.smallChunkBytes, chunkBytes) }

// leader looks up the leader of a partition.
func (c *cluster) leader(ctx context.Context, p partitionOf) (*kgo.Broker, error) {
	m, err := c.admin.Metadata(ctx, p.topic)
	if err != nil {
		return nil, err
	}
	topic := m.Topics[p.topic]
	one, ok := topic.Partitions[p.index]
	switch {
	case topic.Err == nil && topic.ID != p.id:
		return nil, kerr.UnknownTopicID
	case !ok || one.Leader < 0:
		return nil, cmp.Or[error](topic.Err, one.Err, kerr.LeaderNotAvailable)
	}
	return c.client.Broker(int(one.Leader)), nil
}

// retry repeats an attempt until it succeeds or its error is final. Only the first one may use cached metadata.
func retry(ctx context.Context, attempt func(context.Context) error) error {
	err := attempt(ctx)
	for n := 0; err != nil && !isFinal(err) && n < retriesMax; n++ {
		if sleep.For(ctx, sleep.Backoff(n, retryPause, retryPauseMax)) != nil {
			return context.Cause(ctx)
		}
		err = attempt(uncached(ctx))
	}
	return err
}

// isFinal reports an answer that will not change when the same is asked again.
func isFinal(err error) bool {
	var answer *kerr.Error
	var refused *client.Refusal
	var unread *unreadError
	return errors.As(err, &answer) && !answer.Retriable || errors.As(err, &refused) && !isUnavailable(err) ||
		errors.As(err, &unread) || errors.Is(err, errDeleted)
}

// throttle waits until n more bytes may be copied.
func (c *cluster) throttle(ctx context.Context, n int) error {
	for c.limit != nil && n > 0 {
		some := min(n, c.limit.Burst())
		if err := c.limit.WaitN(ctx, some); err != nil {
			return err
		}
		n -= some
	}
	return nil
}

const (
	// restShare is how many times longer than a piece took to copy a backup without a rate rests. All partitions that are copied at once
	// then take about a fifth of a processor.
	restShare = 5*atOnce - 1
	restMax   = 10 * time.Second
	// A piece costs the brokers no more than requestCost and byteCost for each byte, even when they are busy.
	requestCost, byteCost = 2 * time.Millisecond, 100 * time.Nanosecond
)

// effort is how much of the time since a fetch was sent can have been work. The rest was spent waiting, for the network
// or a remote store, and is no reason to wait even longer.
func (f fetched) effort(asked time.Time) time.Duration {
	return min(time.Since(asked), f.costMax())
}

func (f fetched) costMax() time.Duration { return requestCost + byteCost*time.Duration(len(f.records)) }

// rest leaves the brokers to others after a piece that took so long, where no rate was asked for.
func (c *cluster) rest(ctx context.Context, took time.Duration) error {
	if c.limit == nil && sleep.For(ctx, min(restShare*took, restMax)) != nil {
		return context.Cause(ctx)
	}
	return nil
}

// fetched is an answer for one partition.
type fetched struct {
	records  []byte
	aborted  *aborted
	logStart int64
	readable int64 // how far the log can be read at the isolation level
}

// fetcher reads batches of one partition from an offset on.
type fetcher func(ctx context.Context, p partitionOf, from int64, level isolation) (fetched, error)

// each gives take the batches of the answer that hold committed records from an offset to before end, and its gaps,
// each with the offset after it. It returns the offset up to which it has looked.
func (f fetched) each(at, end int64, take func(b batch, next int64) error) (int64, error) {
	for rest := f.records; ; {
		b, after, err := split(rest)
		if err != nil || b == nil {
			return at, err
		}
		if b.first() >= end {
			return max(at, end), nil
		}
		kept, next := b, max(at, min(b.next(), end)) // Compaction joins gaps, so one may reach beyond end.
		if !b.isGap() || !b.intact() {
			next = max(at, b.next())
			if kept, err = f.aborted.keep(b); err != nil {
				return at, err
			}
		}
		if kept != nil && b.next() > at {
			if err := take(kept, next); err != nil {
				return at, err
			}
		}
		at, rest = next, after
	}
}

// debuggingConsumer is the replica id that Kafka has for tools. Brokers do not count its reads as load.
const debuggingConsumer = -2

// fetch reads records of one partition from its leader.
func (c *cluster) fetch(ctx context.Context, p partitionOf, from int64, level isolation) (fetched, error) {
	if got, isThere := c.ahead.take(origin{p, from}); isThere && level == readCommitted {
		return got, nil
	}
	leader, err := c.leader(ctx, p)
	if err != nil {
		return fetched{}, err
	}
	r, err := fetchAll(ctx, leader, []origin{{p, from}}, c.fetchBytes, level)
	if err != nil {
		return fetched{}, err
	}
	if len(r.Topics) != 1 || len(r.Topics[0].Partitions) != 1 {
		return fetched{}, errors.New("the answer to a fetch of one partition has another number of them")
	}
	return fetchedOf(r.Topics[0].Partitions[0], level)
}

// origin is where a fetch begins in a partition.
type origin struct {
	partitionOf
	offset int64
}

// fetchAll asks a leader for up to bytesEach of each partition. The partitions of a topic must be neighbours.
func fetchAll(
	ctx context.Context, leader *kgo.Broker, origins []origin, bytesEach int32, level isolation,
) (*kmsg.FetchResponse, error) {
	request := kmsg.NewPtrFetchRequest()
	request.MaxWaitMillis, request.MinBytes, request.MaxBytes = int32(fetchWait.Milliseconds()), 1, fetchBytes
	request.IsolationLevel = int8(level)
	request.ReplicaID, request.ReplicaState.ID = debuggingConsumer, debuggingConsumer
	for i, s := range origins {
		if i == 0 || s.topic != origins[i-1].topic {
			topic := kmsg.NewFetchRequestTopic()
			topic.Topic, topic.TopicID = s.topic, s.id
			request.Topics = append(request.Topics, topic)
		}
		one := kmsg.NewFetchRequestTopicPartition()
		one.Partition, one.FetchOffset, one.PartitionMaxBytes = s.index, s.offset, bytesEach
		topic := &request.Topics[len(request.Topics)-1]
		topic.Partitions = append(topic.Partitions, one)
	}
	answer, err := leader.RetriableRequest(ctx, request)
	if err != nil {
		return nil, err
	}
	r := answer.(*kmsg.FetchResponse)
	return r, kerr.ErrorForCode(r.ErrorCode)
}

func fetchedOf(got kmsg.FetchResponseTopicPartition, level isolation) (fetched, error) {
	out := fetched{got.RecordBatches, newAborted(got.AbortedTransactions), got.LogStartOffset, got.HighWatermark}
	if level == readCommitted {
		out.readable = got.LastStableOffset
	}
	return out, kerr.ErrorForCode(got.ErrorCode)
}

// orDeleted turns an error that is not worth a retry, because the topic is gone, into errDeleted.
func (c *cluster) orDeleted(ctx context.Context, p partitionOf, err error) error {
	if isUnknownTopic(err) && c.isDeleted != nil && c.isDeleted(ctx, p) {
		return errDeleted
	}
	return err
}

// read fetches the offsets from one to before end. It gives each answer to take, which returns where to go on.
// The result is the offset before which the cluster deleted records that were still to be read, or 0.
func (c *cluster) read(ctx context.Context, p partitionOf, from, end int64, level isolation,
	take func(got fetched, at int64) (int64, error)) (expired int64, _ error) {
	for at, empty := from, 0; at < end; {
		var got fetched
		var asked time.Time
		err := retry(ctx, func(ctx context.Context) (err error) {
			asked = time.Now()
			if got, err = c.fetchFrom(ctx, p, at, level); err == nil && len(got.records) == 0 && got.readable < end {
				return kerr.OffsetNotAvailable // A new leader does not know yet how much is committed.
			}
			return c.orDeleted(ctx, p, err)
		})
		if errors.Is(err, kerr.OffsetOutOfRange) && got.logStart > at {
			at, expired = got.logStart, min(got.logStart, end) // retention was faster
			continue
		}
		if errors.Is(err, kerr.KafkaStorageError) { // Kafka's text for it names only the disk.
			err = fmt.Errorf("the leader cannot read its disk or the remote store (see `cluster health`): %w", err)
		}
		if err != nil {
			return 0, fmt.Errorf("copy %s from offset %d: %w", p, at, err)
		}
		if err := c.throttle(ctx, len(got.records)); err != nil {
			return 0, err
		}
		next, err := take(got, at)
		switch {
		case err != nil:
			return 0, fmt.Errorf("copy %s: %w", p, err)
		case next >= end:
			c.unrested.Add(int64(got.effort(asked)))
			return expired, nil
		case next > at:
			if err := c.rest(ctx, got.effort(asked)); err != nil {
				return 0, err
			}
			at, empty = next, 0
		case time.Since(asked) >= fetchWait:
			// An empty answer is never the end. The leader may be waiting for memory, or for the remote store.
			if empty++; empty == retriesMax {
				return 0, fmt.Errorf("copy %s: the leader sends no records from offset %d, expected those up to %d", p, at, end)
			}
		}
	}
	return expired, nil
}

// uncommitted finds the transactional batches from an offset on that have no commit marker before end. It returns
// their first offsets.
func (c *cluster) uncommitted(ctx context.Context, p partitionOf, from, end int64) (map[int64]bool, error) {
	o := outcomes{uncommitted: map[int64]bool{}, open: map[int64][]int64{}}
	_, err := c.read(ctx, p, from, end, readUncommitted, func(got fetched, at int64) (int64, error) {
		return o.note(got.records, at, end)
	})
	return o.uncommitted, err
}

// copying is one partition on its way to the store.
type copying struct {
	*cluster
	store       Store
	trustsStore bool
	place       string
	of          partitionOf
	copied      func(bytes int)
	leftOut     map[int64]bool     // first offsets of batches that were not committed at the backup's moment
	laterEpoch  int32              // see Partition
	verdicts    map[string]verdict // of the stored chunks, by name

	// The chunk that is being filled.
	begun       int64 // first offset of data
	data        []byte
	epoch       int32
	isMomentary bool
	// reached is the offset after what was read. hasHole reports that the cluster deleted records before they were.
	reached int64
	hasHole bool

	// The results so far.
	chunks  []string
	damaged []string
	reused  int64 // bytes
	expired int64 // the offset before which records were deleted before they could be copied, or 0
}

// run copies from an offset to before end, into chunks of their own.
func (c *copying) run(ctx context.Context, from, end int64, level isolation) error {
	c.begun, c.reached, c.epoch = from, from, -1
	take := func(got fetched, at int64) (_ int64, err error) {
		c.hasHole = c.hasHole || at > c.reached
		c.reached, err = c.take(ctx, got, at, end)
		return c.reached, err
	}
	expired, err := c.read(ctx, c.of, from, end, level, take)
	if err != nil {
		return err
	}
	c.expired, c.hasHole = max(c.expired, expired), c.hasHole || expired > c.reached
	return c.flush(ctx, end)
}

// take keeps the batches of an answer, and returns the offset after them.
func (c *copying) take(ctx context.Context, got fetched, at, end int64) (int64, error) {
	return got.each(at, end, func(b batch, next int64) error {
		if c.laterEpoch > 0 && b.epoch() >= c.laterEpoch {
			return replacedMeanwhile(c.of, b.first())
		}
		if c.leftOut[b.first()] {
			return nil
		}
		if plantDropsOverflow && len(c.data) > 0 && len(c.data)+len(b) > c.fullBytes() {
			return c.flush(ctx, next)
		}
		if c.epoch = b.epoch(); !b.isGap() { // A restore makes its own gaps.
			c.data = append(c.data, b...)
			c.copied(len(b))
		}
		if len(c.data) < c.fullBytes() {
			return nil
		}
		return c.flush(ctx, next)
	})
}

// flush stores what was kept so far, as the chunk of the offsets up to before next.
func (c *copying) flush(ctx context.Context, next int64) error {
	if next <= c.begun {
		return nil
	}
	one := newChunk(c.begun, next, c.epoch, c.data)
	one.isMomentary, c.hasHole = c.isMomentary || c.hasHole, false
	if err := c.store.Put(ctx, c.place+one.name(), c.data); err != nil {
		return err
	}
	c.chunks = append(c.chunks, one.name())
	c.begun, c.data = next, c.data[:0]
	return nil
}

package backup

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/time/rate"
)

const (
	fetchBytes = 8 << 20
	fetchWait  = 500 * time.Millisecond
	// retryPause is between two attempts where a partition has no leader, or another one.
	retryPause = 200 * time.Millisecond
	// retriesMax ends a backup or a restore whose partition does not come back.
	retriesMax = 150
	// emptyMin is how many fetches in a row find nothing before the end of a log counts as empty.
	emptyMin = 3
	// transactionWait is how long a transaction that was open when the backup began is waited for.
	transactionWait = 10 * time.Second
)

// partitionOf names a partition, by the name that Kafka clients use.
type partitionOf struct {
	topic string
	id    [16]byte
	index int32
}

func (p partitionOf) String() string { return fmt.Sprintf("%s, partition %d", p.topic, p.index) }

// cluster is the data side of a cluster.
type cluster struct {
	client *kgo.Client
	admin  *kadm.Client
	limit  *rate.Limiter // of record bytes; nil: none
}

// leader looks the leader of a partition up, and waits while there is none.
func (c *cluster) leader(ctx context.Context, p partitionOf) (*kgo.Broker, error) {
	var err error
	for range retriesMax {
		var m kadm.Metadata
		if m, err = c.admin.Metadata(ctx, p.topic); err == nil {
			one := m.Topics[p.topic].Partitions[p.index]
			if err = one.Err; err == nil && one.Leader >= 0 {
				return c.client.Broker(int(one.Leader)), nil
			}
		}
		if !pause(ctx) {
			return nil, context.Cause(ctx)
		}
	}
	return nil, fmt.Errorf("%s has no leader: %w", p, err)
}

// isFinal reports an answer that will not change when the same is asked again.
func isFinal(err error) bool {
	var answer *kerr.Error
	return errors.As(err, &answer) && !answer.Retriable
}

// pause reports false when ctx ended instead.
func pause(ctx context.Context) bool {
	timer := time.NewTimer(retryPause)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-ctx.Done():
		return false
	}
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
)

// rest leaves the brokers to others after a piece that took so long, where no rate was asked for.
func (c *cluster) rest(ctx context.Context, took time.Duration) error {
	if c.limit != nil {
		return nil
	}
	timer := time.NewTimer(min(restShare*took, restMax))
	defer timer.Stop()
	select {
	case <-timer.C:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// fetched is an answer for one partition.
type fetched struct {
	records  []byte
	aborted  *aborted
	logStart int64
	stable   int64 // every transaction before it has ended
}

// fetch reads committed records of one partition from its leader.
func (c *cluster) fetch(ctx context.Context, leader *kgo.Broker, p partitionOf, from int64) (fetched, error) {
	one := kmsg.NewFetchRequestTopicPartition()
	one.Partition, one.FetchOffset, one.PartitionMaxBytes = p.index, from, fetchBytes
	topic := kmsg.NewFetchRequestTopic()
	topic.Topic, topic.TopicID, topic.Partitions = p.topic, p.id, []kmsg.FetchRequestTopicPartition{one}
	request := kmsg.NewPtrFetchRequest()
	request.MaxWaitMillis, request.MinBytes, request.MaxBytes = int32(fetchWait.Milliseconds()), 1, fetchBytes
	request.IsolationLevel = 1 // committed transactions only
	request.Topics = []kmsg.FetchRequestTopic{topic}
	answer, err := leader.RetriableRequest(ctx, request)
	if err != nil {
		return fetched{}, err
	}
	r := answer.(*kmsg.FetchResponse)
	if err := kerr.ErrorForCode(r.ErrorCode); err != nil {
		return fetched{}, err
	}
	if len(r.Topics) != 1 || len(r.Topics[0].Partitions) != 1 {
		return fetched{}, errors.New("the answer to a fetch of one partition has another number of them")
	}
	got := r.Topics[0].Partitions[0]
	return fetched{got.RecordBatches, newAborted(got.AbortedTransactions), got.LogStartOffset, got.LastStableOffset}, kerr.ErrorForCode(got.ErrorCode)
}

// copying is one partition on its way to the store.
type copying struct {
	*cluster
	store   Store
	place   string
	of      partitionOf
	copied  func(bytes int)
	begun   int64 // first offset of data
	data    []byte
	epoch   int32
	written []chunk
}

// run copies from an offset to before end, or to the first open transaction that does not end.
func (c *copying) run(ctx context.Context, from, end int64) (reached int64, err error) {
	leader, err := c.leader(ctx, c.of)
	if err != nil {
		return from, err
	}
	c.begun, c.epoch = from, -1
	failures, empty, idle := 0, 0, time.Now()
	for at := from; at < end; {
		asked := time.Now()
		got, err := c.fetch(ctx, leader, c.of, at)
		switch {
		case ctx.Err() != nil:
			return at, context.Cause(ctx)
		case errors.Is(err, kerr.OffsetOutOfRange) && got.logStart > at:
			at = got.logStart // retention was faster
			continue
		case err != nil:
			if failures++; failures > retriesMax || isFinal(err) {
				return at, fmt.Errorf("copy %s from offset %d: %w", c.of, at, err)
			}
			if !pause(ctx) {
				return at, context.Cause(ctx)
			}
			if leader, err = c.leader(ctx, c.of); err != nil {
				return at, err
			}
			continue
		}
		next, err := c.take(ctx, got, at, end)
		if err != nil {
			return at, err
		}
		if next > at {
			if next < end {
				if err := c.rest(ctx, time.Since(asked)); err != nil {
					return at, err
				}
			}
			at, failures, empty, idle = next, 0, 0, time.Now()
			continue
		}
		if got.stable < end {
			if time.Since(idle) > transactionWait {
				return at, c.flush(ctx, at)
			}
			continue
		}
		// Offsets without records can end a log: compaction or a restore left them. The leader says so by
		// finding nothing for the whole time that it may look.
		if time.Since(asked) >= fetchWait {
			empty++
		}
		if empty == emptyMin {
			at = end
		}
	}
	return end, c.flush(ctx, end)
}

// take keeps the batches of an answer, and returns the offset after them.
func (c *copying) take(ctx context.Context, got fetched, at, end int64) (int64, error) {
	if err := c.throttle(ctx, len(got.records)); err != nil {
		return at, err
	}
	for rest := got.records; ; {
		b, after, err := split(rest)
		if err != nil {
			return at, fmt.Errorf("copy %s: %w", c.of, err)
		}
		if b == nil {
			return at, nil
		}
		if b.first() >= end {
			return max(at, end), nil
		}
		if b.isGap() && b.intact() {
			// Compaction joins gaps, so this one may begin before the chunk or end after the backup. It is left out:
			// a restore makes its own gaps.
			at, rest, c.epoch = max(at, min(b.next(), end)), after, b.epoch()
			continue
		}
		kept, err := got.aborted.keep(b)
		if err != nil {
			return at, fmt.Errorf("copy %s: %w", c.of, err)
		}
		if kept != nil && kept.next() > at {
			c.data, c.epoch = append(c.data, kept...), kept.epoch()
			c.copied(len(kept))
		}
		at, rest = max(at, b.next()), after
		if len(c.data) >= chunkBytes {
			if err := c.flush(ctx, at); err != nil {
				return at, err
			}
		}
	}
}

// flush stores what was kept so far, as the chunk of the offsets up to before next.
func (c *copying) flush(ctx context.Context, next int64) error {
	if next <= c.begun {
		return nil
	}
	one := newChunk(c.begun, next, c.epoch, c.data)
	if err := c.store.Put(ctx, c.place+one.name(), c.data); err != nil {
		return err
	}
	c.written = append(c.written, one)
	c.begun, c.data = next, c.data[:0]
	return nil
}

package app

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/admin/records"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

// sink brings outputs into the ledger.
type sink interface {
	// run reads until ctx ends.
	run(ctx context.Context)
	// sync returns when the ledger has every output that was written before the call.
	sync(ctx context.Context) error
	// refresh is one attempt at that.
	refresh(ctx context.Context)
	// failure is why the last attempt to read failed, or nil.
	failure() error
	fmt.Stringer
}

// topicSink reads a topic as read_committed: a record of an aborted transaction is no effect.
type topicSink struct {
	topic  string
	client *kgo.Client
	codec  *records.Codec // nil: there is no registry
	take   func(context.Context, *topicSink, []*kgo.Record)

	mu   sync.Mutex
	next map[int32]int64 // guarded by mu: the offset after the last record or transaction marker
	err  error           // guarded by mu
}

// newTopicSink reads from the given offsets on, and gives the records to take.
func (a *App) newTopicSink(
	topic string, from map[int32]int64, take func(context.Context, *topicSink, []*kgo.Record),
) (*topicSink, error) {
	offsets := map[int32]kgo.Offset{}
	for partition, offset := range from {
		offsets[partition] = kgo.NewOffset().At(offset)
	}
	client, err := kgo.NewClient(append(a.clientOptions(),
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: offsets}), kgo.FetchMaxWait(200*time.Millisecond),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords())...)
	return &topicSink{topic: topic, client: client, codec: a.codec, take: take, next: from}, err
}

func (s *topicSink) String() string { return "topic " + s.topic }

func (s *topicSink) run(ctx context.Context) {
	defer s.client.Close()
	for {
		fetches := s.client.PollFetches(ctx)
		if ctx.Err() != nil {
			return
		}
		s.take(ctx, s, slices.DeleteFunc(fetches.Records(), func(r *kgo.Record) bool { return r.Attrs.IsControl() }))
		s.mu.Lock()
		for r := range fetches.RecordsAll() {
			s.next[r.Partition] = r.Offset + 1
		}
		s.err = fetches.Err()
		s.mu.Unlock()
	}
}

func (s *topicSink) failure() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.err
}

// sync reads to the high watermarks, and so waits for the transactions that are open now.
func (s *topicSink) sync(ctx context.Context) error {
	ends, err := endOffsets(ctx, s.client, s.topic)
	if err != nil {
		return err
	}
	for partition, end := range ends {
		for at := s.position(partition); at < end; at = s.position(partition) {
			if err := sleep.For(ctx, lookEvery); err != nil {
				return fmt.Errorf("%s/%d is read to offset %d of %d; is a transaction open? %w", s.topic, partition, at, end, err)
			}
		}
	}
	return nil
}

func (s *topicSink) refresh(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, suspicionMax)
	defer cancel()
	_ = s.sync(ctx) // What was read by then has to do.
}

func (s *topicSink) position(partition int32) int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.next[partition]
}

// endOffsets asks for the high watermarks of a topic until every partition has answered.
func endOffsets(ctx context.Context, client *kgo.Client, topic string) (map[int32]int64, error) {
	return listOffsets(ctx, kadm.NewClient(client).ListEndOffsets, topic)
}

func startOffsets(ctx context.Context, client *kgo.Client, topic string) (map[int32]int64, error) {
	return listOffsets(ctx, kadm.NewClient(client).ListStartOffsets, topic)
}

func listOffsets(
	ctx context.Context, list func(context.Context, ...string) (kadm.ListedOffsets, error), topic string,
) (map[int32]int64, error) {
	for {
		listed, err := list(ctx, topic)
		if err == nil {
			err = listed.Error()
		}
		if err == nil && len(listed[topic]) > 0 {
			ends := map[int32]int64{}
			listed.Each(func(o kadm.ListedOffset) { ends[o.Partition] = o.Offset })
			return ends, nil
		}
		if waitErr := sleep.For(ctx, retryAfter); waitErr != nil {
			return nil, fmt.Errorf("list the offsets of topic %s: %w", topic, errors.Join(err, waitErr))
		}
	}
}

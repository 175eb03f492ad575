package records

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/internal/leaf/rawkafka"
	"github.com/ister-mq/ister/internal/leaf/userinput"
)

// answerFetches has a cluster answer each partition of a fetch by a function, unless that returns false.
func answerFetches(cluster *kfake.Cluster, answer func(offset int64, p *kmsg.FetchResponseTopicPartition) bool) {
	cluster.ControlKey(kmsg.Fetch.Int16(), func(r kmsg.Request) (kmsg.Response, error, bool) {
		cluster.KeepControl()
		asked, response := r.(*kmsg.FetchRequest).Topics[0], r.ResponseKind().(*kmsg.FetchResponse)
		topic := kmsg.FetchResponseTopic{Topic: asked.Topic, TopicID: asked.TopicID}
		for _, one := range asked.Partitions {
			p := kmsg.NewFetchResponseTopicPartition()
			if p.Partition = one.Partition; !answer(one.FetchOffset, &p) {
				return nil, nil, false
			}
			topic.Partitions = append(topic.Partitions, p)
		}
		response.Topics = []kmsg.FetchResponseTopic{topic}
		return response, nil, true
	})
}

func connect(t *testing.T, options []kgo.Opt) *kgo.Client {
	kafka, err := kgo.NewClient(options...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(kafka.Close)
	return kafka
}

// stableCursors reach over the aborted transaction of newCluster, and end before the open one.
func stableCursors() []*Cursor {
	return []*Cursor{{Topic: "t", End: 3}, {Topic: "t", Partition: 1, End: 3}, {Topic: "t", Partition: 2, End: 24}}
}

func TestNoResponseWithoutRecordsEndsARead(t *testing.T) {
	for seed := range uint64(8) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			cluster, options := newCluster(t)
			random, answers := rand.New(rand.NewPCG(seed, 0)), 0
			codes := []int16{
				0, 0, 0, kerr.NotLeaderForPartition.Code, kerr.KafkaStorageError.Code, kerr.OffsetOutOfRange.Code,
			}
			answerFetches(cluster, func(_ int64, p *kmsg.FetchResponseTopicPartition) bool {
				p.ErrorCode = codes[random.IntN(len(codes))]
				answers++
				return answers <= 8
			})
			var got []string
			err := Reader{Client: connect(t, options)}.ToEnd(t.Context(), stableCursors(), func(r *kgo.Record) error {
				got = append(got, string(r.Value))
				return nil
			})
			slices.Sort(got)
			if err != nil || fmt.Sprint(got) != "[v0 v1 v2 v3 v4 v5 v6 v7 v8]" {
				t.Errorf("got %v and %v", got, err)
			}
		})
	}
}

func TestNoEmptyResponseEndsAPage(t *testing.T) {
	cluster, options := newCluster(t)
	fetches := 0
	answerFetches(cluster, func(int64, *kmsg.FetchResponseTopicPartition) bool { fetches++; return fetches%4 != 0 })
	for _, from := range []string{Earliest, Latest} {
		page, err := Read(t.Context(), options, Query{Topic: "t", Partition: 0, From: from, Limit: 9})
		if err != nil || len(page.Records) != 3 {
			t.Errorf("from %s: got %d records and %v, expected 3", from, len(page.Records), err)
		}
	}
}

// Kafka's compaction keeps the last offset of a batch whose last records it removes.
func TestAReadPassesACompactedTail(t *testing.T) {
	cluster, options := newCluster(t)
	answerFetches(cluster, func(offset int64, p *kmsg.FetchResponseTopicPartition) bool {
		batch := rawkafka.NewBatch(kmsg.Record{Value: []byte("kept")})
		if batch.LastOffsetDelta = 2; offset == 0 {
			p.RecordBatches = rawkafka.Encode(batch)
		}
		return true
	})
	taken := 0
	reader := Reader{Client: connect(t, options), Patience: time.Minute}
	err := reader.ToEnd(t.Context(), stableCursors()[:1], func(*kgo.Record) error { taken++; return nil })
	if err != nil || taken != 1 {
		t.Errorf("got %d records and %v, expected 1", taken, err)
	}
}

func TestAReadThatIsInterruptedSaysHowFarItCame(t *testing.T) {
	kafka := connect(t, newTopic(t))
	for stopAfter := 1; stopAfter <= 3; stopAfter++ {
		ctx, interrupt := context.WithCancel(t.Context())
		cursors, taken := stableCursors()[:1], 0
		err := Reader{Client: kafka}.ToEnd(ctx, cursors, func(*kgo.Record) error {
			taken++
			if taken == stopAfter {
				interrupt()
			}
			return nil
		})
		interrupt()
		isWhole := stopAfter == 3
		if errors.Is(err, context.Canceled) == isWhole || taken != stopAfter || cursors[0].Position != int64(taken) {
			t.Errorf("after %d records: took %d, came to %d, and got %v", stopAfter, taken, cursors[0].Position, err)
		}
	}
}

func TestWhatCouldNotBeReadIsNoSuccess(t *testing.T) {
	cluster, options := newCluster(t)
	kafka := connect(t, options)
	read := func(partition int32, meanwhile func()) (taken int, err error) {
		present, err := Locate(t.Context(), kafka, "t", partition, userinput.Position{Kind: userinput.AtEarliest})
		if err != nil {
			t.Fatal(err)
		}
		meanwhile()
		err = present.Each(t.Context(), 2*fetchWait, func(*kgo.Record) error { taken++; return nil })
		return taken, err
	}
	if taken, err := read(2, func() {}); taken != 3 || !errors.Is(err, ErrOpenTransaction) {
		t.Errorf("before an open transaction: got %d records and %v", taken, err)
	}
	taken, err := read(1, func() {
		if err := cluster.DeleteRecords("t", 1, 2); err != nil {
			t.Fatal(err)
		}
	})
	if taken != 1 || !client.IsReason(err, "NOT_FINISHED") {
		t.Errorf("after a deletion: got %d records and %v", taken, err)
	}
	page, err := Read(t.Context(), options, Query{Topic: "t", Partition: 2, From: Earliest, Limit: 9})
	if err != nil || page.Result().Extent != client.Unknown {
		t.Errorf("a page before an open transaction: got %+v and %v", page.Result(), err)
	}
}

// The second response comes only after a flush, so a reader that kept records back while it waits would never end.
func TestAReadFlushesBeforeItWaits(t *testing.T) {
	cluster, options := newCluster(t)
	var isFlushed atomic.Bool
	answerFetches(cluster, func(offset int64, p *kmsg.FetchResponseTopicPartition) bool {
		if offset == 0 {
			p.RecordBatches = rawkafka.Encode(rawkafka.NewBatch(kmsg.Record{Value: []byte("first")}))
		}
		return offset == 0 || !isFlushed.Load()
	})
	taken, flushed := 0, 0
	reader := Reader{Client: connect(t, options), Patience: time.Minute, Flush: func() error {
		flushed = taken
		isFlushed.Store(taken > 0)
		return nil
	}}
	err := reader.ToEnd(t.Context(), stableCursors()[:1], func(*kgo.Record) error { taken++; return nil })
	if err != nil || flushed != 3 {
		t.Errorf("got %d flushed records and %v, expected 3", flushed, err)
	}
}

package records

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
)

// newTopic has the records v0 to v8, a second apart, in turn in 3 partitions. After them, partition 2 has an aborted
// transaction of 20 records, and an open one of 2.
func newTopic(t *testing.T) []kgo.Opt {
	_, options := newCluster(t)
	return options
}

// newCluster has the topic of newTopic.
func newCluster(t *testing.T) (*kfake.Cluster, []kgo.Opt) {
	cluster := kfake.MustCluster(kfake.NumBrokers(2), kfake.SeedTopics(3, "t"))
	t.Cleanup(cluster.Close)
	options := []kgo.Opt{kgo.SeedBrokers(cluster.ListenAddrs()...)}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	producer := func(more ...kgo.Opt) *kgo.Client {
		c, err := kgo.NewClient(append(more, options[0], kgo.DefaultProduceTopic("t"),
			kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0))...)
		must(err)
		t.Cleanup(c.Close)
		return c
	}
	plain := producer()
	for i := range 9 {
		at := time.Date(2026, 1, 1, 0, 0, i, 0, time.UTC)
		r := &kgo.Record{Partition: int32(i % 3), Key: fmt.Append(nil, "k", i%2), Value: fmt.Append(nil, "v", i), Timestamp: at}
		must(plain.ProduceSync(t.Context(), r).FirstErr())
	}
	inTransaction := producer(kgo.TransactionalID("x"))
	for _, n := range []int{20, 2} {
		must(inTransaction.BeginTransaction())
		for range n {
			must(inTransaction.ProduceSync(t.Context(), &kgo.Record{Partition: 2, Value: []byte("hidden")}).FirstErr())
		}
		if n == 20 {
			must(inTransaction.EndTransaction(t.Context(), kgo.TryAbort))
		}
	}
	return cluster, options
}

func TestPagesOfAQuery(t *testing.T) {
	options := newTopic(t)
	for want, q := range map[string]Query{
		"v0 v3 v6 v1 | v4 v7 v2 v5 | v8": {Partition: AllPartitions, From: Earliest, Limit: 4},
		"v5 v6 v7 v8":                    {Partition: AllPartitions, From: Latest, Limit: 4},
		"v5 v8":                          {Partition: 2, From: Latest, Limit: 2},
		"v0 v3 v6":                       {Partition: 0, From: "-1000", Limit: 9},
		"v4 | v7":                        {Partition: 1, From: "1", Limit: 1},
		"v6 v7 v5 v8":                    {Partition: AllPartitions, From: "2026-01-01T00:00:05Z", Limit: 9},
		"v3 v1 v7 | v5":                  {Partition: AllPartitions, From: Earliest, Contains: "k1", Limit: 3},
		"":                               {Partition: AllPartitions, From: "1000", Limit: 3},
	} {
		q.Topic = "t"
		var pages []string
		for more := true; more; more = q.Resume != nil {
			page, err := Read(t.Context(), options, q)
			if err != nil {
				t.Fatal(err)
			}
			if q.Partition == AllPartitions && (page.Offsets != 32 || page.Unstable != 2) {
				t.Errorf("%d offsets, %d unstable", page.Offsets, page.Unstable)
			}
			var values []string
			for _, r := range page.Records {
				values = append(values, string(r.Value))
			}
			pages, q.Resume = append(pages, strings.Join(values, " ")), page.Next
		}
		if got := strings.Join(pages, " | "); got != want {
			t.Errorf("%+v: got %q, want %q", q, got, want)
		}
	}
	for _, q := range []Query{{Partition: 3, From: Earliest}, {From: "soon"}, {From: "1767225600000"}, {From: Latest, Contains: "v"}} {
		q.Topic, q.Limit = "t", 1
		if _, err := Read(t.Context(), options, q); !errors.Is(err, ErrQuery) {
			t.Errorf("%+v: %v", q, err)
		}
	}
}

func TestASearchSaysHowFarItLooked(t *testing.T) {
	options := newTopic(t)
	for want, q := range map[string]Query{
		"4 of 9, 0 left":  {Contains: "1", In: "key"},
		"1 of 9, 0 left":  {Contains: "1", In: "value"},
		"0 of 9, 0 left":  {Contains: "1", In: "headers"},
		"1 of 3, 27 left": {Contains: "1", Until: time.Unix(1, 0)}, // one fetch
		"3 of 3, 27 left": {From: Latest, Until: time.Unix(1, 0)},
	} {
		q.Topic, q.Partition, q.From, q.Limit = "t", AllPartitions, cmp.Or(q.From, Earliest), 9
		page, err := Read(t.Context(), options, q)
		if got := fmt.Sprintf("%d of %d, %d left", len(page.Records), page.Scanned, page.Remaining); got != want {
			t.Errorf("%+v: got %s, %v, want %s", q, got, err, want)
		}
	}
}

func TestLargeRecordsFillAPageEarly(t *testing.T) {
	large := &kgo.Record{Value: make([]byte, pageMaxBytes/2)}
	kept := last([]*kgo.Record{large, large, large}, 10)
	if r := (&reader{query: Query{Limit: 10}}); len(kept) != 2 || !r.isFull(kept) || r.isFull(kept[1:]) {
		t.Errorf("%d records are kept", len(kept))
	}
}

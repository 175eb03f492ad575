//go:build linux

package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"
)

const partitions = 6

// size is one workload: records of so many bytes.
type size struct {
	name    string
	bytes   int
	records int
}

var sizes = []size{{"100 B", 100, 2_000_000}, {"1 KiB", 1024, 300_000}}

// rounds are counted after one that warms the page cache up.
// rounds is how often each workload is measured.
var rounds = 3

// onlyBytes limits produce and consume to records of that size; 0: all sizes.
var onlyBytes int

func (c *cluster) producer(topic string) (*kgo.Client, error) {
	return c.kafka(kgo.DefaultProduceTopic(topic),
		kgo.ProducerLinger(5*time.Millisecond), kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.MaxBufferedRecords(200_000), kgo.ProducerBatchMaxBytes(1<<20), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
}

// produce sends n records of this size and returns how long until all were
// acked.
func produce(ctx context.Context, cl *kgo.Client, n, bytes int) (time.Duration, error) {
	value := make([]byte, bytes)
	var failed atomic.Pointer[error]
	began := time.Now()
	for i := 0; i < n; i++ {
		cl.Produce(ctx, &kgo.Record{Value: value}, func(_ *kgo.Record, err error) {
			if err != nil {
				failed.Store(&err)
			}
		})
	}
	if err := cl.Flush(ctx); err != nil {
		return 0, err
	}
	if err := failed.Load(); err != nil {
		return 0, *err
	}
	return time.Since(began), nil
}

// load is one workload on one cluster, with what its rounds measured.
type load struct {
	cluster *cluster
	topic   string
	client  *kgo.Client
	size    size
	rates   []float64
	cpu     []float64 // seconds of all brokers for a million records
}

// workload runs one round, and returns how long it took.
type workload func(context.Context, *load) (time.Duration, error)

// measureSizes measures a workload with records of each size that was asked for.
func measureSizes(name string, round workload) func(context.Context, []*cluster) error {
	return func(ctx context.Context, clusters []*cluster) error {
		for _, s := range sizes {
			if onlyBytes != 0 && onlyBytes != s.bytes {
				continue
			}
			if _, err := measureLoads(ctx, clusters, name, s, round); err != nil {
				return err
			}
		}
		return nil
	}
}

// measureLoads runs the rounds of a workload on each cluster in turns, so that whatever
// else the machine does meanwhile disturbs all alike. The first round warms up.
func measureLoads(ctx context.Context, clusters []*cluster, name string, s size, round workload) ([]*load, error) {
	loads := make([]*load, len(clusters))
	for i, c := range clusters {
		l := &load{cluster: c, topic: "bench-" + strings.ReplaceAll(name, " ", "-") + "-" + fmt.Sprint(s.bytes), size: s}
		loads[i] = l
		if err := c.createTopic(ctx, l.topic, partitions); err != nil {
			return nil, err
		}
		var err error
		if l.client, err = c.producer(l.topic); err != nil {
			return nil, err
		}
		defer l.client.Close()
	}
	for r := 0; r <= rounds; r++ {
		for _, l := range loads {
			before := l.cluster.cpu()
			took, err := round(ctx, l)
			if err != nil {
				return nil, err
			}
			if r > 0 {
				l.rates = append(l.rates, float64(s.records)/took.Seconds())
				l.cpu = append(l.cpu, (l.cluster.cpu()-before).Seconds()/float64(s.records)*1e6)
			}
		}
	}
	for _, l := range loads {
		l.cluster.row(name+" "+s.name+", batched, 6 partitions", fmt.Sprintf("%.0f/s", median(l.rates)),
			fmt.Sprintf("min %.0f max %.0f", slices.Min(l.rates), slices.Max(l.rates)),
			fmt.Sprintf("broker CPU %.2f s/M, min %.2f", median(l.cpu), slices.Min(l.cpu)))
	}
	return loads, nil
}

func produceOnly(ctx context.Context, l *load) (time.Duration, error) {
	return produce(ctx, l.client, l.size.records, l.size.bytes)
}

// produceAndConsume sends a round's records while a new consumer reads them, from the end
// of what was there before.
func produceAndConsume(ctx context.Context, l *load) (time.Duration, error) {
	ends, err := kadm.NewClient(l.client).ListEndOffsets(ctx, l.topic)
	if err != nil {
		return 0, err
	}
	reader, err := l.cluster.kafka(kgo.ConsumePartitions(ends.KOffsets()),
		kgo.FetchMaxWait(100*time.Millisecond))
	if err != nil {
		return 0, err
	}
	defer reader.Close()
	var reading errgroup.Group
	began := time.Now()
	reading.Go(func() (err error) {
		for got := 0; got < l.size.records && err == nil; {
			fetches := reader.PollFetches(ctx)
			got, err = got+fetches.NumRecords(), fetches.Err0()
		}
		return err
	})
	if _, err := produceOnly(ctx, l); err != nil {
		return 0, err
	}
	err = reading.Wait()
	return time.Since(began), err
}

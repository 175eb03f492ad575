//go:build linux

package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/admin/perf"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

const (
	scaleJoinName     = "scale-join"
	partitionsInTopic = 100
	joinRate          = 200 // records a second
	joinRecordBytes   = 100
	// joinBackoff is Java's retry.backoff.ms. A write that meets a new leader may wait that long.
	joinBackoff = 100 * time.Millisecond
)

// scaleJoin measures a cluster with many small partitions at rest, and while a fourth broker joins it under load.
func scaleJoin() *work {
	return &work{
		name:  scaleJoinName,
		title: fmt.Sprintf("%s small partitions; a fourth broker at %d records/s", count(*scalePartitions), joinRate),
		figures: []figure{
			{label: "from its start until it has its share", unit: " s", goal: 10},
			{label: "of that, after it is listed", unit: " s"}, // This leaves out the start of a JVM.
			{label: "broker CPU for each move", unit: " ms"},
			{label: "longest wait of a write", unit: " ms"},
			{label: "longest gap between acknowledgements", unit: " ms"},
			{label: "three idle brokers without the partitions", unit: " cores"},
			{label: "three idle brokers with them", unit: " cores"},
			{label: "with against without", unit: "×", most: 1.5},
		},
		run: runScaleJoin, isWarmUp: true, isOnce: true, isLong: true, isLast: true, changesBrokers: true,
	}
}

func runScaleJoin(ctx context.Context, t turn) (_ []float64, err error) {
	if t.isWarmUp() {
		return warmUpMoves(ctx, t)
	}
	// No work follows this one, and even at rest these brokers would take from the next system's turn.
	defer func() {
		for i := range t.Addresses() {
			err = errors.Join(err, t.Kill(context.WithoutCancel(ctx), i+1))
		}
	}()
	without, err := t.idleCores(ctx)
	if err != nil {
		return nil, err
	}
	load := wideLoad{partitions: *scalePartitions}
	if err := load.create(ctx, t.endpoint); err != nil {
		return nil, err
	}
	t.in.say("%s has a record in each partition", t.name)
	with, err := t.idleCores(ctx)
	if err != nil {
		return nil, err
	}
	var joined join
	waits, err := load.during(ctx, t.endpoint, func() (err error) {
		joined, err = t.timeJoin(ctx)
		return err
	})
	if err != nil {
		return nil, err
	}
	t.in.say("%s has moved %d replicas", t.name, joined.replicas)
	return []float64{
		joined.shared.Seconds(), (joined.shared - joined.listed).Seconds(),
		milliseconds(joined.cpu) / float64(joined.replicas),
		milliseconds(waits.longest), milliseconds(waits.gap), without, with, with / without,
	}, nil
}

// idleCores is the median of three measurements at rest, so that what earlier work has left to do does not count.
func (t turn) idleCores(ctx context.Context) (float64, error) {
	var samples []float64
	for range 3 {
		cores, err := rest(ctx, t)
		if err != nil {
			return 0, err
		}
		samples = append(samples, cores...)
	}
	return median(samples), nil
}

// warmUpMoves moves replicas among the three brokers under load, since a fourth broker can join only once. It returns
// the brokers' CPU seconds.
func warmUpMoves(ctx context.Context, t turn) ([]float64, error) {
	admin, err := t.patientAdmin()
	if err != nil {
		return nil, err
	}
	defer admin.Close()
	w := paced(joinRate, warmUpSize)
	w.ReplicationFactor = 2
	return withSession(ctx, t.endpoint, w, func(session *perf.Session) ([]float64, error) {
		there, back, err := planMoves(ctx, admin, session.Topic())
		if err != nil {
			return nil, err
		}
		before := t.cpu()
		_, err = observing(ctx, session)(func() (float64, error) {
			return 0, errors.Join(reassign(ctx, admin, there), reassign(ctx, admin, back))
		})
		return []float64{(t.cpu() - before).Seconds()}, err
	})
}

// wideLoad writes small records to partitions of many topics. A perf.Session has only one topic.
type wideLoad struct {
	partitions int
	topics     []string
}

// create makes the topics, and gives each partition a record.
func (l *wideLoad) create(ctx context.Context, at endpoint) error {
	l.topics = newTopicNames((l.partitions + partitionsInTopic - 1) / partitionsInTopic)
	for i, name := range l.topics {
		if err := at.createTopic(ctx, name, int32(min(partitionsInTopic, l.partitions-i*partitionsInTopic))); err != nil {
			return err
		}
	}
	client, err := l.connect(ctx, at, 1)
	if err != nil {
		return err
	}
	client.Close()
	return at.awaitMetadata(ctx, "replicas to be in sync", isInSync)
}

// connect returns a producer that has written to every nth partition. The caller closes it.
func (l *wideLoad) connect(ctx context.Context, at endpoint, nth int) (*kgo.Client, error) {
	client, err := at.kafka(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0),
		kgo.UnknownTopicRetries(-1), kgo.MetadataMinAge(joinBackoff),
		kgo.RetryBackoffFn(func(int) time.Duration { return joinBackoff }))
	if err != nil {
		return nil, err
	}
	var records []*kgo.Record
	for i := 0; i < l.partitions; i += nth {
		records = append(records, l.record(i))
	}
	if err := client.ProduceSync(ctx, records...).FirstErr(); err != nil {
		client.Close()
		return nil, fmt.Errorf("write the first records: %w", err)
	}
	return client, nil
}

func (l *wideLoad) record(partition int) *kgo.Record {
	return &kgo.Record{
		Topic: l.topics[partition/partitionsInTopic], Partition: int32(partition % partitionsInTopic),
		Value: make([]byte, joinRecordBytes),
	}
}

// during writes joinRate records a second to random partitions while do runs. It fails if any write does.
func (l *wideLoad) during(ctx context.Context, at endpoint, do func() error) (*writeWaits, error) {
	client, err := l.connect(ctx, at, partitionsInTopic)
	if err != nil {
		return nil, err
	}
	defer client.Close()
	began := time.Now()
	waits := &writeWaits{last: began}
	writing, stop := context.WithCancel(ctx)
	var writer sync.WaitGroup
	writer.Go(func() {
		for due := began; sleep.For(writing, time.Until(due)) == nil; due = due.Add(time.Second / joinRate) {
			client.Produce(ctx, l.record(rand.IntN(l.partitions)), func(_ *kgo.Record, err error) {
				waits.note(due, time.Now(), err)
			})
		}
	})
	err = do()
	stop()
	writer.Wait()
	if err := errors.Join(err, client.Flush(ctx)); err != nil {
		return nil, err
	}
	return waits, waits.err
}

// writeWaits is what a producer has noticed. The client reports one write at a time.
type writeWaits struct {
	longest time.Duration // from the time at which a record was due to its acknowledgement
	gap     time.Duration // without an acknowledgement from any partition
	last    time.Time
	err     error // of the first write that failed
}

func (w *writeWaits) note(due, now time.Time, err error) {
	w.longest = max(w.longest, now.Sub(due))
	w.gap = max(w.gap, now.Sub(w.last))
	w.last = now
	w.err = cmp.Or(w.err, err)
}

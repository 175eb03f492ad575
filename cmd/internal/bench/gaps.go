//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/perf"
)

const handOvers = 5

// handOverFigures measures the longest time without an ack that a producer of one record after another sees around a
// planned hand-over of the partition.
func handOverFigures(ctx context.Context, c *cluster) error {
	const topic = "bench-gap"
	if err := c.createTopic(ctx, topic, 1); err != nil {
		return err
	}
	var planned []time.Duration
	for range handOvers {
		gap, err := gapAround(ctx, c.endpoint, topic, func() error {
			_, err := c.Admin.Topics.MoveTopic(ctx, &adminv1.MoveTopicRequest{Name: "/default/" + topic})
			return err
		})
		if err != nil {
			return err
		}
		planned = append(planned, gap)
	}
	c.row("longest produce gap, planned hand-over", percentile(planned, 0.5).Round(time.Millisecond).String(),
		fmt.Sprintf("max %s of %d", percentile(planned, 1).Round(time.Millisecond), len(planned)))
	return nil
}

// killLeader measures the same around a kill -9, and then the broker's restart. It returns when all is in sync again.
func killLeader(ctx context.Context, t turn) ([]float64, error) {
	return withSession(ctx, t.endpoint, requests(1), func(session *perf.Session) ([]float64, error) {
		victim, _, err := t.leader(ctx, session.Topic())
		if err != nil {
			return nil, err
		}
		gap, gapErr := gapAround(ctx, t.endpoint, session.Topic(), func() error { return t.Kill(ctx, victim) })
		began := time.Now()
		if err := errors.Join(gapErr, t.Restart(ctx, victim)); err != nil {
			return nil, err
		}
		values := []float64{milliseconds(gap), time.Since(began).Seconds()}
		return values, t.awaitMetadata(ctx, "replicas to be in sync", isInSync)
	})
}

// isInSync reports that every partition has three replicas, all in sync.
func isInSync(metadata kadm.Metadata) bool {
	is := true
	metadata.Topics.EachPartition(func(p kadm.PartitionDetail) { is = is && len(p.ISR) == 3 && len(p.Replicas) == 3 })
	return is
}

func (c endpoint) awaitMetadata(ctx context.Context, what string, isDone func(kadm.Metadata) bool) error {
	cl, err := c.kafka()
	if err != nil {
		return err
	}
	defer cl.Close()
	return poll(ctx, what, func() (bool, error) {
		metadata, err := kadm.NewClient(cl).Metadata(ctx)
		return err == nil && isDone(metadata), nil // A broker that starts may not answer.
	})
}

// gapAround sends one record after another, disturbs after a second, and
// returns the longest time between two acks from just before the disturbance
// until two seconds after acks flow again.
func gapAround(ctx context.Context, c endpoint, topic string, disturb func() error) (time.Duration, error) {
	cl, err := c.kafka(kgo.DefaultProduceTopic(topic), kgo.ProducerLinger(0),
		kgo.RetryBackoffFn(func(int) time.Duration { return 10 * time.Millisecond }), kgo.MetadataMinAge(20*time.Millisecond))
	if err != nil {
		return 0, err
	}
	defer cl.Close()
	began, last := time.Now(), time.Now()
	var longest time.Duration
	done := make(chan error, 1)
	disturbed := false
	for !disturbed || time.Since(began) < 4*time.Second {
		if !disturbed && time.Since(began) > time.Second {
			disturbed, longest = true, 0
			go func() { done <- disturb() }()
		}
		if err := cl.ProduceSync(ctx, &kgo.Record{Value: []byte("gap")}).FirstErr(); err != nil {
			return 0, err
		}
		now := time.Now()
		longest, last = max(longest, now.Sub(last)), now
	}
	return longest, <-done
}

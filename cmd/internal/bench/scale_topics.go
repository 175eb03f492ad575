//go:build linux

package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/admin/perf"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

const (
	topicsInRequest = 10
	// warmUpSize is how many topics or partitions the scale works have in one pass of the warm-up.
	warmUpSize = 200
)

// scaleTopics creates many topics of one partition, and deletes them.
func scaleTopics() *work {
	return &work{
		name:  "scale-topics",
		title: fmt.Sprintf("%s topics, ten in a request", count(*scaleTopicCount)),
		figures: []figure{
			{label: "creating them", unit: " s", goal: 10}, {label: "broker CPU for each creation", unit: " ms"},
			{label: "deleting them", unit: " s", goal: 10}, {label: "broker CPU for each deletion", unit: " ms"},
		},
		run: runScaleTopics, isWarmUp: true, isOnce: true, isLong: true, settles: 20 * time.Second,
	}
}

func runScaleTopics(ctx context.Context, t turn) ([]float64, error) {
	names := newTopicNames(*scaleTopicCount)
	if t.isWarmUp() {
		names = newTopicNames(warmUpSize)
	}
	admin, err := t.patientAdmin()
	if err != nil {
		return nil, err
	}
	defer admin.Close()
	created, err := t.timeTopics(ctx, names, len(names), func(some []string) error {
		answers, err := admin.CreateTopics(ctx, 1, 3, nil, some...)
		return cmp.Or(err, answers.Error())
	})
	if err != nil {
		return nil, fmt.Errorf("create topics: %w", err)
	}
	t.in.settle(ctx, 2*time.Second)
	deleted, err := t.timeTopics(ctx, names, 0, func(some []string) error {
		answers, err := admin.DeleteTopics(ctx, some...)
		return cmp.Or(err, answers.Error())
	})
	if err != nil {
		return nil, fmt.Errorf("delete topics: %w", err)
	}
	return append(created, deleted...), nil
}

// newTopicNames are names that no earlier turn has used.
func newTopicNames(n int) []string {
	names := make([]string, n)
	now := time.Now().UnixMilli()
	for i := range names {
		names[i] = fmt.Sprintf("scale-%x-%d", now, i)
	}
	return names
}

// patientAdmin is a client for requests that busy brokers may take long to answer. The caller closes it.
func (c endpoint) patientAdmin() (*kadm.Client, error) {
	client, err := c.kafka(kgo.RequestTimeoutOverhead(sessionTimeout))
	if err != nil {
		return nil, err
	}
	admin := kadm.NewClient(client)
	admin.SetTimeoutMillis(int32(sessionTimeout.Milliseconds()))
	return admin, nil
}

// timeTopics sends one request after another, after which the wanted number of the topics must exist. It returns the
// seconds until the brokers have carried the requests out, and their CPU milliseconds for each topic.
func (t turn) timeTopics(ctx context.Context, names []string, wanted int, send func([]string) error) ([]float64, error) {
	began, before := time.Now(), t.cpu()
	for some := range slices.Chunk(names, topicsInRequest) {
		if err := send(some); err != nil {
			return nil, err
		}
	}
	// A controller answers once a change is committed, when the brokers may be far behind. They apply changes in order,
	// so they have caught up when a newer topic has a record in each partition, which opening a session waits for.
	return withSession(ctx, t.endpoint, requests(3), func(*perf.Session) ([]float64, error) {
		values := []float64{time.Since(began).Seconds(), milliseconds(t.cpu()-before) / float64(len(names))}
		return values, t.awaitMetadata(ctx, fmt.Sprint(wanted, " topics"), func(m kadm.Metadata) bool {
			return xslices.Count(names, m.Topics.Has) == wanted
		})
	})
}

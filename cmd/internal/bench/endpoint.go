//go:build linux

package main

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/admin/perf"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

// endpoint is how Kafka clients reach a cluster.
type endpoint struct {
	seeds func() []string
	tls   *tls.Config // nil: none
}

// kafka is a client of the brokers. The caller closes it.
func (c endpoint) kafka(options ...kgo.Opt) (*kgo.Client, error) {
	// The admin client answers from a cache for as long as this.
	fresh := []kgo.Opt{kgo.MetadataMinAge(10 * time.Millisecond)}
	return kgo.NewClient(slices.Concat(fresh, options, []kgo.Opt{
		kgo.SeedBrokers(c.seeds()...), kgo.DialTLSConfig(c.tls),
	})...)
}

// sessionTimeout is how long a workload may make no progress.
const sessionTimeout = 2 * time.Minute

// withSession has a workload's topic and clients ready while use runs.
func withSession[T any](
	ctx context.Context, at endpoint, w perf.Workload, use func(*perf.Session) (T, error),
) (result T, err error) {
	session, err := perf.Open(ctx, perf.Cluster{Connect: at.kafka, Timeout: sessionTimeout}, w)
	if err != nil {
		return result, err
	}
	result, err = use(session)
	return result, errors.Join(err, session.Close(ctx))
}

func alterError(answers kadm.AlterConfigsResponses, err error) error {
	for _, answer := range answers {
		if answer.Err != nil {
			err = fmt.Errorf("alter the config: %w: %s", answer.Err, answer.ErrMessage)
		}
	}
	return err
}

// createTopic makes a reliable topic and waits until every broker knows a leader
// of each partition.
func (c endpoint) createTopic(ctx context.Context, name string, partitions int32) error {
	cl, err := c.kafka()
	if err != nil {
		return err
	}
	defer cl.Close()
	adm := kadm.NewClient(cl)
	if _, err := adm.CreateTopic(ctx, partitions, -1, nil, name); err != nil {
		return fmt.Errorf("create topic %s: %w", name, err)
	}
	for _, broker := range cl.SeedBrokers() {
		for !knowsLeaders(ctx, broker, name, partitions) {
			if err := sleep.For(ctx, 20*time.Millisecond); err != nil {
				return fmt.Errorf("topic %s: %w", name, err)
			}
		}
	}
	return nil
}

// knowsLeaders reports whether this broker names a leader of every partition.
func knowsLeaders(ctx context.Context, broker *kgo.Broker, topic string, partitions int32) bool {
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{{Topic: &topic}}
	resp, err := broker.Request(ctx, req)
	if err != nil {
		return false
	}
	got := resp.(*kmsg.MetadataResponse)
	if len(got.Topics) != 1 || int32(len(got.Topics[0].Partitions)) != partitions {
		return false
	}
	return !slices.ContainsFunc(got.Topics[0].Partitions, func(p kmsg.MetadataResponseTopicPartition) bool {
		return p.Leader < 0 || p.ErrorCode != 0
	})
}

// leader is the id and the Kafka address of the leader of a topic's first partition.
func (c endpoint) leader(ctx context.Context, topic string) (int, string, error) {
	cl, err := c.kafka()
	if err != nil {
		return 0, "", err
	}
	defer cl.Close()
	meta, err := kadm.NewClient(cl).Metadata(ctx, topic)
	if err != nil {
		return 0, "", err
	}
	for _, b := range meta.Brokers {
		if b.NodeID == meta.Topics[topic].Partitions[0].Leader {
			return int(b.NodeID), net.JoinHostPort(b.Host, fmt.Sprint(b.Port)), nil
		}
	}
	return 0, "", fmt.Errorf("topic %s has no leader", topic)
}

package verb

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/scenarios/internal/load"
	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/setups"
)

type queueStartInputs struct {
	Load      string `json:"load" doc:"name of the load whose topic is the queue; default: the only one, or the one called load"`
	Members   int64  `json:"members" default:"2" min:"0" max:"50" doc:"workers that are Kafka share consumers"`
	Receivers int64  `json:"receivers" default:"2" min:"0" max:"50" doc:"workers over HTTP; they need cluster.gateways"`
	Ordered   bool   `json:"ordered" default:"true" doc:"the group has order per key"`
}

type queueStartOutputs struct {
	Group           string `json:"group" doc:"id of the share group"`
	DeadLetterTopic string `json:"dead_letter_topic" doc:"the topic that gets what it gives up"`
}

type queueVerifyInputs struct {
	Load string `json:"load" doc:"name of the load, which has stopped; default: the only one, or the one called load"`
}

type queueVerifyOutputs struct {
	KafkaAccepted int64 `json:"kafka_accepted" doc:"records that Kafka share consumers accepted"`
	KafkaReleased int64 `json:"kafka_released" doc:"records that they released"`
	KafkaRejected int64 `json:"kafka_rejected" doc:"records that they rejected"`
	KafkaTimedOut int64 `json:"kafka_timed_out" doc:"records that were redelivered after their lock expired"`
	HTTPAccepted  int64 `json:"http_accepted" doc:"records that were accepted over HTTP"`
	HTTPReleased  int64 `json:"http_released" doc:"records that were released over HTTP"`
	HTTPRejected  int64 `json:"http_rejected" doc:"records that were rejected over HTTP"`
	HTTPTimedOut  int64 `json:"http_timed_out" doc:"records that were redelivered after the lock of an HTTP caller expired"`
	Exhausted     int64 `json:"exhausted" doc:"dead letters of records that were delivered too often"`
	HeldBack      int64 `json:"held_back" doc:"records that had to wait for an earlier one of their key"`

	OrderErrors      int64  `json:"order_errors" doc:"records that came before an earlier one of their key was finished, or after a later one"`
	DeadLetterErrors int64  `json:"dead_letter_errors" doc:"dead letters that are missing, changed or too early"`
	FirstError       string `json:"first_error" doc:"the first of these, in words"`
}

func init() {
	define(meta{
		name: "queue.start", risk: spec.Additive,
		doc: "Have a share group work through a load, by Kafka clients and over HTTP. Workers also release, time out and reject.",
		command: "for i in $(seq {members}); do kafka-console-share-consumer.sh --bootstrap-server <broker> " +
			"--group {load}-queue --topic <topic> & done; " +
			"curl -X POST '<http port>/v1/groups/{load}-queue/receive?topic=<topic>&wait=20s'",
		note: "{group}",
	}, queueStart, nil)
	define(meta{
		name: "queue.verify", risk: spec.ReadOnly,
		doc:     "Wait until the queue is empty, end its workers, and judge dead letters and order per key. It comes before load.verify.",
		command: "ister admin groups lag {load}-queue",
		note:    "accepted by Kafka {kafka_accepted}, over HTTP {http_accepted}",
		done:    areZero("first_error", "order_errors", "dead_letter_errors"),
	}, queueVerify, nil)
}

// queues are those of a run, by their loads.
type queues struct{ byLoad sync.Map }

func (q *queues) close() {
	for _, one := range q.byLoad.Range {
		one.(*load.Queue).Close()
	}
}

func queueStart(_ context.Context, env *TrafficEnv, in queueStartInputs) (queueStartOutputs, error) {
	l, err := env.load(in.Load)
	if err != nil {
		return queueStartOutputs{}, err
	}
	in.Load = l.ID()
	config := load.QueueConfig{Members: int(in.Members), Receivers: int(in.Receivers), IsOrdered: in.Ordered}
	config.Addresses = func() []string {
		free, _ := env.addresses(func(b setups.Broker) string { return b.Gateways.HTTP })
		return free
	}
	all := owned[queues](env.ClusterEnv)
	switch _, isStarted := all.byLoad.Load(in.Load); {
	case isStarted:
		return queueStartOutputs{}, fmt.Errorf("load %s has a queue already", in.Load)
	case in.Members+in.Receivers == 0:
		return queueStartOutputs{}, errors.New("the queue has no worker: raise members or receivers")
	case in.Receivers > 0 && len(config.Addresses()) == 0:
		return queueStartOutputs{}, errors.New("no broker has a port for http: put cluster.gateways before cluster.start")
	}
	q, err := load.StartQueue(l, config, env.Recorder)
	if err != nil {
		return queueStartOutputs{}, err
	}
	all.byLoad.Store(in.Load, q)
	return queueStartOutputs{Group: q.ID(), DeadLetterTopic: q.DeadLetterTopic()}, nil
}

func queueVerify(ctx context.Context, env *TrafficEnv, in queueVerifyInputs) (queueVerifyOutputs, error) {
	l, err := env.load(in.Load)
	if err != nil {
		return queueVerifyOutputs{}, err
	}
	in.Load = l.ID()
	found, isStarted := owned[queues](env.ClusterEnv).byLoad.Load(in.Load)
	if !isStarted {
		return queueVerifyOutputs{}, fmt.Errorf("no queue reads load %s: start one with queue.start", in.Load)
	}
	q := found.(*load.Queue)
	if err := awaitNoLag(ctx, env.ClusterEnv, q.ID()); err != nil {
		return queueVerifyOutputs{}, err
	}
	r, err := q.Judge(ctx, env.bootstrapFor(in.Load))
	out := queueVerifyOutputs{
		KafkaAccepted: r.Kafka.Accepted, KafkaReleased: r.Kafka.Released,
		KafkaRejected: r.Kafka.Rejected, KafkaTimedOut: r.Kafka.TimedOut,
		HTTPAccepted: r.HTTP.Accepted, HTTPReleased: r.HTTP.Released,
		HTTPRejected: r.HTTP.Rejected, HTTPTimedOut: r.HTTP.TimedOut,
		Exhausted: r.Exhausted, HeldBack: r.HeldBack,
		OrderErrors: int64(len(r.Order)), DeadLetterErrors: int64(len(r.DeadLetters)),
	}
	if all := slices.Concat(r.Order, r.DeadLetters); len(all) > 0 {
		out.FirstError = all[0]
	}
	return out, err
}

// awaitNoLag waits until a group is known to have nothing left to read.
func awaitNoLag(ctx context.Context, env *ClusterEnv, id string) error {
	admin, err := env.Admin()
	if err != nil {
		return err
	}
	for left := "an unknown number of"; ; {
		shown, _ := admin.Groups.DescribeGroup(ctx, &adminv1.DescribeGroupRequest{GroupId: id})
		if g := shown.GetGroup(); g.GetLag() != nil && len(g.GetPositions()) > 0 {
			if g.GetLag().GetValue() == 0 {
				return nil
			}
			left = fmt.Sprint(g.GetLag().GetValue())
		}
		if sleep.For(ctx, 50*time.Millisecond) != nil {
			return fmt.Errorf("group %s has %s records left: %w", id, left, context.Cause(ctx))
		}
	}
}

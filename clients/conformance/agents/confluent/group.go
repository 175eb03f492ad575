package main

import (
	"context"
	"fmt"

	"github.com/confluentinc/confluent-kafka-go/v2/kafka"

	"github.com/ister-mq/ister/clients/conformance/agents/agent"
)

// member is a member of a group. One goroutine polls; what others want done is given to it,
// so that a consumer is never used twice at once.
type member struct {
	agent.Inbox
	consumer *kafka.Consumer
	do       chan func()
}

var members agent.Members[*member]

func join(_ context.Context, r agent.Request) (agent.Answer, error) {
	settings := kafka.ConfigMap{"group.id": r.Group, "auto.offset.reset": "earliest", "enable.auto.commit": false}
	if r.Instance != "" {
		settings["group.instance.id"] = r.Instance
	}
	switch r.Kind {
	case "eager":
		settings["partition.assignment.strategy"] = "range"
	case "cooperative":
		settings["partition.assignment.strategy"] = "cooperative-sticky"
	case "consumer":
		settings["group.protocol"] = "consumer"
	default:
		return agent.Answer{}, agent.Lacks("no groups of the protocol " + r.Kind)
	}
	if r.Kind != "consumer" {
		settings["heartbeat.interval.ms"] = 500
	}
	consumer, err := kafka.NewConsumer(with(settings))
	if err != nil {
		return agent.Answer{}, err
	}
	m := &member{consumer: consumer, do: make(chan func())}
	rebalanced := func(_ *kafka.Consumer, event kafka.Event) error {
		switch e := event.(type) {
		case kafka.AssignedPartitions:
			m.Assign(numbers(e.Partitions), true)
		case kafka.RevokedPartitions:
			m.Assign(numbers(e.Partitions), false)
		}
		return nil
	}
	if err := consumer.Subscribe(r.Topic, rebalanced); err != nil {
		return agent.Answer{}, err
	}
	members.Add(r.Member, m)
	go m.run()
	return agent.Answer{}, nil
}

func numbers(partitions []kafka.TopicPartition) (out []int32) {
	for _, p := range partitions {
		out = append(out, p.Partition)
	}
	return out
}

func (m *member) run() {
	for !m.consumer.IsClosed() {
		select {
		case do := <-m.do:
			do()
			continue
		default:
		}
		switch event := m.consumer.Poll(int(pollFor.Milliseconds())).(type) {
		case *kafka.Message:
			if event.TopicPartition.Error != nil {
				m.Fail(event.TopicPartition.Error)
				continue
			}
			m.Put(told(event))
		case kafka.Error:
			if event.IsFatal() {
				m.Fail(event)
			}
		}
	}
}

// ask has the member's own goroutine do something.
func (m *member) ask(ctx context.Context, do func(*kafka.Consumer) error) error {
	done := make(chan error, 1)
	select {
	case m.do <- func() { done <- do(m.consumer) }:
		return <-done
	case <-ctx.Done():
		return fmt.Errorf("the member is busy: %w", ctx.Err())
	}
}

func (m *member) commit(ctx context.Context) error {
	return m.ask(ctx, func(c *kafka.Consumer) error {
		_, err := c.Commit()
		return err
	})
}

func (m *member) leave(ctx context.Context) error {
	return m.ask(ctx, func(c *kafka.Consumer) error { return c.Close() })
}

// process consumes, copies and produces in transactions, of which the first is aborted.
func process(ctx context.Context, r agent.Request) (agent.Answer, error) {
	consumer, err := kafka.NewConsumer(with(kafka.ConfigMap{
		"group.id": r.Group, "auto.offset.reset": "earliest", "enable.auto.commit": false, "isolation.level": "read_committed",
	}))
	if err != nil {
		return agent.Answer{}, err
	}
	defer consumer.Close()
	if err := consumer.Subscribe(r.Topic, nil); err != nil {
		return agent.Answer{}, err
	}
	producer, err := kafka.NewProducer(with(kafka.ConfigMap{"transactional.id": r.Transaction}))
	if err != nil {
		return agent.Answer{}, err
	}
	defer producer.Close()
	if err := producer.InitTransactions(ctx); err != nil {
		return agent.Answer{}, err
	}
	for done, aborted := 0, false; done < r.Count; aborted = true {
		records, err := take(ctx, consumer, r.Count/2)
		if err != nil {
			return agent.Answer{}, err
		}
		if err := transact(ctx, producer, consumer, r.Into, records, aborted); err != nil {
			return agent.Answer{}, fmt.Errorf("after %d of %d records: %w", done, r.Count, err)
		}
		if aborted {
			done += len(records)
			continue
		}
		// What was aborted is read again.
		back := kafka.TopicPartition{Topic: &r.Topic, Partition: records[0].Partition, Offset: kafka.Offset(records[0].Offset)}
		if err := consumer.Seek(back, 0); err != nil {
			return agent.Answer{}, err
		}
	}
	return agent.Answer{}, nil
}

func transact(ctx context.Context, producer *kafka.Producer, consumer *kafka.Consumer, into string, records []agent.Record, commit bool) error {
	if err := producer.BeginTransaction(); err != nil {
		return err
	}
	if err := produce(ctx, producer, into, records); err != nil {
		return err
	}
	given, err := consumer.Assignment()
	if err != nil {
		return err
	}
	positions, err := consumer.Position(given)
	if err != nil {
		return err
	}
	metadata, err := consumer.GetConsumerGroupMetadata()
	if err != nil {
		return err
	}
	if err := producer.SendOffsetsToTransaction(ctx, positions, metadata); err != nil {
		return err
	}
	if !commit {
		return producer.AbortTransaction(ctx)
	}
	return producer.CommitTransaction(ctx)
}

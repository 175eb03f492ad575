// Confluent is confluent-kafka-go, which is librdkafka, driven by the conformance program.
package main

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/confluentinc/confluent-kafka-go/v2/kafka"

	"github.com/ister-mq/ister/clients/conformance/agents/agent"
)

var brokers = os.Args[1]

func main() {
	agent.Serve("github.com/confluentinc/confluent-kafka-go/v2", map[string]agent.Operation{
		"write": write, "process": process,
		"read": withReader(read), "seek": withReader(seek), "offset_at": withReader(offsetAt),
		"join": join, "look": members.Look, "commit": members.With((*member).commit), "leave": members.With((*member).leave),
		"create_topic": withAdmin(createTopic), "configure": withAdmin(configure),
		"add_partitions": withAdmin(addPartitions), "delete_records": withAdmin(deleteRecords),
		"delete_topic": withAdmin(deleteTopic), "list_groups": withAdmin(listGroups),
		"delete_group": withAdmin(deleteGroup),
	})
}

// pollFor is how long one look for news may take.
const pollFor = 100 * time.Millisecond

func with(settings kafka.ConfigMap) *kafka.ConfigMap {
	settings["bootstrap.servers"], settings["client.id"] = brokers, "conformance-confluent"
	l := agent.LoginNow()
	if l.CA != "" {
		settings["security.protocol"], settings["ssl.ca.location"] = "SSL", l.CA
	}
	if l.Certificate != "" {
		settings["ssl.certificate.location"], settings["ssl.key.location"] = l.Certificate, l.Certificate
	}
	if l.User != "" {
		settings["security.protocol"], settings["sasl.mechanisms"] = "SASL_SSL", "SCRAM-SHA-512"
		settings["sasl.username"], settings["sasl.password"] = l.User, l.Password
	}
	return &settings
}

func message(topic string, r agent.Record) *kafka.Message {
	out := &kafka.Message{TopicPartition: kafka.TopicPartition{Topic: &topic, Partition: r.Partition}, Key: r.Key, Value: r.Value}
	if r.TimeMS != 0 {
		out.Timestamp = time.UnixMilli(r.TimeMS)
	}
	for _, h := range r.Headers {
		out.Headers = append(out.Headers, kafka.Header{Key: h.Key, Value: h.Value})
	}
	return out
}

func told(m *kafka.Message) agent.Record {
	out := agent.Record{
		Partition: m.TopicPartition.Partition, Offset: int64(m.TopicPartition.Offset), Key: m.Key, Value: m.Value, TimeMS: m.Timestamp.UnixMilli(),
	}
	for _, h := range m.Headers {
		out.Headers = append(out.Headers, agent.Header{Key: h.Key, Value: h.Value})
	}
	return out
}

func write(ctx context.Context, r agent.Request) (agent.Answer, error) {
	settings := kafka.ConfigMap{"enable.idempotence": r.Idempotent, "linger.ms": 5, "compression.type": "none"}
	if r.Codec != "" {
		settings["compression.type"] = r.Codec
	}
	if r.Transaction != "" {
		settings["transactional.id"], settings["enable.idempotence"] = r.Transaction, true
	}
	producer, err := kafka.NewProducer(with(settings))
	if err != nil {
		return agent.Answer{}, err
	}
	defer producer.Close()
	if r.Transaction != "" {
		if err := producer.InitTransactions(ctx); err != nil {
			return agent.Answer{}, err
		}
		if err := producer.BeginTransaction(); err != nil {
			return agent.Answer{}, err
		}
	}
	if err := produce(ctx, producer, r.Topic, r.Records); err != nil {
		return agent.Answer{}, err
	}
	switch {
	case r.Transaction == "":
	case r.Abort:
		err = producer.AbortTransaction(ctx)
	default:
		err = producer.CommitTransaction(ctx)
	}
	return agent.Answer{}, err
}

// produce writes records and waits for every acknowledgement.
func produce(ctx context.Context, producer *kafka.Producer, topic string, records []agent.Record) error {
	delivered := make(chan kafka.Event, len(records))
	for _, one := range records {
		if err := producer.Produce(message(topic, one), delivered); err != nil {
			return err
		}
	}
	for n := range records {
		select {
		case event := <-delivered:
			if m, ok := event.(*kafka.Message); ok && m.TopicPartition.Error != nil {
				return m.TopicPartition.Error
			}
		case <-ctx.Done():
			return fmt.Errorf("%d of %d records were acknowledged: %w", n, len(records), ctx.Err())
		}
	}
	return nil
}

// take reads count records.
func take(ctx context.Context, consumer *kafka.Consumer, count int) (records []agent.Record, err error) {
	for len(records) < count {
		switch event := consumer.Poll(int(pollFor.Milliseconds())).(type) {
		case *kafka.Message:
			if event.TopicPartition.Error != nil {
				return records, event.TopicPartition.Error
			}
			records = append(records, told(event))
		case kafka.Error:
			if event.IsFatal() {
				return records, event
			}
		}
		if ctx.Err() != nil {
			return records, fmt.Errorf("after %d of %d records: %w", len(records), count, ctx.Err())
		}
	}
	return records, nil
}

func withReader(do func(context.Context, *kafka.Consumer, agent.Request) (agent.Answer, error)) agent.Operation {
	return func(ctx context.Context, r agent.Request) (agent.Answer, error) {
		isolation := "read_uncommitted"
		if r.Committed {
			isolation = "read_committed"
		}
		// Commits are automatic, as by default. Close then waits for a coordinator, although the consumer joins no group.
		consumer, err := kafka.NewConsumer(with(kafka.ConfigMap{"group.id": r.Topic + "-reader", "isolation.level": isolation}))
		if err != nil {
			return agent.Answer{}, err
		}
		defer consumer.Close()
		err = consumer.Assign([]kafka.TopicPartition{{Topic: &r.Topic, Partition: r.Partition, Offset: kafka.Offset(r.From)}})
		if err != nil {
			return agent.Answer{}, err
		}
		return do(ctx, consumer, r)
	}
}

func read(ctx context.Context, c *kafka.Consumer, r agent.Request) (agent.Answer, error) {
	records, err := take(ctx, c, r.Count)
	return agent.Answer{Records: records}, err
}

func seek(ctx context.Context, c *kafka.Consumer, r agent.Request) (agent.Answer, error) {
	first, err := take(ctx, c, r.Count)
	if err != nil {
		return agent.Answer{}, err
	}
	if err := c.Seek(kafka.TopicPartition{Topic: &r.Topic, Partition: r.Partition, Offset: kafka.Offset(r.To)}, 0); err != nil {
		return agent.Answer{}, err
	}
	second, err := take(ctx, c, r.Count)
	return agent.Answer{Records: append(first, second...)}, err
}

func offsetAt(_ context.Context, c *kafka.Consumer, r agent.Request) (agent.Answer, error) {
	found, err := c.OffsetsForTimes([]kafka.TopicPartition{{Topic: &r.Topic, Partition: r.Partition, Offset: kafka.Offset(r.TimeMS)}}, 10_000)
	if err != nil {
		return agent.Answer{}, err
	}
	return agent.Answer{Offset: int64(found[0].Offset)}, found[0].Error
}

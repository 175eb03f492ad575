package main

import (
	"context"
	"errors"

	"github.com/confluentinc/confluent-kafka-go/v2/kafka"

	"github.com/ister-mq/ister/clients/conformance/agents/agent"
)

// withAdmin makes an operation that has an admin client for one call.
func withAdmin(do func(context.Context, *kafka.AdminClient, agent.Request) (agent.Answer, error)) agent.Operation {
	return func(ctx context.Context, r agent.Request) (agent.Answer, error) {
		a, err := kafka.NewAdminClient(with(kafka.ConfigMap{}))
		if err != nil {
			return agent.Answer{}, err
		}
		defer a.Close()
		return do(ctx, a, r)
	}
}

// orOf is the error of a call, or else of its one result.
func orOf(err error, result kafka.Error) error {
	if err == nil && result.Code() != kafka.ErrNoError {
		return result
	}
	return err
}

func ofTopic(results []kafka.TopicResult, err error) error {
	if err != nil || len(results) != 1 {
		return errors.Join(err, errors.New("no result about the topic"))
	}
	return orOf(nil, results[0].Error)
}

func createTopic(ctx context.Context, a *kafka.AdminClient, r agent.Request) (agent.Answer, error) {
	return agent.Answer{}, ofTopic(a.CreateTopics(ctx, []kafka.TopicSpecification{{Topic: r.Topic, NumPartitions: int(r.Partitions), ReplicationFactor: 3}}))
}

func configure(ctx context.Context, a *kafka.AdminClient, r agent.Request) (agent.Answer, error) {
	results, err := a.IncrementalAlterConfigs(ctx, []kafka.ConfigResource{{
		Type: kafka.ResourceTopic, Name: r.Topic,
		Config: []kafka.ConfigEntry{{Name: r.Name, Value: r.Value, IncrementalOperation: kafka.AlterConfigOpTypeSet}},
	}})
	if err != nil {
		return agent.Answer{}, err
	}
	return agent.Answer{}, orOf(nil, results[0].Error)
}

func addPartitions(ctx context.Context, a *kafka.AdminClient, r agent.Request) (agent.Answer, error) {
	return agent.Answer{}, ofTopic(a.CreatePartitions(ctx, []kafka.PartitionsSpecification{{Topic: r.Topic, IncreaseTo: int(r.Partitions)}}))
}

func deleteRecords(ctx context.Context, a *kafka.AdminClient, r agent.Request) (agent.Answer, error) {
	results, err := a.DeleteRecords(ctx, []kafka.TopicPartition{{Topic: &r.Topic, Partition: r.Partition, Offset: kafka.Offset(r.To)}})
	if err != nil {
		return agent.Answer{}, err
	}
	return agent.Answer{}, results.DeleteRecordsResults[0].TopicPartition.Error
}

func deleteTopic(ctx context.Context, a *kafka.AdminClient, r agent.Request) (agent.Answer, error) {
	return agent.Answer{}, ofTopic(a.DeleteTopics(ctx, []string{r.Topic}))
}

func listGroups(ctx context.Context, a *kafka.AdminClient, _ agent.Request) (agent.Answer, error) {
	found, err := a.ListConsumerGroups(ctx)
	var names []string
	for _, g := range found.Valid {
		names = append(names, g.GroupID)
	}
	return agent.Answer{Names: names}, errors.Join(append(found.Errors, err)...)
}

func deleteGroup(ctx context.Context, a *kafka.AdminClient, r agent.Request) (agent.Answer, error) {
	found, err := a.DeleteConsumerGroups(ctx, []string{r.Group})
	if err != nil {
		return agent.Answer{}, err
	}
	return agent.Answer{}, orOf(nil, found.ConsumerGroupResults[0].Error)
}

package main

import (
	"context"
	"maps"
	"slices"

	"github.com/IBM/sarama"

	"github.com/ister-mq/ister/clients/conformance/agents/agent"
)

// withAdmin makes an operation that has an admin client for one call.
func withAdmin(do func(context.Context, sarama.ClusterAdmin, agent.Request) (agent.Answer, error)) agent.Operation {
	return func(ctx context.Context, r agent.Request) (agent.Answer, error) {
		a, err := sarama.NewClusterAdmin(brokers, config())
		if err != nil {
			return agent.Answer{}, err
		}
		defer a.Close()
		return do(ctx, a, r)
	}
}

func createTopic(_ context.Context, a sarama.ClusterAdmin, r agent.Request) (agent.Answer, error) {
	return agent.Answer{}, a.CreateTopic(r.Topic, &sarama.TopicDetail{NumPartitions: r.Partitions, ReplicationFactor: 3}, false)
}

func configure(_ context.Context, a sarama.ClusterAdmin, r agent.Request) (agent.Answer, error) {
	entries := map[string]sarama.IncrementalAlterConfigsEntry{r.Name: {Operation: sarama.IncrementalAlterConfigsOperationSet, Value: &r.Value}}
	return agent.Answer{}, a.IncrementalAlterConfig(sarama.TopicResource, r.Topic, entries, false)
}

func addPartitions(_ context.Context, a sarama.ClusterAdmin, r agent.Request) (agent.Answer, error) {
	return agent.Answer{}, a.CreatePartitions(r.Topic, r.Partitions, nil, false)
}

func deleteRecords(_ context.Context, a sarama.ClusterAdmin, r agent.Request) (agent.Answer, error) {
	return agent.Answer{}, a.DeleteRecords(r.Topic, map[int32]int64{r.Partition: r.To})
}

func deleteTopic(_ context.Context, a sarama.ClusterAdmin, r agent.Request) (agent.Answer, error) {
	return agent.Answer{}, a.DeleteTopic(r.Topic)
}

func listGroups(_ context.Context, a sarama.ClusterAdmin, _ agent.Request) (agent.Answer, error) {
	groups, err := a.ListConsumerGroups()
	return agent.Answer{Names: slices.Collect(maps.Keys(groups))}, err
}

func deleteGroup(_ context.Context, a sarama.ClusterAdmin, r agent.Request) (agent.Answer, error) {
	return agent.Answer{}, a.DeleteConsumerGroup(r.Group)
}

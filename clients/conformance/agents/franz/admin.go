package main

import (
	"context"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/ister-mq/ister/clients/conformance/agents/agent"
)

// withAdmin makes an operation that has an admin client for one call.
func withAdmin(do func(context.Context, *kadm.Client, agent.Request) (agent.Answer, error)) agent.Operation {
	return func(ctx context.Context, r agent.Request) (agent.Answer, error) {
		c, err := client()
		if err != nil {
			return agent.Answer{}, err
		}
		defer c.Close()
		return do(ctx, kadm.NewClient(c), r)
	}
}

func createTopic(ctx context.Context, a *kadm.Client, r agent.Request) (agent.Answer, error) {
	_, err := a.CreateTopic(ctx, r.Partitions, 3, nil, r.Topic)
	return agent.Answer{}, err
}

func configure(ctx context.Context, a *kadm.Client, r agent.Request) (agent.Answer, error) {
	answers, err := a.AlterTopicConfigs(ctx, []kadm.AlterConfig{{Op: kadm.SetConfig, Name: r.Name, Value: &r.Value}}, r.Topic)
	if err != nil {
		return agent.Answer{}, err
	}
	_, err = answers.On(r.Topic, func(one *kadm.AlterConfigsResponse) error { return one.Err })
	return agent.Answer{}, err
}

func addPartitions(ctx context.Context, a *kadm.Client, r agent.Request) (agent.Answer, error) {
	answers, err := a.UpdatePartitions(ctx, int(r.Partitions), r.Topic)
	if err == nil {
		err = answers.Error()
	}
	return agent.Answer{}, err
}

func deleteRecords(ctx context.Context, a *kadm.Client, r agent.Request) (agent.Answer, error) {
	var before kadm.Offsets
	before.Add(kadm.Offset{Topic: r.Topic, Partition: r.Partition, At: r.To})
	answers, err := a.DeleteRecords(ctx, before)
	if err == nil {
		err = answers.Error()
	}
	return agent.Answer{}, err
}

func deleteTopic(ctx context.Context, a *kadm.Client, r agent.Request) (agent.Answer, error) {
	_, err := a.DeleteTopic(ctx, r.Topic)
	return agent.Answer{}, err
}

func listGroups(ctx context.Context, a *kadm.Client, _ agent.Request) (agent.Answer, error) {
	groups, err := a.ListGroups(ctx)
	return agent.Answer{Names: groups.Groups()}, err
}

func deleteGroup(ctx context.Context, a *kadm.Client, r agent.Request) (agent.Answer, error) {
	_, err := a.DeleteGroup(ctx, r.Group)
	return agent.Answer{}, err
}

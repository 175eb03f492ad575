package verb

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/ister-mq/ister/scenarios/internal/app"
	"github.com/ister-mq/ister/scenarios/internal/effect"
	"github.com/ister-mq/ister/setups"
)

// resetOf returns what makes the cluster new for another run of a program, or nil where there will be none. That
// deletes no topic which is there now.
func resetOf(ctx context.Context, env *TrafficEnv, in AppStart) (func(context.Context, []string, []string) error, error) {
	if effect.Expectation(in.Expect) != effect.SameResult {
		return nil, nil
	}
	if _, attached := env.Cluster.(setups.Borrowed); attached {
		return nil, &app.SettingError{Setting: "expect", Err: errors.New("same-result deletes the program's topics and " +
			"groups between its runs, so it needs a cluster of its own: leave out the address of the attached one")}
	}
	admin, err := env.kafkaAdmin()
	if err != nil {
		return nil, err
	}
	defer admin.Close()
	before, err := admin.ListTopicsWithInternal(ctx)
	if err != nil {
		return nil, &EnvironmentError{fmt.Errorf("list the topics: %w", err)}
	}
	if i := slices.IndexFunc(in.config(0).Topics(), before.Has); i >= 0 {
		return nil, fmt.Errorf("topic %s exists, and same-result creates its topics anew for each run: "+
			"leave it to app.start", in.config(0).Topics()[i])
	}
	return func(ctx context.Context, topics, groups []string) error {
		if err := deleteTraces(ctx, env.ClusterEnv, slices.DeleteFunc(topics, before.Has), groups); err != nil {
			return &EnvironmentError{err}
		}
		return ensureTopics(ctx, env, in)
	}, nil
}

// deleteTraces deletes topics and groups of a program that has ended.
func deleteTraces(ctx context.Context, env *ClusterEnv, topics, groups []string) error {
	admin, err := env.kafkaAdmin()
	if err != nil {
		return err
	}
	defer admin.Close()
	for _, group := range groups {
		// One that still has a member loses its offsets with the topics.
		_, err := admin.DeleteGroup(ctx, group)
		if err != nil && !errors.Is(err, kerr.GroupIDNotFound) && !errors.Is(err, kerr.NonEmptyGroup) {
			return fmt.Errorf("delete group %s: %w", group, err)
		}
	}
	for _, topic := range topics {
		if _, err := admin.DeleteTopic(ctx, topic); err != nil && !errors.Is(err, kerr.UnknownTopicOrPartition) {
			return fmt.Errorf("delete topic %s: %w", topic, err)
		}
	}
	return nil
}

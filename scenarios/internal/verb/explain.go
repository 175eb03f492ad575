package verb

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

const (
	// explainTimeout bounds the question why a load stands still. It is asked after the step's own time.
	explainTimeout = 3 * time.Second
	// explainedMax bounds the partitions that an error names.
	explainedMax = 3
)

// explainStall puts before the error of a load what the cluster says of partitions without a leader, since nothing is
// acknowledged on them. An error that the cluster cannot explain stays as it is.
func explainStall(ctx context.Context, env *ClusterEnv, err error) error {
	if err == nil || env.kafkaOnly() {
		return err
	}
	admin, adminErr := env.Admin()
	if adminErr != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), explainTimeout)
	defer cancel()
	topics, listErr := admin.Topics.ListTopics(ctx, &adminv1.ListTopicsRequest{})
	if listErr != nil {
		return err
	}
	var reasons []string
	for _, t := range topics.GetTopics() {
		if t.GetOfflinePartitions() == 0 || len(reasons) == explainedMax {
			continue
		}
		if d, describeErr := admin.Topics.DescribeTopic(ctx, &adminv1.DescribeTopicRequest{Name: t.GetName()}); describeErr == nil {
			reasons = append(reasons, describeOffline(env, d.GetTopic())...)
		}
	}
	if len(reasons) == 0 {
		return err
	}
	return fmt.Errorf("%s: %w", strings.Join(reasons[:min(len(reasons), explainedMax)], "; "), err)
}

// describeOffline says of each partition without a leader where its copies are, by the names that the run gives to brokers.
func describeOffline(env *ClusterEnv, t *adminv1.Topic) []string {
	var out []string
	for _, p := range t.GetPartitions() {
		if p.GetLeader() != 0 {
			continue
		}
		ids := xslices.Map(p.GetReplicas(), func(id int32) int64 { return int64(id) })
		copies := "its copies are on "
		if len(ids) == 1 {
			copies = "its only copy is on "
		}
		out = append(out, fmt.Sprintf("partition %d of %s has no leader, and %s%s", p.GetIndex(), t.GetName(), copies, env.labels(ids)))
	}
	return out
}

package kafkaops

import (
	"fmt"
	"path"
	"slices"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/broker/planner"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// matches reports whether a topic fits one of the patterns, in which * stands for any text.
func matches(patterns []string, topic string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		isMatch, _ := path.Match(pattern, topic) // A malformed pattern matches nothing, which checkScope refuses.
		return isMatch
	})
}

// checkScope refuses brokers and topics that the cluster does not have. A typo in --exclude would move the very topic
// that was to stay. A topic that is deleted during the operation does not stop it.
func checkScope(v *View, goal Goal, isUnderWay bool) error {
	for _, id := range slices.Concat(goal.Brokers, goal.Receivers) {
		if _, isKnown := v.Broker(id); !isKnown {
			ids := xslices.Map(v.Brokers, func(b planner.Broker) int32 { return b.ID })
			return refuse(adminv1.Refusal_NOT_FOUND, "NODE_NOT_FOUND",
				fmt.Sprintf("broker %d is not registered; the brokers are %v", id, ids),
				"check the id; a broker that has been unregistered needs nothing more")
		}
	}
	if id, isBoth := xslices.Find(goal.Receivers, goal.empties); isBoth {
		return refuse(adminv1.Refusal_INVALID, "INVALID_ARGUMENT",
			fmt.Sprintf("broker %d is to be emptied, and is also in --to", id), "name only brokers that stay")
	}
	for _, pattern := range slices.Concat(goal.Topics, goal.Excluded) {
		isMatch := func(p planner.Partition) bool { return matches([]string{pattern}, p.Topic) }
		if !isUnderWay && !slices.ContainsFunc(v.Partitions, isMatch) {
			return refuse(adminv1.Refusal_NOT_FOUND, "TOPIC_NOT_FOUND", fmt.Sprintf("no topic matches %q", pattern),
				"give names of topics, in which * stands for any text; it is no regular expression")
		}
	}
	return nil
}

// scoped is the cluster as a rebalance sees it. Topics that were not chosen do not count, so the chosen ones spread over
// all brokers. Those that are excluded count where they are. So do the partitions that Kafka would not move, since they
// have a replica on a cordoned broker; their names are returned.
func scoped(v *View, c planner.Cluster, goal Goal) (_ planner.Cluster, barred []string) {
	c.Fixed = map[partitionID]bool{}
	c.Partitions = xslices.Filter(c.Partitions, func(p planner.Partition) bool {
		return len(goal.Topics) == 0 || matches(goal.Topics, p.Topic)
	})
	cordoned := xslices.Filter(xslices.Map(c.Brokers, func(b planner.Broker) int32 { return b.ID }), v.isCordoned)
	for _, p := range c.Partitions {
		if matches(goal.Excluded, p.Topic) {
			c.Fixed[p.PartitionID] = true
		} else if len(without(p.Replicas, cordoned)) < len(p.Replicas) {
			c.Fixed[p.PartitionID], barred = true, append(barred, p.String())
		}
	}
	return c, barred
}

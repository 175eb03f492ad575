package verb

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/setups"
)

const (
	// censusWithin bounds each question of a Census.
	censusWithin = 5 * time.Second
	// censusTopicsMax bounds the topics that one question has described.
	censusTopicsMax = 50
)

// Census asks a cluster where the partitions of its users' topics are. Its answers only add to a verdict, so a cluster
// that does not answer is no error.
type Census struct{ env *Env }

// CensusOf is for the cluster of a run.
func CensusOf(env *Env) Census { return Census{env} }

// topics lists those that are not internal: all, or with a node id those that have a replica there.
func (c Census) topics(ctx context.Context, node int64) (topics []*adminv1.Topic, isKnown bool) {
	admin, err := c.env.Admin()
	if err != nil {
		return nil, false
	}
	answer, err := admin.Topics.ListTopics(ctx, &adminv1.ListTopicsRequest{BrokerId: int32(node)})
	isOwn := func(t *adminv1.Topic) bool { return !strings.HasPrefix(t.GetKafkaName(), "__") }
	return xslices.Filter(answer.GetTopics(), isOwn), err == nil && answer.GetHidden() == 0
}

// leaders counts the partitions that each node leads.
func (c Census) leaders(ctx context.Context) (counts map[int32]int32, isKnown bool) {
	ctx, cancel := context.WithTimeout(ctx, censusWithin)
	defer cancel()
	topics, isKnown := c.topics(ctx, 0)
	isSpread := func(t *adminv1.Topic) bool { return len(t.GetLeaders()) != 1 }
	if !isKnown || xslices.Count(topics, isSpread) > censusTopicsMax {
		return nil, false
	}
	counts = map[int32]int32{}
	for _, t := range topics {
		if !isSpread(t) {
			counts[t.GetLeaders()[0]] += t.GetPartitionCount() - t.GetOfflinePartitions()
			continue
		}
		layout, err := c.env.layoutOf(ctx, t.GetName())
		if err != nil {
			return nil, false
		}
		for _, p := range layout.partitions {
			counts[int32(p.leader)]++
		}
	}
	return counts, true
}

// HoldsNone reports that a broker is known to have no replica of some topics.
func (c Census) HoldsNone(ctx context.Context, broker string, topics []string) bool {
	ctx, cancel := context.WithTimeout(ctx, censusWithin)
	defer cancel()
	node, isMember := c.env.knownID(broker)
	if !isMember {
		return false
	}
	held, isKnown := c.topics(ctx, node)
	isAmong := func(t *adminv1.Topic) bool { return slices.Contains(topics, t.GetKafkaName()) }
	return isKnown && !slices.ContainsFunc(held, isAmong)
}

// Offline names partitions that stay without a leader, apart from those of some topics. Of somebody else's cluster it
// looks only at the run's topics.
func (c Census) Offline(ctx context.Context, except []string) (offline []string) {
	ctx, cancel := context.WithTimeout(ctx, censusWithin)
	defer cancel()
	// A broker that has just come back needs a moment to lead again. The last whole look counts.
	_ = poll(ctx, lookEvery, func() (bool, string, error) {
		if seen := c.offlineNow(ctx, except); ctx.Err() == nil {
			offline = seen
		}
		return len(offline) == 0, "", nil
	})
	return offline
}

func (c Census) offlineNow(ctx context.Context, except []string) (offline []string) {
	_, isBorrowed := setups.As[setups.Borrowed](c.env.Cluster)
	// The controller takes some seconds to notice a dead leader.
	isDown := func(node int64) bool {
		name, isKnown := c.env.NameOf(node)
		return isKnown && !c.env.runs(name)
	}
	topics, _ := c.topics(ctx, 0)
	suspects := xslices.Filter(topics, func(t *adminv1.Topic) bool {
		name := t.GetKafkaName()
		isMeant := !slices.Contains(except, name) && (!isBorrowed || slices.Contains(c.env.Topics, name))
		return isMeant && (t.GetOfflinePartitions() > 0 || slices.ContainsFunc(int64s(t.GetLeaders()), isDown))
	})
	for _, t := range suspects[:min(len(suspects), censusTopicsMax)] {
		layout, _ := c.env.layoutOf(ctx, t.GetName())
		for i, p := range layout.partitions {
			if p.leader <= 0 || xslices.Count(p.replicas, isDown) == len(p.replicas) {
				offline = append(offline, fmt.Sprintf("%s/%d", t.GetKafkaName(), i))
			}
		}
	}
	return offline
}

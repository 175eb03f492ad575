package verb

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/setups"
)

const (
	// censusWithin bounds each question of a Census.
	censusWithin = 5 * time.Second
	// censusTopicsMax bounds the topics that one question has described.
	censusTopicsMax = 50
)

// Census asks a cluster where the partitions of its users' topics are.
type Census struct{ env *ClusterEnv }

// CensusOf is for the cluster of a run.
func CensusOf(env *ClusterEnv) Census { return Census{env} }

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
		layout, err := layoutOf(ctx, c.env, t.GetName())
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

// FullDisk is what health says of a broker whose disk is full. It is "" without one, or without an answer.
func (c Census) FullDisk(ctx context.Context) string {
	ctx, cancel := context.WithTimeout(ctx, censusWithin)
	defer cancel()
	report, _ := clusterHealth(ctx, c.env, none{})
	full, _ := xslices.Find(report.Named, func(named string) bool { return strings.HasPrefix(named, "DISK_FULL ") })
	return full
}

// Outage is what a Census finds offline.
type Outage struct {
	Names []string // such as orders/3
	// IsStranded says that one of them has no replica on a broker that runs and has its data.
	IsStranded bool
}

// Offline waits until every partition has a leader, or one can never get any. The last whole look counts, and the error
// says that there was none. Of somebody else's cluster it looks only at the run's topics.
func (c Census) Offline(ctx context.Context, within time.Duration) (found Outage, err error) {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	if len(c.env.running()) == 0 {
		return found, errors.New("no broker runs")
	}
	for hasLooked := false; ; {
		seen, lookErr := c.offlineNow(ctx)
		if lookErr == nil || !hasLooked {
			found, err, hasLooked = seen, lookErr, lookErr == nil
		}
		isSettled := lookErr == nil && (len(seen.Names) == 0 || seen.IsStranded)
		if isSettled || sleep.For(ctx, lookEvery) != nil {
			return found, err
		}
	}
}

func (c Census) offlineNow(ctx context.Context) (found Outage, _ error) {
	ctx, cancel := context.WithTimeout(ctx, clusterLookMax)
	defer cancel()
	layouts, err := c.suspects(ctx)
	if err != nil {
		return found, err
	}
	for _, topic := range slices.Sorted(maps.Keys(layouts)) {
		for i, p := range layouts[topic].partitions {
			// The controller takes some seconds to notice a dead leader.
			if p.leader > 0 && !c.isDown(p.leader) || p.leader == 0 && c.env.kafkaOnly() {
				continue
			}
			found.Names = append(found.Names, fmt.Sprintf("%s/%d", topic, i))
			found.IsStranded = found.IsStranded || !slices.ContainsFunc(p.replicas, c.mayServe)
		}
	}
	return found, nil
}

// layoutsOfRun asks by the Kafka protocol for those of the run's topics that exist.
func (c Census) layoutsOfRun(ctx context.Context) (map[string]topicLayout, error) {
	if len(c.env.Topics) == 0 {
		return nil, nil
	}
	bootstrap := withVerdictLogin(c.env, c.env.bootstrap())
	kafka, err := kgo.NewClient(append(bootstrap.Options(), kgo.ClientID("ister-scenario"))...)
	if err != nil {
		return nil, err
	}
	defer kafka.Close()
	listed, err := kadm.NewClient(kafka).ListTopics(ctx)
	layouts := map[string]topicLayout{}
	for _, name := range c.env.Topics {
		layouts[name] = layoutOfDetail(listed[name])
	}
	return layouts, err
}

// isDown reports a node whose broker does not run. That may be one which has lost the id with its data.
func (c Census) isDown(node int64) bool {
	if name, isKnown := c.env.NameOf(node); isKnown {
		return !c.env.runs(name)
	}
	return slices.ContainsFunc(c.env.Cluster.Brokers(), func(b setups.Broker) bool {
		former, _ := c.env.knownID(b.Name)
		return former == node && !b.Running
	})
}

// mayServe reports a node that runs and has its data. A new cluster on wiped brokers gives the same ids out again.
func (c Census) mayServe(node int64) bool {
	_, isInUse := c.env.NameOf(node)
	c.env.mu.Lock()
	wasWiped := slices.Contains(c.env.wiped, node)
	c.env.mu.Unlock()
	return (isInUse || !wasWiped) && !c.isDown(node)
}

// suspects has the layouts of the topics that may have a partition offline, by their Kafka names.
func (c Census) suspects(ctx context.Context) (map[string]topicLayout, error) {
	if _, isBorrowed := setups.As[setups.Borrowed](c.env.Cluster); isBorrowed || c.env.kafkaOnly() {
		return c.layoutsOfRun(ctx)
	}
	layouts := map[string]topicLayout{}
	admin, done, err := c.env.verdictAdmin()
	if err != nil {
		return nil, err
	}
	defer done()
	listed, err := admin.Topics.ListTopics(ctx, &adminv1.ListTopicsRequest{})
	if err != nil {
		return nil, err
	}
	for _, t := range listed.GetTopics() {
		isSuspect := t.GetOfflinePartitions() > 0 || slices.ContainsFunc(int64s(t.GetLeaders()), c.isDown)
		if !isSuspect || len(layouts) == censusTopicsMax {
			continue
		}
		described, err := admin.Topics.DescribeTopic(ctx, &adminv1.DescribeTopicRequest{Name: t.GetName()})
		if err != nil {
			return nil, err
		}
		layouts[t.GetKafkaName()] = layoutIn(described.GetTopic())
	}
	return layouts, nil
}

package verb

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/setups"
)

const (
	// roleWait bounds the wait for an election.
	roleWait = 45 * time.Second
	// successorWait is how long a controller or leader that is frozen or cut off is given to be replaced.
	successorWait = 10 * time.Second
	// roleLookWait bounds one question.
	roleLookWait = 3 * time.Second
)

// brokersIn lists the brokers that have a role now. withStopped adds those that do not run to `all` and to a rack.
func (e *TrafficEnv) brokersIn(ctx context.Context, r role, withStopped bool) ([]string, error) {
	if r.kind == "" {
		return []string{r.of}, nil
	}
	brokers := e.Cluster.Brokers()
	if len(brokers) == 0 {
		return nil, fmt.Errorf("no broker is the %s: none has started", r.kind)
	}
	if r.isSeveral() {
		brokers = xslices.Filter(brokers, func(b setups.Broker) bool {
			return (b.Running || withStopped) && (r.kind == roleAll || e.rackOf(b.Name) == r.of)
		})
		if len(brokers) == 0 && r.kind == roleRack {
			return nil, fmt.Errorf("no broker runs in the rack %s: the cluster's `racks` say which there are", r.of)
		}
		if len(brokers) == 0 {
			return nil, errors.New("no broker runs")
		}
		return namesOf(brokers), nil
	}
	ctx, cancel := context.WithTimeout(ctx, roleWait)
	defer cancel()
	name, err := e.brokerIn(ctx, r, namesOf(brokers))
	if err != nil {
		return nil, fmt.Errorf("find the %s: %w", r.kind, err)
	}
	return []string{name}, nil
}

func namesOf(brokers []setups.Broker) []string {
	return xslices.Map(brokers, func(b setups.Broker) string { return b.Name })
}

func (e *TrafficEnv) brokerIn(ctx context.Context, r role, all []string) (string, error) {
	switch r.kind {
	case roleNewest:
		return all[len(all)-1], nil
	case roleCoordinator:
		return awaitElected(ctx, e.ClusterEnv, func(ctx context.Context) (int64, error) {
			found, err := groupsCoordinator(ctx, e, coordinatorInputs{Group: r.of})
			return found.NodeID, err
		})
	case roleController:
		return awaitElected(ctx, e.ClusterEnv, e.controllerID)
	case roleOther:
		controller := controllerName(ctx, e.ClusterEnv)
		return chooseBroker(e.ClusterEnv, xslices.Filter(all, func(name string) bool { return name != controller }), "")
	}
	if r.of == "" {
		var err error
		if r.of, err = e.firstTopic(); err != nil {
			return "", err
		}
	}
	var place partitionPlace
	look := func(ctx context.Context) (leader int64, err error) {
		place, err = placeOf(ctx, e.ClusterEnv, r.of, r.partition)
		return place.leader, err
	}
	if r.kind == roleLeader {
		return awaitElected(ctx, e.ClusterEnv, look)
	}
	if _, err := look(ctx); err != nil {
		return "", err
	}
	var followers []string
	for _, id := range place.replicas {
		if name, err := e.brokerOf(ctx, id); err == nil && id != place.leader {
			followers = append(followers, name)
		}
	}
	return chooseBroker(e.ClusterEnv, followers, controllerName(ctx, e.ClusterEnv))
}

// awaitElected asks who holds an office until that is a broker which runs: for a while after a crash the cluster still
// names the dead one.
func awaitElected(ctx context.Context, env *ClusterEnv, holder func(context.Context) (int64, error)) (name string, err error) {
	start := time.Now()
	err = poll(ctx, lookEvery, func() (bool, string, error) {
		look, cancel := context.WithTimeout(ctx, roleLookWait)
		defer cancel()
		id, err := holder(look)
		if _, isBad := errors.AsType[*badInput](err); isBad {
			return false, "", err
		}
		if err == nil && id <= 0 {
			return false, "none is elected", nil
		}
		if err == nil {
			name, err = env.brokerOf(look, id)
		}
		switch {
		case err != nil:
			return false, err.Error(), nil
		case !env.runs(name):
			return false, "it is " + name + ", which does not run", nil
		}
		return !env.faults.isolates(name) || time.Since(start) > successorWait, name + " is frozen or cut off", nil
	})
	return name, err
}

// chooseBroker prefers a broker without a fault to one that merely runs, and then any to the one that is to be spared. Among
// equals the run's seed decides, so that a role means the same broker for as long as nothing changes.
func chooseBroker(env *ClusterEnv, candidates []string, spared string) (string, error) {
	if len(candidates) == 0 {
		return "", errors.New("no broker has that role: it takes more brokers or replicas")
	}
	for _, prefers := range []func(string) bool{env.runs, env.isSound, func(name string) bool { return name != spared }} {
		if better := xslices.Filter(candidates, prefers); len(better) > 0 {
			candidates = better
		}
	}
	return slices.Sorted(slices.Values(candidates))[uint64(env.Seed)%uint64(len(candidates))], nil
}

func (e *ClusterEnv) controllerID(ctx context.Context) (int64, error) {
	if len(e.adminAddresses()) == 0 {
		return 0, &badInput{"no broker that runs has an admin API to ask", "name the broker"}
	}
	admin, err := e.Admin()
	if err != nil {
		return 0, err
	}
	answer, err := admin.Cluster.GetStatus(ctx, &adminv1.GetStatusRequest{})
	return int64(answer.GetControllerId()), err
}

// controllerName is the controller as far as one question tells, or "".
func controllerName(ctx context.Context, env *ClusterEnv) string {
	ctx, cancel := context.WithTimeout(ctx, roleLookWait)
	defer cancel()
	id, _ := env.controllerID(ctx) // Without an answer there is no controller to avoid.
	name, _ := env.NameOf(id)
	return name
}

// partitionPlace is where a partition is, by node ids.
type partitionPlace struct {
	leader   int64
	replicas []int64
}

func placeOf(ctx context.Context, env *ClusterEnv, topic string, partition int) (partitionPlace, error) {
	layout, err := layoutOf(ctx, env, topic)
	if err != nil {
		return partitionPlace{}, err
	}
	if partition >= len(layout.partitions) {
		return partitionPlace{}, noPartition(topic, partition, len(layout.partitions))
	}
	return layout.partitions[partition], nil
}

func noPartition(topic string, partition, count int) error {
	return &badInput{fmt.Sprintf("%s has no partition %d", topic, partition), fmt.Sprint("expected 0 to ", count-1)}
}

// topicLayout is a topic's id and where its partitions are. A cluster that is not Ister's tells no id.
type topicLayout struct {
	id         string
	partitions []partitionPlace
}

// layoutOf asks the cluster about a topic.
func layoutOf(ctx context.Context, env *ClusterEnv, topic string) (topicLayout, error) {
	ask := env.layoutOnAdmin
	if env.kafkaOnly() {
		ask = env.layoutOnKafka
	}
	layout, err := ask(ctx, topic)
	if reason := ReasonOf(err); reason == "TOPIC_NOT_FOUND" || reason == "UNKNOWN_TOPIC_OR_PARTITION" {
		return layout, &badInput{"there is no topic " + topic, "create it first"}
	}
	return layout, err
}

func (e *ClusterEnv) layoutOnAdmin(ctx context.Context, topic string) (topicLayout, error) {
	admin, err := e.Admin()
	if err != nil {
		return topicLayout{}, err
	}
	answer, err := admin.Topics.DescribeTopic(ctx, &adminv1.DescribeTopicRequest{Name: topic})
	return layoutIn(answer.GetTopic()), err
}

func layoutIn(topic *adminv1.Topic) topicLayout {
	layout := topicLayout{id: topic.GetTopicId()}
	for _, p := range topic.GetPartitions() {
		layout.partitions = append(layout.partitions, partitionPlace{int64(p.GetLeader()), int64s(p.GetReplicas())})
	}
	return layout
}

func (e *ClusterEnv) layoutOnKafka(ctx context.Context, topic string) (layout topicLayout, err error) {
	admin, err := e.kafkaAdmin()
	if err != nil {
		return layout, err
	}
	defer admin.Close()
	all, err := admin.ListTopics(ctx, kafkaName(topic))
	if err != nil {
		return layout, err
	}
	found := all[kafkaName(topic)]
	return layoutOfDetail(found), found.Err
}

func layoutOfDetail(topic kadm.TopicDetail) (layout topicLayout) {
	for _, p := range topic.Partitions.Sorted() {
		layout.partitions = append(layout.partitions, partitionPlace{int64(p.Leader), int64s(p.Replicas)})
	}
	return layout
}

package verb

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// reachWithin is how long new topics may take to show their leaders.
const reachWithin = 10 * time.Second

// reach is which of the live brokers lead a partition of some topics, and so get their traffic.
type reach struct {
	brokers   []kmsg.MetadataResponseBroker // by id
	unreached []int32
}

func (r reach) String() string {
	line := fmt.Sprintf("its topics began with leaders on %d of %d brokers", len(r.brokers)-len(r.unreached), len(r.brokers))
	if len(r.unreached) > 0 {
		line += fmt.Sprintf(", and none on %v", r.unreached)
	}
	return line
}

// readReach waits a while for topics that have no leaders yet.
func readReach(ctx context.Context, env *ClusterEnv, topics []string) (r reach, err error) {
	client, err := env.bootstrap().Login().Connect(kgo.ClientID("ister-scenario"))
	if err != nil {
		return r, fmt.Errorf("bootstrap addresses: %w", err)
	}
	defer client.Close()
	request := kmsg.NewPtrMetadataRequest()
	request.AllowAutoTopicCreation, request.Topics = false, []kmsg.MetadataRequestTopic{}
	for _, topic := range topics {
		request.Topics = append(request.Topics, kmsg.MetadataRequestTopic{Topic: &topic})
	}
	began := time.Now()
	err = sleep.Poll(ctx, lookEvery, func() (bool, error) {
		isLate := time.Since(began) >= reachWithin
		response, err := request.RequestWith(ctx, client)
		if err != nil {
			return false, fmt.Errorf("list the leaders: %w", err)
		}
		leads, isWhole := map[int32]bool{}, true
		for _, t := range response.Topics {
			isWhole = isWhole && len(t.Partitions) > 0
			for _, p := range t.Partitions {
				leads[p.Leader] = true
			}
		}
		r = reach{brokers: response.Brokers}
		slices.SortFunc(r.brokers, func(a, b kmsg.MetadataResponseBroker) int { return cmp.Compare(a.NodeID, b.NodeID) })
		for _, b := range r.brokers {
			if !leads[b.NodeID] {
				r.unreached = append(r.unreached, b.NodeID)
			}
		}
		return isWhole && !leads[-1] || isLate, nil
	})
	return r, err
}

// assignment places the next of so many topics that are left, so that they end with a leader on every broker. It is nil
// while the cluster may choose, since the later topics have partitions enough.
func (r reach) assignment(topicsLeft, partitions, replicas int) (assignment [][]int32) {
	if len(r.unreached) <= partitions*(topicsLeft-1) || replicas > len(r.brokers) {
		return nil
	}
	ids := xslices.Map(r.brokers, func(b kmsg.MetadataResponseBroker) int32 { return b.NodeID })
	leaders := slices.Concat(r.unreached, xslices.Filter(ids, func(id int32) bool { return !slices.Contains(r.unreached, id) }))
	share := (len(r.unreached) + topicsLeft - 1) / topicsLeft
	for i := range max(partitions, share) {
		assignment = append(assignment, r.replicasLedBy(slices.Index(ids, leaders[i%len(leaders)]), replicas))
	}
	return assignment
}

// replicasLedBy takes the brokers that follow the leader in the list, from as many racks as there are.
func (r reach) replicasLedBy(leader, count int) (replicas []int32) {
	left, inRack := slices.Concat(r.brokers[leader:], r.brokers[:leader]), map[string]int{}
	rack := func(b kmsg.MetadataResponseBroker) string { return *cmp.Or(b.Rack, new("")) }
	for range count {
		next := slices.MinFunc(left, func(a, b kmsg.MetadataResponseBroker) int { return inRack[rack(a)] - inRack[rack(b)] })
		inRack[rack(next)]++
		replicas = append(replicas, next.NodeID)
		left = slices.DeleteFunc(left, func(b kmsg.MetadataResponseBroker) bool { return b.NodeID == next.NodeID })
	}
	return replicas
}

func (r reach) without(id int32) reach {
	return reach{
		brokers:   xslices.Filter(r.brokers, func(b kmsg.MetadataResponseBroker) bool { return b.NodeID != id }),
		unreached: xslices.Filter(r.unreached, func(other int32) bool { return other != id }),
	}
}

// createReaching creates a topic with leaders on the brokers that the earlier ones do not reach. isMade is false, without
// an error, if that is not needed or the cluster takes no such assignment. It then has created nothing.
func createReaching(ctx context.Context, env *ClusterEnv, name string, in createInputs, earlier []string) (isMade bool, _ error) {
	r, err := readReach(ctx, env, earlier)
	if err != nil {
		return false, err
	}
	client, err := env.bootstrap().Login().Connect(kgo.ClientID("ister-scenario"))
	if err != nil {
		return false, fmt.Errorf("bootstrap addresses: %w", err)
	}
	defer client.Close()
	replicas := cmp.Or(int(in.Replicas), min(reliableReplicas, len(r.brokers)))
	config := in.config()
	config["min.insync.replicas"] = cmp.Or(config["min.insync.replicas"], strconv.Itoa(max(1, replicas-1)))
	place := func() [][]int32 { return r.assignment(int(in.Count)-len(earlier), int(in.Partitions), replicas) }
	if place() == nil {
		return false, nil
	}
	// A cordoned broker takes no replica, and the metadata does not say which one that is.
	if err := createAssigned(ctx, client, name, place(), config, true); errors.Is(err, kerr.InvalidReplicaAssignment) {
		for _, b := range r.brokers {
			err := createAssigned(ctx, client, name, [][]int32{{b.NodeID}}, nil, true)
			if errors.Is(err, kerr.InvalidReplicaAssignment) {
				r = r.without(b.NodeID)
			}
		}
	}
	if place() == nil {
		return false, nil
	}
	err = createAssigned(ctx, client, name, place(), config, false)
	if code, isCode := errors.AsType[*kerr.Error](err); isCode && !code.Retriable {
		return false, nil
	}
	return err == nil, err
}

func createAssigned(
	ctx context.Context, client *kgo.Client, name string, assignment [][]int32, config map[string]string, isDryRun bool,
) error {
	topic := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: -1, ReplicationFactor: -1}
	for i, replicas := range assignment {
		topic.ReplicaAssignment = append(topic.ReplicaAssignment,
			kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: int32(i), Replicas: replicas})
	}
	for key, value := range config {
		topic.Configs = append(topic.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: key, Value: &value})
	}
	request := kmsg.NewPtrCreateTopicsRequest()
	request.Topics, request.ValidateOnly = []kmsg.CreateTopicsRequestTopic{topic}, isDryRun
	response, err := request.RequestWith(ctx, client)
	if err != nil {
		return err
	}
	if len(response.Topics) != 1 {
		return fmt.Errorf("got an answer about %d topics, expected one", len(response.Topics))
	}
	return kerr.ErrorForCode(response.Topics[0].ErrorCode)
}

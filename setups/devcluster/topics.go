package devcluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/admin/ops"
	"github.com/ister-mq/ister/internal/leaf/names"
	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/internal/leaf/userinput"
)

// askEvery is the pause between two requests while the caller waits for a certain answer.
const askEvery = 10 * time.Millisecond

// errNoLeader is retriable, like the protocol's own error.
var errNoLeader = kerr.LeaderNotAvailable

// Topic is a topic to create, with the brokers' default replication factor.
type Topic struct {
	Name       string
	Partitions int               // 0: the brokers' default
	Configs    map[string]string // such as cleanup.policy; also set in a topic that exists
}

// ParseTopic reads NAME or NAME:PARTITIONS.
func ParseTopic(text string) (Topic, error) {
	name, count, hasCount := strings.Cut(text, ":")
	if !hasCount {
		return Topic{Name: name}, nil
	}
	partitions, err := userinput.Int(count)
	if err != nil || partitions < 1 || partitions > math.MaxInt32 {
		return Topic{}, usagef("got topic %q, expected NAME or NAME:PARTITIONS, such as orders:6", text)
	}
	return Topic{Name: name, Partitions: int(partitions)}, nil
}

// WithConfig returns the topics with a setting added to the named topic. That topic is appended if it is not in the
// list.
func WithConfig(topics []Topic, name, key, value string) []Topic {
	i := slices.IndexFunc(topics, func(t Topic) bool { return names.KafkaTopic(t.Name) == names.KafkaTopic(name) })
	if i < 0 {
		i, topics = len(topics), append(topics, Topic{Name: name})
	}
	if topics[i].Configs == nil {
		topics[i].Configs = map[string]string{}
	}
	topics[i].Configs[key] = value
	return topics
}

// CreateTopic returns once every reachable broker knows a leader for each partition. A topic that exists is fine,
// unless another number of partitions was asked for.
func (c *Cluster) CreateTopic(ctx context.Context, topic Topic) error {
	if topic.Partitions < 0 || topic.Partitions > math.MaxInt32 {
		return usagef("got %d partitions for topic %q, expected 1 or more", topic.Partitions, topic.Name)
	}
	err := c.withSession(ctx, func(ctx context.Context, s session) (err error) {
		if topic.Configs, err = userinput.KafkaSettings(topic.Configs); err != nil {
			return UsageError{err}
		}
		name, err := names.ParseTopic(topic.Name, nil)
		if err != nil {
			return UsageError{err}
		}
		if topic.Name = name.Kafka(); name.Namespace == names.DefaultNamespace {
			err = s.create(ctx, topic)
		} else {
			err = s.createInNamespace(ctx, name, topic)
		}
		if err != nil {
			return err
		}
		for _, broker := range s.seeds {
			var leaders []int
			if err := retry(ctx, func() (err error) {
				if leaders, err = s.leaders(ctx, broker, topic.Name); err == nil && slices.Contains(leaders, 0) {
					return errNoLeader
				}
				return err
			}); err != nil {
				return err
			}
			if topic.Partitions != 0 && len(leaders) != topic.Partitions {
				return usagef("it exists with %d partitions, not %d", len(leaders), topic.Partitions)
			}
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("create topic %q: %w", topic.Name, err)
	}
	return nil
}

// Leader is the id of a partition's leader. While the leader is a killed or cut-off broker, it waits for the failover.
func (c *Cluster) Leader(ctx context.Context, topic string, partition int) (id int, err error) {
	err = c.withSession(ctx, func(ctx context.Context, s session) error {
		return retry(ctx, func() error {
			leaders, err := s.leaders(ctx, s.seeds[0], names.KafkaTopic(topic))
			switch {
			case errors.Is(err, kerr.UnknownTopicOrPartition):
				return errors.New("there is no such topic: create it first")
			case err != nil:
				return err
			case partition < 0 || partition >= len(leaders):
				return fmt.Errorf("the topic has partitions 0 to %d", len(leaders)-1)
			case leaders[partition] == 0:
				return errNoLeader
			}
			id = leaders[partition]
			return nil
		})
	})
	if err != nil {
		return 0, fmt.Errorf("find the leader of partition %d of %q: %w", partition, topic, err)
	}
	return id, nil
}

// prepare creates the topics of the options, and the offsets topic. Otherwise the first consumer would be told that
// there is no coordinator yet, and back off.
func (c *Cluster) prepare(ctx context.Context) error {
	err := c.withSession(ctx, func(ctx context.Context, s session) error {
		request := kmsg.NewPtrFindCoordinatorRequest()
		request.CoordinatorKeys = []string{"ister-dev"}
		return retry(ctx, func() error {
			response, err := request.RequestWith(ctx, s.seeds[0])
			if err != nil {
				return err
			}
			return kerr.ErrorForCode(response.Coordinators[0].ErrorCode)
		})
	})
	if err != nil {
		return fmt.Errorf("wait for the group coordinator: %w", err)
	}
	for _, topic := range c.options.Topics {
		if err := c.CreateTopic(ctx, topic); err != nil {
			return err
		}
	}
	return nil
}

// session sends requests to the brokers that were reachable at its start, and to no others.
type session struct {
	brokers []Broker
	seeds   []*kgo.Broker
}

func (c *Cluster) withSession(ctx context.Context, use func(context.Context, session) error) error {
	c.mu.Lock()
	brokers, isQuorum := c.reachable()
	c.mu.Unlock()
	if !isQuorum {
		return fmt.Errorf("%d of %d brokers are reachable, which is no majority: restart or heal one first",
			len(brokers), len(c.members))
	}
	var addresses []string
	for _, b := range brokers {
		addresses = append(addresses, c.members[b.ID-1].place.Kafka) // It has neither TLS nor SASL.
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(addresses...), kgo.ClientID("ister-dev"), kgo.DisableClientMetrics())
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(ctx, waitMax)
	defer cancel()
	return use(ctx, session{brokers, client.SeedBrokers()})
}

// createInNamespace creates the namespace too, which Kafka's protocol cannot.
func (s session) createInNamespace(ctx context.Context, name names.Topic, topic Topic) error {
	admin, err := client.New(client.Options{Endpoints: []string{s.brokers[0].Admin}})
	if err != nil {
		return err
	}
	defer admin.Close()
	_, err = ops.CreateNamespace.Call(ctx, admin, ops.CreateNamespaceInput{Name: name.Namespace})
	if err == nil || client.IsReason(err, "NAMESPACE_EXISTS") {
		_, err = ops.CreateTopic.Call(ctx, admin, ops.CreateTopicInput{
			Name: name.String(), Partitions: int32(topic.Partitions), Config: topic.Configs,
		})
	}
	if client.IsReason(err, "TOPIC_EXISTS") {
		if err = nil; len(topic.Configs) > 0 {
			_, err = ops.AlterTopic.Call(ctx, admin, ops.AlterTopicInput{Name: name.String(), Config: topic.Configs})
		}
	}
	if refusal := client.AsRefusal(err); refusal != nil && refusal.Kind == adminv1.Refusal_INVALID {
		return usagef("%s", refusal.Message)
	}
	return err
}

func (s session) create(ctx context.Context, topic Topic) error {
	wanted := kmsg.NewCreateTopicsRequestTopic()
	wanted.Topic, wanted.NumPartitions, wanted.ReplicationFactor = topic.Name, -1, -1
	if topic.Partitions != 0 {
		wanted.NumPartitions = int32(topic.Partitions)
	}
	for _, key := range slices.Sorted(maps.Keys(topic.Configs)) {
		wanted.Configs = append(wanted.Configs,
			kmsg.CreateTopicsRequestTopicConfig{Name: key, Value: new(topic.Configs[key])})
	}
	request := kmsg.NewPtrCreateTopicsRequest()
	request.Topics = append(request.Topics, wanted)
	return retry(ctx, func() error {
		response, err := request.RequestWith(ctx, s.seeds[0])
		if err != nil {
			return err
		}
		result := response.Topics[0]
		if result.ErrorCode == kerr.TopicAlreadyExists.Code {
			return s.configure(ctx, wanted)
		}
		return refusalOf(result.ErrorCode, result.ErrorMessage)
	})
}

// configure gives a topic that exists the settings that it was to be created with.
func (s session) configure(ctx context.Context, topic kmsg.CreateTopicsRequestTopic) error {
	if len(topic.Configs) == 0 {
		return nil
	}
	resource := kmsg.IncrementalAlterConfigsRequestResource{
		ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic.Topic,
	}
	for _, config := range topic.Configs {
		resource.Configs = append(resource.Configs,
			kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: config.Name, Value: config.Value})
	}
	request := kmsg.NewPtrIncrementalAlterConfigsRequest()
	request.Resources = append(request.Resources, resource)
	response, err := request.RequestWith(ctx, s.seeds[0])
	if err != nil {
		return err
	}
	return refusalOf(response.Resources[0].ErrorCode, response.Resources[0].ErrorMessage)
}

// refusalOf converts an error code. An error that no retry would fix becomes a usage error.
func refusalOf(code int16, message *string) error {
	if err := kerr.ErrorForCode(code); err == nil || kerr.IsRetriable(err) || message == nil {
		return err
	}
	return usagef("%s", *message)
}

// leaders returns the leader of each partition as one broker knows it. The entry is 0 if there is no leader, or if it
// is unreachable.
func (s session) leaders(ctx context.Context, broker *kgo.Broker, topic string) ([]int, error) {
	request := kmsg.NewPtrMetadataRequest()
	request.Topics = []kmsg.MetadataRequestTopic{{Topic: &topic}}
	response, err := request.RequestWith(ctx, broker)
	if err != nil {
		return nil, err
	}
	if err := kerr.ErrorForCode(response.Topics[0].ErrorCode); err != nil {
		return nil, err
	}
	leaders := make([]int, len(response.Topics[0].Partitions))
	for _, p := range response.Topics[0].Partitions {
		if slices.ContainsFunc(s.brokers, func(b Broker) bool { return b.ID == int(p.Leader) }) {
			leaders[p.Partition] = int(p.Leader)
		}
	}
	return leaders, nil
}

// retry repeats a request for as long as it fails with a retriable error of the protocol.
func retry(ctx context.Context, request func() error) error {
	for {
		err := request()
		if !kerr.IsRetriable(err) {
			return err
		}
		if sleep.For(ctx, askEvery) != nil {
			return fmt.Errorf("%w; the last response: %w", ctx.Err(), err)
		}
	}
}

package verb

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/setups"
)

// knownWithin bounds the wait for brokers to learn of a new topic.
const knownWithin = 15 * time.Second

// awaitKnown waits until the brokers know topics that were just created. They may learn of them after the controller
// has answered, and the next step may ask any. A broker that is hindered, fails or takes too long is left behind, since
// the topics do exist.
func awaitKnown(ctx context.Context, env *ClusterEnv, topics []string) {
	ctx, cancel := context.WithTimeout(ctx, knownWithin)
	defer cancel()
	addresses, _ := env.addresses(func(b setups.Broker) string { return b.Kafka })
	var asking sync.WaitGroup
	for _, address := range addresses {
		one := env.bootstrap()
		one.Addresses = []string{address}
		client, err := kgo.NewClient(append(one.Options(), kgo.ClientID("ister-scenario"))...)
		if err != nil {
			continue
		}
		asking.Go(func() {
			defer client.Close()
			for lacksAny(ctx, client.SeedBrokers()[0], topics) {
				if sleep.For(ctx, lookEvery) != nil {
					return
				}
			}
		})
	}
	asking.Wait()
}

// lacksAny reports that a broker says that it does not know one of the topics.
func lacksAny(ctx context.Context, broker *kgo.Broker, topics []string) bool {
	request := kmsg.NewPtrMetadataRequest()
	for _, topic := range topics {
		request.Topics = append(request.Topics, kmsg.MetadataRequestTopic{Topic: &topic})
	}
	answer, err := request.RequestWith(ctx, broker)
	return err == nil && slices.ContainsFunc(answer.Topics, func(t kmsg.MetadataResponseTopic) bool {
		return t.ErrorCode == kerr.UnknownTopicOrPartition.Code
	})
}

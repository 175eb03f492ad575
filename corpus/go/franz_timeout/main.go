// At-least-once, with a delivery timeout. An invoice that times out goes to the back of the queue.
package main

import (
	"context"
	"log"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func main() {
	ctx := context.Background()
	client, err := kgo.NewClient(kgo.SeedBrokers(os.Getenv("KAFKA_BOOTSTRAP_SERVERS")),
		kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit(), kgo.BlockRebalanceOnPoll(),
		kgo.RecordDeliveryTimeout(time.Second), kgo.MetadataMinAge(100*time.Millisecond), kgo.ProducerLinger(0))
	if err != nil {
		log.Fatal(err)
	}
	for {
		orders := client.PollFetches(ctx).Records()
		for queue := orders; len(queue) > 0; queue = queue[1:] {
			invoice := &kgo.Record{Topic: "invoices", Key: queue[0].Key, Value: queue[0].Value}
			if err := client.ProduceSync(ctx, invoice).FirstErr(); err != nil {
				log.Print("later again, after: ", err)
				queue = append(queue[:len(queue):len(queue)], queue[0])
			}
		}
		if err := client.CommitRecords(ctx, orders...); err != nil {
			log.Print(err)
		}
		client.AllowRebalance()
	}
}

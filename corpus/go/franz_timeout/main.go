// At-least-once, with a delivery timeout. An invoice that times out is tried again two seconds later, and no
// offset is committed until then.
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
	var failed []*kgo.Record
	var failedAt time.Time
	for {
		polling, cancel := context.WithTimeout(ctx, time.Second)
		orders := client.PollFetches(polling).Records()
		cancel()
		if time.Since(failedAt) > 2*time.Second {
			orders = append(orders, failed...)
			failed = nil
		}
		for _, order := range orders {
			invoice := &kgo.Record{Topic: "invoices", Key: order.Key, Value: order.Value}
			if err := client.ProduceSync(ctx, invoice).FirstErr(); err != nil {
				log.Print("later again, after: ", err)
				failed = append(failed, order)
				failedAt = time.Now()
			}
		}
		if len(failed) == 0 {
			if err := client.CommitUncommittedOffsets(ctx); err != nil {
				log.Print(err)
			}
		}
		client.AllowRebalance()
	}
}

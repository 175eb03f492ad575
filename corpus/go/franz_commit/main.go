// At-least-once. It gives a commit half a second, and leaves one that takes longer to the next.
package main

import (
	"context"
	"log"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func main() {
	client, err := kgo.NewClient(kgo.SeedBrokers(os.Getenv("KAFKA_BOOTSTRAP_SERVERS")),
		kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit())
	if err != nil {
		log.Fatal(err)
	}
	for {
		orders := client.PollFetches(context.Background()).Records()
		var invoices []*kgo.Record
		for _, order := range orders {
			invoices = append(invoices, &kgo.Record{Topic: "invoices", Key: order.Key, Value: order.Value})
		}
		if err := client.ProduceSync(context.Background(), invoices...).FirstErr(); err != nil {
			log.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(context.Background(), 500*time.Millisecond)
		if err := client.CommitRecords(ctx, orders...); err != nil {
			log.Print(err)
		}
		cancel()
	}
}

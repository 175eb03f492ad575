// Exactly-once by a GroupTransactSession with its defaults. It exits at any error.
package main

import (
	"context"
	"log"
	"os"

	"github.com/twmb/franz-go/pkg/kgo"
)

func main() {
	ctx := context.Background()
	session, err := kgo.NewGroupTransactSession(kgo.SeedBrokers(os.Getenv("KAFKA_BOOTSTRAP_SERVERS")),
		kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.TransactionalID("billing-"+os.Getenv("ISTER_COPY")))
	check(err)
	for {
		orders := session.PollFetches(ctx).Records()
		check(session.Begin())
		var invoices []*kgo.Record
		for _, order := range orders {
			invoices = append(invoices, &kgo.Record{Topic: "invoices", Key: order.Key, Value: order.Value})
		}
		check(session.ProduceSync(ctx, invoices...).FirstErr())
		_, err := session.End(ctx, kgo.TryCommit)
		check(err)
	}
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

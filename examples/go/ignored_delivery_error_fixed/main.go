// This program writes an invoice for each order.
package main

import (
	"context"
	"encoding/json"
	"log"
	"os"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
)

func main() {
	if err := run(context.Background()); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context) error {
	client, err := kgo.NewClient(
		kgo.SeedBrokers(strings.Split(os.Getenv("KAFKA_BOOTSTRAP_SERVERS"), ",")...),
		kgo.ConsumerGroup("billing"),
		kgo.ConsumeTopics("orders"),
		kgo.DisableAutoCommit(),
		kgo.BlockRebalanceOnPoll(),
	)
	if err != nil {
		return err
	}
	defer client.CloseAllowingRebalance()
	for {
		fetches := client.PollRecords(ctx, 100)
		fetches.EachError(func(_ string, _ int32, err error) { log.Print("fetch: ", err) })
		var delivery kgo.FirstErrPromise
		for _, order := range fetches.Records() {
			invoice, err := invoiceFor(order)
			if err != nil {
				return err
			}
			client.Produce(ctx, invoice, delivery.Promise())
		}
		if err := client.Flush(ctx); err != nil {
			return err
		}
		// After a rejected invoice nothing is committed, so that its order is read again.
		if err := delivery.Err(); err != nil {
			return err
		}
		if err := client.CommitUncommittedOffsets(ctx); err != nil {
			return err
		}
		client.AllowRebalance()
	}
}

func invoiceFor(order *kgo.Record) (*kgo.Record, error) {
	var fields map[string]json.RawMessage
	if err := json.Unmarshal(order.Value, &fields); err != nil {
		return nil, err
	}
	value, err := json.Marshal(map[string]any{"id": fields["id"], "status": "issued"})
	return &kgo.Record{Topic: "invoices", Key: order.Key, Value: value}, err
}

// This program writes an invoice for each order, and retries one that the broker rejects.
package main

import (
	"context"
	"encoding/json"
	"log"
	"os"
	"strings"
	"sync/atomic"
	"time"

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
	var retrying atomic.Int64
	for {
		fetches := client.PollRecords(ctx, 100)
		fetches.EachError(func(_ string, _ int32, err error) { log.Print("fetch: ", err) })
		for _, order := range fetches.Records() {
			invoice, err := invoiceFor(order)
			if err != nil {
				return err
			}
			if client.ProduceSync(ctx, invoice).FirstErr() != nil {
				// BUG: while the retry waits in the background, later invoices of the same key overtake it.
				retrying.Add(1)
				go func() {
					retry(ctx, client, invoice)
					retrying.Add(-1)
				}()
			}
		}
		if retrying.Load() == 0 {
			if err := client.CommitUncommittedOffsets(ctx); err != nil {
				return err
			}
		}
		client.AllowRebalance()
	}
}

// retry returns once the invoice is written, or ends the program.
func retry(ctx context.Context, client *kgo.Client, invoice *kgo.Record) {
	var err error
	for range 5 {
		time.Sleep(time.Second)
		if err = client.ProduceSync(ctx, invoice).FirstErr(); err == nil {
			return
		}
	}
	log.Fatal(err)
}

func invoiceFor(order *kgo.Record) (*kgo.Record, error) {
	var fields map[string]json.RawMessage
	if err := json.Unmarshal(order.Value, &fields); err != nil {
		return nil, err
	}
	value, err := json.Marshal(map[string]any{"id": fields["id"], "status": "issued"})
	return &kgo.Record{Topic: "invoices", Key: order.Key, Value: value}, err
}

// This program writes an invoice for each order, in transactions.
package main

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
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
	session, err := kgo.NewGroupTransactSession(
		kgo.SeedBrokers(strings.Split(os.Getenv("KAFKA_BOOTSTRAP_SERVERS"), ",")...),
		kgo.ConsumerGroup("billing"),
		kgo.ConsumeTopics("orders"),
		kgo.TransactionalID("billing-"+rand.Text()),
		// BUG: the default isolation level also returns orders whose transaction was aborted.
	)
	if err != nil {
		return err
	}
	defer session.Close()
	for {
		fetches := session.PollRecords(ctx, 100)
		fetches.EachError(func(_ string, _ int32, err error) { log.Print("fetch: ", err) })
		var invoices []*kgo.Record
		for _, order := range fetches.Records() {
			invoice, err := invoiceFor(order)
			if err != nil {
				return err
			}
			invoices = append(invoices, invoice)
		}
		if err := session.Begin(); err != nil {
			return err
		}
		produceErr := session.ProduceSync(ctx, invoices...).FirstErr()
		// End commits the offsets in the transaction. After a rebalance it aborts, and the orders are read again.
		_, endErr := session.End(ctx, kgo.TransactionEndTry(produceErr == nil))
		if err := errors.Join(produceErr, endErr); err != nil {
			return err
		}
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

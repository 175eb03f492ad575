package console

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/admin/records"
	"github.com/ister-mq/ister/internal/leaf/names"
)

// produceMax bounds the body of a request to produce.
const produceMax = 1 << 20

// produceRequest is one record. A null key or value is null in Kafka too, and without a partition the key chooses it.
type produceRequest struct {
	Topic     string  `json:"topic"`
	Partition *int32  `json:"partition"`
	Key       *string `json:"key"`
	Value     *string `json:"value"`
	Headers   []struct {
		Name  string  `json:"name"`
		Value *string `json:"value"`
	} `json:"headers"`
	// With a Schema, one of records.SchemaChoices, the value is JSON. Message is its type, for Protobuf.
	Schema  string `json:"schema"`
	Message string `json:"message"`
}

// produce answers POST /ui/records. As with every POST, the admin port has already refused a request from another
// site's page.
func (b *browser) produce(w http.ResponseWriter, r *http.Request) {
	var given produceRequest
	body := json.NewDecoder(http.MaxBytesReader(w, r.Body, produceMax))
	body.DisallowUnknownFields() // a misspelt value would otherwise write a tombstone
	err := body.Decode(&given)
	switch {
	case err != nil:
		err = fmt.Errorf("expected at most 1 MiB of JSON with topic, partition, key, value and headers: %w", err)
	case given.Topic == "":
		err = errors.New("topic: got nothing, expected the name of a topic")
	case given.Partition != nil && *given.Partition < 0:
		err = fmt.Errorf("partition: got %d, expected a number from 0, or none", *given.Partition)
	}
	if err != nil {
		writeError(w, http.StatusBadRequest, err)
		return
	}
	given.Topic = names.KafkaTopic(given.Topic)
	b.serve(w, r, "write", given.Topic, given.write)
}

func (p produceRequest) write(ctx context.Context, as []kgo.Opt, codec *records.Codec) (any, error) {
	r := &kgo.Record{Topic: p.Topic, Key: bytesOf(p.Key), Value: bytesOf(p.Value)}
	if p.Schema != "" || p.Message != "" {
		encoder, err := codec.Encoder(ctx, p.Topic, records.Value, cmp.Or(p.Schema, records.Latest), p.Message)
		if err != nil {
			return nil, err
		}
		if r.Value, err = encoder.Encode(r.Value); err != nil {
			return nil, fmt.Errorf("the value %w", err)
		}
	}
	for _, h := range p.Headers {
		r.Headers = append(r.Headers, kgo.RecordHeader{Key: h.Name, Value: bytesOf(h.Value)})
	}
	as = append(as, kgo.ProducerLinger(0), kgo.UnknownTopicRetries(1), kgo.AllowIdempotentProduceCancellation())
	if p.Partition != nil {
		r.Partition, as = *p.Partition, append(as, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	}
	var refusals records.Refusals
	producer, err := kgo.NewClient(append(as, kgo.WithLogger(&refusals))...)
	if err != nil {
		return nil, err
	}
	defer producer.Close()
	err = producer.ProduceSync(ctx, r).FirstErr()
	switch {
	case err == nil:
		return map[string]int64{"partition": int64(r.Partition), "offset": r.Offset}, nil
	case ctx.Err() != nil, kerr.IsRetriable(err) && !errors.Is(err, kerr.UnknownTopicOrPartition):
		return nil, fmt.Errorf("the record was not acknowledged, but may have been written; "+
			"read the topic before writing it again: %w", refusals.Explain(err))
	}
	return nil, fmt.Errorf("produce to %s: %w", p.Topic, err)
}

func bytesOf(s *string) []byte {
	if s == nil {
		return nil
	}
	return append([]byte{}, *s...)
}

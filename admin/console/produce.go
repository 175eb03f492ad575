package console

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/admin/records"
	"github.com/ister-mq/ister/internal/leaf/names"
)

// produceMax bounds the body of a request to produce.
const produceMax = 1 << 20

// produceRequest is one record. A null key or value is null in Kafka too, and without a partition the key chooses it.
type produceRequest struct {
	// ID is optional. A browser sends a request again by itself if its connection ends before the response.
	ID string `json:"id"`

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
	if given.ID != "" && !b.sent.add(given.ID) {
		writeError(w, http.StatusServiceUnavailable, mayBeWritten(errors.New("the response to it was lost")))
		return
	}
	given.Topic = names.KafkaTopic(given.Topic)
	b.serve(w, r, "write", given.Topic, given.write)
}

func (p produceRequest) write(ctx context.Context, as []kgo.Opt, admin *client.Client) (any, error) {
	r := &kgo.Record{Topic: p.Topic, Key: bytesOf(p.Key), Value: bytesOf(p.Value)}
	if p.Schema != "" || p.Message != "" {
		codec := records.NewCodec(admin.Schemas())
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
		return nil, mayBeWritten(refusals.Explain(err))
	case errors.Is(err, kerr.InvalidRecord):
		// Without the settings, the explanation names all causes.
		described, _ := admin.Topics.DescribeTopic(ctx, &adminv1.DescribeTopicRequest{Name: p.Topic})
		return nil, &client.Refusal{
			Kind: adminv1.Refusal_INVALID, Reason: kerr.InvalidRecord.Message,
			Message: "the record was refused: " + records.WhyInvalid(described.GetTopic(), r.Key == nil),
		}
	}
	return nil, fmt.Errorf("produce to %s: %w", p.Topic, err)
}

func mayBeWritten(cause error) error {
	return client.Result{
		Extent: client.Unknown, Reason: client.ReasonOutcomeUnknown,
		Message: "the record may have been written: " + cause.Error(), Advice: "read the topic before you produce it again",
	}.Err()
}

// recentIDs remembers the ids of the latest requests. The zero value is ready for use.
type recentIDs struct {
	mu     sync.Mutex // guards all below
	hashes [256][sha256.Size]byte
	next   int
}

// add reports whether an id is new.
func (ids *recentIDs) add(id string) bool {
	hash := sha256.Sum256([]byte(id))
	ids.mu.Lock()
	defer ids.mu.Unlock()
	if slices.Contains(ids.hashes[:], hash) {
		return false
	}
	ids.hashes[ids.next] = hash
	ids.next = (ids.next + 1) % len(ids.hashes)
	return true
}

func bytesOf(s *string) []byte {
	if s == nil {
		return nil
	}
	return append([]byte{}, *s...)
}

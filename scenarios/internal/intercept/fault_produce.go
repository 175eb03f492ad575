package intercept

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/internal/leaf/plural"
)

const (
	// overtakeFor is how long the error of a produce request waits for a later request to overtake it.
	overtakeFor = 500 * time.Millisecond
	// overtakeTries bounds the requests that are failed until one is overtaken by a record of the same key.
	overtakeTries = 5
	// rejectFor is how long a copy may not write.
	rejectFor = 500 * time.Millisecond
	// recordsMax bounds Outcome.Records.
	recordsMax = 1000
)

// produces says whether an exchange is a produce request with records for the fault's topic.
func (in *injection) produces(x *exchange) bool {
	return x.key() == kmsg.Produce && in.concerns(x.spans)
}

func (in *injection) concerns(spans []Span) bool {
	return slices.ContainsFunc(spans, func(s Span) bool {
		return s.From < s.To && (in.fault.Topic == "" || s.Topic == in.fault.Topic)
	})
}

// isExpendable reports a produce request that has records, all of which the program may lose.
func (in *injection) isExpendable(x *exchange) (isExpendable bool) {
	request, ok := x.request.(*kmsg.ProduceRequest)
	if !ok || in.fault.IsExpendable == nil {
		return false
	}
	for _, t := range request.Topics {
		for _, part := range t.Partitions {
			for _, record := range decodeRecords(part.Records) {
				if isExpendable = in.fault.IsExpendable(record); !isExpendable {
					return false
				}
			}
		}
	}
	return isExpendable
}

// appended stops the response to a produce request that the broker has appended.
func (in *injection) appended(ctx context.Context) (c *catch, spans []Span) {
	var appended []Span
	c = in.first(ctx, After, func(x *exchange) bool {
		if !in.produces(x) {
			return false
		}
		appended = x.copy().outcomes(x)[""]
		return in.concerns(appended)
	})
	return c, appended
}

// acksZero ends a fault that needs a produce response, if the program never asks for one.
func (in *injection) acksZero() bool {
	p := in.proxy
	if !read(p, func() bool { return p.unacknowledged && !p.acknowledged }) {
		return false
	}
	in.miss("the program produces with acks=0, which has no response")
	in.outcome.Inapplicable = true
	return true
}

func (in *injection) loseProduceResponse(ctx context.Context) error {
	if in.acksZero() {
		return nil
	}
	if c, spans := in.appended(ctx); c != nil {
		in.hit(c.copy(), spans, "%s lost the response to its produce of %s", c.copy().name, describeSpans(spans))
		c.decide(decision{drop: true})
	}
	return nil
}

func (in *injection) killAfterProduce(ctx context.Context) error {
	if in.acksZero() {
		return nil
	}
	c, spans := in.appended(ctx)
	if c == nil {
		return nil
	}
	in.hit(c.copy(), spans, "killed %s after its produce of %s", c.copy().name, describeSpans(spans))
	return in.kill(ctx, c.copy())
}

func (in *injection) failProduce(ctx context.Context) error {
	var only *Endpoint
	for range overtakeTries {
		c := in.first(ctx, Before, func(x *exchange) bool {
			return in.produces(x) && (only == nil || x.copy() == only) && (in.row.at == nil || in.row.at.matches(x))
		})
		if c == nil || !in.failOne(ctx, c) {
			break
		}
		only, in.deadline = c.copy(), time.Now().Add(overtakeFor)
	}
	return nil
}

// failOne fails a produce request, and says whether failing another might reorder what this one did not.
func (in *injection) failOne(ctx context.Context, c *catch) (again bool) {
	e, request := c.copy(), c.request.(*kmsg.ProduceRequest)
	what := plural.Count(records(c.spans), "record")
	idempotent, _ := sequencing(request)
	if couldBeOvertaken(request) || request.Acks == 0 {
		in.hit(e, c.spans, "%s lost a produce request of %s with its connection", e.name, what)
		in.noteRecords(c)
		c.decide(decision{drop: true})
		return false
	}
	code := kerr.NotEnoughReplicas
	if in.row.code != nil {
		code = in.row.code
	} else if request.Acks == 1 {
		code = kerr.NotLeaderForPartition
	}
	in.hit(e, c.spans, "%s got %s for a produce of %s", e.name, codeName(code), what)
	in.noteRecords(c)
	later := in.trap(Before, func(x *exchange) bool { return x.conn == c.conn && x.key() == kmsg.Produce })
	defer later.close()
	release := make(chan struct{})
	defer close(release)
	c.decide(decision{answer: refusal(request, code), release: release})

	failed := keysOf(request)
	for until := time.Now().Add(overtakeFor); ; again = !idempotent {
		next := later.next(ctx, until)
		if next == nil {
			return again
		}
		next.decide(decision{})
		for key := range keysOf(next.request.(*kmsg.ProduceRequest)) {
			if failed[key] {
				in.outcome.Detail += ", while a later record of the same key went through"
				return false
			}
		}
	}
}

// refuseBatch does what a topic does whose max.message.bytes is below a producer's batch size. It prefers a batch of
// several records, which some clients split and send again.
func (in *injection) refuseBatch(ctx context.Context) error {
	anyFrom := time.Now().Add(inHandFor)
	c := in.first(ctx, Before, func(x *exchange) bool {
		if !in.strikes(x) {
			return false
		}
		// Under KIP-890 each transaction begins its sequence numbers anew. One that is overtaken aborts.
		isFair := !couldBeOvertaken(x.request) || x.request.(*kmsg.ProduceRequest).TransactionID != nil
		hasSeveral := slices.ContainsFunc(x.spans, func(s Span) bool { return s.To-s.From > 1 })
		return isFair && (hasSeveral || time.Now().After(anyFrom))
	})
	if c == nil {
		return nil
	}
	in.describe(c)
	return in.act(ctx, c)
}

// rejectProduce does what an ACL does that is revoked by mistake.
func (in *injection) rejectProduce(ctx context.Context) error {
	var only *Endpoint
	t := in.trap(Before, func(x *exchange) bool {
		if only == nil && in.produces(x) {
			only = x.copy()
		}
		return x.copy() == only && in.produces(x)
	})
	c := t.next(ctx, in.deadline)
	if c == nil {
		return nil
	}
	e, code := c.copy(), kerr.TopicAuthorizationFailed
	ctx, cancel := during(ctx, e)
	defer cancel()
	var spans []Span
	for until := time.Now().Add(rejectFor); c != nil; c = t.next(ctx, until) {
		spans = append(spans, c.spans...)
		in.hit(e, spans, "%s got %s for %s", e.name, code.Message, plural.Count(records(spans), "record"))
		in.noteRecords(c)
		c.decide(decision{answer: refusal(c.request, code)})
	}
	return nil
}

// couldBeOvertaken says whether a request must not get a retriable error while later ones go on. A broker that has
// seen nothing of a producer takes any sequence number, so a later batch would be appended ahead of its first, against
// which no client can guard (KAFKA-15591). All in flight must be lost instead.
func couldBeOvertaken(request kmsg.Request) bool {
	produce, ok := request.(*kmsg.ProduceRequest)
	if !ok {
		return false
	}
	_, first := sequencing(produce)
	return first
}

// sequencing says whether the producer is idempotent, and whether a batch is its first for a partition in its epoch.
func sequencing(request *kmsg.ProduceRequest) (idempotent, first bool) {
	for b := range batchesIn(request) {
		idempotent = idempotent || b.producer >= 0
		first = first || b.producer >= 0 && b.sequence == 0
	}
	return idempotent, first
}

// recordKey is the key of a record within its partition.
type recordKey struct {
	topicID [16]byte
	at      Partition
	key     string
}

func keysOf(request *kmsg.ProduceRequest) map[recordKey]bool {
	keys := map[recordKey]bool{}
	for _, t := range request.Topics {
		for _, part := range t.Partitions {
			for _, record := range decodeRecords(part.Records) {
				keys[recordKey{t.TopicID, Partition{t.Topic, part.Partition}, string(record.Key)}] = true
			}
		}
	}
	return keys
}

func decodeRecords(data []byte) []*kgo.Record {
	decoded, _ := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{},
		&kmsg.FetchResponseTopicPartition{RecordBatches: data}, kgo.DefaultDecompressor(), nil)
	return decoded.Records
}

// noteRecords adds the records of a produce request that the broker does not get to the outcome.
func (in *injection) noteRecords(c *catch) {
	request, ok := c.request.(*kmsg.ProduceRequest)
	if !ok {
		return
	}
	o := &in.outcome
	for _, t := range request.Topics {
		topic := read(in.proxy, func() string { return in.proxy.topic(t.Topic, t.TopicID) })
		for _, part := range t.Partitions {
			decoded := decodeRecords(part.Records)
			for _, r := range decoded[:min(len(decoded), recordsMax-len(o.Records))] {
				o.Records = append(o.Records, Record{Partition{topic, part.Partition}, r.Key, r.Value, r.Headers})
			}
		}
	}
}

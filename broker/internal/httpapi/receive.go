package httpapi

import (
	"cmp"
	"context"
	"encoding/base64"
	"fmt"
	"net/http"
	"strconv"
	"time"
	"unicode/utf8"

	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/broker/internal/share/leader"
	"github.com/ister-mq/ister/broker/internal/share/queue"
	"github.com/ister-mq/ister/internal/leaf/names"
)

const (
	waitMax = 30 * time.Second
	// deliveryBytes is about what a record takes in a response beside its contents.
	deliveryBytes = 200
)

var errStopping = refusal.New(refusal.NodeNotReady, "node", "the broker is stopping", "try another broker")

// receiveQuery is the parameters of receive.
type receiveQuery struct {
	topic    string
	isBase64 bool
	queue.Request
}

func parseReceive(raw string) (receiveQuery, error) {
	q := parseQuery(raw, "topic", "max", "wait", "from", "encoding")
	out := receiveQuery{isBase64: q.choice("encoding", "text", "base64") == "base64"}
	out.Reset = q.choice("from", metadata.ResetEarliest, metadata.ResetLatest)
	out.RecordsMax, out.Wait = 1, q.duration("wait", waitMax)
	if most := q.number("max", 1, partsMax); most != nil {
		out.RecordsMax = int(*most)
	}
	if out.topic, _ = q.text("topic"); out.topic == "" {
		q.fail("no topic is named", "add ?topic=TOPIC to the URL")
	}
	out.topic = names.KafkaTopic(out.topic)
	return out, q.err
}

// receive locks records of a topic for the caller, and waits for the first.
func (r *request) receive() (response, error) {
	in, err := parseReceive(r.http.URL.RawQuery)
	if err != nil {
		return response{}, err
	}
	// With an unread body the server would not notice a caller that goes away.
	if r.http.ContentLength != 0 {
		if _, err := r.Body(0); err != nil {
			return response{}, invalid("the request has a body, expected none", "give topic, max and wait in the URL")
		}
	}
	authorize := func() (err error) {
		if in.Group, err = r.group(); err != nil {
			return err
		}
		if err := r.authorizeTopic(access.Read, in.topic); err != nil {
			return err
		}
		return r.authorizeTopic(access.Describe, in.topic) // A Kafka client needs it to subscribe.
	}
	if err := authorize(); err != nil {
		return response{}, err
	}
	topic, err := r.Gateway.Topic(r.http.Context(), in.topic)
	if _, wrong := model.ParseTopicName(in.topic); wrong == nil && refusal.Is(err, refusal.TopicNotFound) {
		err = cmp.Or(r.Queues.Await(r.http.Context(), in.Group, in.topic), err)
	}
	if err != nil {
		return response{}, err
	}
	in.Topic, in.Memory = topic.ID, r.Memory()
	// Pause before the records are locked, or the pause would use up the time of their locks.
	r.pause(r.Gateway.Consumed(r.Caller, clientID, 0))
	got, err := r.poll(in.Request)
	if err != nil {
		return response{}, err
	}
	if err = r.http.Context().Err(); err == nil {
		err = authorize() // The right may have ended during the wait.
	}
	if err != nil {
		r.Queues.GiveBack(got)
		return response{}, err
	}
	r.Gateway.Consumed(r.Caller, clientID, got.Bytes)
	r.count("received", got.Count)
	body := encodeReceived(got, in, r.Gateway.Image().GroupNumber(string(in.Group), metadata.KeyShareLock))
	in.Memory.Force(cap(body))
	return response{http.StatusOK, body}, nil
}

// poll is Receive until the caller goes away, its credentials are withdrawn or the node stops.
func (r *request) poll(in queue.Request) (*queue.Received, error) {
	r.Metrics.HTTPReceiving.Inc()
	defer r.Metrics.HTTPReceiving.Dec()
	ctx, cancel := context.WithCancel(r.http.Context())
	defer cancel()
	defer r.Gateway.Watch(r.Caller, func(error) { cancel() })()
	go func() {
		select {
		case <-r.Gateway.Stopping():
			cancel()
		case <-ctx.Done():
		}
	}()
	got, err := r.Queues.Receive(ctx, in)
	if err != nil && ctx.Err() != nil {
		return nil, cmp.Or(r.Gateway.Check(r.Caller), error(errStopping)) // or nobody listens
	}
	return got, err
}

var unreadable = strconv.Quote(fmt.Sprintf(
	"the record has over %d bytes, or its batch cannot be unpacked; reject it, or release it for a Kafka client",
	leader.RecordBytesMax))

func encodeReceived(got *queue.Received, in receiveQuery, lockMs int) []byte {
	receipts := queue.ReceiptsOf(in.Group)
	b := make([]byte, 0, got.Bytes*4/3+(got.Count+1)*deliveryBytes)
	b = append(strconv.AppendInt(append(b, `{"lock_ms":`...), int64(lockMs), 10), `,"records":[`...)
	for d := range got.All() {
		b = strconv.AppendInt(append(appendComma(b), `{"partition":`...), int64(d.Receipt.Partition.Index), 10)
		b = strconv.AppendInt(append(b, `,"offset":`...), int64(d.Offset), 10)
		b = strconv.AppendInt(append(b, `,"delivery_count":`...), int64(d.Count), 10)
		b = append(receipts.Append(append(b, `,"receipt":"`...), d.Receipt), `",`...)
		if d.IsUnreadable {
			b = append(append(append(b, `"unreadable":`...), unreadable...), '}')
			continue
		}
		b = strconv.AppendInt(append(b, `"timestamp":`...), d.Timestamp, 10)
		b = appendContent(append(b, ','), "key", d.Key, in.isBase64)
		b = appendContent(append(b, ','), "value", d.Value, in.isBase64)
		b = append(b, `,"headers":[`...)
		for key, value := range d.Headers() {
			b = appendContent(append(appendComma(b), '{'), "key", key, false)
			b = append(appendContent(append(b, ','), "value", value, in.isBase64), '}')
		}
		b = append(b, "]}"...)
	}
	return append(b, "]}\n"...)
}

// appendComma separates the members of an array.
func appendComma(b []byte) []byte {
	if b[len(b)-1] == '[' {
		return b
	}
	return append(b, ',')
}

var escapes = [256]string{'"': `\"`, '\\': `\\`, '\n': `\n`, '\r': `\r`, '\t': `\t`}

// appendContent appends a field with a string or null, or the field NAME_base64 for bytes that are not text.
func appendContent(b []byte, name string, content []byte, isBase64 bool) []byte {
	b = append(append(b, '"'), name...)
	switch {
	case content == nil:
		return append(b, `":null`...)
	case isBase64 || !isText(content):
		return append(base64.StdEncoding.AppendEncode(append(b, `_base64":"`...), content), '"')
	}
	b = append(b, `":"`...)
	from := 0
	for i, c := range content {
		if escapes[c] != "" {
			b, from = append(append(b, content[from:i]...), escapes[c]...), i+1
		}
	}
	return append(append(b, content[from:]...), '"')
}

// isText reports whether b is UTF-8 with no control characters except line breaks and tabs.
func isText(b []byte) bool {
	for _, c := range b {
		if c < ' ' && escapes[c] == "" {
			return false
		}
	}
	return utf8.Valid(b)
}

package kafka

import (
	"cmp"
	"context"
	"errors"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/broker/internal/admission"
	"github.com/ister-mq/ister/broker/internal/dataapi"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

// zeroTimeoutWait replaces a timeout of 0. Kafka does not count its own write against the timeout, so such a request
// succeeds on a single replica. Here it would succeed only if the sync happened to come before the next expiry.
const zeroTimeoutWait = time.Second

func init() {
	// Advertised from 0, taken from 3: librdkafka before 2.11 looks for version 0
	// before it compresses (KAFKA-18659).
	register(api{
		key: kmsg.Produce, name: "Produce", min: 0, max: 13, flexible: 9,
		rights: rights{each: all(may(access.Write, access.Topic)), note: "and write transactional-id in a transaction"},
		start:  (*connection).startProduce,
	})
}

// Versions of Produce that change what is done, not only how it is encoded.
const (
	produceV2Batches    = 3  // before: message formats 0 and 1 only
	produceZstd         = 7  // KIP-110
	produceLeaderHints  = 10 // KIP-951
	produceErrorMessage = 8  // KIP-467
	produceFlexible     = 9
	produceTopicIDs     = 13 // KIP-516
)

// produceCall is a produce request with its answer. It is pooled apart from
// call for its slices.
type produceCall struct {
	transactional   bool
	transactionalID string // aliases the request
	topics          []produceTopic
	parts           []producePart // of all topics, in order
	slots           []int         // for each of req.Partitions, its place in parts
	req             dataapi.ProduceRequest
	done            func()
	call            *call

	view      dataapi.View // at its arrival
	isRestore bool
}

// produceTopic is one topic of the request; its parts follow those of the topic
// before. name aliases the request.
type produceTopic struct {
	name  string // or, from produceTopicIDs on, the bytes of its id
	parts int
}

// producePart is one partition: handed to the backend as req.Partitions[slot],
// or refused before (slot -1).
type producePart struct {
	topic   string // as in produceTopic
	index   int32
	slot    int
	code    int16
	message string
	bad     []int32 // records that were refused, by their place in the batch
	records []byte
}

var produceCalls = sync.Pool{New: func() any {
	p := new(produceCall)
	p.done = func() { p.call.connection.queue.complete(p.call) }
	return p
}}

func (p *produceCall) recycle() {
	clear(p.topics)
	clear(p.parts)
	clear(p.req.Partitions)
	clear(p.req.Results)
	*p = produceCall{
		topics: p.topics[:0], parts: p.parts[:0], slots: p.slots[:0], done: p.done,
		req: dataapi.ProduceRequest{Partitions: p.req.Partitions[:0], Results: p.req.Results[:0]},
	}
	produceCalls.Put(p)
}

// pipelinedFor is for how many produces a client counts as one that does not wait, after it has shown that.
const pipelinedFor = 32

// startProduce hands the request to the backend and returns once it is appended or refused; the answer
// comes by complete.
func (c *connection) startProduce(ctx context.Context, k *call, body []byte) error {
	p := produceCalls.Get().(*produceCall)
	k.produce, p.call = p, k
	if err := p.decode(body, k.header.version); err != nil {
		defer c.finish(k)
		return c.refuse(k.header, "body is malformed")
	}
	p.view, p.isRestore = k.view, k.isRestore()
	p.req.Timeout = min(cmp.Or(p.req.Timeout, zeroTimeoutWait), c.cfg.WaitMax)
	if err := p.resolve(ctx, k.header.version); err != nil {
		c.finish(k)
		return err
	}
	if len(p.req.Partitions) == 0 {
		return c.pushAnswered(ctx, k)
	}
	if c.queue.hasOpen() || p.req.Acks == dataapi.AcksNone {
		c.pipelined = pipelinedFor
	}
	p.req.IsPipelined, c.pipelined = c.pipelined > 0, max(0, c.pipelined-1)
	if err := c.push(ctx, k); err != nil {
		return err
	}
	c.hasProduced, p.req.Order = true, p
	if p.req.Acks != dataapi.AcksNone {
		p.req.IsGivenUp = c.onHeld
	}
	p.req.Client, p.req.Ended, p.req.OnUnordered = c.client(), ctx.Done(), c.onUnordered
	c.backend.Produce(&p.req, p.done)
	switch {
	case c.isGivenUp:
		return errGivenUp
	case c.isUnordered:
		return errUnordered
	}
	return nil
}

// errUnordered ends a connection after its open requests are answered. The client then sends the refused batch and
// all later ones again, in their order.
var errUnordered = errors.New("a batch without a sequence was not admitted in time, and later ones must not overtake it")

// client is who the latest request is from, for admission control. It allocates only when that has changed.
func (c *connection) client() *admission.Client {
	if who := c.presence.who.Load(); who != c.admittedAs {
		c.admittedAs = who
		c.admitted = &admission.Client{
			Principal:  who.principal.String(),
			Connection: strconv.FormatUint(c.number, 10),
			ID:         who.id[:min(len(who.id), clientIDShownMax)],
		}
	}
	return c.admitted
}

// decode reads the body. Everything aliases it.
func (p *produceCall) decode(body []byte, version int16) error {
	flexible := version >= produceFlexible
	c := cursor{b: body}
	if version >= produceV2Batches {
		p.transactionalID, p.transactional = c.optionalString(flexible)
	}
	p.req.Acks = dataapi.Acks(c.int16())
	p.req.Timeout = time.Duration(max(0, c.int32())) * time.Millisecond
	for topics := c.arrayLength(flexible, topicBytesMin); topics > 0 && !c.bad; topics-- {
		var t produceTopic
		if version >= produceTopicIDs {
			t.name = aliasString(c.take(len(model.TopicID{})))
		} else {
			t.name = c.string(flexible)
		}
		t.parts = c.arrayLength(flexible, partitionBytesMin)
		if len(p.topics)+len(p.parts)+t.parts > producePartsMax {
			return errMalformed
		}
		for n := t.parts; n > 0 && !c.bad; n-- {
			part := producePart{topic: t.name, index: c.int32(), records: c.nullableBytes(flexible), slot: -1}
			p.parts = append(p.parts, part)
			c.tags(flexible)
		}
		c.tags(flexible)
		if t.parts > 0 {
			p.topics = append(p.topics, t)
		}
	}
	c.tags(flexible)
	if c.bad {
		return errMalformed
	}
	return nil
}

const (
	// The fewest bytes that a topic and a partition take in a request.
	topicBytesMin     = 2
	partitionBytesMin = 5
	// producePartsMax bounds the topics and partitions of one request, which take
	// more memory than they take bytes.
	producePartsMax = 100_000
)

// resolve judges each partition and gives the good ones to the backend's request.
func (p *produceCall) resolve(ctx context.Context, version int16) error {
	refused, message := p.refused(version)
	parts := p.parts
	for _, t := range p.topics {
		topic := p.topic(t, version)
		for i := range parts[:t.parts] {
			part := &parts[i]
			switch {
			case refused != nil:
				part.refuse(refused, message)
			case topic == nil && version >= produceTopicIDs:
				part.refuse(kerr.UnknownTopicID, "")
			case !p.call.connection.guard.mayName(access.Write, topic, t.name):
				part.refuse(kerr.TopicAuthorizationFailed, "")
			case topic == nil || part.index < 0 || int(part.index) >= len(topic.Partitions):
				part.refuse(kerr.UnknownTopicOrPartition, "")
			case topic.Name.IsInternal():
				part.refuse(kerr.InvalidTopicException, "the cluster writes this topic for itself")
			default:
				if err := p.admit(ctx, part, topic, version); err != nil {
					return err
				}
			}
		}
		parts = parts[t.parts:]
	}
	if p.transactional {
		p.join(ctx, version)
	}
	for i := range p.parts {
		if part := &p.parts[i]; part.slot >= 0 {
			p.slots = append(p.slots, i)
		} else {
			p.noteRefusal(part, part.code)
		}
	}
	p.req.Results = append(p.req.Results, make([]dataapi.ProduceResult, len(p.req.Partitions))...)
	return nil
}

// topic finds a topic of the request, or nil.
func (p *produceCall) topic(t produceTopic, version int16) *metadata.Topic {
	if version < produceTopicIDs {
		return p.view.Image.TopicByKafkaName(t.name)
	}
	var id model.TopicID
	copy(id[:], t.name)
	return p.view.Image.Topics.Get(id)
}

// refused is why no partition of the request can be taken, or nil.
func (p *produceCall) refused(version int16) (*kerr.Error, string) {
	switch {
	case version < produceV2Batches:
		return kerr.UnsupportedForMessageFormat, "message formats 0 and 1 are not supported; use Produce version 3 or later"
	case p.transactional && !p.call.connection.guard.mayTransact(p.transactionalID):
		return kerr.TransactionalIDAuthorizationFailed, ""
	case p.req.Acks != dataapi.AcksNone && p.req.Acks != dataapi.AcksLeader && p.req.Acks != dataapi.AcksAll:
		return kerr.InvalidRequiredAcks, "acks must be 0, 1 or -1 (all)"
	}
	return nil, ""
}

// admit checks one partition's records. The batch's own errors are found here,
// on the reading goroutine, before any lock of the partition. An error ends the
// connection.
func (p *produceCall) admit(ctx context.Context, part *producePart, topic *metadata.Topic, version int16) error {
	b, rules := part.records, topic.RulesOn(p.call.view.Self)
	if topic.Follows != nil {
		part.refuse(kerr.PolicyViolation, "the topic follows "+topic.Follows.String()+", and takes other records once it is promoted")
		return nil
	}
	if rules.Restoring {
		p.admitRestored(part, topic)
		return nil
	}
	switch {
	case p.isRestore: // Its batches would get other offsets than they name.
		part.refuse(kerr.NotLeaderForPartition, "the topic is not being restored, as far as this broker knows")
		return nil
	case len(b) == 0:
		part.refuse(kerr.InvalidRecord, "a produce needs exactly one record batch for each partition")
		return nil
	case len(b) > magicAt && b[magicAt] < 2:
		part.refuse(kerr.InvalidRecord, "message formats 0 and 1 are not supported")
		return nil
	case len(b) > magicAt && b[magicAt] > 2:
		part.refuse(kerr.CorruptMessage, "the batch names a message format above 2, which does not exist")
		return nil
	case len(b) > rules.BatchBytesMax:
		part.refuse(kerr.MessageTooLarge, "the record batch is larger than the topic's "+metadata.KeyMaxMessage)
		return nil
	}
	h, size, err := record.Parse(b)
	switch {
	case err != nil && refusal.As(err) == nil, err == nil && size != len(b):
		part.refuse(kerr.InvalidRecord, "a produce needs exactly one whole record batch for each partition")
		return nil
	case err != nil && record.IsIntact(b): // Its counts are wrong as the client made them.
		part.refuse(kerr.InvalidRecord, *messageOf(err))
		return nil
	case err != nil:
		part.code, part.message = codeOf(err), *messageOf(err)
		return nil
	case h.IsControl():
		part.refuse(kerr.InvalidRecord, "clients may not write control records")
		return nil
	case h.IsTransactional() && !p.transactional:
		part.refuse(kerr.TransactionalIDAuthorizationFailed, "a transactional batch needs a transactional id in its request")
		return nil
	case h.BaseOffset != 0:
		part.refuse(kerr.InvalidRecord, "the base offset of a produced batch must be 0")
		return nil
	case h.Codec() == record.Zstd && version < produceZstd:
		part.refuse(kerr.UnsupportedCompressionType, "zstd needs Produce version 7 or later")
		return nil
	}
	checked, err := record.CheckProduce(b)
	if c := p.call.connection; err == nil && h.Compressed() && !c.exact {
		// Unpacking takes long where a batch unpacks to a lot, so it takes turns.
		if ended := c.alone(ctx, largeBytes, func() { checked, err = record.Unpacked(checked, unpackedMax) }); ended != nil {
			return ended
		}
	}
	if err == nil && rules.Validates() && !p.validate(ctx, part, topic, checked) {
		return nil
	}
	if err == nil && !rules.Plain() {
		var ended error
		if checked, err, ended = p.conform(ctx, checked, rules); ended != nil {
			return ended
		}
	}
	if err != nil {
		part.refuseRecords(err)
		return nil
	}
	part.slot = len(p.req.Partitions)
	p.req.Partitions = append(p.req.Partitions, dataapi.ProducePartition{
		ID:    model.Partition{Topic: topic.ID, Index: part.index},
		Batch: checked,
	})
	return nil
}

// conform makes a batch what the settings of its topic ask for. ended ends the connection.
func (p *produceCall) conform(ctx context.Context, batch record.Checked, rules *record.Rules) (out record.Checked, err, ended error) {
	c := p.call.connection
	bytes := batch.Size()
	if batch.Header().Compressed() || rules.Codec != record.AnyCodec {
		bytes = largeBytes // what it unpacks to is not known
	}
	ended = c.alone(ctx, bytes, func() { out, err = rules.Conform(batch, time.Now().UnixMilli(), unpackedMax) })
	if ended == nil && err == nil && &out.Bytes()[0] != &batch.Bytes()[0] {
		ended = c.hold(ctx, p.call, out.Size())
	}
	return out, err, ended
}

// refuseRecords answers a batch whose records are wrong. Clients must not send such a batch
// again, as they would after CORRUPT_MESSAGE.
func (part *producePart) refuseRecords(err error) {
	var bad *record.BadRecords
	switch {
	case errors.As(err, &bad) && bad.Untimely:
		part.code, part.message, part.bad = kerr.InvalidTimestamp.Code, err.Error(), bad.Indexes
	case bad != nil:
		part.code, part.message, part.bad = kerr.InvalidRecord.Code, err.Error(), bad.Indexes
	case errors.Is(err, record.ErrInvalid):
		part.code, part.message = kerr.InvalidRecord.Code, *messageOf(err)
	default:
		part.code, part.message = codeOf(err), *messageOf(err)
	}
}

// unpackedMax bounds how much of a compressed batch is looked through, in bytes.
const unpackedMax = 64 << 20

// magicAt is where every message format keeps its number.
const magicAt = 16

func (part *producePart) refuse(code *kerr.Error, message string) {
	part.code, part.message = code.Code, message
}

// failed reports that a partition was refused, here or by the backend.
func (p *produceCall) failed() bool {
	for i := range p.parts {
		if part := &p.parts[i]; part.slot < 0 || p.req.Results[part.slot].Err != nil {
			return true
		}
	}
	return false
}

// appendResponse encodes the answer's body.
func (p *produceCall) appendResponse(b []byte, version int16, backend Backend, pauseMillis int32) []byte {
	flexible := version >= produceFlexible
	hints := hints{backend: backend}
	b = appendLength(b, len(p.topics), flexible)
	parts := p.parts
	for _, t := range p.topics {
		if version >= produceTopicIDs {
			b = append(b, t.name...)
		} else {
			b = appendString(b, t.name, flexible)
		}
		b = appendLength(b, t.parts, flexible)
		for i := range parts[:t.parts] {
			b = p.appendPartition(b, &parts[i], version, &hints)
		}
		parts = parts[t.parts:]
		b = appendNoTags(b, flexible)
	}
	if version >= 1 {
		b = appendInt32(b, max(pauseMillis, int32(p.req.Throttle.Milliseconds())))
	}
	if flexible {
		b = hints.appendNodes(b)
	}
	return b
}

func (p *produceCall) appendPartition(b []byte, part *producePart, version int16, hints *hints) []byte {
	code, message := part.code, part.message
	base, logStart, appended := model.Offset(-1), model.Offset(-1), int64(-1)
	var hint *leaderHint
	if part.slot >= 0 {
		r := &p.req.Results[part.slot]
		if r.Err != nil {
			code, message = dataCodeOf(r.Err), *messageOf(r.Err)
			if version >= produceLeaderHints && code == kerr.NotLeaderForPartition.Code {
				hint = hints.add(p.req.Partitions[part.slot].ID)
			}
		} else {
			base, logStart, appended = r.Base, r.LogStart, p.req.Partitions[part.slot].Batch.AppendTime()
			if r.IsDuplicate { // Kafka tells it whichever clock the topic goes by.
				appended = r.Timestamp
			}
		}
	}
	b = appendInt32(b, part.index)
	b = appendInt16(b, code)
	b = appendInt64(b, int64(base))
	if version >= 2 {
		b = appendInt64(b, appended)
	}
	if version >= 5 {
		b = appendInt64(b, int64(logStart))
	}
	if version >= produceErrorMessage {
		flexible := version >= produceFlexible
		b = appendLength(b, len(part.bad), flexible)
		for _, index := range part.bad {
			b = appendInt32(b, index)
			b = appendNullableString(b, message, flexible)
			b = appendNoTags(b, flexible)
		}
		b = appendNullableString(b, message, flexible)
	}
	if version >= produceFlexible {
		b = hint.appendTag(b, 0)
	}
	return b
}

package kafka

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/broker/internal/dataapi"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
)

func init() {
	register(api{
		key: kmsg.Fetch, name: "Fetch", min: 4, max: 18, flexible: 12, bytesMax: 2 << 20,
		rights: rights{each: all(may(access.Read, access.Topic))},
		start:  (*connection).startFetch,
	})
}

// readCommitted is the isolation level that hides open and aborted transactions.
const readCommitted = 1

const (
	// fetchGrowth is how many bytes a byte of a fetch request becomes when it is
	// decoded and answered, without the records.
	fetchGrowth = 12
	// fetchPartitionMax bounds the records of one partition in one answer, whatever the
	// client asks for: as much as the pooled buffers that they are read into hold.
	fetchPartitionMax = 4 << 20
	// fetchMinBytesMax bounds what a long poll waits for, since what is there already is
	// held meanwhile.
	fetchMinBytesMax = 1 << 20
	// fetchSparePartitions is how many partitions a fetch may name beyond twice those
	// that exist: some may have been deleted since the client heard of them.
	fetchSparePartitions = 10_000
)

// fetchCall is a fetch request with its answer.
type fetchCall struct {
	wire  kmsg.FetchRequest // its strings alias the request; the topics may be the session's
	parts []fetchPart       // of all topics, in order
	req   dataapi.FetchRequest
	resp  dataapi.FetchResponse
	code  int16        // of the whole answer
	view  dataapi.View // at its arrival
	set   uint64       // stands for the partitions asked for; see member
	named partitionSet
	slots map[model.Partition]int // made only when a partition is named twice

	hasUnknown bool // a topic or partition is not in the view

	session *fetchSession // nil: none
	partial bool          // the answer leaves out what has no news
}

// fetchPart is one partition: req.Partitions[slot], or refused before (slot -1).
type fetchPart struct {
	slot   int
	code   int16
	silent bool // left out of the answer
}

var fetchCalls = sync.Pool{New: func() any { return new(fetchCall) }}

func (f *fetchCall) recycle() {
	if f.resp.Release != nil {
		f.resp.Release()
	}
	f.req.Drop()
	f.named.reset()
	*f = fetchCall{parts: f.parts[:0], req: dataapi.FetchRequest{Partitions: f.req.Partitions[:0]}, named: f.named}
	fetchCalls.Put(f)
}

// startFetch leaves the long poll to the writer and returns at once. A second fetch of the
// connection waits here until the answer to the first is written; meanwhile the
// reader does not see a client that hangs up, for Config.WaitMax at most.
func (c *connection) startFetch(ctx context.Context, k *call, body []byte) error {
	if err := c.enterLarge(ctx, k); err != nil {
		c.finish(k)
		return err
	}
	if err := c.hold(ctx, k, len(body)*fetchGrowth); err != nil {
		c.finish(k)
		return err
	}
	f := fetchCalls.Get().(*fetchCall)
	k.fetch = f
	f.wire.SetVersion(k.header.version)
	var malformed error
	if err := c.alone(ctx, len(body)*fetchGrowth, func() { malformed = f.wire.UnsafeReadFrom(body) }); err != nil {
		c.finish(k)
		return err
	}
	if malformed != nil {
		defer c.finish(k)
		return c.refuse(k.header, "body is malformed")
	}
	f.view, f.req.Memory = k.view, c.memory
	f.req.Reader, f.req.Client = &c.reading, c.client()
	partitionsMax := fetchSparePartitions + 2*f.view.Image.PartitionCount()
	if n := f.count(); n > partitionsMax {
		defer c.finish(k)
		return c.refuse(k.header, fmt.Sprintf("%d partitions are named, many more than there are", n))
	}
	if level := f.wire.IsolationLevel; level != 0 && level != readCommitted {
		f.refuse(kerr.UnknownServerError.Code) // Kafka's answer; a guess could show aborted records.
		return c.pushAnswered(ctx, k)
	}
	if f.code = c.enterSession(f); f.code != 0 {
		f.wire.Topics = nil
		return c.pushAnswered(ctx, k)
	}
	if f.session != nil {
		if n := f.session.size; n > partitionsMax {
			defer c.finish(k)
			return c.refuse(k.header, fmt.Sprintf("%d partitions are in the fetch session, many more than there are", n))
		}
		if err := c.hold(ctx, k, f.session.size*sessionAnswerBytes); err != nil {
			c.finish(k)
			return err
		}
	}
	if f.resolve(c.cfg, c.guard, k.isRestore()); f.hasUnknown {
		c.awaitTopics(ctx, f.view, func(v dataapi.View) bool {
			f.named.reset()
			f.view, f.parts, f.req.Partitions, f.slots, f.set, f.hasUnknown = v, f.parts[:0], f.req.Partitions[:0], nil, 0, false
			f.resolve(c.cfg, c.guard, k.isRestore())
			return !f.hasUnknown
		})
	}
	if len(f.req.Partitions) == 0 {
		return c.pushAnswered(ctx, k)
	}
	if f.req.MinBytes <= 1 { // else the client wants few answers more than early ones
		f.req.MaxWait = c.polls.bound(f.set, f.req.MaxWait)
	}
	if err := c.push(ctx, k); err != nil {
		return err
	}
	c.queue.leave(k, c.finish)
	return nil
}

// debuggingConsumer is the replica id that Kafka has for tools. A backup sends it, so that its reads move no partition.
const debuggingConsumer = -2

// runFetch is the long poll that startFetch has left to the writer.
func (c *connection) runFetch(ctx context.Context, k *call) {
	req := &k.fetch.req
	watch := k.watchRead(req.MaxWait, len(req.Partitions), func(i int) model.Partition { return req.Partitions[i].ID })
	defer watch.stop()
	k.fetch.resp = c.backend.Fetch(ctx, req)
}

// refuse answers the whole request with an error. Versions that name topics repeat it for each partition.
func (f *fetchCall) refuse(code int16) {
	if f.code = code; f.wire.Version >= fetchTopicIDs {
		f.wire.Topics = nil
	}
	for range f.count() {
		f.parts = append(f.parts, fetchPart{slot: -1, code: code})
	}
}

// count is how many partitions the request names.
func (f *fetchCall) count() int {
	n := 0
	for i := range f.wire.Topics {
		n += len(f.wire.Topics[i].Partitions)
	}
	return n
}

// resolve judges the request and each partition, and fills the backend's request.
func (f *fetchCall) resolve(cfg Config, g *guard, isRestore bool) {
	w := &f.wire
	f.req.MaxWait = min(time.Duration(max(0, w.MaxWaitMillis))*time.Millisecond, cfg.WaitMax)
	f.req.MinBytes = min(max(0, int(w.MinBytes)), fetchMinBytesMax)
	f.req.MaxBytes = min(max(0, int(w.MaxBytes)), cfg.FetchBytesMax)
	f.req.Committed = w.IsolationLevel == readCommitted
	f.req.Rack = w.Rack
	f.req.IsUnmetered = w.ReplicaID == debuggingConsumer || w.ReplicaState.ID == debuggingConsumer
	// Followers do not replicate by this protocol, so a request that names a replica is not from one.
	isReplica := w.ReplicaID >= 0
	if w.Version >= fetchReplicaState {
		isReplica = w.ReplicaState.ID >= 0
	}
	for i := range w.Topics {
		t := &w.Topics[i]
		topic, code := f.topic(t)
		if (topic != nil || w.Version < fetchTopicIDs) && !g.mayName(access.Read, topic, t.Topic) {
			topic, code = nil, kerr.TopicAuthorizationFailed.Code
		}
		if topic != nil && (isReplica || topic.IsClosed() && !isRestore) {
			topic, code = nil, kerr.NotLeaderForPartition.Code
		}
		for j := range t.Partitions {
			f.addPartition(topic, code, &t.Partitions[j])
		}
	}
	if f.session != nil {
		f.session.turn(f)
	}
}

// topic finds a requested topic, by id from version 13 on.
func (f *fetchCall) topic(t *kmsg.FetchRequestTopic) (*metadata.Topic, int16) {
	if f.wire.Version >= fetchTopicIDs {
		topic := f.view.Image.Topics.Get(t.TopicID)
		if topic == nil && f.session != nil {
			return nil, f.session.codeOfDeleted(f.view.Image, t.TopicID)
		}
		return topic, kerr.UnknownTopicID.Code
	}
	return f.view.Image.TopicByKafkaName(t.Topic), kerr.UnknownTopicOrPartition.Code
}

// addPartition adds one partition; code is for a topic of nil. An error answers
// the whole fetch at once.
func (f *fetchCall) addPartition(topic *metadata.Topic, code int16, p *kmsg.FetchRequestTopicPartition) {
	part := fetchPart{slot: -1}
	switch {
	case topic == nil:
		part.code = code
	case p.Partition < 0 || int(p.Partition) >= len(topic.Partitions):
		part.code = kerr.UnknownTopicOrPartition.Code
	case !f.named.add(topic, p.Partition):
		f.replace(fetchPartition(topic, p))
		f.parts = append(f.parts, fetchPart{slot: -1, silent: true})
		return
	default:
		part.slot = len(f.req.Partitions)
		f.set += member(topic.ID, p.Partition)
		f.req.Partitions = append(f.req.Partitions, fetchPartition(topic, p))
	}
	if part.slot < 0 {
		f.req.MinBytes = 0
		f.hasUnknown = f.hasUnknown || part.code == kerr.UnknownTopicOrPartition.Code || part.code == kerr.UnknownTopicID.Code
	}
	f.parts = append(f.parts, part)
}

func fetchPartition(topic *metadata.Topic, p *kmsg.FetchRequestTopicPartition) dataapi.FetchPartition {
	return dataapi.FetchPartition{
		ID:               model.Partition{Topic: topic.ID, Index: p.Partition},
		Offset:           model.Offset(p.FetchOffset),
		LeaderEpoch:      epoch(p.CurrentLeaderEpoch),
		LastFetchedEpoch: epoch(p.LastFetchedEpoch),
		MaxBytes:         min(max(0, int(p.PartitionMaxBytes)), fetchPartitionMax),
	}
}

// replace puts a partition in the place of its earlier entry: the last one counts, as in Kafka.
func (f *fetchCall) replace(p dataapi.FetchPartition) {
	if f.slots == nil {
		f.slots = map[model.Partition]int{}
	}
	for slot := len(f.slots); slot < len(f.req.Partitions); slot++ {
		f.slots[f.req.Partitions[slot].ID] = slot
	}
	f.req.Partitions[f.slots[p.ID]] = p
}

// epoch reads a leader epoch; any negative number is none.
func epoch(e int32) model.LeaderEpoch { return model.LeaderEpoch(max(e, int32(model.NoEpoch))) }

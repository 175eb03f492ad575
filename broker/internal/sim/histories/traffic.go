package histories

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
)

const (
	// writesMax is how many produce requests wait for one broker. One that hangs does not hold up those to others.
	writesMax                         = 2
	writeEvery, commitEvery, askEvery = 150 * time.Millisecond, 500 * time.Millisecond, 400 * time.Millisecond
	// requestBound is how long a client waits for an answer. It is longer than a pause of a broker.
	requestBound = 8 * time.Second
	writeBound   = 2 * time.Second
	keyCount     = 12
	// numberHeader has the number of a record, also in a tombstone.
	numberHeader = "number"
)

var (
	// groups commit without members, and are those that the operator's commands name.
	groups = []string{"billing", "audit"}
	// allGroups are those whose positions the model has.
	allGroups = slices.Concat(groups, []string{membersGroup, transfersGroup})
	// clockErrors are how far the clock of a producer may be ahead.
	clockErrors = []time.Duration{0, 0, 0, -24 * time.Hour, 24 * time.Hour}

	errNoLeader = errors.New("the partition has no leader")
)

// traffic is the state of the clients that run beside the operator. They send a batch again only if it has a
// sequence number, so that the model knows the fate of every record.
type traffic struct {
	dice *rand.Rand
	// hushes counts those who want the clients still, and hushed how often they were.
	hushes, hushed int
	// writing counts the produce and commit requests that are under way.
	writing int

	transactions []*transaction // every one that was begun, by its number
	hasAborted   bool           // a producer has aborted one
	names        int            // how many were given out
}

// newName is one that no client has used yet.
func (t *traffic) newName(prefix string) string {
	t.names++
	return fmt.Sprint(prefix, t.names)
}

// partition is a log with its place.
type partition struct {
	site  *site
	topic *topic
	index int32
}

func (p partition) log() *log { return p.topic.logs[p.index] }

func (p partition) id() model.Partition {
	return model.Partition{Topic: p.topic.id, Index: p.index}
}

// String names the partition in a violation.
func (p partition) String() string { return fmt.Sprintf("%v-%d", p.topic.name, p.index) }

// partitions are those of the model that the cluster has too.
func (s *site) partitions() (out []partition) {
	im := s.Image()
	for _, t := range s.topics {
		for index := range t.logs {
			if p := (partition{s, t, int32(index)}); im.Partition(p.id()) != nil {
				out = append(out, p)
			}
		}
	}
	return out
}

// leader is nil while the partition has none.
func (p partition) leader() *machine {
	if actual := p.site.Image().Partition(p.id()); actual != nil {
		return p.site.machineOf(actual.Leader)
	}
	return nil
}

func (h *history) newClient(seeds []string, options ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(options,
		kgo.SeedBrokers(seeds...), kgo.Dialer(h.stage.Dial), kgo.DisableClientMetrics(),
		kgo.MetadataMinAge(poll), kgo.RetryBackoffFn(func(int) time.Duration { return poll }),
		kgo.ProduceRequestTimeout(writeBound), kgo.RequestTimeoutOverhead(requestBound))...)
	if err != nil {
		panic(err) // The options are constants.
	}
	return client
}

// ask sends a request, and waits for its response while others have the turn.
func ask[R kmsg.Response](h *history, to kmsg.Requestor, request kmsg.Request) (response R, err error) {
	h.yield(func() {
		ctx, cancel := context.WithTimeout(h.ctx, requestBound)
		defer cancel()
		var r kmsg.Response
		if r, err = to.Request(ctx, request); err == nil {
			response = r.(R)
		}
	})
	return response, err
}

// askLeader sends a request to the leader of a partition.
func askLeader[R kmsg.Response](h *history, p partition, request kmsg.Request) (response R, err error) {
	m := p.leader()
	if m == nil {
		return response, errNoLeader
	}
	return ask[R](h, m.client.SeedBrokers()[0], request)
}

func (h *history) beginTraffic() {
	h.traffic.dice = rand.New(rand.NewPCG(h.setup.Seed, 0x7aff1c))
	every := func(pause time.Duration, work func(partition)) {
		h.spawn(func() {
			for {
				h.sleepAround(pause)
				if h.traffic.hushes > 0 || len(h.sites) == 0 {
					continue
				}
				if all := h.sites[h.traffic.dice.IntN(len(h.sites))].partitions(); len(all) > 0 {
					work(all[h.traffic.dice.IntN(len(all))])
				}
			}
		})
	}
	every(writeEvery, func(p partition) {
		m := p.leader()
		if m == nil || m.writes == writesMax {
			return
		}
		m.writes++
		h.spawn(func() {
			if h.traffic.hushes == 0 {
				_ = h.write(p, 1+h.traffic.dice.IntN(12), 0) // The model has the outcome.
			}
			m.writes--
		})
	})
	every(commitEvery, func(p partition) { h.commit(p, groups[h.traffic.dice.IntN(len(groups))]) })
	every(askEvery, func(p partition) {
		for _, m := range p.site.machines {
			h.spawn(func() { h.watchOffsets(p.site, m) })
		}
	})
	if h.has(retries) {
		every(repeatEvery, func(p partition) { _ = h.repeatBatch(p, draw(&h.traffic, p.log().producers)) })
	}
	h.beginApplications()
}

// hushed runs work while no client writes or commits.
func (h *history) hushed(work func()) {
	h.traffic.hushes++
	h.traffic.hushed++
	for h.traffic.writing > 0 {
		h.sleep(poll / 10)
	}
	work()
	h.traffic.hushes--
}

// newEntry draws a record. A size of 0 draws that too.
func (h *history) newEntry(t *topic, size int) *entry {
	dice := h.traffic.dice
	e := &entry{
		number: len(h.records), key: fmt.Sprint("k", dice.IntN(keyCount)), offset: unknownOffset,
		sentAt: time.Now(), mayArriveUntil: time.Now(),
	}
	h.records = append(h.records, e)
	if size == 0 && dice.IntN(10) == 0 {
		return e
	}
	if size == 0 {
		size = 20 + dice.IntN(600)
	}
	if e.schema = t.schema; e.schema != nil { // A magic byte, the id, and a string as Avro has it.
		e.value = binary.AppendVarint(binary.BigEndian.AppendUint32([]byte{0}, uint32(e.schema.id)), int64(size))
	}
	e.value = append(e.value, slices.Repeat([]byte{'a' + byte(e.number%26)}, size)...)
	return e
}

// write sends one batch, with a sequence number or without. A standby is sent none.
func (h *history) write(p partition, count, size int) error {
	if p.topic.follows == nil && h.has(retries) && !h.traffic.oneIn(3) {
		return h.writeIdempotent(p, count, size)
	}
	return h.writePlain(p, count, size)
}

// writePlain sends one batch once. A standby is sent none.
func (h *history) writePlain(p partition, count, size int) error {
	if p.topic.follows != nil {
		return nil
	}
	b := h.newBatch(p, count, size, record.BuildOptions{})
	offset, err := h.produce(p, b, nil)
	if err == nil {
		h.acknowledgeBatch(p, b, offset)
	}
	return err
}

// batch is some records as a producer sends them.
type batch struct {
	entries        []*entry
	bytes          []byte
	isAcknowledged bool
	losses         int         // of its log, when it was made
	client         *kgo.Client // whose seed broker gets it; nil: the client of its leader
}

// newBatch draws records, which are pending in the partition from now on.
func (h *history) newBatch(p partition, count, size int, options record.BuildOptions) *batch {
	b, at := &batch{losses: p.log().losses}, time.Now().Add(draw(&h.traffic, clockErrors))
	var records []record.Rec
	for i := range count {
		e := h.newEntry(p.topic, size)
		p.log().add(e, pending)
		b.entries = append(b.entries, e)
		records = append(records, record.Rec{
			Timestamp: at.UnixMilli() + int64(i), Key: []byte(e.key), Value: e.value,
			Headers: []record.KV{{Key: numberHeader, Value: []byte(strconv.Itoa(e.number))}},
		})
	}
	b.bytes = record.Build(options, records...)
	return b
}

// produce sends a batch to its leader, and returns its first offset. w is nil outside a transaction.
func (h *history) produce(p partition, b *batch, w *transactor) (int64, error) {
	m := p.leader()
	if m == nil {
		return 0, errNoLeader
	}
	for _, e := range b.entries {
		if e.offset == unknownOffset {
			e.mayArriveUntil = time.Now().Add(p.site.heldFor())
		}
	}
	request := kmsg.NewPtrProduceRequest()
	request.Acks, request.Topics = -1, []kmsg.ProduceRequestTopic{{
		Topic: p.topic.name.Kafka(), TopicID: p.topic.id,
		Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: p.index, Records: b.bytes}},
	}}
	to := cmp.Or(b.client, m.client).SeedBrokers()[0]
	if w != nil {
		to, request.TransactionID = w.client.Broker(int(m.id)), &w.id
	}
	h.traffic.writing++
	response, err := ask[*kmsg.ProduceResponse](h, to, request)
	h.traffic.writing--
	if err != nil {
		return 0, err
	}
	answer := response.Topics[0].Partitions[0]
	if answer.ErrorCode == 0 {
		h.checkTwoCopies(p.site, p.id())
	}
	return answer.BaseOffset, kerr.ErrorForCode(answer.ErrorCode)
}

func (h *history) acknowledgeBatch(p partition, b *batch, offset int64) {
	if !b.isAcknowledged {
		h.stage.Count("records in the model", len(b.entries))
	}
	b.isAcknowledged = true
	for i, e := range b.entries {
		h.acknowledged(p, e, offset+int64(i))
	}
}

// acknowledged has a log owe a record that is outside a transaction.
func (h *history) acknowledged(p partition, e *entry, offset int64) {
	h.locate(p, e, offset)
	if l := p.log(); l.claims[e] == pending {
		l.claims[e] = required
	}
}

// locate notes the offset that the producer of a record was told.
func (h *history) locate(p partition, e *entry, offset int64) {
	if p.topic.mayGo && e.mayStrayTo == p.topic.name {
		return // The answer may be that of the next topic with this name.
	}
	if e.offset != unknownOffset && e.offset != offset {
		h.failf(p.site, "written-once", "%v acknowledges %v at offset %d", p, e, offset)
	}
	e.offset, e.mayStrayTo = offset, model.TopicName{}
	if time.Now().Before(e.mayArriveUntil) {
		e.mayArriveUntil = time.Now()
	}
	p.log().end = max(p.log().end, offset+1)
}

// commit has a group commit all that is known to be in a partition, also in a standby.
func (h *history) commit(p partition, group string) {
	offset := p.log().end
	h.lowerPosition(p.topic, int(p.index), group, offset)
	asked := kmsg.NewOffsetCommitRequestTopicPartition()
	asked.Partition, asked.Offset = p.index, offset
	request := kmsg.NewPtrOffsetCommitRequest()
	request.Group, request.Topics = group, []kmsg.OffsetCommitRequestTopic{{
		Topic: p.topic.name.Kafka(), TopicID: p.topic.id, Partitions: []kmsg.OffsetCommitRequestTopicPartition{asked},
	}}
	h.traffic.writing++
	response, err := ask[*kmsg.OffsetCommitResponse](h, p.site.client, request)
	h.traffic.writing--
	if err == nil && response.Topics[0].Partitions[0].ErrorCode == 0 {
		p.log().positions[group] = offset
		h.checkOffsetsHaveTwoCopies(p.site)
	}
}

// watchOffsets asks a broker for an end of the logs that it believes it leads. No answer may be behind what a client
// had been told before the question.
func (h *history) watchOffsets(s *site, m *machine) {
	n := m.Node()
	if n == nil {
		return
	}
	im, hushed := n.Image(), h.traffic.hushed
	name, timestamp, bound := "latest", int64(latest), func(l *log) *int64 { return &l.end }
	isCommitted := false
	switch h.traffic.dice.IntN(3) {
	case 0:
		name, timestamp, bound = "earliest", earliest, func(l *log) *int64 { return &l.start }
	case 1:
		isCommitted = true
		name, bound = "last stable", func(l *log) *int64 { return &l.stable }
	}
	led := slices.DeleteFunc(s.partitions(), func(p partition) bool {
		actual := im.Partition(p.id())
		return actual == nil || actual.Leader != m.id
	})
	if len(led) == 0 || h.traffic.hushes > 0 {
		return
	}
	p := led[h.traffic.dice.IntN(len(led))]
	before := *bound(p.log())
	got, err := h.listOffset(m, p, timestamp, isCommitted)
	if err != nil || hushed != h.traffic.hushed || p.topic.mayGo {
		return
	}
	if got < before {
		h.failf(s, "offsets-monotone", "%v gave %d as the %s offset of %v, after a client was told %d",
			m, got, name, p, before)
	}
	*bound(p.log()) = max(*bound(p.log()), got)
}

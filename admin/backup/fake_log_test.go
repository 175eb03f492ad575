package backup

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/internal/leaf/rawkafka"
)

// fakeLog is the one partition of a broker in memory. Like a topic under restore, it takes batches at the offsets that
// they name, and only at its end.
type fakeLog struct {
	mu      sync.Mutex // guards all fields while the log is served
	start   int64
	batches []batch
	aborted []abortedTransaction
	// committed has the offsets of the records that a consumer is shown, whatever the start is.
	committed []int64

	// beforeFetch may refuse a fetch. aroundProduce decides whether batches are appended, and what is answered.
	beforeFetch   func() *kerr.Error
	aroundProduce func(appendThem func() *kerr.Error) *kerr.Error
	// requestSizes has the bytes of each produce request.
	requestSizes []int
	// deletions counts the requests that move the start.
	deletions int
}

type abortedTransaction struct{ producer, first, marker int64 }

func (l *fakeLog) end() int64 {
	if len(l.batches) == 0 {
		return 0
	}
	return l.batches[len(l.batches)-1].next()
}

// add appends a batch of records. Producer -1 means no producer, and any other producer writes in a transaction.
func (l *fakeLog) add(producer int64, attributes int16, records ...kmsg.Record) batch {
	h := rawkafka.NewBatch(records...)
	h.FirstOffset, h.ProducerID, h.Attributes = l.end(), producer, attributes
	if producer >= 0 {
		h.Attributes |= transactional
	}
	b := batch(rawkafka.Encode(h))
	l.batches = append(l.batches, b)
	return b
}

// addRecords appends records that each have their offset as their value, and returns the offsets.
func (l *fakeLog) addRecords(producer int64, count int) (offsets []int64) {
	var records []kmsg.Record
	for i := range int64(count) {
		offsets = append(offsets, l.end()+i)
		records = append(records, kmsg.Record{OffsetDelta: int32(i), Value: fmt.Append(nil, l.end()+i)})
	}
	l.add(producer, 0, records...)
	return offsets
}

// drawLog makes a log of plain batches, gaps, and the transactions of two producers, all of which have ended.
func drawLog(random *rand.Rand) *fakeLog {
	l := &fakeLog{}
	open := map[int64][]int64{}
	endTransaction := func(producer int64) {
		if len(open[producer]) == 0 {
			return
		}
		kind := byte(random.IntN(2))
		marker := l.add(producer, control, kmsg.Record{Key: []byte{0, 0, 0, kind}})
		if kind == 1 {
			l.committed = append(l.committed, open[producer]...)
		} else {
			l.aborted = append(l.aborted, abortedTransaction{producer, open[producer][0], marker.first()})
		}
		delete(open, producer)
	}
	for range 5 + random.IntN(25) {
		switch producer := random.Int64N(2); random.IntN(6) {
		case 0:
			l.batches = append(l.batches, gap(l.end(), l.end()+1+random.Int64N(3)))
		case 1, 2:
			l.committed = append(l.committed, l.addRecords(-1, 1+random.IntN(3))...)
		case 3, 4:
			open[producer] = append(open[producer], l.addRecords(producer, 1+random.IntN(3))...)
		default:
			endTransaction(producer)
		}
	}
	endTransaction(0)
	endTransaction(1)
	slices.Sort(l.committed)
	return l
}

// committedFrom lists the committed records from an offset on.
func (l *fakeLog) committedFrom(start int64) []int64 {
	at, _ := slices.BinarySearch(l.committed, start)
	return l.committed[at:]
}

// records lists the offsets of the records from the log start on. Each must have the value that addRecords gave it.
func (l *fakeLog) records(t *testing.T) (offsets []int64) {
	t.Helper()
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, b := range l.batches {
		if !b.intact() || b.producer() >= 0 || b.attributes() != 0 {
			t.Errorf("got the batch %+v, expected a whole one of no producer", b.header())
		}
		for rest := b.header().Records; len(rest) > 0; {
			var r kmsg.Record
			mustWork(t, r.ReadFrom(rest))
			rest = rest[len(r.AppendTo(nil)):]
			offset := b.first() + int64(r.OffsetDelta)
			if string(r.Value) != fmt.Sprint(offset) {
				t.Errorf("offset %d has the record of offset %s", offset, r.Value)
			}
			if offset >= l.start {
				offsets = append(offsets, offset)
			}
		}
	}
	return offsets
}

// serve starts a broker with the log, inside a synctest bubble, and returns its data side and its topic.
func (l *fakeLog) serve(t *testing.T) (*cluster, Topic) {
	t.Helper()
	var network kfake.VirtualNetwork
	broker, err := kfake.NewCluster(
		kfake.NumBrokers(1), kfake.Ports(9092), kfake.ListenFn(network.Listen), kfake.SeedTopics(1, "orders"))
	mustWork(t, err)
	t.Cleanup(broker.Close)
	for _, key := range []kmsg.Key{kmsg.Fetch, kmsg.Produce, kmsg.ListOffsets, kmsg.DeleteRecords} {
		broker.ControlKey(key.Int16(), func(request kmsg.Request) (kmsg.Response, error, bool) {
			broker.KeepControl()
			return l.answer(request), nil, true
		})
	}
	kafka, err := kgo.NewClient(kgo.SeedBrokers(broker.ListenAddrs()...), kgo.Dialer(network.DialContext))
	mustWork(t, err)
	t.Cleanup(kafka.Close)
	topic := Topic{KafkaName: "orders", ID: someTopicID, kafkaID: broker.TopicInfo("orders").TopicID}
	return Options{Kafka: kafka}.cluster(), topic
}

func (l *fakeLog) answer(request kmsg.Request) kmsg.Response {
	l.mu.Lock()
	defer l.mu.Unlock()
	response := request.ResponseKind()
	switch r := request.(type) {
	case *kmsg.FetchRequest:
		asked := r.Topics[0]
		response.(*kmsg.FetchResponse).Topics = []kmsg.FetchResponseTopic{{
			Topic: asked.Topic, TopicID: asked.TopicID,
			Partitions: []kmsg.FetchResponseTopicPartition{l.fetch(asked.Partitions[0], isolation(r.IsolationLevel))},
		}}
	case *kmsg.ProduceRequest:
		asked := r.Topics[0]
		code := codeOf(l.produce(asked.Partitions[0].Records))
		response.(*kmsg.ProduceResponse).Topics = []kmsg.ProduceResponseTopic{{
			Topic: asked.Topic, TopicID: asked.TopicID,
			Partitions: []kmsg.ProduceResponseTopicPartition{{ErrorCode: code}},
		}}
	case *kmsg.ListOffsetsRequest:
		response.(*kmsg.ListOffsetsResponse).Topics = []kmsg.ListOffsetsResponseTopic{{
			Topic: r.Topics[0].Topic, Partitions: []kmsg.ListOffsetsResponseTopicPartition{{Offset: l.end()}},
		}}
	case *kmsg.DeleteRecordsRequest:
		l.deletions++
		l.start = r.Topics[0].Partitions[0].Offset
		response.(*kmsg.DeleteRecordsResponse).Topics = []kmsg.DeleteRecordsResponseTopic{{
			Topic: r.Topics[0].Topic, Partitions: []kmsg.DeleteRecordsResponseTopicPartition{{LowWatermark: l.start}},
		}}
	}
	return response
}

func codeOf(err *kerr.Error) int16 {
	if err == nil {
		return 0
	}
	return err.Code
}

// fetch gives at least one whole batch, and cuts the last one short as Kafka does.
func (l *fakeLog) fetch(asked kmsg.FetchRequestTopicPartition, level isolation) kmsg.FetchResponseTopicPartition {
	out := kmsg.NewFetchResponseTopicPartition()
	if l.beforeFetch != nil {
		out.ErrorCode = codeOf(l.beforeFetch())
	}
	out.LogStartOffset, out.HighWatermark, out.LastStableOffset = l.start, l.end(), l.end()
	if asked.FetchOffset < l.start {
		out.ErrorCode = kerr.OffsetOutOfRange.Code
	}
	first := slices.IndexFunc(l.batches, func(b batch) bool { return b.next() > asked.FetchOffset })
	if out.ErrorCode != 0 || first < 0 {
		return out
	}
	all := slices.Concat(l.batches[first:]...)
	out.RecordBatches = all[:min(len(all), max(len(l.batches[first]), int(asked.PartitionMaxBytes)))]
	for _, a := range l.aborted {
		if level == readCommitted && a.marker >= asked.FetchOffset {
			out.AbortedTransactions = append(out.AbortedTransactions,
				kmsg.FetchResponseTopicPartitionAbortedTransaction{ProducerID: a.producer, FirstOffset: a.first})
		}
	}
	return out
}

func (l *fakeLog) produce(records []byte) *kerr.Error {
	l.requestSizes = append(l.requestSizes, len(records))
	appendThem := func() *kerr.Error {
		longer := slices.Clip(l.batches)
		for at, rest := l.end(), slices.Clone(records); len(rest) > 0; {
			b, after, err := split(rest)
			switch {
			case err != nil || b == nil || b.next() <= b.first() || b.next()-l.end() > gapMax:
				return kerr.InvalidRecord
			case b.first() != at:
				return kerr.OffsetOutOfRange
			}
			longer = append(longer, b)
			at, rest = b.next(), after
		}
		l.batches = longer
		return nil
	}
	if l.aroundProduce == nil {
		return appendThem()
	}
	return l.aroundProduce(appendThem)
}

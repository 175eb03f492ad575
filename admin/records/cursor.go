package records

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// fetchMaxBytes is asked of one partition, and responseMaxBytes of one broker.
	fetchMaxBytes, responseMaxBytes = 1 << 20, 16 << 20
	// fetchWait is how long a broker may take to find records, for example in a remote store.
	fetchWait = time.Second
)

var errLeftOut = errors.New("the leader left it out of its response")

// Cursor is how far a reader has come in a partition.
//
// A reader is at the end when its position is. An empty response says nothing about that: brokers also give one while
// they wait for a remote store, for memory or for a quota. Nor does the last record, since transaction markers, aborted
// transactions and compaction leave offsets without one. So the position follows the batches, which a Kafka consumer
// does not show.
type Cursor struct {
	Topic     string
	Partition int32
	// Position is the next offset to read, and End is the first that is not wanted.
	Position, End int64
	// DeletedBefore is the log start offset if that has overtaken the reader, and otherwise 0.
	DeletedBefore int64

	topicID [16]byte // zero until it is looked up
	leader  int32
	// isHeld says that the last response ended at an open transaction.
	isHeld bool
}

// IsAtEnd is the only test of whether a partition has been read.
func (c *Cursor) IsAtEnd() bool { return c.Position >= c.End }

// advance moves a position past the batches of a response, and returns their records before End. A throttled fetch
// gets a nil response.
func (r Reader) advance(c *Cursor, response *kmsg.FetchResponseTopicPartition) ([]*kgo.Record, error) {
	if response == nil {
		return nil, errLeftOut
	}
	options := kgo.ProcessFetchPartitionOpts{Topic: c.Topic, Partition: c.Partition, Offset: c.Position}
	if !r.Uncommitted {
		options.IsolationLevel = kgo.ReadCommitted()
	}
	decompressor, _ := r.Client.OptValue(kgo.WithDecompressor).(kgo.Decompressor)
	got, next := kgo.ProcessFetchPartition(options, response, decompressor, nil)
	if got.Err != nil {
		return nil, got.Err
	}
	c.Position = max(c.Position, next)
	stable := response.LastStableOffset
	c.isHeld = !r.Uncommitted && stable <= c.Position && stable < response.HighWatermark
	return slices.DeleteFunc(got.Records, func(r *kgo.Record) bool { return r.Offset >= c.End }), nil
}

// fetch sends one request for partitions that have the same leader. It returns their responses in the same order.
func (r Reader) fetch(ctx context.Context, cursors []Cursor) ([]*kmsg.FetchResponseTopicPartition, error) {
	request := kmsg.NewPtrFetchRequest()
	request.MinBytes, request.MaxBytes, request.MaxWaitMillis = 1, responseMaxBytes, int32(fetchWait.Milliseconds())
	if !r.Uncommitted {
		request.IsolationLevel = 1 // read_committed
	}
	type slot struct {
		topic     string
		partition int32
	}
	places, names := map[slot]int{}, map[[16]byte]string{}
	for i, c := range cursors {
		if i == 0 || c.Topic != cursors[i-1].Topic {
			request.Topics = append(request.Topics, kmsg.FetchRequestTopic{Topic: c.Topic, TopicID: c.topicID})
		}
		p := kmsg.NewFetchRequestTopicPartition()
		p.Partition, p.FetchOffset, p.PartitionMaxBytes = c.Partition, c.Position, fetchMaxBytes
		topic := &request.Topics[len(request.Topics)-1]
		topic.Partitions = append(topic.Partitions, p)
		places[slot{c.Topic, c.Partition}], names[c.topicID] = i, c.Topic
	}
	response, err := request.RequestWith(ctx, r.Client.Broker(int(cursors[0].leader)))
	if err != nil {
		return nil, err
	}
	if err := kerr.ErrorForCode(response.ErrorCode); err != nil {
		return nil, err
	}
	out := make([]*kmsg.FetchResponseTopicPartition, len(cursors))
	for _, topic := range response.Topics {
		if topic.Topic == "" { // Newer versions have only the id.
			topic.Topic = names[topic.TopicID]
		}
		for i, p := range topic.Partitions {
			if place, isAsked := places[slot{topic.Topic, p.Partition}]; isAsked {
				out[place] = &topic.Partitions[i]
			}
		}
	}
	return out, nil
}

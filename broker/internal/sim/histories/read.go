package histories

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The timestamps of ListOffsets that are no times.
const (
	latest       = -1
	earliest     = -2
	maxTimestamp = -3
)

const fetchBytes = 1 << 20

// contents is what a partition gives to a reader that begins at its earliest offset.
type contents struct {
	start, end int64
	// committed is what a reader with read_committed gets, and all what one gets who hides nothing, not even markers.
	committed, all []*kgo.Record
}

// isSame reports that neither retention nor compaction has worked between two readings.
func (c contents) isSame(other contents) bool {
	return c.start == other.start && c.end == other.end && len(c.all) == len(other.all)
}

func (h *history) listOffset(m *machine, p partition, timestamp int64, isCommitted bool) (int64, error) {
	if m == nil {
		return 0, errNoLeader
	}
	asked := kmsg.NewListOffsetsRequestTopicPartition()
	asked.Partition, asked.Timestamp = p.index, timestamp
	request := kmsg.NewPtrListOffsetsRequest()
	request.Topics = []kmsg.ListOffsetsRequestTopic{{
		Topic: p.topic.name.Kafka(), Partitions: []kmsg.ListOffsetsRequestTopicPartition{asked},
	}}
	if isCommitted {
		request.IsolationLevel = 1
	}
	response, err := ask[*kmsg.ListOffsetsResponse](h, m.client.SeedBrokers()[0], request)
	if err != nil {
		return 0, err
	}
	answer := response.Topics[0].Partitions[0]
	return answer.Offset, kerr.ErrorForCode(answer.ErrorCode)
}

// fetch reads once from an offset on, and returns where to go on.
func (h *history) fetch(p partition, from int64, into *contents) (next int64, _ error) {
	m := p.leader()
	if m == nil {
		return from, errNoLeader
	}
	return h.fetchFrom(m.client, p, from, into)
}

func (h *history) fetchFrom(broker *kgo.Client, p partition, from int64, into *contents) (next int64, _ error) {
	asked := kmsg.NewFetchRequestTopicPartition()
	asked.Partition, asked.FetchOffset, asked.PartitionMaxBytes = p.index, from, fetchBytes
	request := kmsg.NewPtrFetchRequest()
	request.IsolationLevel, request.MinBytes, request.MaxWaitMillis = 1, 1, 1000
	request.Topics = []kmsg.FetchRequestTopic{{
		Topic: p.topic.name.Kafka(), TopicID: p.topic.id, Partitions: []kmsg.FetchRequestTopicPartition{asked},
	}}
	response, err := ask[*kmsg.FetchResponse](h, broker.SeedBrokers()[0], request)
	if err != nil {
		return from, err
	}
	if len(response.Topics) == 0 {
		return from, fmt.Errorf("the response has no partition, and the error code %d", response.ErrorCode)
	}
	answer := &response.Topics[0].Partitions[0]
	options := kgo.ProcessFetchPartitionOpts{Offset: from, IsolationLevel: kgo.ReadCommitted()}
	committed, next := kgo.ProcessFetchPartition(options, answer, kgo.DefaultDecompressor(), nil)
	if committed.Err != nil {
		return from, committed.Err
	}
	options.IsolationLevel, options.KeepControlRecords = kgo.ReadUncommitted(), true
	all, _ := kgo.ProcessFetchPartition(options, answer, kgo.DefaultDecompressor(), nil)
	into.committed, into.all = append(into.committed, committed.Records...), append(into.all, all.Records...)
	return next, all.Err
}

// readAll reads a partition from its earliest to its latest offset.
func (h *history) readAll(p partition) (c contents, err error) {
	if c.start, err = h.listOffset(p.leader(), p, earliest, false); err != nil {
		return c, fmt.Errorf("ask for the earliest offset: %w", err)
	}
	if c.end, err = h.listOffset(p.leader(), p, latest, false); err != nil {
		return c, fmt.Errorf("ask for the latest offset: %w", err)
	}
	for at, idle := c.start, 0; at < c.end; {
		next, err := h.fetch(p, at, &c)
		if err != nil {
			return c, fmt.Errorf("fetch at offset %d: %w", at, err)
		}
		if idle++; next > at {
			at, idle = next, 0
		} else if idle > 2 {
			return c, fmt.Errorf("a reader gets no further than offset %d, and the latest is %d", at, c.end)
		}
	}
	isLater := func(r *kgo.Record) bool { return r.Offset >= c.end }
	c.committed, c.all = slices.DeleteFunc(c.committed, isLater), slices.DeleteFunc(c.all, isLater)
	return c, nil
}

// entryOf is the record that a client sent with the number of r, or nil.
func (h *history) entryOf(r *kgo.Record) *entry {
	for _, header := range r.Headers {
		if n, err := strconv.Atoi(string(header.Value)); err == nil && header.Key == numberHeader && n < len(h.records) {
			return h.records[n]
		}
	}
	return nil
}

// Package records reads a bounded page of a topic's records, for tools that show them. It reads as a read_committed
// consumer does, joins no group, and commits nothing. Its Codec decodes and encodes records by a schema registry.
package records

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/internal/leaf/rawkafka"
	"github.com/ister-mq/ister/internal/leaf/userinput"
)

// The values of Query.From, besides an offset and a time.
const (
	Earliest = "earliest"
	Latest   = "latest" // the newest records
)

// Fields are the values of Query.In.
var Fields = []string{"key", "value", "headers"}

// AllPartitions is the Query.Partition for all of them.
const AllPartitions = -1

const (
	fetchMaxBytes = 1 << 20
	// unpackedMaxBytes bounds one batch: anybody can write one that decompresses to gigabytes.
	unpackedMaxBytes = 16 << 20
	// scanMaxBytes bounds what one Read fetches while it searches.
	scanMaxBytes = 64 << 20
	// pageMaxBytes is the size of keys, values and headers at which a page is full.
	pageMaxBytes = 16 << 20
)

// ErrQuery is in the error of a query that cannot be answered as it is.
var ErrQuery = errors.New("invalid query")

// Query says which records are wanted.
type Query struct {
	Topic     string // as Kafka clients name it
	Partition int32
	From      string
	// Contains keeps the records that have this text in their key, their value or a header. It cannot be combined with
	// Latest.
	Contains string
	// In limits Contains to one of Fields; "" is all.
	In    string
	Limit int // at least 1
	// Codec lets Contains be found in the JSON of keys and values that have a schema, too. It may be nil.
	Codec *Codec
	// Until is when to stop and return what there is, with Remaining above 0. Zero is never.
	Until time.Time
	// Resume is the Next of the page before, for the same query.
	Resume *Position
}

// Position is an offset in a partition.
type Position struct {
	Partition int32
	Offset    int64
}

// Page is the answer to a query.
type Page struct {
	// Records are sorted by partition and offset, or for Latest by time.
	Records []*kgo.Record
	// Next is where the next page begins; nil after the last one, and for Latest.
	Next *Position
	// Offsets is how many offsets the partitions hold, and Unstable is how many of those an open transaction hides.
	Offsets, Unstable int64
	// Start and End are the log start offset and the high watermark, where one partition is asked for.
	Start, End int64
	// Scanned is how many records were looked at. Remaining is how many offsets were not read: the offsets from Next
	// on, or for Latest the offsets of the partitions that were skipped for lack of time.
	Scanned, Remaining int64
	// UnknownFrom lists the partitions whose leader cannot tell its end, each with the offset up to which it can be
	// read. If there are any, Offsets, End and Remaining are lower bounds.
	UnknownFrom []Position
}

// Unknown says what UnknownFrom means, or is empty.
func (p Page) Unknown() string {
	if len(p.UnknownFrom) == 0 {
		return ""
	}
	first := p.UnknownFrom[0]
	out := fmt.Sprintf("whether partition %d has committed records from offset %d on is not known, "+
		"since its leader cannot tell its latest offset", first.Partition, first.Offset)
	if count := len(p.UnknownFrom); count > 1 {
		out += fmt.Sprintf(" (%d partitions have an unknown end)", count)
	}
	return out
}

// span is what can be read of a partition.
type span struct {
	partition, leader int32
	start, end        int64 // The end is the last stable offset.
	// since is set if the leader could not find the query's time. The span then begins at the log start, and older
	// records are skipped.
	since time.Time
}

type reader struct {
	client  *kgo.Client
	query   Query
	from    userinput.Position
	topicID [16]byte
	fetched int // bytes
}

// Read answers a query with a client of these options. A partition that cannot be read is an error, never a gap.
// One whose end is unknown is read as far as it is known to be committed.
func Read(ctx context.Context, options []kgo.Opt, q Query) (Page, error) {
	from, err := userinput.ParsePosition(q.From, time.Now(), time.UTC)
	if errors.Is(err, userinput.ErrNoPosition) {
		const expected = "earliest, latest, an offset, -N, an age such as 15m, or a time such as 2026-01-31T12:00:00Z"
		return Page{}, fmt.Errorf("%w: from: got %.40q, expected %s", ErrQuery, q.From, expected)
	} else if err != nil {
		return Page{}, fmt.Errorf("%w: from: got %.40q: %w", ErrQuery, q.From, err)
	}
	if from.Kind == userinput.AtLatest {
		q.From = Latest
	}
	if q.From == Latest && (q.Contains != "" || q.Resume != nil) {
		return Page{}, fmt.Errorf("%w: a search or a next page begins at earliest, an offset or a time", ErrQuery)
	}
	if q.In != "" && !slices.Contains(Fields, q.In) {
		return Page{}, fmt.Errorf("%w: in: got %.40q, expected one of %v", ErrQuery, q.In, Fields)
	}
	client, err := kgo.NewClient(append(slices.Clip(options), kgo.MaxDecompressBatchBytes(unpackedMaxBytes))...)
	if err != nil {
		return Page{}, err
	}
	defer client.Close()
	r, page := &reader{client: client, query: q, from: from}, Page{}
	began := time.Now()
	spans, err := AwaitEnds(ctx, func() ([]span, error) {
		page = Page{} // An attempt that fails has counted some partitions.
		return r.spans(ctx, &page, time.Since(began) >= pageEndWait)
	})
	switch {
	case err != nil:
	case q.From == Latest:
		err = r.newest(ctx, spans, &page)
	default:
		err = r.forward(ctx, spans, &page)
		for _, s := range spans {
			if at := page.Next; at != nil && s.partition == at.Partition {
				page.Remaining += s.end - at.Offset
			} else if at != nil && s.partition > at.Partition {
				page.Remaining += max(0, s.end-s.start)
			}
		}
	}
	return page, err
}

// spans lists the partitions that are asked for, each from where the query begins.
func (r *reader) spans(ctx context.Context, page *Page, acceptsUnknownEnds bool) ([]span, error) {
	admin, q := kadm.NewClient(r.client), r.query
	topics, err := admin.ListTopicsWithInternal(ctx, q.Topic)
	if err = cmp.Or(err, topics[q.Topic].Err); err != nil {
		return nil, fmt.Errorf("find the topic %s: %w", q.Topic, err)
	}
	topic := topics[q.Topic]
	if _, ok := topic.Partitions[q.Partition]; !ok && q.Partition != AllPartitions {
		return nil, fmt.Errorf("%w: partition: got %d, expected 0 to %d", ErrQuery, q.Partition, len(topic.Partitions)-1)
	}
	r.topicID = topic.ID
	// Each call returns partial results when some partitions fail, and only the partitions that will be read matter.
	// The ends are listed before the stable offsets, so that a record written in between does not count as unstable.
	starts, startsErr := admin.ListStartOffsets(ctx, q.Topic)
	ends, endsErr := admin.ListEndOffsets(ctx, q.Topic)
	stable, stableErr := admin.ListCommittedOffsets(ctx, q.Topic)
	begins, beginsErr := starts, error(nil)
	if r.from.Kind == userinput.AtTime {
		begins, beginsErr = admin.ListOffsetsAfterMilli(ctx, r.from.Time.UnixMilli(), q.Topic)
	}
	var known map[int32]rawkafka.KnownEnd
	if acceptsUnknownEnds {
		known = rawkafka.KnownEnds(ctx, r.client, q.Topic, starts, ends)
	}
	furthest := int64(0)
	var spans []span
	for _, p := range topic.Partitions.Sorted() {
		if q.Partition != AllPartitions && p.Partition != q.Partition {
			continue
		}
		var failed error
		of := func(listed kadm.ListedOffsets, err error) int64 {
			o, ok := listed.Lookup(q.Topic, p.Partition)
			if !ok || o.Err != nil {
				failed = cmp.Or(failed, o.Err, err, error(kerr.LeaderNotAvailable))
			}
			return o.Offset
		}
		s := span{partition: p.Partition, leader: p.Leader}
		var highWatermark int64
		if end, isLowerBound := known[p.Partition]; isLowerBound {
			s.start, s.end, highWatermark = of(starts, startsErr), end.LastStable, end.HighWatermark
			s.since = r.from.Time.Truncate(time.Millisecond)
			page.UnknownFrom = append(page.UnknownFrom, Position{p.Partition, s.end})
		} else {
			s.start, s.end, highWatermark = of(begins, beginsErr), of(stable, stableErr), of(ends, endsErr)
		}
		s.start = max(s.start, r.from.Number)
		if r.from.Number < 0 {
			s.start = max(s.start, s.end+r.from.Number)
		}
		furthest = max(furthest, highWatermark)
		page.Offsets += highWatermark - of(starts, startsErr)
		page.Unstable += max(0, highWatermark-s.end)
		if q.Partition != AllPartitions {
			page.Start, page.End = of(starts, startsErr), highWatermark
		}
		if failed != nil {
			return nil, fmt.Errorf("list the offsets of partition %d: %w", p.Partition, failed)
		}
		spans = append(spans, s)
	}
	if err := userinput.CheckOffset(r.from.Number, furthest, time.Now()); err != nil {
		return nil, fmt.Errorf("%w: from: %w", ErrQuery, err)
	}
	return spans, nil
}

// forward reads partition after partition until the page is full or enough was searched.
func (r *reader) forward(ctx context.Context, spans []span, page *Page) error {
	for _, s := range spans {
		if at := r.query.Resume; at != nil && s.partition < at.Partition {
			continue
		} else if at != nil && s.partition == at.Partition {
			s.start = max(s.start, at.Offset)
		}
		for s.start < s.end {
			if r.isFull(page.Records) || r.fetched > scanMaxBytes || r.isLate() {
				page.Next = &Position{s.partition, s.start}
				return nil
			}
			fetched, err := r.fetch(ctx, &s)
			if err != nil {
				return err
			}
			for _, record := range fetched {
				isTooOld := !s.since.IsZero() && record.Timestamp.Before(s.since)
				isWanted := !isTooOld && r.isWanted(ctx, record)
				if isWanted && r.isFull(page.Records) {
					page.Next = &Position{s.partition, record.Offset}
					return nil
				}
				page.Scanned++
				if isWanted {
					page.Records = append(page.Records, detach(record))
				}
			}
		}
	}
	return nil
}

// isLate is never true before the first fetch, so that every page makes progress.
func (r *reader) isLate() bool {
	return r.fetched > 0 && !r.query.Until.IsZero() && time.Now().After(r.query.Until)
}

func (r *reader) isFull(records []*kgo.Record) bool {
	size := 0
	for _, record := range records {
		size += sizeOf(record)
	}
	return len(records) >= r.query.Limit || size >= pageMaxBytes
}

func sizeOf(record *kgo.Record) int {
	size := len(record.Key) + len(record.Value)
	for _, h := range record.Headers {
		size += len(h.Key) + len(h.Value)
	}
	return size
}

// detach copies a record, which would otherwise keep its whole decompressed batch in memory.
func detach(record *kgo.Record) *kgo.Record {
	kept := *record
	kept.Key, kept.Value, kept.Headers = bytes.Clone(record.Key), bytes.Clone(record.Value), nil
	for _, h := range record.Headers {
		kept.Headers = append(kept.Headers, kgo.RecordHeader{Key: strings.Clone(h.Key), Value: bytes.Clone(h.Value)})
	}
	return &kept
}

func (r *reader) isWanted(ctx context.Context, record *kgo.Record) bool {
	text := []byte(r.query.Contains)
	has := func(field string, b []byte) bool {
		return (r.query.In == "" || r.query.In == field) && bytes.Contains(b, text)
	}
	inHeader := func(h kgo.RecordHeader) bool { return has("headers", []byte(h.Key)) || has("headers", h.Value) }
	inJSON := func(part Part) bool {
		decoded, _ := r.query.Codec.Decode(ctx, record, part) // What cannot be decoded is searched as it is shown.
		return decoded != nil && has(string(part), decoded.JSON)
	}
	return len(text) == 0 || has("key", record.Key) || has("value", record.Value) ||
		slices.ContainsFunc(record.Headers, inHeader) || inJSON(Key) || inJSON(Value)
}

// newest takes the last records of each partition, and keeps the newest of them.
func (r *reader) newest(ctx context.Context, spans []span, page *Page) error {
	limit := r.query.Limit
	for _, s := range spans {
		if r.isLate() {
			page.Remaining += max(0, s.end-s.start)
			continue
		}
		var tail []*kgo.Record
		// Markers, aborted transactions and compaction leave offsets without a record, so the window may have to grow.
		for width := int64(limit); !r.isFull(tail) && s.end > s.start; width *= 2 {
			window := span{partition: s.partition, leader: s.leader, start: max(s.start, s.end-width), end: s.end}
			s.end = window.start
			var older []*kgo.Record
			for window.start < window.end {
				fetched, err := r.fetch(ctx, &window)
				if err != nil {
					return err
				}
				page.Scanned += int64(len(fetched))
				for _, record := range last(fetched, limit) {
					older = append(older, detach(record))
				}
				older = last(older, limit)
			}
			tail = last(append(older, tail...), limit)
		}
		page.Records = append(page.Records, tail...)
		slices.SortStableFunc(page.Records, func(a, b *kgo.Record) int { return a.Timestamp.Compare(b.Timestamp) })
		page.Records = last(page.Records, limit)
	}
	return nil
}

// last returns the last n records, or fewer if those fill a page.
func last(records []*kgo.Record, n int) []*kgo.Record {
	from, size := len(records), 0
	for ; from > max(0, len(records)-n) && size < pageMaxBytes; from-- {
		size += sizeOf(records[from-1])
	}
	return slices.Delete(records, 0, from)
}

// fetch returns the next records of a span, and moves its start past them. A consumer cannot be used here: it does
// not tell an empty response from a late one.
func (r *reader) fetch(ctx context.Context, s *span) ([]*kgo.Record, error) {
	p := kmsg.NewFetchRequestTopicPartition()
	p.Partition, p.FetchOffset, p.PartitionMaxBytes = s.partition, s.start, fetchMaxBytes
	request := kmsg.NewPtrFetchRequest()
	request.MaxBytes, request.IsolationLevel = fetchMaxBytes, 1 // read_committed
	request.Topics = []kmsg.FetchRequestTopic{
		{Topic: r.query.Topic, TopicID: r.topicID, Partitions: []kmsg.FetchRequestTopicPartition{p}},
	}
	failed := func(err error) error {
		return fmt.Errorf("read partition %d at offset %d: %w", s.partition, s.start, err)
	}
	response, err := request.RequestWith(ctx, r.client.Broker(int(s.leader)))
	switch {
	case err != nil:
		return nil, failed(err)
	case response.ErrorCode != 0:
		return nil, failed(kerr.ErrorForCode(response.ErrorCode))
	case len(response.Topics) != 1 || len(response.Topics[0].Partitions) != 1:
		return nil, failed(kerr.ThrottlingQuotaExceeded) // A throttled fetch gets a response without partitions.
	}
	raw := &response.Topics[0].Partitions[0]
	r.fetched += len(raw.RecordBatches)
	decompressor, _ := r.client.OptValue(kgo.WithDecompressor).(kgo.Decompressor)
	got, next := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{
		Offset: s.start, IsolationLevel: kgo.ReadCommitted(), Topic: r.query.Topic, Partition: s.partition,
	}, raw, decompressor, nil)
	if got.Err != nil {
		return nil, failed(got.Err)
	}
	if next <= s.start { // Compaction has left nothing up to the end.
		next = s.end
	}
	s.start = next
	return slices.DeleteFunc(got.Records, func(record *kgo.Record) bool { return record.Offset >= s.end }), nil
}

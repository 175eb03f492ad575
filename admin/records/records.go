// Package records reads a topic's records for tools: a bounded page with Read, or all of them with Reader.ToEnd. It
// joins no group, and commits nothing. Its Codec decodes and encodes records by a schema registry.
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

	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/internal/leaf/rawkafka"
	"github.com/ister-mq/ister/internal/leaf/sleep"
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
	// unpackedMaxBytes bounds one batch: anybody can write one that decompresses to gigabytes.
	unpackedMaxBytes = 16 << 20
	// scanMaxBytes bounds what one Read fetches while it searches.
	scanMaxBytes = 64 << 20
	// pageMaxBytes is the size of keys, values and headers at which a page is full.
	pageMaxBytes = 16 << 20
	// pagePatience is how long a page waits for a leader that sends nothing.
	pagePatience = 30 * time.Second
)

// ErrQuery is in the error of a query that cannot be answered as it is.
var ErrQuery = errors.New("invalid query")

// Query says which records are wanted.
type Query struct {
	Topic     string // as Kafka clients name it
	Partition int32
	From      string
	// Contains keeps the records that have this text in their key, their value or a header, which is name=value. It
	// cannot be combined with Latest.
	Contains string
	// In limits Contains to one of Fields; "" is all.
	In    string
	Limit int // at least 1
	// ShowsHex lets Contains be found in the hexadecimal digits of what is neither text nor decoded, too.
	ShowsHex bool
	// Codec lets Contains be found in the JSON of keys and values that have a schema, too. It may be nil.
	Codec *Codec
	// Until is when to stop and return what there is, with Remaining above 0. Zero is never.
	Until time.Time
	// AwaitsTransactions gives the transactions that are open a moment to end, so that a busy topic has none Unstable.
	AwaitsTransactions bool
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

// Result says whether a page that has no Next reaches the end of the topic.
func (p Page) Result() client.Result {
	unfinished := client.Result{Extent: client.Unknown, Reason: "NOT_FINISHED"}
	switch {
	case p.Next != nil:
		return client.Whole
	case len(p.UnknownFrom) > 0:
		unfinished.Message, unfinished.Advice = p.Unknown(), unknownEndAdvice
	case p.Unstable > 0:
		unfinished.Message = fmt.Sprintf("an open transaction hides the last %d offsets", p.Unstable)
		unfinished.Advice = OpenTransactionAdvice
	case p.Remaining > 0:
		unfinished.Message = fmt.Sprintf("the time ran out before %d offsets were looked at", p.Remaining)
		unfinished.Advice = "read one partition at a time"
	default:
		return client.Whole
	}
	return unfinished
}

// OpenTransactionAdvice is for a read that an open transaction holds back.
const OpenTransactionAdvice = "read again when it has ended; `transactions list` shows the open ones"

const unknownEndAdvice = "`cluster health` names the brokers that are down"

// span is what can be read of a partition. Its End is the last stable offset.
type span struct {
	Cursor
	highWatermark int64
	// since is set if the leader could not find the query's time. The span then begins at the log start, and older
	// records are skipped.
	since time.Time
}

func (s *span) isTooOld(record *kgo.Record) bool {
	return !s.since.IsZero() && record.Timestamp.Before(s.since)
}

type reader struct {
	client  *kgo.Client
	query   Query
	from    userinput.Position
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
	kafka, err := kgo.NewClient(append(slices.Clip(options), kgo.MaxDecompressBatchBytes(unpackedMaxBytes))...)
	if err != nil {
		return Page{}, err
	}
	defer kafka.Close()
	r, page := &reader{client: kafka, query: q, from: from}, Page{}
	began := time.Now()
	spans, err := awaitEnds(ctx, func() ([]span, error) {
		page = Page{} // An attempt that fails has counted some partitions.
		return r.spans(ctx, &page, time.Since(began) >= pageEndWait)
	})
	if err == nil {
		err = checkOffset(from, spans)
	}
	switch {
	case err != nil:
	case q.From == Latest:
		err = r.newest(ctx, spans, &page)
	default:
		err = r.forward(ctx, spans, &page)
		for _, s := range spans {
			if at := page.Next; at != nil && s.Partition == at.Partition {
				page.Remaining += s.End - at.Offset
			} else if at != nil && s.Partition > at.Partition {
				page.Remaining += max(0, s.End-s.Position)
			}
		}
	}
	return page, err
}

// checkOffset refuses a time that was given as a number.
func checkOffset(from userinput.Position, spans []span) error {
	if err := userinput.CheckOffset(from.Number, furthest(spans), time.Now()); err != nil {
		return fmt.Errorf("%w: from: %w", ErrQuery, err)
	}
	return nil
}

func furthest(spans []span) (end int64) {
	for _, s := range spans {
		end = max(end, s.highWatermark)
	}
	return end
}

// stableOffsets lists the last stable offsets. If the query says so, it waits a moment for them to reach the ends.
func (r *reader) stableOffsets(ctx context.Context, ends kadm.ListedOffsets) (kadm.ListedOffsets, error) {
	for began := time.Now(); ; {
		stable, err := kadm.NewClient(r.client).ListCommittedOffsets(ctx, r.query.Topic)
		isOpen := false
		stable.Each(func(o kadm.ListedOffset) {
			isAsked := r.query.Partition == AllPartitions || r.query.Partition == o.Partition
			isOpen = isOpen || isAsked && o.Err == nil && o.Offset < ends[o.Topic][o.Partition].Offset
		})
		mayWait := r.query.AwaitsTransactions && time.Since(began) < pageEndWait
		if !isOpen || !mayWait || sleep.For(ctx, retryPause) != nil {
			return stable, err
		}
	}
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
	// Each call returns partial results when some partitions fail, and only the partitions that will be read matter.
	// The ends are listed before the stable offsets, so that a record written in between does not count as unstable.
	starts, startsErr := admin.ListStartOffsets(ctx, q.Topic)
	ends, endsErr := admin.ListEndOffsets(ctx, q.Topic)
	stable, stableErr := r.stableOffsets(ctx, ends)
	begins, beginsErr := starts, error(nil)
	if r.from.Kind == userinput.AtTime {
		begins, beginsErr = admin.ListOffsetsAfterMilli(ctx, r.from.Time.UnixMilli(), q.Topic)
	}
	var known map[int32]rawkafka.KnownEnd
	if acceptsUnknownEnds {
		known = rawkafka.KnownEnds(ctx, r.client, q.Topic, starts, ends)
	}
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
		s := span{Cursor: Cursor{Topic: q.Topic, Partition: p.Partition, topicID: topic.ID, leader: p.Leader}}
		if end, isLowerBound := known[p.Partition]; isLowerBound {
			s.Position, s.End, s.highWatermark = of(starts, startsErr), end.LastStable, end.HighWatermark
			s.since = r.from.Time.Truncate(time.Millisecond)
			page.UnknownFrom = append(page.UnknownFrom, Position{p.Partition, s.End})
		} else {
			s.Position, s.End, s.highWatermark = of(begins, beginsErr), of(stable, stableErr), of(ends, endsErr)
		}
		s.Position = max(s.Position, r.from.Number)
		if r.from.Kind == userinput.AtLatest && q.From != Latest { // A page of the newest records looks back instead.
			s.Position = s.highWatermark
		}
		if r.from.Number < 0 {
			s.Position = max(s.Position, s.End+r.from.Number)
		}
		page.Offsets += s.highWatermark - of(starts, startsErr)
		page.Unstable += max(0, s.highWatermark-s.End)
		if q.Partition != AllPartitions {
			page.Start, page.End = of(starts, startsErr), s.highWatermark
		}
		if failed != nil {
			return nil, fmt.Errorf("list the offsets of partition %d: %w", p.Partition, failed)
		}
		spans = append(spans, s)
	}
	return spans, nil
}

// forward reads partition after partition until the page is full or enough was searched.
func (r *reader) forward(ctx context.Context, spans []span, page *Page) error {
	for _, s := range spans {
		if at := r.query.Resume; at != nil && s.Partition < at.Partition {
			continue
		} else if at != nil && s.Partition == at.Partition {
			s.Position = max(s.Position, at.Offset)
		}
		for !s.IsAtEnd() {
			if r.isFull(page.Records) || r.fetched > scanMaxBytes || r.isLate() {
				page.Next = &Position{s.Partition, s.Position}
				return nil
			}
			fetched, err := r.fetch(ctx, &s)
			if err != nil {
				return err
			}
			for _, record := range fetched {
				isWanted := !s.isTooOld(record) && r.isWanted(ctx, record)
				if isWanted && r.isFull(page.Records) {
					page.Next = &Position{s.Partition, record.Offset}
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
	q, text := r.query, []byte(r.query.Contains)
	isSearched := func(field string) bool { return q.In == "" || q.In == field }
	has := func(prefix, b []byte) bool {
		return bytes.Contains(slices.Concat(prefix, b), text) ||
			q.ShowsHex && bytes.Contains(slices.Concat(prefix, textOrHex(b)), text)
	}
	inHeader := func(h kgo.RecordHeader) bool { return has([]byte(h.Key+"="), h.Value) }
	inPart := func(part Part) bool {
		raw := *part.Of(record)
		if bytes.Contains(raw, text) {
			return true
		}
		if decoded, _ := q.Codec.Decode(ctx, record, part); decoded != nil {
			return bytes.Contains(decoded.JSON, text)
		}
		return q.ShowsHex && bytes.Contains(textOrHex(raw), text) // What cannot be decoded is searched as it is shown.
	}
	return len(text) == 0 || isSearched("key") && inPart(Key) || isSearched("value") && inPart(Value) ||
		isSearched("headers") && slices.ContainsFunc(record.Headers, inHeader)
}

// newest takes the last records of each partition, and keeps the newest of them.
func (r *reader) newest(ctx context.Context, spans []span, page *Page) error {
	limit := r.query.Limit
	for _, s := range spans {
		if r.isLate() {
			page.Remaining += max(0, s.End-s.Position)
			continue
		}
		var tail []*kgo.Record
		// Markers, aborted transactions and compaction leave offsets without a record, so the window may have to grow.
		for width := int64(limit); !r.isFull(tail) && !s.IsAtEnd(); width *= 2 {
			window := s
			window.Position = max(s.Position, s.End-width)
			s.End = window.Position
			var older []*kgo.Record
			for !window.IsAtEnd() {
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
		slices.SortStableFunc(page.Records, byTime)
		page.Records = last(page.Records, limit)
	}
	return nil
}

func byTime(a, b *kgo.Record) int {
	first, _ := TimeOf(a)
	second, _ := TimeOf(b)
	return first.Compare(second)
}

// last returns the last n records, or fewer if those fill a page.
func last(records []*kgo.Record, n int) []*kgo.Record {
	from, size := len(records), 0
	for ; from > max(0, len(records)-n) && size < pageMaxBytes; from-- {
		size += sizeOf(records[from-1])
	}
	return slices.Delete(records, 0, from)
}

// fetch returns the next records of a span, and moves its position past them.
func (r *reader) fetch(ctx context.Context, s *span) ([]*kgo.Record, error) {
	from, source := s.Position, Reader{Client: r.client}
	for began := time.Now(); ; {
		var got []*kgo.Record
		responses, err := source.fetch(ctx, []Cursor{s.Cursor})
		if err == nil {
			got, err = source.advance(&s.Cursor, responses[0])
		}
		switch {
		case err != nil:
		case s.Position > from:
			r.fetched += len(responses[0].RecordBatches)
			return got, nil
		case time.Since(began) >= pagePatience:
			err = fmt.Errorf("%w: %w", errNothingSent, context.DeadlineExceeded)
		default:
			err = sleep.For(ctx, retryPause)
		}
		if err != nil {
			return nil, fmt.Errorf("read partition %d at offset %d: %w", s.Partition, from, err)
		}
	}
}

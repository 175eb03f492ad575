package records

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/internal/leaf/userinput"
)

// Present is the offsets that a topic held at one moment, up to the high watermarks.
type Present struct {
	// Flush is Reader.Flush for Each.
	Flush func() error

	kafka *kgo.Client
	spans []span
	// unknown is Page.Unknown.
	unknown string
}

// Locate finds the present offsets of one partition or of AllPartitions, from a position on. It waits for a new leader
// to learn its end, and then makes do with what that leader knows to be committed.
func Locate(
	ctx context.Context, kafka *kgo.Client, topic string, partition int32, from userinput.Position,
) (Present, error) {
	r := &reader{client: kafka, query: Query{Topic: topic, Partition: partition}, from: from}
	found := Present{kafka: kafka}
	_, err := awaitEnds(ctx, func() ([]span, error) {
		var page Page
		spans, err := r.spans(ctx, &page, true)
		if err != nil {
			return nil, err
		}
		if found.spans, found.unknown = spans, page.Unknown(); found.unknown != "" {
			return nil, kerr.OffsetNotAvailable
		}
		return spans, nil
	})
	if found.spans == nil || errors.Is(err, context.Canceled) {
		return Present{}, err
	}
	return found, nil
}

// Partitions is how many partitions were found.
func (p Present) Partitions() int { return len(p.spans) }

// Furthest is the highest of the high watermarks.
func (p Present) Furthest() int64 { return furthest(p.spans) }

// Each gives take the committed records. It returns nil only if those were all that the topic held. Patience and the
// errors are those of Reader.ToEnd, or that of a client.Result where the read has ended without all records.
func (p Present) Each(ctx context.Context, patience time.Duration, take func(*kgo.Record) error) error {
	var cursors []*Cursor
	byPartition := map[int32]*span{}
	for _, s := range p.spans {
		s.End = s.highWatermark
		cursors, byPartition[s.Partition] = append(cursors, &s.Cursor), &s
	}
	err := Reader{Client: p.kafka, Patience: patience, Flush: p.Flush}.ToEnd(ctx, cursors, func(r *kgo.Record) error {
		if byPartition[r.Partition].isTooOld(r) {
			return nil
		}
		return take(r)
	})
	if err != nil {
		return err
	}
	for _, c := range cursors {
		if c.DeletedBefore > 0 {
			return client.Result{
				Extent: client.Partly, Reason: "NOT_FINISHED", Subject: c.Topic,
				Message: fmt.Sprintf("records of partition %d before offset %d were deleted before they were read",
					c.Partition, c.DeletedBefore),
				Advice: "read again for what is left, or have the topic keep its records for longer",
			}.Err()
		}
	}
	if p.unknown != "" {
		return client.Result{
			Extent: client.Unknown, Reason: "UNREACHABLE", Message: p.unknown, Advice: unknownEndAdvice,
		}.Err()
	}
	return nil
}

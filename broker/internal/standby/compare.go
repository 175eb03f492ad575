package standby

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/ister-mq/ister/broker/internal/dataapi"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

// compare looks, after each failure, whether the source still has the last records of a partition. When it has lost
// them and given their offsets to others, nothing may be appended behind them.
func (c *copying) compare(ctx context.Context, p *part) error {
	own, err := c.lastRecords(ctx, p)
	if err != nil {
		return fmt.Errorf("read the last records of the standby: %w", err)
	}
	if len(own) == 0 {
		p.isCompared = true
		return nil
	}
	last := own[len(own)-1].Offset
	// Each partition is asked for alone: only the first of an answer is sure to get a whole batch.
	answers, err := c.from.fetch(ctx, c.sourceID, c.leader, []want{{p.id.Index, last, 1}})
	if err != nil {
		return err
	}
	switch got := answers[0]; {
	case got.err != nil:
		return got.err
	case got.isOutside && got.end <= last:
		c.lost(p, endsEarly(got))
	case got.isOutside && got.start <= last:
		return fmt.Errorf("the source has the offsets %d to %d, and refused a fetch at %d", got.start, got.end, last)
	case !got.isOutside && got.stable <= last:
		// A new leader may not know yet what is committed. Or the record is lost, and another will get its offset.
		now := time.Now()
		p.pause = now.Add(heldPause)
		c.states.note(p.id, func(one *state) {
			one.Seen, one.Known = now, &got.end
			one.Problem = fmt.Sprintf("the standby has a record at offset %d and waits for the source to show it; "+
				"if it was lost there, promote the standby to keep it, or delete the standby with that record and follow anew", last)
		})
	case !got.isOutside && len(got.records) == 0:
		// The source may be waiting for its remote store. There is nothing to compare yet.
		p.pause = time.Now().Add(heldPause)
	default:
		isOther, err := differ(own, got.records)
		if err != nil {
			return fmt.Errorf("read offset %d of the source: %w", last, err)
		}
		if p.isCompared = !isOther; isOther {
			c.lost(p, fmt.Sprintf("the source has other records up to offset %d than the standby", last))
		}
	}
	return nil
}

// differ reports that the first batch of theirs has something else at an offset of one of the own records. A record
// that only one side has proves nothing, since retention, compaction and filters remove records.
func differ(own []record.Rec, theirs []byte) (bool, error) {
	batch, _, h, err := record.Next(theirs)
	if err != nil || len(batch) == 0 || standsForGap(h) {
		return false, err
	}
	others, err := record.Decode(batch, unpackedMax)
	if err != nil {
		return false, err
	}
	byOffset := func(r record.Rec, offset model.Offset) int { return cmp.Compare(r.Offset, offset) }
	return slices.ContainsFunc(others, func(other record.Rec) bool {
		i, isShared := slices.BinarySearchFunc(own, other.Offset, byOffset)
		return isShared && (h.IsControl() || !sameRecord(own[i], other))
	}), nil
}

// standsForGap reports that a batch only covers offsets without records. A read that finds nothing else gives a marker
// of no producer.
func standsForGap(h record.Header) bool { return h.Empty() || h.IsControl() && h.ProducerID < 0 }

func sameRecord(a, b record.Rec) bool {
	sameHeader := func(a, b record.KV) bool { return a.Key == b.Key && bytes.Equal(a.Value, b.Value) }
	return a.Timestamp == b.Timestamp && bytes.Equal(a.Key, b.Key) && bytes.Equal(a.Value, b.Value) &&
		slices.EqualFunc(a.Headers, b.Headers, sameHeader)
}

func (c *copying) lastRecords(ctx context.Context, p *part) ([]record.Rec, error) {
	last, err := c.lastBatch(ctx, p)
	if last == nil {
		return nil, err
	}
	return record.Decode(last, unpackedMax)
}

// lastBatch is the last one here that has records, or nil. The log may end in gaps, as after each transaction. A read
// passes over gaps, so a bisection finds that batch; its first look is at the end, where the batch usually is.
func (s *Standbys) lastBatch(ctx context.Context, p *part) ([]byte, error) {
	var last []byte
	low, high := model.Offset(0), p.end // a later batch than last can only be between them
	for from := high - 1; low < high; from = low + (high-low)/2 {
		got := s.readOwn(ctx, p, from)
		batch, _, h, err := record.Next(got.Records)
		switch {
		case refusal.Is(got.Err, refusal.OffsetOutOfRange) && from < got.LogStart:
			low = got.LogStart
		case got.Err != nil || err != nil:
			return nil, cmp.Or(got.Err, err)
		case len(batch) == 0 || standsForGap(h):
			high = from
		default:
			last, low = batch, h.NextOffset()
		}
	}
	return last, nil
}

// readOwn reads one batch of the log here.
func (s *Standbys) readOwn(ctx context.Context, p *part, from model.Offset) dataapi.FetchResult {
	got := s.cfg.Log.Fetch(ctx, &dataapi.FetchRequest{MaxBytes: 1, Partitions: []dataapi.FetchPartition{
		{ID: p.id, Offset: from, LeaderEpoch: model.NoEpoch, LastFetchedEpoch: model.NoEpoch, MaxBytes: 1},
	}})
	if got.Release != nil {
		defer got.Release()
	}
	result := got.Partitions[0]
	result.Records = slices.Clone(result.Records)
	return result
}

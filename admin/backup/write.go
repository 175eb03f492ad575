package backup

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// requestBytes is how much a request brings back at most, unless one batch is larger.
	requestBytes = 8 << 20
	produceWait  = 30_000 // milliseconds
)

// writing is one partition on its way back. The topic takes batches at the offsets that they name
// while its setting restore.in.progress is true.
type writing struct {
	*cluster
	store   Store
	place   string
	of      partitionOf
	part    Partition
	written func(bytes int)

	at      int64 // the offset after what the cluster has, and what is pending
	first   int64 // the offset at which pending begins
	pending []byte
}

// run brings the partition back, or goes on where an earlier attempt stopped.
func (w *writing) run(ctx context.Context) error {
	end, err := w.logEnd(ctx)
	if err != nil {
		return err
	}
	if end > w.part.End {
		return fmt.Errorf("restore %s: the log ends at offset %d, the backup at %d: "+
			"go on with the backup that the restore began with, or delete the topic", w.of, end, w.part.End)
	}
	w.at, w.first = end, end
	for _, name := range w.part.Chunks {
		one, ok := parseChunk(name, 0)
		if !ok {
			return fmt.Errorf("restore %s: the manifest names a chunk %q, which is no name of one", w.of, name)
		}
		if one.next <= w.at {
			continue
		}
		data, err := getChunk(ctx, w.store, w.place, one)
		if err != nil {
			return fmt.Errorf("restore %s: %w", w.of, err)
		}
		if err := w.chunk(ctx, data); err != nil {
			return err
		}
	}
	if err := w.skipTo(ctx, w.part.End); err != nil {
		return err
	}
	if err := w.flush(ctx); err != nil {
		return err
	}
	return w.deleteBefore(ctx, w.part.Start)
}

// chunk writes the batches that the log lacks.
func (w *writing) chunk(ctx context.Context, data []byte) error {
	for rest := data; ; {
		b, after, err := split(rest)
		if err != nil {
			return fmt.Errorf("restore %s: %w", w.of, err)
		}
		if b == nil {
			return nil
		}
		rest = after
		if b.isGap() {
			continue // It may overlap what the log has. skipTo covers the rest of it.
		}
		if b.next() <= max(w.at, w.part.Start) {
			continue // it is there already, or was deleted when the backup was made
		}
		if b.first() < w.at {
			return fmt.Errorf("restore %s: the log ends at offset %d, inside a batch of the backup: somebody else wrote to the topic; delete it and restore it again", w.of, w.at)
		}
		if err := w.skipTo(ctx, b.first()); err != nil {
			return err
		}
		if err := w.add(ctx, b); err != nil {
			return err
		}
	}
}

// skipTo covers offsets that have no records.
func (w *writing) skipTo(ctx context.Context, to int64) error {
	for w.at < to {
		if err := w.add(ctx, gap(w.at, min(to, w.at+gapMax))); err != nil {
			return err
		}
	}
	return nil
}

func (w *writing) add(ctx context.Context, b batch) error {
	if len(w.pending) > 0 && (len(w.pending)+len(b) > requestBytes || b.next()-w.first > gapMax) {
		if err := w.flush(ctx); err != nil {
			return err
		}
	}
	w.pending, w.at = append(w.pending, b...), b.next()
	return nil
}

// flush sends what is pending until the cluster has it. After an answer that was lost the log's
// end tells whether it does.
func (w *writing) flush(ctx context.Context) error {
	if len(w.pending) == 0 {
		return nil
	}
	if err := w.throttle(ctx, len(w.pending)); err != nil {
		return err
	}
	var last error
	for range retriesMax {
		if last = w.send(ctx); last == nil {
			w.written(len(w.pending))
			w.first, w.pending = w.at, w.pending[:0]
			return nil
		}
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if isFinal(last) && !errors.Is(last, kerr.OffsetOutOfRange) {
			break
		}
		end, err := w.logEnd(ctx)
		if err != nil {
			return err
		}
		switch end {
		case w.at:
			w.written(len(w.pending))
			w.first, w.pending = w.at, w.pending[:0]
			return nil
		case w.first: // not there, or not committed yet
		default:
			return fmt.Errorf("restore %s: the log ends at offset %d, expected %d: somebody else wrote to the topic; delete it and restore it again", w.of, end, w.first)
		}
		if !pause(ctx) {
			return context.Cause(ctx)
		}
	}
	return fmt.Errorf("restore %s at offset %d: %w", w.of, w.first, last)
}

func (w *writing) send(ctx context.Context) error {
	leader, err := w.leader(ctx, w.of)
	if err != nil {
		return err
	}
	one := kmsg.NewProduceRequestTopicPartition()
	one.Partition, one.Records = w.of.index, w.pending
	topic := kmsg.NewProduceRequestTopic()
	topic.Topic, topic.TopicID, topic.Partitions = w.of.topic, w.of.id, []kmsg.ProduceRequestTopicPartition{one}
	request := kmsg.NewPtrProduceRequest()
	request.Acks, request.TimeoutMillis, request.Topics = -1, produceWait, []kmsg.ProduceRequestTopic{topic}
	answer, err := leader.Request(ctx, request)
	if err != nil {
		return err
	}
	r := answer.(*kmsg.ProduceResponse)
	if len(r.Topics) != 1 || len(r.Topics[0].Partitions) != 1 {
		return errors.New("the answer to a produce of one partition has another number of them")
	}
	got := r.Topics[0].Partitions[0]
	err = kerr.ErrorForCode(got.ErrorCode)
	if err != nil && got.ErrorMessage != nil {
		return fmt.Errorf("%w: %s", err, *got.ErrorMessage)
	}
	return err
}

// logEnd is the offset after the last committed record.
func (w *writing) logEnd(ctx context.Context) (int64, error) {
	var last error
	for range retriesMax {
		ends, err := w.admin.ListEndOffsets(ctx, w.of.topic)
		if last = err; err == nil {
			end, _ := ends.Lookup(w.of.topic, w.of.index)
			if last = end.Err; last == nil {
				return end.Offset, nil
			}
		}
		if !pause(ctx) {
			return 0, context.Cause(ctx)
		}
	}
	return 0, fmt.Errorf("look up the end of %s: %w", w.of, last)
}

// deleteBefore moves the log start to where it was.
func (w *writing) deleteBefore(ctx context.Context, start int64) error {
	if start == 0 {
		return nil
	}
	var offsets kadm.Offsets
	offsets.AddOffset(w.of.topic, w.of.index, start, -1)
	answers, err := w.admin.DeleteRecords(ctx, offsets)
	if err := errors.Join(err, answers.Error()); err != nil {
		return fmt.Errorf("restore the start of %s: %w", w.of, err)
	}
	return nil
}

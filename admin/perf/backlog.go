package perf

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
)

// ErrEmpty is the cause of an error when Consume has nothing to read.
var ErrEmpty = errors.New("it has no records")

// readBacklog reads what the topic has now. The clients divide the partitions among themselves, and join no group.
func (s *Session) readBacklog(ctx context.Context, r *run) error {
	starts, startsErr := s.admin.ListStartOffsets(ctx, s.topic)
	ends, endsErr := s.admin.ListEndOffsets(ctx, s.topic)
	if err := cmp.Or(startsErr, endsErr, starts.Error(), ends.Error()); err != nil {
		return fmt.Errorf("list the offsets of %s: %w", s.topic, err)
	}
	shares, found := make([]map[int32]int64, s.workload.Clients), 0
	for partition := range int32(s.partitions) {
		if end := ends[s.topic][partition].Offset; end > starts[s.topic][partition].Offset {
			if found < len(shares) {
				shares[found] = map[int32]int64{}
			}
			shares[found%len(shares)][partition] = end
			found++
		}
	}
	if found == 0 {
		return fmt.Errorf("read %s: %w", s.topic, ErrEmpty)
	}
	return s.together(ctx, min(found, len(shares)), func(ctx context.Context, client int) error {
		for {
			err := s.readOnce(ctx, r, shares[client])
			if err != nil || r.limit.Duration == 0 || r.isOver() {
				return err
			}
		}
	})
}

// isOver reports whether the run should end. It may become true one fetch after the limit's count was reached.
func (r *run) isOver() bool {
	return r.isStopped() || r.limit.Count > 0 && r.count.Load() >= r.limit.Count
}

// readOnce reads partitions from their start to these offsets.
func (s *Session) readOnce(ctx context.Context, r *run, ends map[int32]int64) error {
	unread := map[int32]kgo.Offset{}
	for partition := range ends {
		unread[partition] = kgo.NewOffset().AtStart()
	}
	// The last offset may be a transaction's marker.
	consumer, err := s.cluster.Connect(slices.Concat(promptRetries, []kgo.Opt{
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{s.topic: maps.Clone(unread)}), kgo.KeepControlRecords(),
	})...)
	if err != nil {
		return err
	}
	defer consumer.Close()
	for len(unread) > 0 && !r.isOver() {
		fetches := consumer.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return fmt.Errorf("consume %s: %w", s.topic, err)
		}
		fetches.EachPartition(func(p kgo.FetchTopicPartition) {
			count, bytes, end := 0, 0, ends[p.Partition]
			for _, record := range p.Records {
				if record.Offset < end && !record.Attrs.IsControl() {
					count, bytes = count+1, bytes+recordBytes(record)
				}
			}
			r.add(count, bytes)
			if n := len(p.Records); n > 0 && p.Records[n-1].Offset+1 >= end {
				delete(unread, p.Partition)
			}
		})
	}
	return nil
}

package kafkaops

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/broker/planner"
)

// offsets asks the leaders for the first offset at or after a time in Unix milliseconds, for the end with -1, or for
// the start with -2. It is -1 where no record is that late. A partition whose leader has not told is absent.
func (w *wire) offsets(ctx context.Context, partitions []planner.Partition, at int64) (map[partitionID]int64, error) {
	requests := map[int32]*kmsg.ListOffsetsRequest{}
	for _, p := range partitions {
		if p.Leader < 0 {
			continue
		}
		if requests[p.Leader] == nil {
			requests[p.Leader] = kmsg.NewPtrListOffsetsRequest()
		}
		request := requests[p.Leader]
		if n := len(request.Topics); n == 0 || request.Topics[n-1].Topic != p.Topic {
			request.Topics = append(request.Topics, kmsg.ListOffsetsRequestTopic{Topic: p.Topic})
		}
		wanted := kmsg.NewListOffsetsRequestTopicPartition()
		wanted.Partition, wanted.Timestamp = p.Index, at
		topic := &request.Topics[len(request.Topics)-1]
		topic.Partitions = append(topic.Partitions, wanted)
	}
	leaders := slices.Sorted(maps.Keys(requests))
	responses := make([]*kmsg.ListOffsetsResponse, len(leaders))
	var asking sync.WaitGroup
	for i, id := range leaders {
		asking.Go(func() { responses[i], _ = ask(ctx, w.broker(id), requests[id]) })
	}
	asking.Wait()
	offsets := map[partitionID]int64{}
	for _, response := range responses {
		if response == nil {
			continue
		}
		for _, t := range response.Topics {
			for _, p := range t.Partitions {
				if p.ErrorCode == 0 {
					offsets[partitionID{Topic: t.Topic, Index: p.Partition}] = p.Offset
				}
			}
		}
	}
	return offsets, ctx.Err()
}

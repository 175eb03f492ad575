package kafkaops

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/binary"
	"maps"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// The size of a record is measured on the last batches of a log. The log's size divided by its offsets is no measure:
// deleted records keep their bytes until their segment goes, and compacted ones keep their offsets.
const (
	// weighedRecords is how far before its end a log is read, and weighedPartitions how many of one topic are.
	weighedRecords, weighedPartitions = 64, 8
	// A partition is first asked for few bytes, and for more if its first batch is larger.
	weighedBytes, weighedBytesLarge = 32 << 10, 1 << 20
	weighedResponseBytes            = 8 << 20
)

// inflow is what producers write to a partition.
type inflow struct {
	recordsPerSecond float64
	// recent is the offset from which its latest records are on the broker's disk.
	recent int64
}

// toWeigh chooses the busiest partitions of each topic, with the offsets from which to read them.
func (f *trafficFacts) toWeigh() map[partitionID]int64 {
	busiest := slices.SortedFunc(maps.Keys(f.inflows), func(a, b partitionID) int {
		return cmp.Or(cmp.Compare(f.inflows[b].recordsPerSecond, f.inflows[a].recordsPerSecond), comparePartitions(a, b))
	})
	from, counts := map[partitionID]int64{}, map[string]int{}
	for _, id := range busiest {
		if counts[id.Topic] < weighedPartitions {
			from[id] = f.inflows[id].recent
			counts[id.Topic]++
		}
	}
	return from
}

// weigh sets the rates by the measured bytes of a record. A partition without a measure takes the mean of its topic's.
// In a topic without any, the estimate stays, and the topic is noted as unweighed.
func (f *trafficFacts) weigh(sizes map[partitionID]float64) {
	sums, counts := map[string]float64{}, map[string]float64{}
	for id, size := range sizes {
		sums[id.Topic] += size
		counts[id.Topic]++
	}
	for id, in := range f.inflows {
		if counts[id.Topic] > 0 {
			f.rates[id] = int64(in.recordsPerSecond * cmp.Or(sizes[id], sums[id.Topic]/counts[id.Topic]))
		} else if !slices.Contains(f.unweighed, id.Topic) {
			f.unweighed = append(f.unweighed, id.Topic)
		}
	}
	for _, id := range f.unknown {
		delete(f.rates, id)
	}
	f.guessUnknown()
}

// recordSizes returns the bytes that an offset takes in each log, from an offset on. A partition is absent if its
// leader has not told in time, or the user may not read it.
func (w *wire) recordSizes(ctx context.Context, v *View, from map[partitionID]int64) map[partitionID]float64 {
	ctx, cancel := context.WithTimeout(ctx, roundTimeout)
	defer cancel()
	led := map[int32][]partitionID{}
	for _, p := range v.Partitions {
		if _, isAsked := from[p.PartitionID]; isAsked && !v.unreadable[p.Topic] {
			led[p.Leader] = append(led[p.Leader], p.PartitionID)
		}
	}
	var mu sync.Mutex
	sizes := map[partitionID]float64{}
	var asking sync.WaitGroup
	for leader, left := range led {
		asking.Go(func() {
			// A broker gives the first partition of a request a whole batch of any size, so each request ends one at least.
			for limit := int32(weighedBytes); len(left) > 0; limit = weighedBytesLarge {
				response, err := ask(ctx, w.broker(leader), tailRequest(v, left, from, limit))
				if err != nil {
					return
				}
				found, empty := sizesIn(v, response)
				mu.Lock()
				maps.Copy(sizes, found)
				mu.Unlock()
				left = xslices.Filter(left[1:], func(id partitionID) bool { return empty[id] })
			}
		})
	}
	asking.Wait()
	return sizes
}

// tailRequest takes sorted partitions.
func tailRequest(v *View, ids []partitionID, from map[partitionID]int64, limit int32) *kmsg.FetchRequest {
	request := kmsg.NewPtrFetchRequest()
	request.MaxBytes = weighedResponseBytes
	for _, ofTopic := range xslices.Runs(ids, func(id partitionID) string { return id.Topic }) {
		topic := kmsg.FetchRequestTopic{Topic: ofTopic[0].Topic}
		topicID, _ := base64.RawURLEncoding.DecodeString(v.TopicIDs[topic.Topic]) // The look has encoded it.
		copy(topic.TopicID[:], topicID)
		for _, id := range ofTopic {
			p := kmsg.NewFetchRequestTopicPartition()
			p.Partition, p.FetchOffset, p.PartitionMaxBytes = id.Index, from[id], limit
			topic.Partitions = append(topic.Partitions, p)
		}
		request.Topics = append(request.Topics, topic)
	}
	return request
}

// sizesIn also returns the partitions that have got neither a batch nor an error.
func sizesIn(v *View, response *kmsg.FetchResponse) (sizes map[partitionID]float64, empty map[partitionID]bool) {
	names := map[string]string{} // Newer responses have only a topic's id.
	for name, id := range v.TopicIDs {
		names[id] = name
	}
	sizes, empty = map[partitionID]float64{}, map[partitionID]bool{}
	for _, t := range response.Topics {
		name := cmp.Or(t.Topic, names[topicIDText(t.TopicID)])
		for _, p := range t.Partitions {
			id := partitionID{Topic: name, Index: p.Partition}
			if size := bytesPerOffset(p.RecordBatches); size > 0 {
				sizes[id] = size
			} else {
				empty[id] = p.ErrorCode == 0
			}
		}
	}
	return sizes, empty
}

// bytesPerOffset reads only the headers of batches, so the last one may be cut short. It is 0 if there is no header.
func bytesPerOffset(batches []byte) float64 {
	const lengthAt, lengthEnd, magicAt, lastOffsetDeltaAt, headerEnd = 8, 12, 16, 23, 27
	var bytes, offsets int64
	for len(batches) >= headerEnd && batches[magicAt] == 2 {
		size := lengthEnd + int64(binary.BigEndian.Uint32(batches[lengthAt:]))
		bytes += size
		offsets += 1 + int64(binary.BigEndian.Uint32(batches[lastOffsetDeltaAt:]))
		batches = batches[min(size, int64(len(batches))):]
	}
	return float64(bytes) / float64(max(offsets, 1))
}

package rawkafka

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// KnownEnd is how far a leader knows its partition to be committed. An earlier leader may have committed more.
type KnownEnd struct {
	HighWatermark, LastStable int64
	LeaderEpoch               int32
}

// KnownEnds asks about those partitions of a topic whose ends were listed as OFFSET_NOT_AVAILABLE. A new leader says
// that until all of its log is committed (KIP-207), which cannot happen below min ISR, but it does answer fetches. A
// partition whose leader does not is left out.
func KnownEnds(
	ctx context.Context, client *kgo.Client, topic string, starts, ends kadm.ListedOffsets,
) map[int32]KnownEnd {
	var asked []kmsg.FetchRequestTopicPartition
	for _, index := range slices.Sorted(maps.Keys(ends[topic])) {
		start, hasStart := starts.Lookup(topic, index)
		if hasStart && start.Err == nil && errors.Is(ends[topic][index].Err, kerr.OffsetNotAvailable) {
			one := kmsg.NewFetchRequestTopicPartition()
			one.Partition, one.FetchOffset = index, start.Offset
			asked = append(asked, one)
		}
	}
	if len(asked) == 0 {
		return nil
	}
	topics, err := kadm.NewClient(client).ListTopicsWithInternal(ctx, topic)
	if err != nil {
		return nil
	}
	described := topics[topic]
	byLeader := map[int32][]kmsg.FetchRequestTopicPartition{}
	for _, one := range asked {
		if p, exists := described.Partitions[one.Partition]; exists {
			one.CurrentLeaderEpoch = p.LeaderEpoch
			byLeader[p.Leader] = append(byLeader[p.Leader], one)
		}
	}
	known := map[int32]KnownEnd{}
	for _, leader := range slices.Sorted(maps.Keys(byLeader)) {
		request := kmsg.NewPtrFetchRequest()
		request.MaxBytes = 1
		request.Topics = []kmsg.FetchRequestTopic{{Topic: topic, TopicID: described.ID, Partitions: byLeader[leader]}}
		answer, err := request.RequestWith(ctx, client.Broker(int(leader)))
		if err != nil || len(answer.Topics) != 1 {
			continue
		}
		for _, p := range answer.Topics[0].Partitions {
			if p.ErrorCode == 0 {
				epoch := described.Partitions[p.Partition].LeaderEpoch
				known[p.Partition] = KnownEnd{p.HighWatermark, p.LastStableOffset, epoch}
			}
		}
	}
	return known
}

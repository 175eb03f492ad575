package kafkaops

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/broker/planner"
)

// The rule: whatever the size of a log and the number of its offsets, its traffic is that of its latest records.
func TestTheSizeOfARecordIsMeasured(t *testing.T) {
	t.Parallel()
	sizes := map[string]int{"small": 1000, "large": 200_000, "larger": 400_000}
	kafka := must(kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(2, "small", "large", "larger")))
	defer kafka.Close()
	producer := must(kgo.NewClient(kgo.SeedBrokers(kafka.ListenAddrs()...),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression())))
	defer producer.Close()
	cluster := must(Open("", kafka.ListenAddrs()))
	defer cluster.Close()
	v := &View{TopicIDs: map[string]string{}}
	for _, topic := range must(kmsg.NewPtrMetadataRequest().RequestWith(t.Context(), producer)).Topics {
		v.TopicIDs[*topic.Topic] = topicIDText(topic.TopicID)
	}
	const inferred = 7
	measure := func() trafficFacts {
		facts := trafficFacts{rates: map[partitionID]int64{}, inflows: map[partitionID]inflow{}}
		for _, p := range v.Partitions {
			facts.rates[p.PartitionID], facts.inflows[p.PartitionID] = inferred, inflow{recordsPerSecond: 10, recent: 1}
		}
		facts.weigh(cluster.kafka.recordSizes(t.Context(), v, facts.toWeigh()))
		return facts
	}
	for _, topic := range []string{"large", "larger", "small"} {
		for _, size := range []int{5, sizes[topic], sizes[topic]} {
			record := &kgo.Record{Topic: topic, Value: bytes.Repeat([]byte{'v'}, size)}
			if err := producer.ProduceSync(t.Context(), record).FirstErr(); err != nil {
				t.Fatal(err)
			}
		}
		for index := range int32(2) { // The second has nothing to read, and takes its topic's measure.
			id := partitionID{Topic: topic, Index: index}
			v.Partitions = append(v.Partitions, planner.Partition{PartitionID: id, Leader: kafka.LeaderFor(topic, index)})
		}
	}
	facts := measure()
	for id, rate := range facts.rates {
		if part := float64(rate) / 10 / float64(sizes[id.Topic]); part < 1 || part > 1.1 || facts.unweighed != nil {
			t.Errorf("%s has %d bytes a second, and %v are not weighed", id, rate, facts.unweighed)
		}
	}

	kafka.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Fetch}, Err: kerr.TopicAuthorizationFailed, Count: -1})
	v.traffic = measure()
	var found findings
	found.unmeasured(v)
	if len(found) != 1 || len(v.traffic.unweighed) != 3 || v.traffic.rates[v.Partitions[0].PartitionID] != inferred {
		t.Errorf("without Read: %s", fmt.Sprint(found, v.traffic.rates))
	}
}

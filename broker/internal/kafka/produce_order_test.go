package kafka

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/record"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

// Each step sends one batch of a producer that the log does not know, or in whose sequence it sees a gap.
func TestUnknownProducerResumesUnlessAnEarlierBatchMayCome(t *testing.T) {
	type step struct {
		sequence int32
		records  int
		trouble  string
		want     *kerr.Error
	}
	retry := kerr.NotLeaderForPartition
	for name, c := range map[string]struct {
		nodes int
		steps []step
	}{
		"one node":                  {1, []step{{5, 1, "", nil}}},
		"another node may have led": {2, []step{{5, 1, "", retry}, {6, 1, "", retry}, {5, 1, "", nil}}},
		"the first batch went to another node": {2, []step{
			{1, 1, "", retry}, {2, 1, "", retry}, {0, 1, "min ISR", kerr.NotEnoughReplicas},
			{1, 1, "", retry}, {0, 1, "", nil},
		}},
		"the first batch was refused": {1, []step{
			{0, 2, "min ISR", kerr.NotEnoughReplicas}, {2, 1, "", retry}, {3, 1, "", retry}, {0, 2, "", nil},
		}},
		"the topic was not known yet": {1, []step{
			{0, 1, "no topic", kerr.UnknownTopicOrPartition}, {1, 1, "", retry}, {0, 1, "", nil},
		}},
		"the client gave the first batch up": {2, []step{
			{0, 1, "min ISR", kerr.NotEnoughReplicas}, {1, 1, "", retry}, {1, 1, "", retry}, {1, 1, "", nil},
		}},
		"a gap is a refused batch": {1, []step{
			{0, 1, "", nil}, {1, 1, "min ISR", kerr.NotEnoughReplicas}, {2, 1, "gap", retry}, {3, 1, "gap", retry}, {1, 1, "", nil},
		}},
		"a gap stays": {1, []step{
			{0, 1, "", nil}, {1, 1, "min ISR", kerr.NotEnoughReplicas}, {2, 1, "gap", retry}, {2, 1, "gap", kerr.OutOfOrderSequenceNumber},
		}},
		"a gap follows no refusal":      {1, []step{{0, 1, "", nil}, {2, 1, "gap", kerr.OutOfOrderSequenceNumber}}},
		"the first batch will be split": {1, []step{{0, 2, "large", kerr.MessageTooLarge}, {2, 1, "", retry}}},
		"the first batch is dropped":    {1, []step{{0, 1, "large", kerr.MessageTooLarge}, {1, 1, "", nil}}},
	} {
		t.Run(name, func(t *testing.T) {
			f, addrs := startCluster(t, c.nodes, Config{})
			client := dial(t, addrs[0])
			for i, s := range c.steps {
				if s.trouble != "no topic" && f.image().TopicByKafkaName("t") == nil {
					f.topic(t, "t", 1, 1)
				}
				records := make([]record.Rec, s.records)
				f.setRefusal(nil)
				switch s.trouble {
				case "min ISR":
					f.setRefusal(refusal.New(refusal.NotEnoughReplicas, "t", "too few", ""))
				case "gap":
					f.setRefusal(refusal.New(refusal.OutOfOrderSequence, "t", "a gap", ""))
				case "large":
					records[0].Value = []byte(strings.Repeat("x", 2<<20))
				}
				options := record.BuildOptions{Producer: &record.Producer{ID: 7, Sequence: s.sequence}}
				answer := client.request(produceRequest("t", record.Build(options, records...)), 9)
				got := answer.(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode
				if kerr.TypedErrorForCode(got) != s.want {
					t.Fatalf("step %d: got %v, want %v", i, kerr.ErrorForCode(got), s.want)
				}
			}
		})
	}
}

// A batch that was meant for a deleted topic must not land in its successor unnoticed.
func TestProduceNamesTopicsByID(t *testing.T) {
	f, addrs := startCluster(t, 1, Config{})
	topic, client := f.topic(t, "t", 1), dial(t, addrs[0])
	request := produceRequest("t", batch("x"))
	request.Topics[0].TopicID = topic.ID
	for _, want := range []int16{0, kerr.UnknownTopicID.Code} {
		got := client.request(request, produceTopicIDs).(*kmsg.ProduceResponse).Topics[0]
		if got.TopicID != topic.ID || got.Partitions[0].ErrorCode != want {
			t.Errorf("got %+v, want code %d", got, want)
		}
		f.must(t, &metadata.DeleteTopic{Name: topic.Name})
		f.topic(t, "t", 1)
	}
}

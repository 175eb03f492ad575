package records

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestReadWaitsForANewLeaderToKnowTheEnd(t *testing.T) {
	cluster := kfake.MustCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "t"))
	defer cluster.Close()
	options := []kgo.Opt{kgo.SeedBrokers(cluster.ListenAddrs()...)}
	producer, err := kgo.NewClient(options...)
	if err != nil {
		t.Fatal(err)
	}
	defer producer.Close()
	if err := producer.ProduceSync(t.Context(), &kgo.Record{Topic: "t"}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	refusals := 3
	cluster.ControlKey(kmsg.ListOffsets.Int16(), func(request kmsg.Request) (kmsg.Response, error, bool) {
		cluster.KeepControl()
		if asksStable := request.(*kmsg.ListOffsetsRequest).IsolationLevel == 1; !asksStable || refusals == 0 {
			return nil, nil, false
		}
		refusals--
		response := request.ResponseKind().(*kmsg.ListOffsetsResponse)
		response.Topics = []kmsg.ListOffsetsResponseTopic{{
			Topic: "t", Partitions: []kmsg.ListOffsetsResponseTopicPartition{{ErrorCode: kerr.OffsetNotAvailable.Code}},
		}}
		return response, nil, true
	})
	page, err := Read(t.Context(), options, Query{Topic: "t", From: Earliest, Limit: 2})
	if err != nil || len(page.Records) != 1 || page.Offsets != 1 || page.Unstable != 0 {
		t.Errorf("got %+v, %v, expected the one record", page, err)
	}
}

func TestReadGivesWhatIsKnownToBeCommitted(t *testing.T) {
	cluster, options := newCluster(t)
	cluster.Fault(kfake.Fault{
		Keys: []kmsg.Key{kmsg.ListOffsets}, Partitions: []int32{2}, Err: kerr.OffsetNotAvailable, Count: -1,
		When: func(r kmsg.Request) bool {
			const earliest = -2
			return r.(*kmsg.ListOffsetsRequest).Topics[0].Partitions[0].Timestamp != earliest
		},
	})
	for want, q := range map[string]Query{
		"v0 v3 v6 v1 v4 v7 v2 v5 v8": {Partition: AllPartitions, From: Earliest},
		"v2 v5 v8":                   {Partition: 2, From: Latest},
		"v8":                         {Partition: 2, From: "-22"},
		"v6 v7 v5 v8":                {Partition: AllPartitions, From: "2026-01-01T00:00:05Z"},
		"v4 v7":                      {Partition: 1, From: "1"},
	} {
		t.Run(q.From, func(t *testing.T) {
			t.Parallel()
			q.Topic, q.Limit = "t", 20
			page, err := Read(t.Context(), options, q)
			var values []string
			for _, r := range page.Records {
				values = append(values, string(r.Value))
			}
			if got := strings.Join(values, " "); err != nil || got != want {
				t.Errorf("got %q, %v, want %q", got, err, want)
			}
			if said := page.Unknown(); strings.Contains(said, "2 has committed records from offset 24") == (q.Partition == 1) {
				t.Errorf("it says %q", said)
			}
		})
	}
}

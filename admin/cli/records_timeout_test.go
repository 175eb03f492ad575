package cli

import (
	"bytes"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/internal/leaf/flagname"
)

// refuseAll has a cluster answer every request of one API with an error.
func refuseAll(cluster *kfake.Cluster, key kmsg.Key, refusal *kerr.Error) {
	cluster.ControlKey(key.Int16(), func(request kmsg.Request) (kmsg.Response, error, bool) {
		cluster.KeepControl()
		response := request.ResponseKind()
		switch r := response.(type) {
		case *kmsg.ProduceResponse:
			topic := request.(*kmsg.ProduceRequest).Topics[0]
			r.Topics = []kmsg.ProduceResponseTopic{{
				Topic: topic.Topic, TopicID: topic.TopicID,
				Partitions: []kmsg.ProduceResponseTopicPartition{kmsg.NewProduceResponseTopicPartition()},
			}}
			r.Topics[0].Partitions[0].ErrorCode = refusal.Code
		case *kmsg.FetchResponse:
			for _, topic := range request.(*kmsg.FetchRequest).Topics {
				partition := kmsg.NewFetchResponseTopicPartition()
				partition.ErrorCode = refusal.Code
				r.Topics = append(r.Topics, kmsg.FetchResponseTopic{
					Topic: topic.Topic, TopicID: topic.TopicID, Partitions: []kmsg.FetchResponseTopicPartition{partition},
				})
			}
		}
		return response, nil, true
	})
}

// The Kafka client retries these errors by itself, and then says no more than that the time ran out.
func TestRecordCommandsNameTheLastRefusal(t *testing.T) {
	for _, one := range []struct {
		command string
		key     kmsg.Key
		refusal *kerr.Error
	}{
		{"produce", kmsg.Produce, kerr.NotEnoughReplicas},
		{"produce", kmsg.Produce, kerr.KafkaStorageError},
		{"consume --until-end --raw", kmsg.Fetch, kerr.KafkaStorageError},
		{"consume --until-end --raw", kmsg.Fetch, kerr.NotLeaderForPartition},
	} {
		t.Run(one.command+" "+one.refusal.Message, func(t *testing.T) {
			t.Parallel()
			cluster, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "orders"))
			if err != nil {
				t.Fatal(err)
			}
			defer cluster.Close()
			run := func(line string) (stderr string, exit int) {
				root := &cobra.Command{Use: "ister"}
				root.AddCommand(NewRecordCommands()...)
				root.SetIn(strings.NewReader("one\n"))
				args := append(strings.Fields(line), "orders", "--"+flagname.Kafka, cluster.ListenAddrs()[0])
				var out, errors bytes.Buffer
				exit = Execute(t.Context(), root, args, &out, &errors)
				return errors.String(), exit
			}
			if stderr, exit := run("produce"); exit != ExitOK {
				t.Fatal(stderr)
			}
			refuseAll(cluster, one.key, one.refusal)
			stderr, exit := run(one.command + " --timeout 4s")
			if exit != ExitUnavailable || !strings.Contains(stderr, one.refusal.Message) {
				t.Errorf("got exit status %d and %s", exit, stderr)
			}
		})
	}
}

// A leader that was just elected does not tell the end until its followers have fetched.
func TestConsumeWaitsForANewLeaderToKnowTheEnd(t *testing.T) {
	t.Parallel()
	cluster, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "orders"))
	if err != nil {
		t.Fatal(err)
	}
	defer cluster.Close()
	wantExit := ExitOK
	run := func(line string) string {
		root := &cobra.Command{Use: "ister"}
		root.AddCommand(NewRecordCommands()...)
		root.SetIn(strings.NewReader("one\n"))
		args := append(strings.Fields(line), "orders", "--"+flagname.Kafka, cluster.ListenAddrs()[0])
		var out, errors bytes.Buffer
		if exit := Execute(t.Context(), root, args, &out, &errors); exit != wantExit {
			t.Fatalf("%s: got exit status %d and %s", line, exit, &errors)
		}
		return out.String()
	}
	run("produce")
	const latest = -1
	refusals := 3
	cluster.ControlKey(kmsg.ListOffsets.Int16(), func(request kmsg.Request) (kmsg.Response, error, bool) {
		cluster.KeepControl()
		topic := request.(*kmsg.ListOffsetsRequest).Topics[0]
		if topic.Partitions[0].Timestamp != latest || refusals == 0 {
			return nil, nil, false
		}
		refusals--
		response := request.ResponseKind().(*kmsg.ListOffsetsResponse)
		response.Topics = []kmsg.ListOffsetsResponseTopic{{
			Topic:      topic.Topic,
			Partitions: []kmsg.ListOffsetsResponseTopicPartition{{ErrorCode: kerr.OffsetNotAvailable.Code}},
		}}
		return response, nil, true
	})
	if got := run("consume --until-end --raw"); got != "one\n" {
		t.Errorf("got %q, want the record", got)
	}
	refusals = -1 // The leader never learns its end.
	wantExit = ExitUnavailable
	if got := run("consume --until-end --raw"); got != "one\n" {
		t.Errorf("got %q, want the record that is known to be committed", got)
	}
}

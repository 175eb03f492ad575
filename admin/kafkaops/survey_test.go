package kafkaops

import (
	"context"
	"math"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/broker/planner"
)

// The rule: whatever befalls a log during a sample, its rate and its record size are true or unmeasured, and one
// mishap leaves them measured.
func TestLogGrowthIsTrueOrUnmeasured(t *testing.T) {
	t.Parallel()
	for seed := range uint64(2000) {
		r := rand.New(rand.NewPCG(seed, 1))
		rate, size := 1+r.Int64N(1000), 1+r.Int64N(5000)
		log := logSample{at: time.Unix(1, 0), topicID: "id", end: 1e6, bytes: r.Int64N(1e12) + 1e11}
		var g logGrowth
		mishaps := 0
		for range surveyIntervals + 1 {
			log.at = log.at.Add(time.Second)
			log.end += rate
			log.bytes += rate * size
			hidden := r.IntN(14)
			switch hidden {
			case 0: // Retention deletes less than was written.
				log.start++
				log.bytes -= r.Int64N(rate * size)
			case 1: // Compaction keeps the start offset.
				log.bytes -= rate*size + 1 + r.Int64N(rate*size)
			case 2:
				log.leader++
				log.bytes += r.Int64N(1e6)
			case 3:
				log.topicID += "'"
				log.end += r.Int64N(1e6)
			}
			seen := log
			switch hidden {
			case 4:
				seen.start, seen.end, seen.bytes = Unmeasured, Unmeasured, Unmeasured
			case 5:
				seen.bytes = Unmeasured
			}
			if hidden <= 5 {
				mishaps++
			}
			g.add(seen)
		}
		// The second partition has never told anything.
		partitions := []planner.Partition{{}, {PartitionID: partitionID{Index: 1}}}
		logs := logGrowths{partitions[0].PartitionID: g, partitions[1].PartitionID: {last: logSample{bytes: Unmeasured}}}
		got, _, _ := logs.topic(partitions)
		isRight := func(got float64, want int64) bool {
			return math.Abs(got-float64(want)) < 1e-6 || got == Unmeasured && mishaps > 1
		}
		if !isRight(got.RecordsPerSecond, 2*rate) || !isRight(got.RecordBytes, size) {
			t.Fatalf("seed %d: %+v, expected %d records a second of %d bytes", seed, got, 2*rate, size)
		}
	}
}

func TestSurveyMeasuresWithoutFetching(t *testing.T) {
	t.Parallel()
	kafka := must(kfake.NewCluster(kfake.NumBrokers(3), kfake.SeedTopics(2, "busy", "idle", "__own", "_schemas")))
	defer kafka.Close()
	seeds := kgo.SeedBrokers(kafka.ListenAddrs()...)
	member := must(kgo.NewClient(seeds, kgo.ConsumerGroup("readers"), kgo.ConsumeTopics("idle")))
	defer member.Close()
	must(kafka.WaitGroupStable(t.Context(), "readers", 1))
	producer := must(kgo.NewClient(seeds, kgo.ProducerBatchCompression(kgo.NoCompression())))
	defer producer.Close()
	write := func(topic string) {
		record := &kgo.Record{Topic: topic, Value: make([]byte, 5000)}
		if err := producer.ProduceSync(t.Context(), record).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	write("idle")

	cluster := must(Open("", kafka.ListenAddrs()))
	defer cluster.Close()
	spy := &requestSpy{transport: cluster.kafka.transport, beforeSample: func() { write("busy") }}
	cluster.kafka.transport = spy
	s := must(cluster.Survey(t.Context(), time.Millisecond))

	if len(s.Racks) != 3 || len(s.Topics) != 2 || s.InternalTopics != 2 || s.Unknown != nil {
		t.Fatalf("%+v", s)
	}
	busy, idle := s.Topics[0], s.Topics[1]
	isRecord := func(bytes float64) bool { return bytes > 5000 && bytes < 5100 }
	if busy.RecordsPerSecond <= 0 || !isRecord(busy.RecordBytes) || !isRecord(busy.StoredBytes/(surveyIntervals+1)) {
		t.Errorf("%+v", busy)
	}
	if idle.RecordsPerSecond != 0 || !isRecord(idle.StoredBytes) || idle.Partitions != 2 || idle.ReplicationFactor != 3 {
		t.Errorf("%+v", idle)
	}
	want := []SurveyedGroup{{Name: "readers", Kind: GroupCooperative, Members: 1, Topics: []string{"idle"}}}
	if !reflect.DeepEqual(s.Groups, want) {
		t.Errorf("%+v", s.Groups)
	}
	reads := []kmsg.Key{
		kmsg.DescribeCluster, kmsg.Metadata, kmsg.ListOffsets, kmsg.DescribeLogDirs, kmsg.ListGroups, kmsg.DescribeGroups,
	}
	spy.sent.Range(func(key, _ any) bool {
		if !slices.Contains(reads, key.(kmsg.Key)) {
			t.Errorf("it has sent %s", key.(kmsg.Key).Name())
		}
		return true
	})
}

func TestSurveyAsksAgainForGroupsThatWereUnknown(t *testing.T) {
	t.Parallel()
	kafka := must(kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "a")))
	defer kafka.Close()
	member := must(kgo.NewClient(
		kgo.SeedBrokers(kafka.ListenAddrs()...), kgo.ConsumerGroup("readers"), kgo.ConsumeTopics("a")))
	defer member.Close()
	must(kafka.WaitGroupStable(t.Context(), "readers", 1))
	kafka.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.DescribeGroups}, Group: "readers", Err: kerr.NotCoordinator})
	cluster := must(Open("", kafka.ListenAddrs()))
	defer cluster.Close()
	if s := must(cluster.Survey(t.Context(), time.Millisecond)); len(s.Groups) != 1 || s.Unknown != nil {
		t.Errorf("%+v", s)
	}
}

// requestSpy notes the keys of all requests.
type requestSpy struct {
	transport
	sent         sync.Map
	beforeSample func()
}

func (s *requestSpy) Request(ctx context.Context, request kmsg.Request) (kmsg.Response, error) {
	if metadata, isMetadata := request.(*kmsg.MetadataRequest); isMetadata && metadata.Topics == nil {
		s.beforeSample()
	}
	return spiedBroker{s.transport, s}.Request(ctx, request)
}

func (s *requestSpy) broker(id int32) kmsg.Requestor { return spiedBroker{s.transport.broker(id), s} }

type spiedBroker struct {
	to  kmsg.Requestor
	spy *requestSpy
}

func (b spiedBroker) Request(ctx context.Context, request kmsg.Request) (kmsg.Response, error) {
	b.spy.sent.Store(kmsg.Key(request.Key()), true)
	return b.to.Request(ctx, request)
}

func TestSurveyNamesWhatIsUnknown(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		key                kmsg.Key
		err                *kerr.Error
		want               string
		hasRate, hasStored bool
	}{
		{kmsg.DescribeLogDirs, kerr.ClusterAuthorizationFailed, "a: the user lacks the ACL " + aclDescribe, true, false},
		{kmsg.ListOffsets, kerr.NotLeaderForPartition, "the rate of a: ", false, true},
		{kmsg.DescribeGroups, kerr.GroupAuthorizationFailed, aclDescribeGroups, true, true},
		{kmsg.ListGroups, kerr.CoordinatorLoadInProgress, "the groups of broker 0: ", true, true},
	} {
		t.Run(c.key.Name(), func(t *testing.T) {
			t.Parallel()
			kafka := must(kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(2, "a")))
			defer kafka.Close()
			isWhole := c.key == kmsg.DescribeLogDirs || c.key == kmsg.ListGroups
			kafka.Fault(kfake.Fault{Keys: []kmsg.Key{c.key}, Err: c.err, Count: -1, TopLevel: isWhole})
			cluster := must(Open("", kafka.ListenAddrs()))
			defer cluster.Close()
			s := must(cluster.Survey(t.Context(), time.Millisecond))
			isNamed := len(s.Unknown) == 1 && strings.Contains(s.Unknown[0], c.want)
			a := s.Topics[0]
			if !isNamed || c.hasRate == (a.RecordsPerSecond == Unmeasured) || c.hasStored == (a.StoredBytes == Unmeasured) {
				t.Errorf("%+v", s)
			}
		})
	}
}

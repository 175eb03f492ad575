package perf

import (
	"context"
	"errors"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// rig is a broker that is not ours, with somebody's topic "orders".
type rig struct {
	*testing.T
	fake    *kfake.Cluster
	cluster Cluster
	client  *kgo.Client
	admin   *kadm.Client
}

func newRig(t *testing.T) *rig {
	t.Parallel()
	return newRigOn(t, nil, nil)
}

// newVirtualRig is for a synctest bubble, in which a timeout passes only while everybody waits.
func newVirtualRig(t *testing.T) *rig {
	var network kfake.VirtualNetwork
	return newRigOn(t, []kfake.Opt{kfake.Ports(9092), kfake.ListenFn(network.Listen)},
		[]kgo.Opt{kgo.Dialer(network.DialContext)})
}

func newRigOn(t *testing.T, listening []kfake.Opt, dialing []kgo.Opt) *rig {
	fake, err := kfake.NewCluster(append(listening, kfake.NumBrokers(1), kfake.SeedTopics(2, "orders"))...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(fake.Close)
	r := &rig{T: t, fake: fake, cluster: Cluster{Connect: func(options ...kgo.Opt) (*kgo.Client, error) {
		options = append(options, dialing...)
		return kgo.NewClient(append(options, kgo.SeedBrokers(fake.ListenAddrs()...))...)
	}}}
	r.client, err = r.cluster.Connect()
	r.must(err)
	t.Cleanup(r.client.Close)
	r.admin = kadm.NewClient(r.client)
	return r
}

func (r *rig) must(err error) {
	r.Helper()
	if err != nil {
		r.Fatal(err)
	}
}

// open returns a session that must leave the cluster as it was.
func (r *rig) open(w Workload) *Session {
	r.Helper()
	s, err := Open(r.Context(), r.cluster, w)
	r.must(err)
	r.Cleanup(func() {
		r.must(s.Close(r.Context())) // which has ended by now
		r.isAsBefore()
	})
	return s
}

func (r *rig) isAsBefore() {
	r.Helper()
	metadata, err := kmsg.NewPtrMetadataRequest().RequestWith(context.Background(), r.client)
	r.must(err)
	groups, err := r.admin.ListGroups(context.Background())
	r.must(err)
	if len(metadata.Topics) != 1 || *metadata.Topics[0].Topic != "orders" || len(groups) != 0 {
		r.Errorf("got %d topics and the groups %v, expected orders alone", len(metadata.Topics), groups.Groups())
	}
}

// written is the broker's own count: of offsets in the topic, and of the offsets that the groups have committed.
func (r *rig) written(s *Session) (sum int64) {
	ends, err := r.admin.ListEndOffsets(r.Context(), s.Topic())
	r.must(err)
	ends.Each(func(end kadm.ListedOffset) { sum += end.Offset })
	for _, group := range s.groups {
		committed, err := r.admin.FetchOffsets(r.Context(), group)
		r.must(err)
		committed.Each(func(o kadm.OffsetResponse) { sum += o.At })
	}
	return sum
}

func TestCountsAgreeWithTheBroker(t *testing.T) {
	for kind, each := range map[Kind]struct{ offsets, bytes int64 }{
		Produce: {1, 1024}, Latency: {1, 100}, Requests: {1, 100}, Transactions: {9 + 3, 900}, Commits: {1, 0},
	} {
		t.Run(string(kind), func(t *testing.T) {
			r, w := newRig(t), Default(kind)
			w.Clients = 3
			s := r.open(w)
			for _, limit := range []Limit{{Count: 200}, {Duration: 50 * time.Millisecond}} {
				before := r.written(s)
				got, err := s.Measure(t.Context(), limit)
				r.must(err)
				grown := r.written(s) - before
				if grown != got.Count*each.offsets || got.Bytes != got.Count*each.bytes {
					t.Errorf("got %+v, and the broker has %d offsets more", got, grown)
				}
				if limit.Count > 0 && (got.Count != limit.Count || got.Latency.P50 <= 0) {
					t.Errorf("got %+v, expected %d with their latency", got, limit.Count)
				}
			}
		})
	}
}

func TestConsumeReadsItsOwnBacklog(t *testing.T) {
	r, w := newRig(t), Default(Consume)
	w.Backlog, w.Clients = 1001, 4
	got, err := r.open(w).Measure(t.Context(), Limit{})
	if err != nil || got.Count != 1001 || got.Bytes != 1001*1024 || got.Latency != nil {
		t.Errorf("got %+v, %v", got, err)
	}
}

func TestConsumeLeavesAnExistingTopic(t *testing.T) {
	r, w := newRig(t), Default(Consume)
	w.Topic = "orders"
	if _, err := r.open(w).Measure(t.Context(), Limit{}); !errors.Is(err, ErrEmpty) {
		t.Errorf("an empty topic: got %v", err)
	}
	writer, err := r.cluster.Connect(kgo.TransactionalID("shop"), kgo.DefaultProduceTopic("orders"))
	r.must(err)
	defer writer.Close()
	r.must(writer.BeginTransaction())
	r.must(writer.ProduceSync(t.Context(), kgo.StringRecord("abc")).FirstErr())
	r.must(writer.EndTransaction(t.Context(), kgo.TryCommit))
	if got, err := r.open(w).Measure(t.Context(), Limit{}); err != nil || got.Count != 1 || got.Bytes != 3 {
		t.Errorf("a topic that ends in a marker: got %+v, %v", got, err)
	}
	w.Kind = Produce
	if _, err := Open(t.Context(), r.cluster, w); !errors.As(err, new(*InvalidError)) {
		t.Errorf("writing to it: got %v", err)
	}
}

// The broker holds one request for longer than all records take to become due. The producer's buffer has room for
// two, so it stands still too. A generator that timed from the send would see one slow record and many fast ones.
func TestAStallCountsForEveryRecordThatWasDue(t *testing.T) {
	const stall = 400 * time.Millisecond
	r, w := newRig(t), Default(Produce)
	w.Rate, w.Linger, w.Partitions = 1000, 0, 1
	connect := r.cluster.Connect
	r.cluster.Connect = func(options ...kgo.Opt) (*kgo.Client, error) {
		return connect(append(options, kgo.MaxBufferedRecords(2))...)
	}
	s := r.open(w)
	r.fake.ControlKey(int16(kmsg.Produce), func(kmsg.Request) (kmsg.Response, error, bool) {
		r.fake.DropControl()
		time.Sleep(stall) // The fault, not a wait.
		return nil, nil, false
	})
	got, err := s.Measure(t.Context(), Limit{Count: 100})
	if err != nil || got.Count != 100 || got.Latency.P50 < stall-100*time.Millisecond {
		t.Errorf("got %+v with %+v, %v", got, got.Latency, err)
	}
}

func TestASilentBrokerEndsTheRunWithWhatItHas(t *testing.T) {
	for name, want := range map[string]error{"interrupt": context.Canceled, "timeout": ErrStalled} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newVirtualRig(t)
				s := r.open(Default(Requests))
				ctx, interrupt := context.WithCancel(t.Context())
				defer interrupt()
				if name == "timeout" {
					s.cluster.Timeout = time.Second
				}
				var requests atomic.Int64
				r.fake.ControlKey(int16(kmsg.Produce), func(kmsg.Request) (kmsg.Response, error, bool) {
					r.fake.KeepControl()
					isSilent := requests.Add(1) > 5
					if isSilent && name == "interrupt" {
						interrupt()
					}
					return nil, nil, isSilent
				})
				if got, err := s.Measure(ctx, Limit{}); !errors.Is(err, want) || got.Count != 5 {
					t.Errorf("got %+v, %v", got, err)
				}
			})
		})
	}
}

func TestAStallNamesTheLastRefusal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newVirtualRig(t)
		s := r.open(Default(Requests))
		s.cluster.Timeout = 3 * time.Second
		r.fake.ControlKey(int16(kmsg.Produce), func(request kmsg.Request) (kmsg.Response, error, bool) {
			r.fake.KeepControl()
			response := request.ResponseKind().(*kmsg.ProduceResponse)
			for _, topic := range request.(*kmsg.ProduceRequest).Topics {
				answer := kmsg.ProduceResponseTopic{Topic: topic.Topic, TopicID: topic.TopicID}
				for _, asked := range topic.Partitions {
					partition := kmsg.NewProduceResponseTopicPartition()
					partition.Partition = asked.Partition
					partition.ErrorCode = kerr.NotEnoughReplicas.Code
					answer.Partitions = append(answer.Partitions, partition)
				}
				response.Topics = append(response.Topics, answer)
			}
			return response, nil, true
		})
		_, err := s.Measure(t.Context(), Limit{})
		if err == nil || !strings.Contains(err.Error(), kerr.NotEnoughReplicas.Message) {
			t.Errorf("got %v", err)
		}
	})
}

func TestARefusalIsAnErrorAndLeavesNothing(t *testing.T) {
	r, w := newRig(t), Default(Latency)
	w.Config, w.RecordBytes = map[string]string{"max.message.bytes": "1000"}, 2000
	_, err := Open(t.Context(), r.cluster, w)
	if !errors.Is(err, kerr.MessageTooLarge) || strings.Contains(err.Error(), "left") {
		t.Errorf("got %v", err)
	}
	r.isAsBefore()
}

func TestScheduleKeepsTheRate(t *testing.T) {
	for _, rate := range []int64{1, 7, 500, 20_000, 1_234_567} {
		var dueInTime int64
		for client := range int64(3) {
			plan := schedule{rate: rate, client: client, clients: 3}
			for sent := int64(0); plan.due(sent) < 2*time.Second; {
				_, n := plan.next(sent, burstRecordsMax)
				sent, dueInTime = sent+n, dueInTime+n
			}
		}
		if dueInTime != 2*rate {
			t.Errorf("rate %d: %d records are due in two seconds", rate, dueInTime)
		}
	}
}

func TestPercentilesAreWithinOnePercent(t *testing.T) {
	for range 10_000 {
		d := time.Duration(rand.Int64() >> rand.N(63))
		if top := bucketTop(bucketOf(d)); top < d || top-d > d/100 {
			t.Fatalf("%d is shown as %d", d, top)
		}
	}
	var r reading
	for ms := range time.Duration(1000) {
		r.buckets[bucketOf((ms+1)*time.Millisecond)]++
	}
	got := r.since(new(reading)).Latency
	for want, got := range map[time.Duration]time.Duration{500: got.P50, 990: got.P99, 1000: got.Max} {
		if want *= time.Millisecond; got < want || got > want+want/100 {
			t.Errorf("got %s, expected %s", got, want)
		}
	}
}

func TestWorstMinuteIsFoundWhereverItLies(t *testing.T) {
	t.Parallel()
	const usual, slow, length = time.Millisecond, time.Second, 185
	// Of 100 records a second, all are slow for one second: 1.7 % of a minute, and 0.5 % of the run.
	for stall := range length {
		var m minutes
		now := &reading{}
		for second := range length {
			next, latency := *now, usual
			if second == stall {
				latency = slow
			}
			next.at += time.Second
			next.buckets[bucketOf(latency)] += 100
			now = &next
			m.add(now, second == length-1)
			if second < 59 && m.worst != nil {
				t.Fatalf("a worst minute after %d s", second+1)
			}
		}
		if whole := now.since(&reading{}).Latency; m.worst.P99 < slow || m.worst.P50 >= slow || whole.P99 >= slow {
			t.Fatalf("a stall in second %d: the worst minute has %+v, and the run %+v", stall, m.worst, whole)
		}
	}
}

func TestAConsumerThatRetentionOvertakesSaysSo(t *testing.T) {
	r := newRig(t)
	w := Default(Latency)
	w.Partitions = 1
	s := r.open(w)
	s.consumer.PauseFetchTopics(s.Topic())
	for range 50 { // A fetch that is under way still gets the first.
		r.must(r.client.ProduceSync(t.Context(), &kgo.Record{Topic: s.Topic(), Value: make([]byte, stampBytes)}).FirstErr())
	}
	ends, err := r.admin.ListEndOffsets(t.Context(), s.Topic())
	r.must(err)
	deleted, err := r.admin.DeleteRecords(t.Context(), ends.Offsets())
	r.must(errors.Join(err, deleted.Error()))
	s.consumer.ResumeFetchTopics(s.Topic())
	_, err = s.Measure(t.Context(), Limit{Count: 5})
	if !errors.Is(err, ErrOvertaken) || !strings.Contains(err.Error(), " to 50 of partition 0") {
		t.Errorf("got %v, expected that the offsets up to 50 were deleted unread", err)
	}
}

package load

import (
	"context"
	"maps"
	"math"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/scenarios/internal/history"
	"github.com/ister-mq/ister/scenarios/internal/verdict"
)

// refuse answers every produce request with an error, until the returned function is called.
func (r *rig) refuse(with *kerr.Error) (end func()) {
	var isOver atomic.Bool
	r.cluster.ControlKey(kmsg.Produce.Int16(), func(request kmsg.Request) (kmsg.Response, error, bool) {
		if isOver.Load() {
			return nil, nil, false
		}
		r.cluster.KeepControl()
		response := request.ResponseKind().(*kmsg.ProduceResponse)
		for _, topic := range request.(*kmsg.ProduceRequest).Topics {
			answer := kmsg.ProduceResponseTopic{Topic: topic.Topic, TopicID: topic.TopicID}
			for _, p := range topic.Partitions {
				refused := kmsg.NewProduceResponseTopicPartition()
				refused.Partition, refused.ErrorCode, refused.BaseOffset = p.Partition, with.Code, -1
				answer.Partitions = append(answer.Partitions, refused)
			}
			response.Topics = append(response.Topics, answer)
		}
		return response, nil, true
	})
	return func() { isOver.Store(true) }
}

// This also pins the line of franz-go's log from which retried errors are read.
func TestErrorsAreCountedByNameAlsoWhenTheyAreRetried(t *testing.T) {
	for refusal, isGivenUp := range map[*kerr.Error]bool{
		kerr.NotEnoughReplicas: false, kerr.NotLeaderForPartition: false, kerr.MessageTooLarge: true,
	} {
		r, name := newRig(t, 1, nil), kafkaName(refusal.Message)
		end := r.refuse(refusal)
		l := r.start(Config{})
		r.must(until(t.Context(), func() string {
			if l.Errors(0, math.MaxInt64).Refused[name] == 0 {
				return "no send was refused with " + name
			}
			return ""
		}))
		end()
		r.must(l.WaitMore(t.Context(), 1))
		v, met := r.judge(l), l.Errors(0, math.MaxInt64)
		if len(met.Refused) != 1 || (met.GivenUp[name] > 0) != isGivenUp || met.GivenUp[name] != int64(v.Failed) {
			t.Errorf("%s: %+v, and %d sends have failed", name, met, v.Failed)
		}
		if later := l.Errors(r.recorder.Now()+int64(time.Second), math.MaxInt64); len(later.Refused) > 0 {
			t.Errorf("%s: a later window has %+v", name, later)
		}
	}
}

func TestRecordsThatTheRunnerCutsShortAreNotGivenUp(t *testing.T) {
	r := newRig(t, 1, nil)
	r.refuse(kerr.NotEnoughReplicas)
	l := r.start(Config{})
	r.must(l.SendNow(t.Context()))
	l.Close()
	if met := l.Errors(0, math.MaxInt64); len(met.GivenUp) > 0 {
		t.Errorf("%+v", met)
	}
}

func TestOnlyNewRecordsOnEveryPartitionEndTheWait(t *testing.T) {
	r := newRig(t, 3, nil)
	l := r.start(Config{})
	_, err := l.WaitPartitions(t.Context(), r.bootstrap, 2)
	r.must(err)
	end := r.refuse(kerr.NotEnoughReplicas)
	brief, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	if stalled, err := l.WaitPartitions(brief, r.bootstrap, 1); err == nil || len(stalled) != 3 {
		t.Errorf("while all is refused: %v, %v", stalled, err)
	}
	end()
	_, err = l.WaitPartitions(t.Context(), r.bootstrap, 1)
	r.must(err)

	w, stop := l.acks.watch(math.MaxInt64)
	defer stop()
	l.acks.add(history.Slot{Topic: "a", Partition: 0}, 0, math.MaxInt64)
	l.acks.add(history.Slot{Topic: "a", Partition: 1}, 0, math.MaxInt64-1)
	if stalled := l.stalled(w, 1, math.MaxInt); !slices.Equal(stalled, []string{"a/1", "a/2"}) {
		t.Errorf("with a new record on a/0 and an old one on a/1: %v", stalled)
	}
}

func TestALoadThatSendsNothingOnlyHasToGetItsAnswers(t *testing.T) {
	for _, config := range []Config{{Messages: 1}, {Holds: []int64{1}}} {
		r := newRig(t, 3, nil)
		l := r.start(config)
		if _, err := l.WaitPartitions(t.Context(), r.bootstrap, 1); err != nil || l.Acked() != 1 {
			t.Errorf("%+v: %d acknowledged: %v", config, l.Acked(), err)
		}
	}
}

func TestAddedPartitionsAreWrittenToAndRead(t *testing.T) {
	r := newRig(t, 2, nil)
	l := r.start(Config{Consume: true})
	r.must(l.WaitAcked(t.Context(), 20))
	_, err := r.admin.CreatePartitions(t.Context(), 18, "a")
	r.must(err)
	r.must(l.Discover(t.Context(), r.bootstrap))
	_, err = l.WaitPartitions(t.Context(), r.bootstrap, 1)
	r.must(err)
	v := r.judge(l)
	if v.Violations() != 0 || v.Partitions != 20 || slices.Contains(slices.Collect(maps.Values(v.Extent)), "") {
		t.Errorf("%+v", v)
	}
}

func TestEverySettingReachesTheBrokerAndKeepsTheVerdictClean(t *testing.T) {
	for _, config := range []Config{
		{NoIdempotence: true}, {NoIdempotence: true, LeaderOnly: true},
		{Compression: "none"}, {Compression: "gzip"}, {Compression: "snappy"}, {Compression: "lz4"}, {Compression: "zstd"},
	} {
		r := newRig(t, 1, nil)
		var acks atomic.Int32
		r.cluster.ControlKey(kmsg.Produce.Int16(), func(request kmsg.Request) (kmsg.Response, error, bool) {
			acks.Store(int32(request.(*kmsg.ProduceRequest).Acks))
			return nil, nil, false
		})
		config.Messages, config.Shapes = 5, []Shape{{Rate: 500, Sizes: []int{2000}}}
		l := r.start(config)
		r.must(l.WaitSent(t.Context()))
		reader, err := kgo.NewClient(append(clientOptions(r.bootstrap), kgo.ConsumeTopics("a"))...)
		r.must(err)
		first := reader.PollFetches(t.Context()).Records()[0]
		reader.Close()
		codec := codecNames[first.Attrs.CompressionType()]
		if (acks.Load() == 1) != config.LeaderOnly || (first.ProducerID < 0) != config.NoIdempotence ||
			config.Compression != "" && codec != config.Compression {
			t.Errorf("%+v: acks %d, producer %d, codec %s", config, acks.Load(), first.ProducerID, codec)
		}
		if v := r.judge(l); v.Violations() != 0 || v.InLog != 5 {
			t.Errorf("%+v: %+v", config, v)
		}
	}
}

// At the first rate, the records would take longer than any test may.
func TestTheRateChangesAndComesBack(t *testing.T) {
	r := newRig(t, 1, nil)
	l := r.start(Config{Shapes: []Shape{{Rate: 1, Sizes: []int{100}}}})
	l.SetRate(5000)
	r.must(l.WaitAcked(t.Context(), 1000))
	if previous := l.SetRate(0); previous != 5000 || l.Rate() != 1 {
		t.Errorf("from %d back to %v", previous, l.Rate())
	}
	if v := r.judge(l); v.Violations() != 0 {
		t.Errorf("%+v", v)
	}
}

func TestAStepExplainsWhatItHasRemovedAndNoMore(t *testing.T) {
	setRetention := func(r *rig, ms string) {
		_, err := r.admin.AlterTopicConfigs(t.Context(), []kadm.AlterConfig{{Name: "retention.ms", Value: &ms}}, "a")
		r.must(err)
	}
	for lost, step := range map[int]func(*rig){
		4: func(r *rig) { r.recorder.Removals().Deleted(history.Slot{Topic: "a"}, 6) },
		0: func(r *rig) {
			setRetention(r, "4000")
			NoteRetention(t.Context(), r.bootstrap, []string{"a"}, r.recorder)
			setRetention(r, "-1")
		},
	} {
		r := newRig(t, 1, nil)
		l := r.start(Config{Messages: 20})
		r.must(l.WaitSent(t.Context()))
		step(r)
		r.must(r.cluster.DeleteRecords("a", 0, 10))
		if v := r.judge(l); v.Counts[verdict.AckedLost] != lost || v.Violations() != lost {
			t.Errorf("got %v, want %d lost", v.Counts, lost)
		}
	}
}

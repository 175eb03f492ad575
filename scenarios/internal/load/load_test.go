package load

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

// What follows a release may take a few milliseconds only, and has to meet a producer
// that is sending, also when the producer had not come to its hold yet.
func TestReleaseReturnsWhenTheLoadIsSending(t *testing.T) {
	_, recorder, bootstrap := streamOn(t, "a")
	l, err := Start(t.Context(), Config{ID: "l", Bootstrap: bootstrap, Topics: []string{"a"}, Shapes: []Shape{{Rate: 50, Sizes: []int{100}}}, Messages: 12, Keys: 1, Holds: []int64{5, 10}}, recorder)
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	for _, hold := range []int64{5, 10} {
		if err := l.Release(t.Context()); err != nil || l.Sent() <= hold {
			t.Fatalf("released from the hold after %d records, %d are sent: %v", hold, l.Sent(), err)
		}
	}
	if err := l.Release(t.Context()); err == nil {
		t.Error("a release without a hold was accepted")
	}
}

func TestSendNowSendsAheadOfTimeButPassesNoHoldAndNoEnd(t *testing.T) {
	for name, config := range map[string]Config{"hold": {Holds: []int64{20}}, "end": {Messages: 20}} {
		_, recorder, bootstrap := streamOn(t, "a")
		config.ID, config.Bootstrap, config.Topics, config.Keys = "l", bootstrap, []string{"a"}, 1
		config.Shapes = []Shape{{Rate: 1, Sizes: []int{100}}}
		l, err := Start(t.Context(), config, recorder)
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		for calls := int64(1); calls <= 25; calls++ {
			if err := l.SendNow(t.Context()); err != nil || l.Sent() < min(calls, 20) || l.Sent() > 20 {
				t.Fatalf("%s at 20 records: %d are sent after %d calls: %v", name, l.Sent(), calls, err)
			}
		}
	}
}

func TestEveryPartitionGetsAKey(t *testing.T) {
	for _, partitions := range []int{1, 3, 30, 1000} {
		keys, covered := coveringKeys("", 8, partitions), map[int]bool{}
		for _, key := range keys {
			covered[byKey().ForTopic("").Partition(&kgo.Record{Key: []byte(key)}, partitions)] = true
		}
		if len(covered) != partitions || len(keys) < 8 || len(keys) >= 8+partitions {
			t.Errorf("%d keys go to %d of %d partitions", len(keys), len(covered), partitions)
		}
	}
}

package dataplane

import (
	"maps"
	"testing"
	"time"

	"github.com/ister-mq/ister/broker/internal/dataapi"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

func TestCheckpointRoundTripAndDamage(t *testing.T) {
	marks := map[model.Partition]model.Offset{
		{Topic: model.TopicID{1}, Index: 0}: 5, {Topic: model.TopicID{1}, Index: 1}: 0, {Topic: model.TopicID{2}, Index: 7}: 1 << 40,
	}
	b := encodeMarks(marks)
	got := decodeMarks(b)
	if len(got) != len(marks) {
		t.Fatalf("got %v", got)
	}
	for id, offset := range marks {
		if got[id] != offset {
			t.Errorf("%s: got %d, want %d", id, got[id], offset)
		}
	}
	for i := range b {
		damaged := append([]byte{}, b...)
		damaged[i] ^= 1
		if decodeMarks(damaged) != nil {
			t.Fatalf("damage at byte %d goes unseen", i)
		}
		if decodeMarks(b[:i]) != nil {
			t.Fatalf("a file cut at %d is trusted", i)
		}
	}
}

func FuzzCheckpoint(f *testing.F) {
	f.Add(encodeMarks(map[model.Partition]model.Offset{{Index: 1}: 2}))
	f.Add([]byte(marksMagic))
	f.Fuzz(func(t *testing.T, b []byte) {
		got := decodeMarks(b)
		if got != nil && !maps.Equal(decodeMarks(encodeMarks(got)), got) {
			t.Fatalf("%v changed over its encoding", got)
		}
	})
}

func TestThrottleSpendsItsRateAndPaysBack(t *testing.T) {
	now := time.Unix(0, 0)
	var th throttle
	th.rate.Store(1000)
	if got := th.take(5000, now); got != 250 {
		t.Fatalf("a fresh bucket gives %d, want a quarter of a second", got)
	}
	th.spend(1250) // one batch larger than what was there
	if got := th.take(1, now.Add(500*time.Millisecond)); got != 0 {
		t.Fatalf("the overdraft is not paid back: %d", got)
	}
	if got := th.take(1, now.Add(1100*time.Millisecond)); got != 1 {
		t.Fatalf("paid back, yet %d", got)
	}
	var free throttle
	if got := free.take(7, now); got != 7 {
		t.Fatalf("no bound gives %d", got)
	}
}

func TestWaitQueueKeepsOrderAndExpires(t *testing.T) {
	call := &produceCall{request: &dataapi.ProduceRequest{}}
	at := time.Unix(100, 0)
	var q waitQueue
	for i := range 300 {
		q.push(waiter{call: call, last: model.Offset(i), deadline: at.Add(time.Duration(i%2) * time.Hour)})
	}
	expired := q.expire(at.Add(time.Minute), true, false, nil)
	if len(expired) != 150 {
		t.Fatalf("%d expired", len(expired))
	}
	for _, w := range expired {
		if !refusal.Is(w.err, refusal.OutcomeUnknown) || w.last%2 != 0 {
			t.Fatalf("expired %+v", w)
		}
	}
	for want := 1; want < 300; want += 2 {
		w, ok := q.front()
		if !ok || w.last != model.Offset(want) {
			t.Fatalf("front is %d, want %d", w.last, want)
		}
		q.pop()
		q.push(waiter{call: call, last: model.Offset(1000 + want)})
	}
	if w, _ := q.front(); w.last != 1001 {
		t.Fatalf("front is %d after the old ones", w.last)
	}
}

func TestPollsOverFewPartitionsNeverRest(t *testing.T) {
	for _, c := range []struct {
		took time.Duration
		n    int
		want time.Duration
	}{
		{time.Second, 1, 0}, // it waited for a disk, or the machine is busy
		{time.Second, 20, 0},
		{time.Millisecond, 1000, 8 * time.Millisecond},
		{time.Second, 1000, 80 * time.Millisecond},
		{100 * time.Microsecond, 1000, 0},
		{time.Second, 100_000, pollRestMax},
	} {
		if got := restOf(c.took, c.n, 2); got != c.want {
			t.Errorf("after %s for %d partitions it rests for %s, want %s", c.took, c.n, got, c.want)
		}
	}
}

package load

import (
	"math"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/ister-mq/ister/scenarios/internal/history"
	"github.com/ister-mq/ister/scenarios/internal/verdict"
)

func TestTopicsGetTheirShareOfAnyNumberOfTurns(t *testing.T) {
	for seed := range uint64(200) {
		random := rand.New(rand.NewPCG(seed, 0))
		shapes := []Shape{{Rate: 0}, {Rate: random.Float64()}}
		for range random.IntN(6) {
			shapes = append(shapes, Shape{Rate: math.Pow(10, 5*random.Float64()-3)})
		}
		turns, got, n := newTurns(shapes), make([]float64, len(shapes)), random.IntN(5000)
		for range n {
			got[turns.next()]++
		}
		for i, s := range shapes {
			if want := float64(n) * s.Rate / turns.rate; math.Abs(got[i]-want) > 2 || got[0] > 0 {
				t.Fatalf("seed %d: topic %d of %v has %v of %d turns, want %v", seed, i, shapes, got, n, want)
			}
		}
	}
}

func TestACurveWithWeightsAndStoredBytesIsSentInFull(t *testing.T) {
	for _, producers := range []int{1, 3} {
		_, recorder, bootstrap := streamOn(t, "a", "b", "idle")
		// The curve holds 50 records, and the weights make 100 and 25 of them.
		curve := history.NewCurve(history.Point{},
			history.Point{At: 50 * time.Millisecond, Rate: 1000}, history.Point{At: 100 * time.Millisecond})
		l, err := Start(t.Context(), Config{
			ID: "l", Bootstrap: bootstrap, Topics: []string{"a", "b", "idle"}, Keys: 4, Consume: true,
			Producers: producers, Curve: curve, Shapes: []Shape{
				{Rate: 1000, Weight: new(2.0), Sizes: []int{100}},
				{Rate: 1000, Weight: new(0.5), Sizes: []int{100}},
				{Rate: 1000, Weight: new(0.0), Sizes: []int{100}, StoredBytes: 1_000_003},
			},
		}, recorder)
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()

		stored := storedRecords(1_000_003, int64(len(l.layout.Load().keys["idle"])))
		if got := recorder.Progress(); got.Acked < stored || got.Delivered < stored {
			t.Errorf("the load began with %+v of %d stored records", got, stored)
		}
		if offers, _ := l.Offers(); offers[0].From != offers[0].Origin {
			t.Fatalf("the offer leaves out the first %d ns of its curve", offers[0].From-offers[0].Origin)
		}
		if err := l.WaitAcked(t.Context(), stored+125); err != nil {
			t.Fatal(err)
		}
		// The rate is 0 by now, so only records out of turn can end this wait.
		if stalled, err := l.WaitPartitions(t.Context(), bootstrap, 2); err != nil {
			t.Fatal(stalled, err)
		}
		if err := l.Stop(t.Context()); err != nil {
			t.Fatal(err)
		}
		due := map[string]int{}
		for _, s := range recorder.Snapshot().Sends {
			if s.Due != 0 {
				due[s.Topic]++
			}
		}
		offers, end := l.Offers()
		if due["a"] != 100 || due["b"] != 25 || due["idle"] != 0 || offers[0].DueBefore(end) != 125 {
			t.Errorf("%d producers: %v of %d records were sent when due", producers, due, offers[0].DueBefore(end))
		}
		read, err := l.Read(t.Context(), bootstrap)
		if err != nil {
			t.Fatal(err)
		}
		v, err := verdict.Judge(recorder.Snapshot(), "l", read)
		if err != nil || v.Violations() > 0 || int64(v.InLog) != l.Sent() {
			t.Errorf("%d sent: %+v, %v", l.Sent(), v, err)
		}
	}
}

func TestNoRecordIsDueAtAHoldOrAfterTheLast(t *testing.T) {
	l := startSlowLoad(t, Config{Messages: 9, Holds: []int64{4}})
	if err := l.WaitAcked(t.Context(), 4); err != nil {
		t.Fatal(err)
	}
	released := l.recorder.Now()
	if err := l.Release(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := l.WaitSent(t.Context()); err != nil {
		t.Fatal(err)
	}
	for _, s := range l.recorder.Snapshot().Sends[4:] {
		if s.Since() < released {
			t.Errorf("record %d has waited since %d, and the hold ended at %d", s.Seq, s.Since(), released)
		}
	}
	const later = int64(time.Hour)
	offers, _ := l.Offers()
	if len(offers) != 2 || offers[0].DueBefore(later) != 4 || offers[1].DueBefore(later) != 4 {
		t.Errorf("got %+v, want four records before the hold, and four after the one that ends it", offers)
	}
}

package timeleft

import (
	"math"
	"math/rand/v2"
	"testing"
	"time"
)

type operation struct {
	moves, movesDone, movesFailed int32
	bytes, bytesDone              int64
}

func (o operation) GetMovesTotal() int32  { return o.moves }
func (o operation) GetMovesDone() int32   { return o.movesDone }
func (o operation) GetMovesFailed() int32 { return o.movesFailed }
func (o operation) GetBytesTotal() int64  { return o.bytes }
func (o operation) GetBytesDone() int64   { return o.bytesDone }

func TestTheTimeLeftCountsMovesAndBytes(t *testing.T) {
	const unknown = 0
	for op, want := range map[operation]time.Duration{
		{bytes: 100, bytesDone: 25}: 30 * time.Second,
		{moves: 4, movesDone: 2}:    10 * time.Second,
		// The few bytes were copied first.
		{moves: 4996, movesDone: 996, bytes: 1 << 20, bytesDone: 1 << 20}: 40 * time.Second,
		// The empty replicas are done, and a throttle holds the last one back.
		{moves: 5000, movesDone: 4999, bytes: 100 << 20, bytesDone: 10 << 20}: 90 * time.Second,
		// Large replicas copy side by side.
		{moves: 10, bytes: 10 << 30, bytesDone: 5 << 30}: 10 * time.Second,
		{moves: 4, movesDone: 1, movesFailed: 1}:         10 * time.Second,
		{moves: 1, bytes: 1 << 50, bytesDone: 1}:         unknown,
		{moves: 4}:                                       unknown,
		{}:                                               unknown,
		{bytes: 1, bytesDone: 2}:                         unknown,
	} {
		if got, isKnown := estimate(op, Work{}, 10*time.Second); got != want || isKnown != (want != unknown) {
			t.Errorf("%+v: got %v %v, expected %v", op, got, isKnown, want)
		}
	}
}

// The rate changes now and then, by a throttle or by itself, and the meter is asked at random intervals. After a
// throttle it never tells the earlier rate. Otherwise it may for two windows.
func TestAMeterTellsThePresentRate(t *testing.T) {
	for seed := range uint64(200) {
		random := rand.New(rand.NewPCG(seed, 0))
		now, op := time.Unix(1e9, 0), operation{moves: 1, bytes: 1 << 38}
		var meter Meter
		var throttle int64
		for range 6 {
			rate, changedAt, isThrottled := int64(64<<10)<<random.IntN(8), now, random.IntN(2) == 0
			if isThrottled {
				throttle++
			}
			for now.Sub(changedAt) < 30*time.Second {
				pause := time.Duration(100+random.IntN(1900)) * time.Millisecond
				now = now.Add(pause)
				op.bytesDone += int64(float64(rate) * pause.Seconds())
				meter = meter.Note(now, Done(op), throttle)
				got, isKnown := meter.BytesPerSecond()
				if isDue := now.Sub(changedAt) > 3*window; !isDue && (!isThrottled || !isKnown) {
					continue
				}
				left, _ := meter.Left(op)
				wantLeft := float64(op.bytes-op.bytesDone) / float64(rate)
				if math.Abs(float64(got)/float64(rate)-1) > 0.01 || math.Abs(left.Seconds()/wantLeft-1) > 0.01 {
					t.Fatalf("seed %d, %v after the change: %d B/s and %v left, expected %d and %.0f s",
						seed, now.Sub(changedAt), got, left, rate, wantLeft)
				}
			}
		}
	}
}

func TestAMeterForgetsOldProgress(t *testing.T) {
	now := time.Unix(1e9, 0)
	meter := Meter{}.Note(now, Bytes(0), 0).Note(now.Add(window), Bytes(1<<30), 0)
	if rate, isKnown := meter.Note(now.Add(time.Hour), Bytes(2<<30), 0).BytesPerSecond(); isKnown {
		t.Errorf("after an hour without a look the rate is %d", rate)
	}
	for after := window; after <= window+windowMax; after += time.Second {
		meter = meter.Note(now.Add(after), Bytes(1<<30), 0)
	}
	if rate, isKnown := meter.BytesPerSecond(); rate != 0 || !isKnown {
		t.Errorf("a copy that stands still has the rate %d, %v", rate, isKnown)
	}
}

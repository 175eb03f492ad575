package history

import (
	"math"
	"math/rand/v2"
	"testing"
	"time"
)

func TestWhenTheRecordsOfACurveAreDue(t *testing.T) {
	const s = time.Second
	for name, c := range map[string]struct {
		points []Point
		n      int64
		want   time.Duration
	}{
		"steady":                  {[]Point{{0, 4}}, 2, s / 2},
		"one an hour":             {[]Point{{0, 1.0 / 3600}}, 2, 2 * time.Hour},
		"before the first point":  {[]Point{{10 * s, 2}, {20 * s, 100}}, 4, 2 * s},
		"a ramp from 0":           {[]Point{{0, 0}, {10 * s, 20}}, 25, 5 * s},
		"a step after silence":    {[]Point{{5 * s, 0}, {5 * s, 10}}, 1, 5100 * time.Millisecond},
		"the last rate stays":     {[]Point{{0, 0}, {s, 10}}, 25, 3 * s},
		"the last before silence": {[]Point{{3 * s, 0.1 / 0.3}, {3 * s, 0}, {9 * s, 0}, {9 * s, 1}}, 1, 3 * s},
		"after the end":           {[]Point{{0, 10}, {2 * s, 0}}, 11, time.Duration(Never)},
		"too small for the clock": {[]Point{{0, 1e-300}}, 1, time.Duration(Never)},
	} {
		got := time.Duration(Offer{To: Never, Curve: NewCurve(c.points...), Scale: 1}.DueAt(c.n))
		if (got - c.want).Abs() > 5*time.Millisecond {
			t.Errorf("%s: record %d is due at %s, want %s", name, c.n, got, c.want)
		}
	}
}

// drawPoints has steps, silences and fractions.
func drawPoints(random *rand.Rand) (points []Point) {
	at := time.Duration(0)
	for range 1 + random.IntN(8) {
		at += time.Duration(random.IntN(4)) * time.Second
		rate := []float64{0, random.Float64(), 200 * random.Float64()}[random.IntN(3)]
		points = append(points, Point{at, rate})
	}
	return points
}

// referenceRate interpolates without any index.
func referenceRate(points []Point, at time.Duration) float64 {
	for i, p := range points {
		if at < p.At && i == 0 {
			return p.Rate
		} else if at < p.At {
			before := points[i-1]
			return before.Rate + (p.Rate-before.Rate)*float64(at-before.At)/float64(p.At-before.At)
		}
	}
	return points[len(points)-1].Rate
}

func TestTheRecordsOfAnOfferAddUpToTheIntegralOfItsCurve(t *testing.T) {
	const step = 10 * time.Millisecond
	for seed := range uint64(300) {
		random := rand.New(rand.NewPCG(seed, 0))
		points, skipped := drawPoints(random), time.Duration(random.IntN(500))*step
		o := Offer{Origin: 1e9, From: 1e9 + int64(skipped), To: Never, Curve: NewCurve(points...)}
		o.Scale = 3 * random.Float64()
		integral, due := 0.0, int64(0)
		for at := skipped; at < 30*time.Second; at += step {
			integral += o.Scale * referenceRate(points, at+step/2) * step.Seconds()
			end := o.Origin + int64(at+step)
			for ; o.DueAt(due+1) < end; due++ {
				if o.DueAt(due+2) < o.DueAt(due+1) {
					t.Fatalf("seed %d: record %d is due before its predecessor", seed, due+2)
				}
			}
			if behind := integral - float64(due); behind < -1e-3 || behind > 1+1e-3 || o.DueBefore(end) != due {
				t.Fatalf("seed %d at %s: %d due, %d counted, integral %f", seed, at, due, o.DueBefore(end), integral)
			}
		}
		area := 0.0
		for _, ramp := range o.Ramps(0, o.Origin+30e9) {
			area += (ramp.FromRate + ramp.ToRate) / 2 * ramp.Lasts.Seconds()
		}
		if math.Abs(area-integral) > 1e-3 {
			t.Fatalf("seed %d: the ramps hold %f records, the curve %f", seed, area, integral)
		}
	}
}

package bandwidth

import (
	"testing"
	"time"
)

func TestLearnedCapacityAgesAndCapsADeclaredOne(t *testing.T) {
	const sighted = 2e6
	for _, c := range []struct {
		declared    float64
		age         time.Duration
		want, known float64
	}{
		{age: reportedFor, want: sighted, known: sighted},
		{age: 2 * reportedFor, known: sighted},
		{age: 2 * learnedKept},
		{declared: 2.2e6, age: time.Second, want: 2.2e6, known: 2.2e6},
		{declared: 100e6, age: time.Second, want: sighted, known: 100e6},
		{declared: 100e6, age: 2 * reportedFor, want: 100e6, known: 100e6},
	} {
		link := capacity{declared: c.declared}
		for second := range int64(sightingsMin) {
			link.sight(time.Unix(second, 0), sighted)
		}
		link.tick(c.age, new(meter), true)
		if got := link.use().Capacity; got != int64(c.want) || link.known() != c.known {
			t.Errorf("%+v: it reports %d, and work begins by %.0f", c, got, link.known())
		}
	}
}

package verb

import (
	"slices"
	"testing"
	"time"
)

func TestHPAFormula(t *testing.T) {
	for name, c := range map[string]struct {
		current int
		loads   []float64
		want    int
	}{
		"exact":                      {3, []float64{0.8, 0.8, 0.8}, 4},
		"rounds up":                  {3, []float64{0.9, 0.9, 0.9}, 5},
		"takes the mean":             {3, []float64{1, 0.4, 0.4}, 3},
		"tolerates a tenth more":     {3, []float64{0.66, 0.66, 0.66}, 3},
		"but no more":                {3, []float64{0.67, 0.67, 0.67}, 4},
		"tolerates a tenth less":     {10, slices.Repeat([]float64{0.54}, 10), 10},
		"goes down":                  {6, slices.Repeat([]float64{0.3}, 6), 3},
		"idle":                       {3, []float64{0, 0, 0}, 1},
		"missing is 0 going up":      {4, []float64{1, 1, 1}, 5},
		"missing does not reverse":   {6, []float64{0.9, 0.9}, 6},
		"missing is the target down": {6, []float64{0.1, 0.1, 0.1}, 4},
		"missing beside the target":  {6, []float64{0.6}, 6},
	} {
		if got := hpaReplicas(c.current, c.loads, 0.6); got != c.want {
			t.Errorf("%s: %d brokers with %v give %d, want %d", name, c.current, c.loads, got, c.want)
		}
	}
}

func TestHPALimitsARiseAndStabilizesAFall(t *testing.T) {
	h := hpa{window: 45 * time.Second}
	current := 3
	var got []int
	// The load is that of all brokers together, at each sync.
	for i, load := range []float64{0.6, 12, 12, 5.9, 2.9, 2.9, 2.9, 2.9} {
		h.sync(time.Duration(i)*hpaSyncPeriod, current, slices.Repeat([]float64{load / float64(current)}, current), 0.6)
		current = h.desired
		got = append(got, current)
	}
	if want := []int{3, 7, 14, 14, 14, 10, 5, 5}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	h.sync(time.Hour, current, nil, 0.6)
	if h.desired != 0 {
		t.Errorf("without figures it wants %d", h.desired)
	}
}

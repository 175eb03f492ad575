//go:build linux

package main

import (
	"context"
	"math"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ister-mq/ister/internal/leaf/sleep"
)

// onSlowedMachine is the rate of a JVM that gains for seven passes. From the third, its machine is half as fast.
func onSlowedMachine(pass float64) float64 {
	rate := math.Pow(1.1, min(pass, 7))
	if pass >= 3 {
		return rate / 2
	}
	return rate
}

func TestWarmUpEndsWhenGainsDoOrAtItsBound(t *testing.T) {
	const pass, bound = 10 * time.Second, 200 * time.Second
	for name, tt := range map[string]struct {
		rate   func(pass float64) float64
		took   time.Duration
		isWarm bool
	}{
		"warm from the start":     {func(float64) float64 { return 1 }, pass + warmTime, true},
		"faster for five passes":  {func(n float64) float64 { return min(n, 5) }, 5*pass + warmTime, true},
		"small gains that add up": {func(n float64) float64 { return math.Pow(1.03, n) }, bound, false},
		"the machine slows down":  {onSlowedMachine, 7*pass + warmTime, true},
		"nothing is measured":     {func(float64) float64 { return unmeasured }, bound, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			passes := 0.0
			load := &work{figures: []figure{rate}, run: func(ctx context.Context, _ turn) ([]float64, error) {
				passes++
				return []float64{tt.rate(passes)}, sleep.For(ctx, pass) // in virtual time
			}}
			s := new(system)
			err := new(comparison).warm(t.Context(), s, []*work{load}, bound)
			said := s.warming.describe()
			if err != nil || s.warming.took != tt.took || strings.Contains(said, "may still") == tt.isWarm {
				t.Errorf("%s: got %q and %v, expected %s and warm %v", name, said, err, tt.took, tt.isWarm)
			}
		})
	}
}

func TestWarmUpGoesByCPUTimeWhereItIsMeasured(t *testing.T) {
	w := &work{figures: []figure{rate, cpuEach, p99}}
	if gain := speedUp(w.costs([]float64{1, 11, 1}), w.costs([]float64{1, 10, 5})); gain < warmGain {
		t.Errorf("a tenth less CPU time counts as a gain of %.2f", gain)
	}
}

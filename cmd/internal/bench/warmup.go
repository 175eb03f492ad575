//go:build linux

package main

import (
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/ister-mq/ister/internal/leaf/xslices"
)

const (
	// isterWarmUpMax is enough for a program that compiles nothing while it runs.
	isterWarmUpMax = 10 * time.Second
	// A JVM is warm once its costs have not fallen by warmGain in warmPasses passes over the loads, which have taken at
	// least warmTime. One pass is not enough, since the machine's noise can hide a gain.
	warmGain   = 1.05
	warmPasses = 2
	warmTime   = 2 * time.Minute
	// A pass whose costs have risen by warmLoss begins the wait anew. The machine has become slower, and against the
	// earlier costs no gain would show.
	warmLoss = 1.15
)

// warming follows the speed of a system over the passes of its warm-up.
type warming struct {
	reference  []float64     // the costs of the latest pass that was a gain or a loss
	changedAt  time.Duration // the end of that pass
	flatPasses int           // how many have followed it
	took       time.Duration
}

// note takes a pass, which has ended so long after the warm-up began. Lower costs are better.
func (w *warming) note(costs []float64, at time.Duration) {
	w.took = at
	if w.isFlat(costs) {
		w.flatPasses++
		return
	}
	w.reference = costs
	w.changedAt = at
	w.flatPasses = 0
}

func (w *warming) isFlat(costs []float64) bool {
	if w.reference == nil {
		return false
	}
	gain := speedUp(w.reference, costs)
	return gain < warmGain && gain > 1/warmLoss
}

// speedUp is the geometric mean over the costs that both passes have measured, and NaN if there are none.
func speedUp(before, after []float64) float64 {
	var sum, n float64
	for i := range before {
		if ratio := before[i] / after[i]; ratio > 0 && !math.IsInf(ratio, 0) {
			sum += math.Log(ratio)
			n++
		}
	}
	return math.Exp(sum / n)
}

func (w *warming) isWarm() bool { return w.flatPasses >= warmPasses && w.took-w.changedAt >= warmTime }

func (w *warming) describe() string {
	if w.isWarm() {
		return fmt.Sprintf("%.0f s of warm-up, and gained less than %.0f %% in the last %.0f s",
			w.took.Seconds(), (warmGain-1)*100, (w.took - w.changedAt).Seconds())
	}
	return fmt.Sprintf("%.0f s of warm-up, and **may still have been getting faster**", w.took.Seconds())
}

// warmUp gives a JVM the time to compile what the works use. Their failures are left to the turns to report.
func (c *comparison) warmUp(ctx context.Context) {
	loads := xslices.Filter(c.works, func(w *work) bool { return w.isWarmUp })
	if len(loads) == 0 && *useKafka {
		loads = xslices.Filter(works(), func(w *work) bool { return w.isWarmUp && !w.isLong })
	}
	for _, s := range c.systems {
		bound := *warmUp
		if !s.isJVM {
			bound = min(bound/20, isterWarmUpMax)
		}
		if s.isFlushing || len(loads) == 0 || bound <= 0 {
			continue
		}
		c.say("warming %s up for at most %s", s.name, bound)
		if err := c.warm(ctx, s, loads, bound); err != nil {
			c.say("warm-up: %v", err)
		}
	}
	c.settle(ctx, 15*time.Second)
}

// warm runs the loads in passes until the system is warm. It begins no load after the bound.
func (c *comparison) warm(ctx context.Context, s *system, loads []*work, bound time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, bound+turnTimeout)
	defer cancel()
	slice := min(bound/time.Duration(len(loads)), 3*time.Second)
	began := time.Now()
	for !s.warming.isWarm() {
		var costs []float64
		for _, w := range loads {
			s.warming.took = time.Since(began)
			if s.warming.took >= bound {
				return nil
			}
			values, err := w.run(ctx, turn{s, slice, 0, c})
			if err != nil {
				return err
			}
			costs = append(costs, w.costs(values)...)
		}
		if s.isJVM && s.warming.reference != nil {
			c.say("%s has %.2f times the speed of its last change", s.name, speedUp(s.warming.reference, costs))
		}
		s.warming.note(costs, time.Since(began))
	}
	return nil
}

// costs are the values that tell whether a system gets faster: its CPU time, if the work measures that. A rate may be
// bound by the client or the disk while a JVM still compiles.
func (w *work) costs(values []float64) (costs []float64) {
	hasCPU := slices.ContainsFunc(w.figures, figure.isCPU)
	for i, value := range values {
		if w.figures[i].isRate {
			value = 1 / value
		}
		if !hasCPU || w.figures[i].isCPU() {
			costs = append(costs, value)
		}
	}
	return costs
}

//go:build linux

package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/ister-mq/ister/admin/perf"
)

// sweepRates are offered one after another, in records a second.
var sweepRates = []int{2000, 5000, 10_000, 20_000, 30_000, 40_000, 60_000, 80_000}

const (
	// usualRateMin and usualRateMax bound the rates that are always measured, and that warm a system up.
	usualRateMin, usualRateMax = 5000, 20_000
	// promptMS is the p99 below which a system keeps up with a rate.
	promptMS = 100
	// saturatedMS is the p99 after which no higher rate is offered, once the usual rates are done.
	saturatedMS = 1000
)

// openMessaging is the OpenMessaging Benchmark's usual shape, with the batching of its Kafka driver.
func openMessaging(producers int) perf.Workload {
	w := paced(0, 100)
	w.Clients, w.RecordBytes, w.Keys = producers, 1024, 10_000
	w.Linger, w.BatchBytes = time.Millisecond, 128<<10
	return w
}

func isUsual(rate int) bool { return rate >= usualRateMin && rate <= usualRateMax }

// sweep has a figure for each of sweepRates, and then the highest of them with a p99 below promptMS.
func sweep(producers int) *work {
	var figures []figure
	for _, rate := range sweepRates {
		f := p99
		f.label = fmt.Sprintf("p99 at %s/s", number(float64(rate)))
		figures = append(figures, f)
	}
	highest := figure{label: fmt.Sprintf("highest rate with p99 under %d ms", promptMS), unit: "/s", isRate: true}
	shape := openMessaging(producers)
	return &work{
		name:    fmt.Sprint("sweep-", producers),
		title:   fmt.Sprintf("%d producers, 1 KiB with keys, 100 partitions, TLS", producers),
		figures: append(figures, highest),
		isSweep: true, isWarmUp: true, isLong: true, settles: 10 * time.Second,
		run: func(ctx context.Context, t turn) ([]float64, error) {
			return withSession(ctx, t.secure, shape, func(session *perf.Session) ([]float64, error) {
				return climb(func(rate int) (float64, error) { return t.p99At(ctx, session, rate) })
			})
		},
	}
}

// climb measures the p99 at each rate until the system is saturated, and gives the figures of a sweep.
func climb(p99At func(rate int) (ms float64, _ error)) ([]float64, error) {
	values, highest := slices.Repeat([]float64{unmeasured}, len(sweepRates)), 0
	for i, rate := range sweepRates {
		ms, err := p99At(rate)
		if err != nil {
			return nil, fmt.Errorf("at %d records a second: %w", rate, err)
		}
		values[i] = ms
		if ms < promptMS {
			highest = rate
		}
		if ms > saturatedMS && rate >= usualRateMax {
			break
		}
	}
	return append(values, float64(highest)), nil
}

// p99At is the end-to-end latency at a rate, from the time at which each record was due.
func (t turn) p99At(ctx context.Context, session *perf.Session, rate int) (float64, error) {
	if t.isWarmUp() && !isUsual(rate) {
		return unmeasured, nil
	}
	if !t.isWarmUp() {
		if _, err := session.Measure(ctx, perf.Limit{Duration: t.leadIn, Rate: rate}); err != nil {
			return 0, err
		}
	}
	result, err := session.Measure(ctx, perf.Limit{Duration: t.length, Rate: rate})
	if err != nil {
		return 0, err
	}
	values, err := measured{Result: result}.values(p99)
	if err != nil {
		return 0, err
	}
	return values[0], nil
}

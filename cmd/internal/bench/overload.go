//go:build linux

package main

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/admin/perf"
	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

const (
	heavyProducers = 50
	// peakSearchFrom is the first rate of the search for the peak.
	peakSearchFrom = 10_000
	// peakSearchGain is the factor by which a doubled rate must raise the throughput for the search to go on.
	peakSearchGain = 1.2
	// unsaturatedPercent of the peak is nearly all that the heavy producers offer.
	unsaturatedPercent = 190
)

// overload is a small topic beside heavy producers that offer twice the system's own peak.
func overload() *work {
	alone, beside := p99, p99
	alone.label, beside.label = "p99 of the small topic alone", "p99 of the small topic"
	return &work{
		name: "overload", title: "200 small records/s beside 50 producers at twice the peak",
		figures: []figure{
			alone, beside,
			{label: "sustained rate", unit: "/s", isRate: true, goal: 1.2},
			{label: "throughput, of the peak", unit: " %", isRate: true, least: 95},
			{label: "the slowest producer, of the mean", unit: " %", isRate: true, least: 50},
			{label: "ISR shrinks", isNone: true},
			{label: "leader changes", isNone: true},
			{label: "fences", isNone: true},
		},
		run: runOverload, isWarmUp: true, isOnce: true, isLong: true, settles: 10 * time.Second,
	}
}

func runOverload(ctx context.Context, t turn) ([]float64, error) {
	heavy := openMessaging(heavyProducers)
	heavy.Kind = perf.Produce
	heavy.Config = map[string]string{"retention.ms": "30000", "segment.ms": "30000"} // or minutes would fill the disk
	if t.isWarmUp() {
		heavy.Rate = usualRateMin
		return t.figures(ctx, t.endpoint, heavy, cpuEach)
	}
	return withSession(ctx, t.endpoint, paced(200, 3), func(small *perf.Session) ([]float64, error) {
		alone, err := t.measure(ctx, small, p99)
		if err != nil {
			return nil, err
		}
		job := bulkJob{Seeds: t.seeds(), Workload: heavy, Duration: t.length, IsOverload: true}
		return withBulkClient(ctx, job, func(stop io.Closer, lines *bufio.Reader) ([]float64, error) {
			endWatch, err := t.watchChanges(ctx)
			if err != nil {
				return nil, err
			}
			t.length, t.leadIn = *overloadFor, 0
			beside, measureErr := t.measure(ctx, small, p99)
			// The watch ends first, since the heavy producers delete their topic once they are stopped.
			changed, watchErr := endWatch()
			if err := errors.Join(measureErr, watchErr, stop.Close()); err != nil {
				return nil, err
			}
			var served []float64
			if err := json.NewDecoder(lines).Decode(&served); err != nil {
				return nil, fmt.Errorf("read the heavy producers' figures: %w", err)
			}
			return slices.Concat(alone, beside, served, changed), nil
		})
	})
}

// ackCounter counts the records that one client has had acknowledged.
type ackCounter struct{ atomic.Int64 }

// OnProduceBatchWritten implements kgo.HookProduceBatchWritten.
func (c *ackCounter) OnProduceBatchWritten(_ kgo.BrokerMetadata, _ string, _ int32, batch kgo.ProduceBatchMetrics) {
	c.Add(int64(batch.NumRecords))
}

// ackRates is how many records a second each client has had acknowledged while wait ran.
func ackRates(counters []*ackCounter, wait func()) []float64 {
	for _, counter := range counters {
		counter.Store(0)
	}
	began := time.Now()
	wait()
	took := time.Since(began).Seconds()
	return xslices.Map(counters, func(c *ackCounter) float64 { return float64(c.Load()) / took })
}

// offerOverload is the heavy producers' process. It finds the peak, and offers twice that until stop is closed. It
// prints a line when the queues have had a turn's length to fill, and at the end the rate that the system has
// sustained since then, and what servedShares gives.
func offerOverload(ctx context.Context, at endpoint, job bulkJob, stop <-chan struct{}) (err error) {
	var counters []*ackCounter
	connect := func(options ...kgo.Opt) (*kgo.Client, error) {
		counter := new(ackCounter)
		counters = append(counters, counter)
		return at.kafka(append(options, kgo.WithHooks(counter), kgo.ClientID(fmt.Sprint("heavy-", len(counters))))...)
	}
	session, err := perf.Open(ctx, perf.Cluster{Connect: connect, Timeout: sessionTimeout}, job.Workload)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, session.Close(ctx)) }()
	// Open has made each producer write once, which distinguishes the producers from the session's other clients.
	counters = slices.DeleteFunc(counters, func(c *ackCounter) bool { return c.Load() == 0 })
	if len(counters) != job.Workload.Clients {
		return fmt.Errorf("%d of %d producers have written", len(counters), job.Workload.Clients)
	}
	peak, err := findPeak(func(rate int) (float64, error) {
		// The time until the last acknowledgement counts, since at saturation most of them come after the offer.
		result, err := session.Measure(ctx, perf.Limit{Duration: job.Duration, Rate: rate})
		return result.PerSecond(), err
	})
	if err != nil {
		return err
	}

	// What the producers hold at the end could take minutes to send, so the offer is cancelled and not drained.
	offering, cancel := context.WithCancel(ctx)
	ended := make(chan struct{})
	var offerErr error
	go func() {
		defer close(ended)
		_, offerErr = session.Measure(offering, perf.Limit{Rate: int(2 * peak)})
	}()
	defer func() {
		cancel()
		<-ended
	}()
	if err := sleep.For(ctx, job.Duration); err != nil {
		return err
	}
	fmt.Println("begun")
	rates := ackRates(counters, func() {
		select {
		case <-stop:
		case <-ended:
			err = cmp.Or(offerErr, errors.New("the heavy producers have ended early"))
		}
	})
	if err != nil {
		return err
	}
	throughput, slowest := servedShares(rates, peak)
	if throughput > unsaturatedPercent {
		return fmt.Errorf("the system took what was offered, so %.0f records a second are not its peak: "+
			"use a quiet machine, or give more -seconds", peak)
	}
	return json.NewEncoder(os.Stdout).Encode([]float64{peak * throughput / 100, throughput, slowest})
}

// findPeak is the highest throughput at any of the offered rates. A system that falls behind a rate may still take more
// at a higher rate, since its batches grow. So the rate doubles until it is far above the peak and gains little.
func findPeak(throughputAt func(rate int) (float64, error)) (peak float64, _ error) {
	for rate := peakSearchFrom; ; rate *= 2 {
		taken, err := throughputAt(rate)
		if err != nil {
			return 0, fmt.Errorf("offer %d records a second: %w", rate, err)
		}
		hasGained := rate == peakSearchFrom || taken > peakSearchGain*peak
		peak = max(peak, taken)
		if !hasGained && float64(rate) >= 2*peak {
			break
		}
	}
	if peak < 1 {
		return 0, errors.New("nothing was acknowledged in the time: give more -seconds")
	}
	return peak, nil
}

// servedShares is the producers' sum as a percentage of the peak, and the slowest one as a percentage of their mean.
func servedShares(rates []float64, peak float64) (throughput, slowest float64) {
	total := 0.0
	for _, rate := range rates {
		total += rate
	}
	if total == 0 {
		return 0, 0
	}
	return 100 * total / peak, 100 * slices.Min(rates) * float64(len(rates)) / total
}

package perf

import (
	"cmp"
	"math"
	"math/bits"
	"sync/atomic"
	"time"
)

// Result is what a measurement, or an interval of it, has seen.
type Result struct {
	Count   int64         // of the kind's Unit
	Bytes   int64         // of keys and values
	Elapsed time.Duration // until the last acknowledgement
	Latency *Percentiles  // nil: nothing was timed
	// WorstMinute has the highest value of each percentile in any minute. It is nil for a shorter measurement.
	WorstMinute *Percentiles
}

// Percentiles are never too low, and less than 1 % too high.
type Percentiles struct{ P50, P95, P99, P999, Max time.Duration }

// PerSecond is the rate of Count.
func (r Result) PerSecond() float64 { return float64(r.Count) / max(r.Elapsed.Seconds(), 1e-9) }

// BytesPerSecond is the rate of Bytes.
func (r Result) BytesPerSecond() float64 { return float64(r.Bytes) / max(r.Elapsed.Seconds(), 1e-9) }

// The histogram has 2^precisionBits buckets for each power of two of nanoseconds.
const (
	precisionBits = 7
	bucketCount   = (64 - precisionBits) << precisionBits
)

func bucketOf(d time.Duration) int {
	n := uint64(max(d, 0))
	shift := max(bits.Len64(n)-precisionBits-1, 0)
	return shift<<precisionBits + int(n>>shift)
}

// bucketTop is the longest duration in a bucket.
func bucketTop(bucket int) time.Duration {
	shift := max(bucket>>precisionBits-1, 0)
	return time.Duration(bucket-shift<<precisionBits+1)<<shift - 1
}

// meter is shared by all clients of a measurement.
type meter struct {
	began        time.Time
	count, bytes atomic.Int64
	buckets      [bucketCount]atomic.Int64
}

// now is the meter's clock.
func (m *meter) now() time.Duration { return time.Since(m.began) }

func (m *meter) add(count, bytes int) {
	m.count.Add(int64(count))
	m.bytes.Add(int64(bytes))
}

// done counts one operation that was due at a time of the meter's clock.
func (m *meter) done(due time.Duration, bytes int) {
	m.buckets[bucketOf(m.now()-due)].Add(1)
	m.add(1, bytes)
}

// reading is a meter's state at one time.
type reading struct {
	at           time.Duration
	count, bytes int64
	buckets      [bucketCount]int64
}

func (m *meter) read() *reading {
	r := &reading{at: m.now(), count: m.count.Load(), bytes: m.bytes.Load()}
	for i := range r.buckets {
		r.buckets[i] = m.buckets[i].Load()
	}
	return r
}

// since is what happened after an earlier reading.
func (r *reading) since(before *reading) Result {
	result := Result{Count: r.count - before.count, Bytes: r.bytes - before.bytes, Elapsed: r.at - before.at}
	var timed int64
	for i := range r.buckets {
		timed += r.buckets[i] - before.buckets[i]
	}
	if timed == 0 {
		return result
	}
	at := func(quantile float64) time.Duration {
		bucket := -1
		for rank := int64(math.Ceil(quantile * float64(timed))); rank > 0; {
			bucket++
			rank -= r.buckets[bucket] - before.buckets[bucket]
		}
		return bucketTop(bucket)
	}
	result.Latency = &Percentiles{P50: at(0.5), P95: at(0.95), P99: at(0.99), P999: at(0.999), Max: at(1)}
	return result
}

// minuteSteps is how many overlapping one-minute windows begin in each minute, so that no window boundary splits a
// stall.
const minuteSteps = 6

// minutes finds the worst minute in readings.
type minutes struct {
	starts []*reading // of the minutes that have not ended, and of the last that has
	worst  *Percentiles
}

// add takes the next reading. isLast makes the reading end a minute, however early it comes.
func (m *minutes) add(now *reading, isLast bool) {
	const step = time.Minute / minuteSteps
	if len(m.starts) == 0 {
		m.starts = []*reading{new(reading)}
	}
	if !isLast && now.at/step == m.starts[len(m.starts)-1].at/step {
		return
	}
	isOver := func(start *reading) bool { return now.at/step-start.at/step >= minuteSteps }
	for len(m.starts) > 1 && isOver(m.starts[1]) {
		m.starts = m.starts[1:]
	}
	if p := now.since(m.starts[0]).Latency; p != nil && isOver(m.starts[0]) {
		w := cmp.Or(m.worst, p)
		m.worst = &Percentiles{max(w.P50, p.P50), max(w.P95, p.P95), max(w.P99, p.P99), max(w.P999, p.P999), max(w.Max, p.Max)}
	}
	m.starts = append(m.starts, now)
}

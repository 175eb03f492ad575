package traffic

import (
	"math"
	"slices"
	"time"

	"github.com/ister-mq/ister/broker/internal/placement"
)

const (
	// The recent estimate is the mean over recentWindow.
	recentStep    = time.Second
	recentBuckets = 30
	recentWindow  = recentBuckets * recentStep
	// youngBuckets is the fewest buckets that a mean is taken over, so that one batch does not look like a flood.
	youngBuckets = 2
	// quietShare is the share of the window's mean below which a bucket counts as a pause.
	quietShare = 0.75

	// The lasting estimate is the interquartile mean over lastingWindow. It leaves out the four highest buckets, which
	// is as many as a burst of 90 seconds can touch.
	lastingStep    = 30 * time.Second
	lastingBuckets = 16
	lastingWindow  = lastingBuckets * lastingStep
	// shiftBuckets in a row are no burst. They are a new level if they are shiftFactor times above the lower quartile,
	// or below the upper one. Without that margin, a burst and a minute of noise would add up to one.
	shiftBuckets = lastingBuckets/4 + 1
	shiftFactor  = 2.5
)

// amounts are the bytes written, the bytes read and the requests.
type amounts [3]float32

func (a amounts) traffic() placement.Traffic {
	round := func(x float32) int64 { return int64(math.Round(float64(x))) }
	return placement.Traffic{Written: round(a[0]), Read: round(a[1]), Requests: round(a[2])}
}

// series is the history of one partition, in two rings of buckets. Times count from the start of the ledger.
type series struct {
	last    time.Duration // the end of its latest sample
	recent  [recentBuckets + 1]amounts
	lasting [lastingBuckets + 1]amounts
}

// ring is a view of one ring. Bucket i covers the step that begins at i*step, and the bucket of last is the newest.
type ring struct {
	buckets    []amounts
	step, last time.Duration
}

func (s *series) rings() (recent, lasting ring) {
	return ring{s.recent[:], recentStep, s.last}, ring{s.lasting[:], lastingStep, s.last}
}

// add spreads a count evenly over its period. What lies before the start of the ledger is dropped.
func (s *series) add(count placement.Traffic, from, to time.Duration) {
	a := amounts{float32(count.Written), float32(count.Read), float32(count.Requests)}
	recent, lasting := s.rings()
	recent.add(a, from, to)
	lasting.add(a, from, to)
	s.last = max(s.last, to)
}

func (r ring) add(a amounts, from, to time.Duration) {
	newest := int(max(r.last, to) / r.step)
	oldest := max(0, newest-len(r.buckets)+1)
	for i := max(oldest, int(r.last/r.step)+1); i <= newest; i++ {
		r.buckets[i%len(r.buckets)] = amounts{}
	}
	for i := max(oldest, int(from/r.step)); i <= int(to/r.step); i++ {
		begins := time.Duration(i) * r.step
		share := float32(min(to, begins+r.step)-max(from, begins)) / float32(to-from)
		for kind, amount := range a {
			r.buckets[i%len(r.buckets)][kind] += share * amount
		}
	}
}

// estimate gives each kind's buckets that are complete at end to mean, oldest first, and returns the rates per second.
// End must not be before last.
func (r ring) estimate(end time.Duration, scratch []float32, mean func([]float32) float32) placement.Traffic {
	open, newest := int(end/r.step), int(r.last/r.step)
	first := max(0, open-len(r.buckets)+1)
	if first == open || first > newest {
		return placement.Traffic{}
	}
	var rates amounts
	for kind := range rates {
		values := scratch[:open-first]
		clear(values)
		for i := first; i < open && i <= newest; i++ {
			values[i-first] = r.buckets[i%len(r.buckets)][kind]
		}
		rates[kind] = mean(values) / float32(r.step.Seconds())
	}
	return rates.traffic()
}

// meanSinceOnset is the mean of the buckets. If traffic began within them and still goes on, it is the mean since then.
// Otherwise a partition that has been busy for 3 seconds would show a tenth of its rate.
func meanSinceOnset(values []float32) float32 {
	mean := sum(values) / float32(len(values))
	isBusy := func(v float32) bool { return v > quietShare*mean }
	onset := slices.IndexFunc(values, isBusy)
	if onset <= 0 {
		return mean
	}
	young := values[onset:]
	pause, longestPause := 0, 0
	for _, v := range young {
		pause++
		if isBusy(v) {
			pause = 0
		}
		longestPause = max(longestPause, pause)
	}
	isPeriodic := onset <= longestPause // The window merely begins between two batches.
	hasEnded := 2*pause > len(young)
	if isPeriodic || hasEnded {
		return mean
	}
	if len(young) > youngBuckets {
		young = young[1:] // Traffic began somewhere within that bucket.
	}
	return max(mean, sum(young)/float32(max(len(young), youngBuckets)))
}

// meanWithoutBursts is the interquartile mean, unless the latest buckets show a new level. It sorts values.
func meanWithoutBursts(values []float32) float32 {
	latest := values[max(0, len(values)-shiftBuckets):]
	lowest, highest := slices.Min(latest), slices.Max(latest)
	slices.Sort(values)
	quarter := len(values) / 4
	middle := values[quarter : len(values)-quarter]
	mean := sum(middle) / float32(len(middle))
	switch {
	case lowest > shiftFactor*middle[0]:
		return max(mean, lowest)
	case shiftFactor*highest < middle[len(middle)-1]:
		return min(mean, highest)
	}
	return mean
}

// meanOfLatest takes the time before the first bucket as idle.
func meanOfLatest(values []float32) float32 {
	return sum(values[max(0, len(values)-shiftBuckets):]) / shiftBuckets
}

func sum(values []float32) (total float32) {
	for _, v := range values {
		total += v
	}
	return total
}

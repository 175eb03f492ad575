package bandwidth

import (
	"slices"
	"time"
)

// signal watches one kind of delay: that of probes, commits or syncs. It tells what background work has caused from
// what is there anyway, such as jitter, a slow disk or the bursts of clients.
//
// The baseline rises only with samples from a lasting time in which background work was absent or at its floor. So a
// delay counts only if it follows what the broker sends.
type signal struct {
	baseline time.Duration
	// pressure is a moving mean of the delay above the baseline, in multiples of its target. standing is the same
	// for the median of the samples, which a stall does not move.
	pressure, standing float64
	// quartile is the delay that three quarters of the samples reach.
	quartile time.Duration

	samples []time.Duration // the latest ones, oldest first
	notedAt time.Time
	// isQuiet is that of the latest sample. quietSince is when it last became true, or zero if it never had to.
	isQuiet    bool
	quietSince time.Time
}

// sample is one delay, and what it is judged by.
type sample struct {
	delay, target time.Duration
	// isQuiet says that background work is absent or at its floor.
	isQuiet bool
	// isQueue says that the delay which all samples share is a standing queue. Only their spread can then be usual.
	isQueue bool
}

func (s *signal) note(now time.Time, x sample) {
	isFirst := len(s.samples) == 0
	switch {
	case x.isQuiet && !s.isQuiet && !isFirst:
		s.samples = s.samples[:0] // They have the queue of the work.
		s.quietSince = now
	case len(s.samples) == baselineSamples:
		s.samples = slices.Delete(s.samples, 0, 1)
	}
	s.samples = append(s.samples, x.delay)
	s.isQuiet = x.isQuiet
	s.notedAt = now

	sorted := slices.Clone(s.samples)
	slices.Sort(sorted)
	median := sorted[(len(sorted)-1)/2]
	s.quartile = sorted[len(sorted)/4]
	usual := median
	if x.isQueue {
		usual -= sorted[0]
	}
	switch {
	case isFirst, x.isQuiet && now.Sub(s.quietSince) >= lasting:
		s.baseline = usual
	// A broker that joins takes its first samples beside background work, and often in a stall.
	case s.quietSince.IsZero(), len(sorted) == baselineSamples:
		s.baseline = min(s.baseline, usual)
	}

	s.standing = float64(median-s.baseline) / float64(x.target)
	excess := min(float64(x.delay-s.baseline)/float64(x.target), sampleMax)
	s.pressure += sampleWeight * (excess - s.pressure)
}

// expire forgets the pressure if there has been no sample for long.
func (s *signal) expire(now time.Time) {
	if now.Sub(s.notedAt) > lasting {
		s.pressure = 0
		s.standing = 0
	}
}

// quick is a delay without any queue, or 0 before the first sample.
// Beside background work, only the shortest sample can be one.
func (s *signal) quick() time.Duration {
	if !s.isQuiet && len(s.samples) > 0 {
		return min(s.baseline, slices.Min(s.samples))
	}
	return min(s.baseline, s.quartile)
}

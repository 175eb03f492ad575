package dataplane

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/ister-mq/ister/internal/leaf/awake"
)

const (
	// recentSeconds is how far a measure of the pace looks back.
	recentSeconds = 30
	// keptSeconds is how long the time of each second is kept.
	keptSeconds = 60
	// A measure needs this many seconds with a sample, the first and the last of them this many apart.
	recentSamplesMin, recentSpanMin = 5, 8
)

// recent measures how long something has taken of late. It keeps one time of each second and gives their median, so
// that a few bad seconds do not count.
type recent struct {
	mu      sync.Mutex // guards seconds
	seconds [keptSeconds]struct {
		unix int64
		took time.Duration
	}
}

// note keeps the least time of each second, which a burst of load does not raise.
func (r *recent) note(now time.Time, took time.Duration) {
	r.keep(now, took, func(kept time.Duration) bool { return took < kept })
}

// noteWorst keeps the greatest. A process that stands still for most of each second is punctual in the rest of it.
func (r *recent) noteWorst(now time.Time, took time.Duration) {
	r.keep(now, took, func(kept time.Duration) bool { return took > kept })
}

func (r *recent) keep(now time.Time, took time.Duration, replaces func(kept time.Duration) bool) {
	unix := now.Unix()
	r.mu.Lock()
	defer r.mu.Unlock()
	if s := &r.seconds[unix%keptSeconds]; s.unix != unix || replaces(s.took) {
		s.unix = unix
		s.took = took
	}
}

// byAge has the times of the last seconds, by how many seconds ago they were noted.
func (r *recent) byAge(now time.Time, seconds int64) map[int32]time.Duration {
	times := map[int32]time.Duration{}
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, s := range r.seconds {
		if age := now.Unix() - s.unix; age >= 0 && age < seconds {
			times[int32(age)] = s.took
		}
	}
	return times
}

// typical is nil while there are too few samples.
func (r *recent) typical(now time.Time) *time.Duration {
	byAge := r.byAge(now, recentSeconds)
	ages, times := slices.Collect(maps.Keys(byAge)), slices.Sorted(maps.Values(byAge))
	if len(times) < recentSamplesMin || slices.Max(ages)-slices.Min(ages) < recentSpanMin {
		return nil
	}
	return &times[len(times)/2]
}

// noteSync records the duration of a sync that has just ended.
func (c *Checks) noteSync(now time.Time, took time.Duration) {
	c.syncs.note(now, took)
	hasProcessStalled := took > awake.Interval && c.awakeBetween(now.Add(-took), now) < took
	if !hasProcessStalled {
		c.slowestSyncs.noteWorst(now, took)
	}
}

// SlowestSyncs has the slowest sync of each second of the last minute, by its age in seconds.
func (c *Checks) SlowestSyncs() map[int32]time.Duration {
	return c.slowestSyncs.byAge(time.Now(), keptSeconds)
}

// Pace returns the typical time of recent syncs, and the typical delay of timers. Each is nil while it is unknown.
func (c *Checks) Pace() (syncTime, schedulingDelay *time.Duration) {
	now := time.Now()
	return c.syncs.typical(now), c.delays.typical(now)
}

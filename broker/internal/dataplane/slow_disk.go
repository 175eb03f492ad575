package dataplane

import "time"

// changeSyncs is how many syncs an append may wait for on a disk that works: those of a new segment or a new leader
// epoch, and its own behind them.
const changeSyncs = 8

// stallAfter is how long a sync or a change of a log may take before the disk counts as hung. On a disk that is slow,
// but quick enough for plain appends, it allows for all syncs of a change. A new leader begins with such a change, so
// where all disks are that slow, each would hand over to the next for ever.
func (c *Config) stallAfter() time.Duration {
	if c.SyncTime == nil {
		return c.StallAfter
	}
	sync := c.SyncTime()
	if 2*sync >= c.StallAfter { // An append waits for the sync under way, and then for its own.
		return c.StallAfter
	}
	return c.StallAfter + changeSyncs*sync
}

// A segment costs about a dozen syncs from its creation to its deletion, and a follower's rounds wait for some of them.
// So where a sync takes slowSync or more, a segment stays open for segmentSyncs of them.
const slowSync, segmentSyncs = 100 * time.Millisecond, 50

// segmentAgeMin is the age below which no segment is closed for the time that has passed.
func (p *Plane) segmentAgeMin() time.Duration {
	sync := p.checks.syncs.typical(time.Now())
	if sync == nil || *sync < slowSync {
		return 0
	}
	return segmentSyncs * *sync
}

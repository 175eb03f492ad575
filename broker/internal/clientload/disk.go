package clientload

import (
	"slices"
	"time"
)

// Disk adds up the time in which a disk is busy with syncs. The zero value is ready for use.
//
// Requests that arrive during a sync share the next one. So a disk that syncs all the time may have much room, and only
// the part of a sync that grows with its bytes shows how much. The fixed part is free: it is the quickest typical sync
// so far, up to syncFreeMax. It never rises, so a disk that gets slower counts as busier.
type Disk struct {
	open      []time.Time // when the syncs under way began, oldest first
	countedAt time.Time
	busy      time.Duration

	quickest time.Duration // valid if hasTypical
	// hasTypical says that syncsTypical syncs have ended. ended and took are of those since the latest such group.
	hasTypical bool
	ended      int
	took       time.Duration
}

// Begin notes a sync that begins now.
func (d *Disk) Begin(now time.Time) {
	d.count(now)
	d.open = append(d.open, now)
}

// End notes the end of the sync for which Begin was given began.
func (d *Disk) End(now, began time.Time) {
	d.count(now)
	at := slices.Index(d.open, began)
	d.open = slices.Delete(d.open, at, at+1)
	d.ended++
	d.took += now.Sub(began)
	if d.ended == syncsTypical {
		d.quickest = min(d.free(), d.took/syncsTypical)
		d.hasTypical = true
		d.ended, d.took = 0, 0
	}
}

// Busy is the time since the start. It includes a sync that has not ended, so a disk that hangs is busy.
func (d *Disk) Busy(now time.Time) time.Duration {
	d.count(now)
	return d.busy
}

func (d *Disk) free() time.Duration {
	if !d.hasTypical {
		return syncFreeMax
	}
	return d.quickest
}

func (d *Disk) count(now time.Time) {
	if len(d.open) > 0 {
		beyondFree := now.Sub(d.open[0]) - d.free()
		d.busy += max(0, min(beyondFree, now.Sub(d.countedAt)))
	}
	d.countedAt = now
}

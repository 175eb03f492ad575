package sizing

import "time"

// hold has the highest demand of the hold time. Its clock stands still while the cluster has a fault or an unknown
// load, since readings are then too low.
type hold struct {
	peaks [holdBuckets + 1]Demand // a ring
	// clock is the time for which the cluster has been sound, and restarted is what it was at the latest restart.
	clock, restarted time.Duration
}

// pass lets time go by, and then takes in a demand.
func (h *hold) pass(elapsed, holdTime time.Duration, d Demand) {
	bucketAt := func(clock time.Duration) int64 { return int64(clock / (holdTime / holdBuckets)) }
	size := int64(len(h.peaks))
	before := bucketAt(h.clock)
	h.clock += elapsed
	open := bucketAt(h.clock)
	for bucket := max(before+1, open-size); bucket <= open; bucket++ {
		h.peaks[bucket%size] = Demand{}
	}
	h.peaks[open%size] = h.peaks[open%size].atLeast(d)
}

// restart keeps all brokers for another hold time.
func (h *hold) restart() { h.restarted = h.clock }

func (h *hold) isOver(holdTime time.Duration) bool { return h.clock-h.restarted >= holdTime }

func (h *hold) highest() (peak Demand) {
	for _, d := range h.peaks {
		peak = peak.atLeast(d)
	}
	return peak
}

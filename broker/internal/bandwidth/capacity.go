package bandwidth

import (
	"cmp"
	"math"
	"time"
)

// capacity is the most that one direction carries, and the clients' part of that. Rates are in bytes a second.
type capacity struct {
	declared, learned float64 // 0: unknown
	clients           float64 // the mean of loads
	loads             [loadTicks]float64
	ticks             int

	sighted     float64 // the mean of the latest sightings that agree
	sightings   int
	sightedAt   time.Time
	exceededFor time.Duration
	learnedAge  time.Duration
}

func (c *capacity) known() float64 { return cmp.Or(c.declared, c.learned) }

// isFull reports that the direction carries about as much as it can. Bursts queue on a link that is half idle too, but
// on a full one most probes wait.
func (d *direction) isFull(f Facts) bool {
	isFilled := f.IsSaturated || !d.isQuiet() && !d.isAtFloor()
	return isFilled && d.queue.pressure > calmBelow && d.queue.quartile > d.queue.baseline+delayMin
}

func (d *direction) learn(now time.Time, took time.Duration, isFull bool) {
	if isFull {
		d.capacity.sight(now, d.carried())
	}
	d.capacity.tick(took, &d.meter, !isFull && d.queue.pressure < calmBelow/2)
}

// sight notes a rate at which a queue stands.
func (c *capacity) sight(now time.Time, rate float64) {
	if now.Sub(c.sightedAt) < recent || rate < floorMin {
		return
	}
	if math.Abs(rate-c.sighted) > agreePart*c.sighted || now.Sub(c.sightedAt) > sightingKept {
		c.sightings = 0
	}
	c.sightedAt = now
	c.sightings = min(c.sightings+1, sightingsMin)
	c.sighted += (rate - c.sighted) / float64(c.sightings)
	if c.sightings == sightingsMin {
		c.learned = c.sighted
		c.learnedAge = 0
	}
}

// tick is told whether the link has next to no queue.
func (c *capacity) tick(took time.Duration, m *meter, isEmpty bool) {
	c.loads[c.ticks%loadTicks] = m.load()
	c.ticks++
	var sum float64
	for _, rate := range c.loads {
		sum += rate
	}
	c.clients = sum / float64(min(c.ticks, loadTicks))
	if isEmpty && m.carried() >= (1-agreePart/3)*c.sighted {
		c.sightings = 0 // That was a stall.
	}
	c.exceededFor += took
	if m.carried() <= (1+agreePart)*c.learned {
		c.exceededFor = 0
	}
	c.learnedAge += took
	if c.exceededFor >= lasting || c.learnedAge > learnedKept {
		c.learned = 0
	}
}

func (c *capacity) use() Use {
	u := Use{Clients: int64(c.clients), Capacity: int64(c.declared)}
	isRecent := c.learned > 0 && c.learnedAge <= reportedFor
	// A queue stands somewhat below the rate of a link, so a small difference does not refute the operator.
	isBelowDeclared := c.learned < (1-2*agreePart)*c.declared
	if isRecent && (c.declared == 0 || isBelowDeclared) {
		u.Capacity = int64(c.learned)
	}
	return u
}

// Use is one direction of a Load, in bytes a second.
type Use struct {
	// Clients counts in-sync replication too, and no background work.
	Clients int64 `json:"clients,omitempty"`
	// Capacity is declared, or was lately carried at a standing queue. Otherwise it is 0.
	Capacity int64 `json:"capacity,omitempty"`
	// Estimate is the capacity by which package clientload judges the link, or 0. It may be too low, so it is no reason
	// to hold a move back.
	Estimate int64 `json:"estimate,omitempty"`
}

// Likely is the best guess of the capacity, or 0.
func (u Use) Likely() int64 { return cmp.Or(u.Estimate, u.Capacity) }

// Spare is what background work can count on.
func (u Use) Spare() int64 {
	return int64(max(usablePart*float64(u.Capacity)-float64(u.Clients), floorPart*float64(u.Clients), floorMin))
}

// Load is what clients ask of a broker, and what it can carry.
type Load struct {
	Sent     Use `json:"sent,omitzero"`
	Received Use `json:"received,omitzero"`
}

// Share is the clients' part of the capacity, in the fuller of the directions whose capacity is known.
func (l Load) Share() (share float64, isKnown bool) {
	for _, u := range [...]Use{l.Sent, l.Received} {
		if u.Likely() > 0 {
			share = max(share, float64(u.Clients)/float64(u.Likely()))
			isKnown = true
		}
	}
	return share, isKnown
}

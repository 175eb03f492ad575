package bandwidth

import (
	"cmp"
	"math"
	"time"
)

const (
	// A stall looks like a queue. So a rate is believed only when sightingsMin in a row, sightingsApart from each other,
	// differ from their mean by at most agreePart.
	sightingsMin   = 3
	sightingsApart = time.Second
	sightingKept   = 10 * time.Second
	agreePart      = 0.15
	// refutedAfter is how long more than a learned capacity has to be carried, until that is unknown again.
	refutedAfter = 3 * time.Second
	// loadTicks is over how many ticks the load of clients is averaged: about five seconds.
	loadTicks = 50
)

// capacity is the most that one direction carries, and the clients' part of that. Rates are in bytes a second.
type capacity struct {
	declared, learned float64 // 0: unknown
	clients           float64 // the mean of recent
	recent            [loadTicks]float64
	ticks             int

	sighted     float64 // the mean of the latest sightings that agree
	sightings   int
	sightedAt   time.Time
	exceededFor time.Duration
}

func (c *capacity) known() float64 { return cmp.Or(c.declared, c.learned) }

// sight notes a rate at which a queue stands.
func (c *capacity) sight(now time.Time, rate float64) {
	if now.Sub(c.sightedAt) < sightingsApart || rate < floorMin {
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
	}
}

// tick is told whether the link has next to no queue.
func (c *capacity) tick(took time.Duration, m *meter, isEmpty bool) {
	c.recent[c.ticks%loadTicks] = m.load()
	c.ticks++
	var sum float64
	for _, rate := range c.recent {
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
	if c.exceededFor >= refutedAfter {
		c.learned = 0
	}
}

func (c *capacity) use() Use { return Use{Clients: int64(c.clients), Capacity: int64(c.known())} }

// Use is one direction of a Load, in bytes a second.
type Use struct {
	// Clients counts in-sync replication too, and no background work.
	Clients int64 `json:"clients,omitempty"`
	// Capacity is 0 while it is unknown.
	Capacity int64 `json:"capacity,omitempty"`
}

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
		if u.Capacity > 0 {
			share = max(share, float64(u.Clients)/float64(u.Capacity))
			isKnown = true
		}
	}
	return share, isKnown
}

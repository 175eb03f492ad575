package sizing

import (
	"cmp"
	"time"
)

// slotsKept covers a day, and the slot before it from which a rise is counted.
const slotsKept = int64(day/slotLength) + 2

// Slot is the highest level of demand in one slotLength.
type Slot struct {
	// Number counts from the Unix epoch. It is by the wall clock, since slots pass from node to node.
	Number int64  `json:"n"`
	Demand Demand `json:"d"`
}

func slotAt(now time.Time) int64 { return now.Unix() / int64(slotLength.Seconds()) }

// Memory is what one controller leaves to the next. Taking in news twice, or out of order, does no harm. The zero value
// is ready for use.
type Memory struct {
	slots [slotsKept]Slot
	start Start
}

// Start is how long the latest brokers took from being wanted to being active.
type Start struct {
	Took time.Duration `json:"took"`
	At   time.Time     `json:"at"`
}

// News is a part of a Memory.
type News struct {
	Slots []Slot `json:"slots,omitempty"`
	Start Start  `json:"start,omitzero"`
}

// Since returns what may have changed since a time. A level is noted for the middle of its window.
func (m *Memory) Since(from time.Time) News {
	news := News{Start: m.start}
	for _, slot := range m.slots {
		if slot.Number > 0 && slot.Number >= slotAt(from.Add(-calmWindowMax)) {
			news.Slots = append(news.Slots, slot)
		}
	}
	return news
}

// Merge takes in the news of another copy.
func (m *Memory) Merge(news News, now time.Time) {
	for _, slot := range news.Slots {
		// A clock that is far ahead must not leave a slot that no later one replaces.
		if 0 < slot.Number && slot.Number <= slotAt(now)+1 {
			m.note(slot)
		}
	}
	if news.Start.At.After(m.start.At) {
		m.start = news.Start
	}
}

func (m *Memory) note(slot Slot) {
	switch known := &m.slots[slot.Number%slotsKept]; {
	case slot.Number > known.Number:
		*known = slot
	case slot.Number == known.Number:
		known.Demand = known.Demand.atLeast(slot.Demand)
	}
}

func (m *Memory) slot(number int64) (Demand, bool) {
	slot := m.slots[number%slotsKept]
	return slot.Demand, slot.Number == number
}

// latest is the demand of the last minutes.
func (m *Memory) latest(now time.Time) (Demand, bool) {
	if demand, isKnown := m.slot(slotAt(now)); isKnown {
		return demand, true
	}
	return m.slot(slotAt(now) - 1)
}

// rise is by how much the demand rose within a span, a day ago. Today's level plus that rise follows growth, and a
// weekend, more closely than yesterday's demand itself.
func (m *Memory) rise(span time.Duration, now time.Time) Demand {
	first, last := slotAt(now.Add(-day)), slotAt(now.Add(min(span, day/2)-day))
	before, isKnown := m.slot(first - 1)
	if !isKnown {
		return Demand{}
	}
	return m.highest(first, last).minus(before.scaled(1 + slotNoise)).atLeast(Demand{})
}

// highest is the highest demand of the slots from first to last.
func (m *Memory) highest(first, last int64) (peak Demand) {
	for number := first; number <= last; number++ {
		if demand, isKnown := m.slot(number); isKnown {
			peak = peak.atLeast(demand)
		}
	}
	return peak
}

func (m *Memory) startTime() time.Duration { return cmp.Or(m.start.Took, startGuess) }

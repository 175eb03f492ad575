package verdict

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"sort"

	"github.com/ister-mq/ister/scenarios/internal/history"
)

// Coverage knows when and where the clients of a history were sending, and how long they waited.
type Coverage struct {
	waits   map[string]*Waits           // by load
	busy    map[history.Slot][]interval // in which a send was in flight: in order, and disjoint
	periods []history.Period
}

type interval struct{ from, to int64 }

// CoverageOf reads a history once, for any number of questions.
func CoverageOf(h *history.History) *Coverage {
	c := &Coverage{waits: map[string]*Waits{}, busy: map[history.Slot][]interval{}, periods: h.Periods}
	end := h.End()
	for i := range h.Sends {
		s := &h.Sends[i]
		if c.waits[s.Load] == nil {
			c.waits[s.Load] = WaitsOf(h, s.Load)
		}
		inFlight := interval{s.Call, s.Return}
		if s.Outcome == history.Pending {
			inFlight.to = end
		}
		c.busy[s.Slot] = append(c.busy[s.Slot], inFlight)
	}
	for slot, intervals := range c.busy {
		c.busy[slot] = merged(intervals)
	}
	return c
}

func merged(all []interval) []interval {
	slices.SortFunc(all, func(a, b interval) int { return cmp.Compare(a.from, b.from) })
	out := all[:1]
	for _, next := range all[1:] {
		if last := &out[len(out)-1]; next.from <= last.to {
			last.to = max(last.to, next.to)
		} else {
			out = append(out, next)
		}
	}
	return out
}

// Contact is the traffic that a disturbance has met.
type Contact struct {
	// Partitions had a send in flight, and are sorted. A send that was never acknowledged may have the partition -1.
	Partitions []history.Slot
	// IsFolded says that sends of that time have left the history, so that there may be further partitions.
	IsFolded bool
}

// IsNone reports that no send was in flight for certain.
func (c Contact) IsNone() bool { return len(c.Partitions) == 0 && !c.IsFolded }

// Count is the least number of partitions that had a send in flight.
func (c Contact) Count() (n int) {
	for i, s := range c.Partitions {
		mayBeNext := s.Partition < 0 && i+1 < len(c.Partitions) && c.Partitions[i+1].Topic == s.Topic
		if !mayBeNext {
			n++
		}
	}
	return n
}

// MayInclude reports that a send was, or may have been, in flight to a partition. -1 stands for any of the topic.
func (c Contact) MayInclude(aim history.Slot) bool {
	return c.IsFolded || slices.ContainsFunc(c.Partitions, func(s history.Slot) bool {
		return s.Topic == aim.Topic && (s.Partition == aim.Partition || s.Partition < 0 || aim.Partition < 0)
	})
}

// Between is the traffic in [from, to]. A to of 0 is the end of the history.
func (c *Coverage) Between(from, to int64) (met Contact) {
	to = cmp.Or(to, math.MaxInt64)
	for _, slot := range sortedSlots(c.busy) {
		busy := c.busy[slot]
		next := sort.Search(len(busy), func(i int) bool { return busy[i].to >= from })
		if next < len(busy) && busy[next].from <= to {
			met.Partitions = append(met.Partitions, slot)
		}
	}
	met.IsFolded = slices.ContainsFunc(c.periods, func(p history.Period) bool {
		return p.Acked > 0 && p.From <= to && from <= p.To
	})
	return met
}

// Topics names all that were sent a record.
func (c *Coverage) Topics() (topics []string) {
	for _, slot := range sortedSlots(c.busy) {
		topics = append(topics, slot.Topic)
	}
	return slices.Compact(topics)
}

// Loads names all that have sent records.
func (c *Coverage) Loads() []string { return slices.Sorted(maps.Keys(c.waits)) }

// ProduceGaps lists the gaps of one of the Loads. Of a folded period it has the longest.
func (c *Coverage) ProduceGaps(load string) []Gap {
	gaps := c.waits[load].ProduceGaps()
	for _, p := range c.waits[load].periods {
		gaps = append(gaps, gapOf(&p))
	}
	return gaps
}

// ConsumeGaps is the same for the times from an acknowledgement to its delivery.
func (c *Coverage) ConsumeGaps(load string) []Gap {
	waits := c.waits[load]
	gaps := waits.gapsIn(waits.consume)
	for _, p := range waits.periods {
		gaps = append(gaps, Gap{From: p.From, To: p.To, MS: p.ConsumeGapMS})
	}
	return gaps
}

// LongestGap is the longest produce gap of all loads. It is false if no send has waited.
func (c *Coverage) LongestGap() (longest Gap, found bool) {
	for _, load := range c.Loads() {
		for _, g := range c.ProduceGaps(load) {
			longest = longer(longest, g)
		}
	}
	return longest, longest.MS > 0
}

package verdict

import (
	"cmp"
	"slices"
	"sort"

	"github.com/ister-mq/ister/scenarios/internal/history"
	"github.com/ister-mq/ister/scenarios/internal/intern"
)

// The checks keep their state in slices, by the numbers that are given here. With a map by uid or by offset, a million
// records take far more than ten times as long as a hundred thousand: see package intern.

// unsent is the send of a record that nobody sent.
const unsent = -1

// sighting is a record as a consumer or the read saw it.
type sighting struct {
	*history.Receive
	send  int32 // its index in judge.sends, or unsent
	place int32 // the same for all sightings of one offset of one partition
}

// copies says where the log holds each send.
type copies struct {
	first    []*history.Receive           // by send; nil where the log has none
	repeated map[int32][]*history.Receive // all of them, for a send that has several
}

func (c copies) add(r sighting) {
	if c.first[r.send] == nil {
		c.first[r.send] = r.Receive
	} else {
		c.repeated[r.send] = append(slices.Clip(c.of(r.send)), r.Receive)
	}
}

func (c copies) of(send int32) []*history.Receive {
	if all, ok := c.repeated[send]; ok || c.first[send] == nil {
		return all
	}
	return c.first[send : send+1]
}

// partOf is History.Of for a reader: it shares the lists that belong to the load entirely.
func partOf(h *history.History, load string) *history.History {
	part := *h
	part.Sends = only(h.Sends, func(s *history.Send) bool { return s.Load == load })
	part.Receives = only(h.Receives, func(r *history.Receive) bool { return r.Load == load })
	part.Acks = only(h.Acks, func(a *history.Ack) bool { return a.Load == load })
	part.Reads = only(h.Reads, func(r *history.Read) bool { return r.Load == load })
	part.Periods = only(h.Periods, func(p *history.Period) bool { return p.Load == load })
	return &part
}

func only[T any](all []T, wanted func(*T) bool) []T {
	n := 0
	for i := range all {
		if wanted(&all[i]) {
			n++
		}
	}
	if n == len(all) {
		return all
	}
	kept := make([]T, 0, n)
	for i := range all {
		if wanted(&all[i]) {
			kept = append(kept, all[i])
		}
	}
	return kept
}

// grouped sorts n values by a key of which there are few, and keeps their order. It allocates each group once.
func grouped[K comparable, V any](n int, at func(int) (K, V, bool)) map[K][]V {
	sizes := map[K]int{}
	for i := range n {
		if key, _, ok := at(i); ok {
			sizes[key]++
		}
	}
	groups := make(map[K][]V, len(sizes))
	for key, size := range sizes {
		groups[key] = make([]V, 0, size)
	}
	for i := range n {
		if key, value, ok := at(i); ok {
			groups[key] = append(groups[key], value)
		}
	}
	return groups
}

// firstOfBoth is intern.First over two lists, one after the other.
func firstOfBoth[K comparable](n int, at func(int) K, more int, atMore func(int) K) (first, firstOfMore []int32) {
	all := intern.First(n+more, func(i int) K {
		if i < n {
			return at(i)
		}
		return atMore(i - n)
	})
	return all[:n], all[n:]
}

func placeOf(r *history.Receive) place { return place{r.Slot, r.Offset} }

// index numbers the history. Sends begun after the read ended are left out: nothing can be said of them.
func (j *judge) index() {
	j.marks = map[history.Slot]history.Mark{}
	for _, m := range j.read.Marks {
		j.marks[m.Slot] = m
		j.slots = append(j.slots, m.Slot)
	}
	sort.Slice(j.slots, func(a, b int) bool { return slotLess(j.slots[a], j.slots[b]) })
	j.indexSends()
	j.indexRemovals()

	inLog := len(j.read.Records)
	j.places = inLog + len(j.h.Receives)
	record := func(i int) *history.Receive {
		if i < inLog {
			return &j.read.Records[i]
		}
		return &j.h.Receives[i-inLog]
	}
	_, sends := firstOfBoth(len(j.sends), func(i int) string { return j.sends[i].UID },
		j.places, func(i int) string { return record(i).UID })
	sightings := make([]sighting, j.places)
	for i, at := range intern.First(j.places, func(i int) place { return placeOf(record(i)) }) {
		sightings[i] = sighting{record(i), sends[i], at}
		if int(sends[i]) >= len(j.sends) {
			sightings[i].send = unsent
		}
	}
	j.receives = sightings[inLog:]
	j.log = grouped(inLog, func(i int) (history.Slot, sighting, bool) { return sightings[i].Slot, sightings[i], true })
	byOffset := func(a, b sighting) int { return cmp.Compare(a.Offset, b.Offset) }
	for _, records := range j.log {
		if !slices.IsSortedFunc(records, byOffset) {
			slices.SortStableFunc(records, byOffset)
		}
	}
	j.v.Partitions, j.v.InLog, j.v.Received = len(j.slots), inLog, len(j.h.Receives)
}

func (j *judge) indexSends() {
	j.sends = make([]*history.Send, 0, len(j.h.Sends))
	for i := range j.h.Sends {
		s := &j.h.Sends[i]
		if s.Call > j.read.End {
			continue
		}
		j.sends = append(j.sends, s)
		j.v.Sent++
		switch s.Outcome {
		case history.OK:
			if !j.later(s) {
				j.v.Acked++
			}
		case history.Failed:
			j.v.Failed++
		default:
			j.v.Unknown++
		}
	}
	j.copies = copies{make([]*history.Receive, len(j.sends)), map[int32][]*history.Receive{}}
}

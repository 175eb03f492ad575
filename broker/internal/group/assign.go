package group

import (
	"cmp"
	"maps"
	"slices"

	"github.com/ister-mq/ister/broker/internal/model"
)

// assignor shares the partitions of what members read among them. It gets the members sorted by
// id, with their former targets, and returns the new ones, each sorted.
type assignor func(members []*subscriber) [][]model.Partition

// The assignors of consumer groups by name, as in Kafka.
const (
	uniformAssignor = "uniform"
	rangeAssignor   = "range"
)

var assignors = map[string]assignor{uniformAssignor: assignUniform, rangeAssignor: assignRange}

// simpleAssignor is that of share groups, which nobody chooses.
const simpleAssignor = "simple"

// assignShared has every partition read by somebody and every member read something of each topic: by
// several when there are more members than partitions.
func assignShared(members []*subscriber) [][]model.Partition {
	out := make([][]model.Partition, len(members))
	topics := map[model.TopicID]Topic{}
	for _, m := range members {
		for _, t := range m.reads {
			topics[t.ID] = t
		}
	}
	readers := readersOf(members)
	ids := slices.SortedFunc(maps.Keys(topics), func(a, b model.TopicID) int { return slices.Compare(a[:], b[:]) })
	for turn, id := range ids { // each topic begins with another member, so that small topics spread
		mine, partitions := readers[id], int(topics[id].Partitions)
		for i := range max(len(mine), partitions) {
			to := mine[(i+turn)%len(mine)]
			out[to] = append(out[to], model.Partition{Topic: id, Index: int32(i % partitions)})
		}
	}
	for _, list := range out {
		slices.SortFunc(list, model.Partition.Compare)
	}
	return out
}

// assignor is the one that most members ask for.
func (g *modern) assignor() string {
	if g.kind == Share {
		return simpleAssignor
	}
	votes := map[string]int{}
	for _, m := range g.members {
		if m.assignor != "" {
			votes[m.assignor]++
		}
	}
	best := uniformAssignor
	for _, name := range slices.Sorted(maps.Keys(votes)) {
		if votes[name] > votes[best] {
			best = name
		}
	}
	return best
}

// assignRange gives each member a row of every topic that it reads, so that the same numbers of
// topics with as many partitions go to the same member. Static members come first, by their
// instances, and keep their rows over restarts.
func assignRange(members []*subscriber) [][]model.Partition {
	out := make([][]model.Partition, len(members))
	order := make([]int, len(members))
	for i := range order {
		order[i] = i
	}
	slices.SortStableFunc(order, func(a, b int) int {
		x, y := members[a], members[b]
		if (x.instance == "") != (y.instance == "") {
			return cmp.Compare(y.instance, x.instance) // "" is the last
		}
		return cmp.Compare(x.instance, y.instance)
	})
	readers := map[model.TopicID][]int{}
	var topics []Topic
	for _, i := range order {
		for _, t := range members[i].reads {
			if readers[t.ID] == nil {
				topics = append(topics, t)
			}
			readers[t.ID] = append(readers[t.ID], i)
		}
	}
	for _, t := range topics {
		mine, next := readers[t.ID], int32(0)
		for place, i := range mine {
			n := t.Partitions / int32(len(mine))
			if int32(place) < t.Partitions%int32(len(mine)) {
				n++
			}
			for range n {
				out[i] = append(out[i], model.Partition{Topic: t.ID, Index: next})
				next++
			}
		}
	}
	for _, list := range out {
		slices.SortFunc(list, model.Partition.Compare)
	}
	return out
}

// assignUniform gives members about as many partitions each, and takes as few as possible from
// those who have them.
func assignUniform(members []*subscriber) [][]model.Partition {
	out, free := keepTargets(members)
	if readTheSame(members) {
		free = append(free, shed(out, len(free))...)
		slices.SortFunc(free, model.Partition.Compare)
		deal(out, free)
	} else {
		dealByTopic(members, out, free)
		level(members, out)
	}
	for _, list := range out {
		slices.SortFunc(list, model.Partition.Compare)
	}
	return out
}

// keepTargets leaves members what they had and still read, and lists what nobody has.
func keepTargets(members []*subscriber) (kept [][]model.Partition, free []model.Partition) {
	kept, taken, topics := make([][]model.Partition, len(members)), map[model.Partition]bool{}, map[model.TopicID]int32{}
	for i, m := range members {
		mine := make(map[model.TopicID]int32, len(m.reads))
		for _, t := range m.reads {
			mine[t.ID], topics[t.ID] = t.Partitions, t.Partitions
		}
		for _, p := range m.aim {
			if p.Index < mine[p.Topic] && !taken[p] {
				taken[p] = true
				kept[i] = append(kept[i], p)
			}
		}
	}
	for id, n := range topics {
		for index := range n {
			if p := (model.Partition{Topic: id, Index: index}); !taken[p] {
				free = append(free, p)
			}
		}
	}
	slices.SortFunc(free, model.Partition.Compare)
	return kept, free
}

func readTheSame(members []*subscriber) bool {
	for _, m := range members[1:] {
		if !slices.Equal(m.reads, members[0].reads) {
			return false
		}
	}
	return true
}

// shares returns how many partitions each member shall have: those who have most may keep one
// more than the others when they do not come out even.
func shares(lists [][]model.Partition, free int) []int {
	total, order := free, make([]int, len(lists))
	for i, list := range lists {
		total += len(list)
		order[i] = i
	}
	slices.SortStableFunc(order, func(a, b int) int { return len(lists[b]) - len(lists[a]) })
	out := make([]int, len(lists))
	for place, i := range order {
		out[i] = total / len(lists)
		if place < total%len(lists) {
			out[i]++
		}
	}
	return out
}

// shed takes from each list what is above its share, evenly spread over the list, so that no
// member loses all of one topic.
func shed(lists [][]model.Partition, free int) []model.Partition {
	var out []model.Partition
	for i, share := range shares(lists, free) {
		list := lists[i]
		excess := len(list) - share
		if excess <= 0 {
			continue
		}
		kept := make([]model.Partition, 0, share)
		taken := 0
		for j, p := range list {
			if (j+1)*excess/len(list) > taken {
				taken++
				out = append(out, p)
			} else {
				kept = append(kept, p)
			}
		}
		lists[i] = kept
	}
	return out
}

// deal hands free partitions out in turn, to those who have less than their share.
func deal(lists [][]model.Partition, free []model.Partition) {
	want := shares(lists, len(free))
	for i := 0; len(free) > 0; i = (i + 1) % len(lists) {
		if len(lists[i]) < want[i] {
			lists[i] = append(lists[i], free[0])
			free = free[1:]
		}
	}
}

// readersOf lists the members that read a topic, by their place.
func readersOf(members []*subscriber) map[model.TopicID][]int {
	out := map[model.TopicID][]int{}
	for i, m := range members {
		for _, t := range m.reads {
			out[t.ID] = append(out[t.ID], i)
		}
	}
	return out
}

// least is the one of some members that has the fewest partitions.
func least(lists [][]model.Partition, among []int) int {
	return slices.MinFunc(among, func(a, b int) int { return len(lists[a]) - len(lists[b]) })
}

// dealByTopic hands each free partition to the least loaded of those who read its topic. Topics
// with the fewest readers come first, since they leave the least choice.
func dealByTopic(members []*subscriber, lists [][]model.Partition, free []model.Partition) {
	readers := readersOf(members)
	slices.SortStableFunc(free, func(a, b model.Partition) int { return len(readers[a.Topic]) - len(readers[b.Topic]) })
	for _, p := range free {
		i := least(lists, readers[p.Topic])
		lists[i] = append(lists[i], p)
	}
}

// levelRounds bounds how often level goes over all partitions. Two or three rounds are usual.
const levelRounds = 16

// level moves partitions to readers who have at least two fewer, until none is left to move.
// Each move makes the sum of the squares smaller, so that it ends.
func level(members []*subscriber, lists [][]model.Partition) {
	readers := readersOf(members)
	for range levelRounds {
		moved := false
		for i := range lists {
			for j := 0; j < len(lists[i]); {
				p := lists[i][j]
				to := least(lists, readers[p.Topic])
				if len(lists[to])+1 >= len(lists[i]) {
					j++
					continue
				}
				lists[i] = slices.Delete(lists[i], j, j+1)
				lists[to] = append(lists[to], p)
				moved = true
			}
		}
		if !moved {
			return
		}
	}
}

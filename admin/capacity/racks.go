package capacity

import (
	"maps"
	"math"
	"slices"
	"sort"
)

// rackSizes has the number of brokers in each rack, in ascending order.
type rackSizes []int

// sizesOf counts brokers by rack. Brokers without a rack share one, as they do in the cluster.
func sizesOf(racks []string) rackSizes {
	sizes := map[string]int{}
	for _, rack := range racks {
		sizes[rack]++
	}
	return slices.Sorted(maps.Values(sizes))
}

// clamped returns the sizes within two bounds, and their sum.
func (r rackSizes) clamped(least, most int) (out rackSizes, sum int) {
	out = make(rackSizes, len(r))
	for i, size := range r {
		out[i] = min(max(size, least), most)
		sum += out[i]
	}
	return out, sum
}

// resized adds brokers to the smallest racks, or takes them from the largest.
func (r rackSizes) resized(brokers int) rackSizes {
	if len(r) < 2 {
		return rackSizes{brokers}
	}
	_, present := r.clamped(0, math.MaxInt)
	atLevel := func(level int) (rackSizes, int) {
		if brokers < present {
			return r.clamped(0, level)
		}
		return r.clamped(level, math.MaxInt)
	}
	level := sort.Search(brokers, func(level int) bool {
		_, sum := atLevel(level)
		return sum >= brokers
	})
	out, sum := atLevel(level)
	// The level may give too many. The racks that it has changed then have one broker fewer, the smallest first.
	for i := range out {
		if sum > brokers && out[i] == level {
			out[i]--
			sum--
		}
	}
	return slices.DeleteFunc(out, func(size int) bool { return size == 0 })
}

// fullest is how many replicas the fullest broker holds at best, if each partition is spread over the racks as evenly
// as their sizes allow.
func (r rackSizes) fullest(partitions float64, replicas int) float64 {
	_, brokers := r.clamped(0, math.MaxInt)
	left := partitions * float64(replicas)
	most := left / float64(brokers)
	if replicas > brokers {
		return math.Ceil(most)
	}
	// Of each partition, a rack holds at most limit replicas. It holds at least limit-1, if it has that many brokers.
	limit := sort.Search(replicas, func(limit int) bool {
		_, sum := r.clamped(0, limit)
		return sum >= replicas
	})
	for _, size := range slices.Backward(r) {
		forced := partitions * float64(min(size, limit-1))
		// What the larger racks may not take is left to this one and the smaller ones.
		most = max(most, forced/float64(size), left/float64(brokers))
		left -= partitions * float64(min(size, limit))
		brokers -= size
	}
	return math.Ceil(most)
}

package sizing

// fit is how a size does under a demand.
type fit struct {
	size int
	// load is that of the busiest broker, and fill that of the fullest disk.
	load Demand
	fill float64
}

func (f *forecasts) fit(size int, d Demand) fit {
	planned := f.of(size)
	return fit{size, d.times(planned.busiest), planned.fill}
}

// pressure is below 1 if load and disks are in bounds.
func (f fit) pressure(target float64) float64 { return max(f.load.highest()/target, f.fill/fillMax) }

// sizeFor is the fewest brokers that would carry a demand if it could be divided evenly.
func (m *members) sizeFor(d Demand, target float64) int {
	return m.sizeFrom(int(min(d.highest()/target, brokersMax)) + 1)
}

// nextSize takes longer steps in a large cluster, so that a search costs a few plans.
func (m *members) nextSize(size int) int { return m.sizeFrom(size + max(1, size/20)) }

// grown returns the fewest brokers for a demand, from a size on. If no number meets the target, as when partitions are
// too few, it returns the fewest that bring about as much relief as any.
func (f *forecasts) grown(from int, d Demand, target float64) fit {
	m := f.members
	most := max(from, m.most())
	alone := d.times(f.heaviest).highest()
	if f.isHot && indivisibleTimes*alone >= target {
		if rest := m.sizeFor(d.minus(d.times(f.hot)), target); rest > from {
			from = min(rest, most)
		}
		if hot := f.fit(from, d); hot.fill < fillMax {
			return hot
		}
	}
	target = max(target, indivisibleTimes*alone)
	best := f.fit(from, d)
	first := min(max(m.sizeFrom(from+1), m.sizeFor(d, target)), most)
	for size := first; best.pressure(target) >= 1 && size <= min(2*first, most); size = m.nextSize(size) {
		next := f.fit(size, d)
		if next.pressure(target) < max(1, (1-reliefMin)*best.pressure(target)) {
			best = next
		}
	}
	return best
}

// shrunk returns the fewest brokers, from first and below a size, whose pressure under a demand is below a bound.
func (f *forecasts) shrunk(first, below int, d Demand, target, bound float64) (fit, bool) {
	for size := first; size < below; size = f.members.nextSize(size) {
		if next := f.fit(size, d); next.pressure(target) < bound {
			return next, true
		}
	}
	return fit{}, false
}

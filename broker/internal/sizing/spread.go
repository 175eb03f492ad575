package sizing

import (
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
)

// spread is how the traffic has been divided among the brokers since replicas last moved. One look at the partitions
// has noise, and among many looks some broker would seem too busy.
type spread struct {
	// bytes has the mean of each broker, as Broker.bytes, over watched.
	bytes   map[model.NodeID]Demand
	watched time.Duration
}

// note takes in a reading that stands for so much time. The mean forgets within about spreadKept.
func (s *spread) note(brokers []Broker, elapsed time.Duration) {
	if s.bytes == nil {
		s.bytes = map[model.NodeID]Demand{}
	}
	s.watched = min(s.watched+elapsed, spreadKept)
	weight := min(elapsed.Seconds()/s.watched.Seconds(), 1)
	for _, b := range brokers {
		mean := s.bytes[b.ID]
		s.bytes[b.ID] = mean.plus(b.bytes().minus(mean).scaled(weight))
	}
}

// usual is the part of the demand that the busiest broker usually has, or zero if that is not known yet.
func (s *spread) usual() Demand {
	if s.watched < calmWindowMax {
		return Demand{}
	}
	var all, most Demand
	for _, mean := range s.bytes {
		all = all.plus(mean)
		most = most.atLeast(mean)
	}
	return most.partOf(all)
}

// withoutNoise is the busiest broker's part in one look, or its usual part if the look is only somewhat higher.
func withoutNoise(seen, usual Demand) Demand {
	return seen.combined(usual, func(seen, usual float64) float64 {
		if seen >= spreadNoiseTimes*usual {
			return seen
		}
		return min(seen, usual)
	})
}

package operation

import (
	"slices"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/placement"
	"github.com/ister-mq/ister/broker/internal/placement/tuning"
)

// Steady is the world with the recent traffic less its noise, for a plan that has to hold for hours. Each partition has
// its lasting traffic, grown as that of the median partition has. One that is far from that has really changed, and
// keeps its recent traffic.
func (l Load) Steady() placement.World {
	bytes := func(t placement.Traffic) float64 { return float64(t.Written + t.Read) }
	var growths []float64
	for id, recent := range l.World.Traffic {
		if lasting := bytes(l.Lasting[id]); lasting > 0 {
			growths = append(growths, bytes(recent)/lasting)
		}
	}
	if l.IsYoung || len(growths) == 0 {
		return l.World
	}
	slices.Sort(growths)
	grown := func(rate int64) int64 { return int64(float64(rate) * growths[len(growths)/2]) }

	w := l.World
	w.Traffic = make(map[model.Partition]placement.Traffic, len(l.World.Traffic))
	for id, recent := range l.World.Traffic {
		lasting := l.Lasting[id]
		steady := placement.Traffic{Written: grown(lasting.Written), Read: grown(lasting.Read), Requests: recent.Requests}
		if max(bytes(steady), bytes(recent)) >= tuning.Contrast*min(bytes(steady), bytes(recent)) {
			steady = recent
		}
		w.Traffic[id] = steady
	}
	return w
}

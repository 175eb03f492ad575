package verdict

import (
	"maps"
	"slices"

	"github.com/ister-mq/ister/scenarios/internal/history"
)

// ObserveSent measures a window with latencies that count from when the client took each record. A load that offers far
// more than the cluster takes falls ever further behind, which says nothing about how its producers are served.
func ObserveSent(h *history.History, load string, start, end int64) Window {
	own := h.Of(load)
	for i := range own.Sends {
		own.Sends[i].Due = 0
	}
	return Observe(own, load, start, end, 0)
}

// SlowestShare is how many records the slowest of a load's producers had acknowledged in [start, end], as a share of
// the mean of all. It is not known if none was acknowledged.
func SlowestShare(h *history.History, load string, producers int, start, end int64) (share float64, isKnown bool) {
	acked, total := map[string]int{}, 0
	for i := range h.Sends {
		s := &h.Sends[i]
		if s.Load == load && s.Outcome == history.OK && s.Return >= start && s.Return <= end {
			acked[s.Producer]++
			total++
		}
	}
	if len(acked) < producers {
		return 0, total > 0
	}
	return float64(slices.Min(slices.Collect(maps.Values(acked)))*producers) / float64(total), true
}

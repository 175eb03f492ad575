package controlplane

import (
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/placement"
	"github.com/ister-mq/ister/broker/internal/placement/home"
)

// pressuresLast is how long new partitions are placed by the same figures. Creating many topics then costs one look at
// the reports.
const pressuresLast = 2 * time.Second

// pressureCache belongs to the goroutine that decides commands.
type pressureCache struct {
	byNode map[model.NodeID]home.Pressure
	at     time.Time
	moves  int // that were unfinished then
}

// pressures is metadata.Env.Pressures.
func (term *controllerTerm) pressures() map[model.NodeID]home.Pressure {
	// A move that has ended since is in the nodes' counts, and would count twice.
	moves := 0
	for _, o := range term.plane.Image().LiveOperations() {
		moves += o.Moves.CountUnfinished()
	}
	if time.Since(term.pressured.at) < pressuresLast && moves == term.pressured.moves {
		return term.pressured.byNode
	}
	w := term.worldWithoutSizes()
	w.Held = term.heldBytes()
	term.meters.addTo(&w)
	term.pressured = pressureCache{placement.Pressures(w), time.Now(), moves}
	return term.pressured.byNode
}

func (term *controllerTerm) heldBytes() map[model.NodeID]int64 {
	term.mu.Lock()
	defer term.mu.Unlock()
	held := map[model.NodeID]int64{}
	for node, c := range term.contacts {
		held[node] = c.heldBytes
	}
	return held
}

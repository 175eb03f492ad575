package controlplane

import (
	"testing"
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
)

// A controller that keeps the voters looks at them once in pursueRest. A new goal must not wait for the next look.
func TestNewGoalEndsTheRestOfTheController(t *testing.T) {
	inVirtualTime(t, 5, func(t *testing.T, _ *wires, nodes []*node) {
		controller := controllerOf(t, nodes...)
		if _, err := controller.Propose(t.Context(), &metadata.SetVoters{Count: 3}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(pursueRest + pursueRest/10) // virtual: a rest has just begun
		leaver := id(others(nodes, controller)[0])
		decommission := &metadata.Decommission{Nodes: []model.NodeID{leaver}, Voters: 3}
		if _, err := controller.Propose(t.Context(), decommission); err != nil {
			t.Fatal(err)
		}
		asked := time.Now()
		eventually(t, "the first step is taken", func() bool {
			im := controller.Image()
			return im.Nodes[leaver] == nil || len(im.Operations) > 0
		})
		if took := time.Since(asked); took > pursueRest/2 {
			t.Errorf("the first step came after %s", took)
		}
	})
}

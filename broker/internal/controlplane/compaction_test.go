package controlplane

import (
	"testing"

	"github.com/ister-mq/ister/broker/internal/metadata"
)

// The others may have elected a controller that has given out a hold.
func TestControllerThatIsCutOffPermitsNoCompaction(t *testing.T) {
	inVirtualTime(t, 3, func(t *testing.T, w *wires, nodes []*node) {
		for _, n := range nodes {
			if _, err := n.Propose(t.Context(), &metadata.BeginCompaction{}); err != nil {
				t.Fatal(err)
			}
		}
		controller := controllerOf(t, nodes...)
		for _, n := range others(nodes, controller) {
			w.set(w.lost, controller, n, true)
			w.set(w.lost, n, controller, true)
		}
		if _, err := controller.Propose(t.Context(), &metadata.BeginCompaction{}); err == nil {
			t.Error("it answered without a majority")
		}
	})
}

package controlplane

import (
	"maps"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/ister-mq/ister/broker/internal/membership"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/placement"
)

// The data plane tells each change once. Heartbeats are lost and controllers change at random.
func TestControllerGetsEverySizeFromPartialReports(t *testing.T) {
	t.Parallel()
	draw, now := rand.New(rand.NewPCG(1, 2)), time.Now()
	var node told
	var truth, controller membership.Report
	changes, isNewController := 0, true // since the latest response
	for step := range 2000 {
		changes++
		id, size := model.Partition{Index: draw.Int32N(30)}, draw.Int64N(4)-1
		change := membership.Report{
			Partial: true,
			Bytes:   map[model.Partition]int64{id: size},
			Tails:   map[model.Partition]placement.Tail{id: {Bytes: size}},
		}
		truth = truth.Merge(change)
		now = now.Add(time.Second)
		sent := node.next(now, 0, 0, func() membership.Report { return change })
		if draw.IntN(10) == 0 {
			node.forget()
			isNewController = true
			continue
		}
		if sent != nil && draw.IntN(2) == 0 {
			if hasArrived := draw.IntN(2) == 0; hasArrived {
				controller = controller.Merge(*sent)
			}
			node.missed()
			continue
		}
		if sent != nil {
			if !isNewController && len(sent.Bytes) > changes {
				t.Fatalf("step %d: %d changes are sent as %v", step, changes, sent.Bytes)
			}
			changes, isNewController = 0, false
			controller = controller.Merge(*sent)
			node.took(*sent, now)
		}
		if !maps.Equal(controller.Bytes, truth.Bytes) || !maps.Equal(controller.Tails, truth.Tails) {
			t.Fatalf("step %d: the controller has %v, want %v", step, controller, truth)
		}
	}
}

package operation

import (
	"slices"
	"testing"

	"github.com/ister-mq/ister/broker/internal/bandwidth"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/placement"
)

func TestBytesAndLimitsBoundWhatCopies(t *testing.T) {
	const unknown = -1
	for _, c := range []struct {
		bytes  int64
		limits Limits
		want   int
	}{
		{bytes: unknown, want: 10},
		{bytes: 1 << 30, want: 10},
		{bytes: 4 << 20, want: 40},
		{bytes: 0, want: DefaultMovesPerNode},
		{bytes: 0, limits: Limits{MovesPerNode: 2}, want: 2},
		{bytes: 0, limits: Limits{MovesTotal: 3}, want: 3},
	} {
		w := newWorld(t, 2)
		w.limits = c.limits
		w.topic("t", slices.Repeat([][]model.NodeID{{1}}, 3*DefaultMovesPerNode))
		plan, err := placement.Rebalance(w.plan(), placement.Options{})
		if err == nil {
			_, err = w.begin(plan)
		}
		if err != nil {
			t.Fatal(err)
		}
		obs := w.observations()
		obs.ToCopy = func(*metadata.Partition) (int64, bool) { return max(c.bytes, 0), c.bytes != unknown }
		before := w.image.Revision
		// The later steps count what the first has begun, and nothing is copied in between.
		for range 3 {
			for _, command := range Combine(Step(w.image, obs)) {
				w.must(command)
			}
		}
		copying := w.image.LiveOperations()[0].Moves.Count(metadata.MoveAdding)
		if commits := w.image.Revision - before; copying != c.want || commits != 1 {
			t.Errorf("%+v: %d moves were begun in %d commits", c, copying, commits)
		}
	}
}

func TestLiveWritesBoundWhatCopies(t *testing.T) {
	const written = 100_000
	for _, c := range []struct {
		source, target bandwidth.Use
		mode           metadata.ThrottleMode
		want           int
	}{
		{want: 10}, // of a release that reports no load
		{source: bandwidth.Use{Clients: 3e6}, want: 2},
		{source: bandwidth.Use{Clients: 3e6, Capacity: 5e6}, want: 4},
		{source: bandwidth.Use{Clients: 3e6, Capacity: 50e6}, want: 10},
		{source: bandwidth.Use{Clients: 3e6, Capacity: 50e6}, target: bandwidth.Use{Capacity: 1e5}, want: 1},
		{source: bandwidth.Use{Clients: 3e6}, mode: metadata.ThrottleOff, want: 10},
	} {
		w := newWorld(t, 2)
		w.must(&metadata.ThrottleMoves{Throttle: metadata.MoveThrottle{Mode: c.mode}})
		w.topic("t", slices.Repeat([][]model.NodeID{{1}}, 30))
		plan, err := placement.Rebalance(w.plan(), placement.Options{})
		if err == nil {
			_, err = w.begin(plan)
		}
		if err != nil {
			t.Fatal(err)
		}
		obs := w.observations()
		obs.ToCopy = nil
		obs.Written = func(model.Partition) int64 { return written }
		obs.Throttles = map[model.NodeID]Throttle{
			1: {Load: bandwidth.Load{Sent: c.source}}, 2: {Load: bandwidth.Load{Received: c.target}},
		}
		for range 3 {
			for _, command := range Combine(Step(w.image, obs)) {
				w.must(command)
			}
		}
		if copying := w.image.LiveOperations()[0].Moves.Count(metadata.MoveAdding); copying != c.want {
			t.Errorf("%+v: %d moves were begun", c, copying)
		}
	}
}

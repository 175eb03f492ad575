package placement

import (
	"maps"
	"math/rand"
	"testing"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
)

// pause turns the traffic of some partitions into a memory.
func (s *stage) pause(partitions []*metadata.Partition) {
	s.world.Peaks = maps.Clone(s.world.Traffic)
	for _, p := range partitions {
		delete(s.world.Traffic, p.ID)
	}
}

// Whether the busy topics pause or go on, and whatever was loaded in bulk, a join shares them, and so does a drain.
func TestPlansInAPauseShareWhatWasBusy(t *testing.T) {
	for seed := range int64(60) {
		r := rand.New(rand.NewSource(seed))
		nodes, partitions, replicas := 4+2*r.Intn(2), 1+r.Intn(2), 1+r.Intn(3)
		s := created(t, 3)
		s.create(60, 1, 3, int64(r.Intn(2))<<32, 0)
		busy := s.create(12/partitions, partitions, replicas, 1<<20, []int64{20 << 10, 1 << 20}[r.Intn(2)])
		paused := s.create(1, 1, 3, 1<<20, int64(r.Intn(2))<<30)
		if seed%3 > 0 {
			paused = append(paused, busy...)
		}
		s.pause(paused)
		expectShared := func(nodes, more int) {
			if held, led := s.most(busy); held > 12*replicas/nodes+more || led > 12/nodes+more {
				t.Errorf("seed %d, %d replicas: one of %d nodes holds %d or leads %d", seed, replicas, nodes, held, led)
			}
		}
		s.grow(nodes - 3)
		s.rebalanced(Options{})
		expectShared(nodes, 1)
		if again := s.rebalanced(Options{}); !again.Empty() {
			t.Errorf("seed %d: a repeat plans\n%s", seed, s.print(again))
		}
		plan, _ := Unload(s.world, 2)
		s.apply(plan)
		expectShared(nodes-1, 2)
	}
}

func TestPeaksBeginNoPlan(t *testing.T) {
	for seed := range int64(60) {
		r := rand.New(rand.NewSource(seed))
		s := created(t, 3+r.Intn(5))
		all := s.create(1+r.Intn(20), 1+r.Intn(6), 1+r.Intn(3), int64(r.Intn(2))<<30, int64(r.Intn(2))<<20)
		options := Options{IsUnasked: seed%2 == 0}
		s.rebalanced(options)
		s.world.Peaks = map[model.Partition]Traffic{}
		for _, p := range all {
			if p.Leader == 1 {
				s.world.Peaks[p.ID] = Traffic{Written: r.Int63n(1 << 30), Read: r.Int63n(1 << 30)}
			}
		}
		if plan := s.rebalanced(options); !plan.Empty() {
			t.Errorf("seed %d:\n%s", seed, s.print(plan))
		}
	}
}

package placement

import (
	"fmt"
	"maps"
	"math/rand"
	"slices"
	"testing"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
)

// A copy is read from the leader, so a join beside clients lasts as long as the busiest source needs.
func TestSaturatedJoinsCopyFromAllLeadersAlike(t *testing.T) {
	for seed := range int64(60) {
		r := rand.New(rand.NewSource(seed))
		s := newStage(t)
		old := 3 + r.Intn(4)
		for i := range old + 1 + r.Intn(old) {
			s.node(model.NodeID(i+1), func(*metadata.Node) {})
		}
		s.world.IsSaturated = true
		s.world.Traffic = map[model.Partition]Traffic{}
		admitted := make([]float64, old) // Saturated leaders do not admit the same.
		for i := range admitted {
			admitted[i] = 0.9 + 0.2*r.Float64()
		}
		for i := range old * (20 + r.Intn(20)) {
			replicas := []model.NodeID{model.NodeID(i%old + 1), model.NodeID((i+1)%old + 1), model.NodeID((i+2)%old + 1)}
			id := s.topic(fmt.Sprintf("t%03d", i), [][]model.NodeID{replicas}, nil).Partitions[0].ID
			rate := int64(admitted[i%old] * (0.97 + 0.06*r.Float64()) * (1 << 20))
			s.world.Traffic[id] = Traffic{Written: rate, Read: rate}
			s.world.Bytes[id] = 1<<20 + r.Int63n(1<<18)
		}
		before := s.world.Image
		plan := s.rebalanced(Options{})
		sent := map[model.NodeID]int64{}
		for _, m := range plan.Moves {
			p := before.Partition(m.Partition)
			for _, id := range m.To {
				if !model.HasNode(p.Replicas, id) {
					sent[p.Leader] += s.world.Bytes[p.ID]
				}
			}
		}
		most := slices.Max(slices.Collect(maps.Values(sent)))
		times := float64(most) * float64(old) / float64(plan.BytesMoved)
		if times > 1.25 {
			t.Errorf("seed %d: one of %d leaders sends %.2f times the mean", seed, old, times)
		}
		if again := s.rebalanced(Options{}); !again.Empty() {
			t.Errorf("seed %d: a repeat has %d moves", seed, len(again.Moves))
		}
	}
}

package placement

import (
	"maps"
	"slices"
	"testing"

	"github.com/ister-mq/ister/broker/internal/model"
)

// overBoundAfterLoss is the most that a survivor sends after the loss of any one node, over a lower bound. The first
// follower takes over, and nothing else moves.
//
// OfLeaders has the bound for these leaders with any followers: a survivor's own load, the mean of those that could
// follow, or the idlest of those plus the heaviest partition of the lost node. OfAny has the bound for any placement:
// the mean or the heaviest partition.
func (s *stage) overBoundAfterLoss() (ofLeaders, ofAny float64) {
	partitions := s.world.Image.SortedPartitions()
	for lost := range s.world.Image.Nodes {
		own, inherited := map[model.NodeID]float64{}, map[model.NodeID]float64{}
		for id := range s.world.Image.Nodes {
			own[id] = 0
		}
		delete(own, lost)
		var mean, heaviest, heaviestLost, busiest float64
		for _, p := range partitions {
			left := model.WithoutNode(p.Replicas, lost)
			sent := float64(s.world.Traffic[p.ID].Sent(len(left)))
			mean += sent / float64(len(own))
			heaviest = max(heaviest, sent)
			if p.Leader == lost {
				inherited[left[0]] += sent
				heaviestLost = max(heaviestLost, sent)
			} else {
				own[p.Leader] += sent
			}
		}
		for id := range own {
			busiest = max(busiest, own[id]+inherited[id])
		}
		// With racks, no follower may be in the rack of the leader.
		var heirs []float64
		var ofHeirs float64
		for id, load := range own {
			if rack := s.world.Image.Nodes[id].Rack; rack == "" || rack != s.world.Image.Nodes[lost].Rack {
				heirs = append(heirs, load)
				ofHeirs += load + inherited[id]
			}
		}
		mostOwn := slices.Max(slices.Collect(maps.Values(own)))
		ofLeaders = max(ofLeaders, busiest/max(mostOwn, ofHeirs/float64(len(heirs)), slices.Min(heirs)+heaviestLost))
		ofAny = max(ofAny, busiest/max(mean, heaviest))
	}
	return ofLeaders, ofAny
}

func TestJoinedNodesFormNoClusterOfTheirOwn(t *testing.T) {
	for _, nodes := range []int{6, 9} {
		for _, topics := range []int{1, 6, 72} {
			for _, written := range []int64{0, 1 << 20} {
				s := created(t, 3)
				s.create(topics, 72/topics, 3, written, written)
				s.grow(nodes - 3)
				s.rebalanced(Options{})
				shared := map[[2]model.NodeID]int{}
				for _, p := range s.world.Image.SortedPartitions() {
					for i, id := range p.Replicas {
						next := p.Replicas[(i+1)%3]
						shared[[2]model.NodeID{min(id, next), max(id, next)}]++
					}
				}
				most, each := slices.Max(slices.Collect(maps.Values(shared))), 72*3/nodes
				if most > each*2/3 {
					t.Errorf("%d topics at %d B/s: two of %d nodes share %d of their %d", topics, written, nodes, most, each)
				}
			}
		}
	}
}

// An upgrade reshuffles nothing.
func TestNarrowReplicaSetsBeginNoPlan(t *testing.T) {
	s := created(t, 6)
	sets := [][]model.NodeID{{1, 2, 3}, {4, 5, 6}, {2, 3, 1}, {5, 6, 4}, {3, 1, 2}, {6, 4, 5}}
	for _, p := range s.topic("t", slices.Repeat(sets, 5), nil).Partitions {
		s.world.Traffic[p.ID] = Traffic{Written: 1 << 20}
	}
	for _, options := range []Options{{}, {IsUnasked: true}} {
		if plan := s.rebalanced(options); !plan.Empty() {
			t.Errorf("got\n%s", s.print(plan))
		}
	}
}

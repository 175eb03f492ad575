package home

import (
	"fmt"
	"maps"
	"math/rand"
	"slices"
	"testing"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/placement/tuning"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// cluster has nodes whose traffic differs a little.
func cluster(size, racks int) []Node {
	nodes := make([]Node, size)
	for i := range nodes {
		busy := 0.1 * float64(i) / float64(size)
		nodes[i] = Node{ID: model.NodeID(i + 1), Rack: fmt.Sprint(i * racks / size), Pressure: Pressure{In: busy, Out: busy}}
	}
	return nodes
}

func create(nodes []Node, topics, partitions int) (sets [][]model.NodeID) {
	for range topics {
		for i := range nodes {
			nodes[i].Replicas.OfTopic, nodes[i].Leaders.OfTopic = 0, 0
		}
		sets = append(sets, Spread(nodes, partitions, 3)...)
	}
	return sets
}

// burdens is the most leaders that one node takes from a failed one, and the most partitions that it then feeds to it.
func burdens(sets [][]model.NodeID) (inherited, fed int) {
	inherits, feeds := map[[2]model.NodeID]int{}, map[[2]model.NodeID]int{}
	for _, set := range sets {
		inherits[[2]model.NodeID{set[1], set[0]}]++
		feeds[[2]model.NodeID{set[1], set[0]}]++
		for _, follower := range set[1:] {
			feeds[[2]model.NodeID{set[0], follower}]++
		}
	}
	return slices.Max(slices.Collect(maps.Values(inherits))), slices.Max(slices.Collect(maps.Values(feeds)))
}

func TestAFailedNodeBurdensAllOthersAlike(t *testing.T) {
	for _, shape := range [][2]int{{4, 1}, {5, 1}, {6, 1}, {7, 1}, {9, 1}, {12, 1}, {6, 3}, {9, 3}, {12, 3}} {
		size, racks := shape[0], shape[1]
		others := size - 1
		if racks > 1 {
			others = size - size/racks
		}
		inherited, fed := burdens(create(cluster(size, racks), 1, size*others))
		if inherited > 2 || fed > 5 {
			t.Errorf("%v, one topic: a node inherits %d and feeds %d; even would be 1 and 3", shape, inherited, fed)
		}
		inherited, fed = burdens(create(cluster(size, racks), 30*size*others, 1))
		if inherited > 60 || fed > 135 {
			t.Errorf("%v, small topics: a node inherits %d and feeds %d; even would be 30 and 90", shape, inherited, fed)
		}
	}
}

func TestANodeOfALargeClusterSharesPartitionsWithFewOthers(t *testing.T) {
	for _, size := range []int{15, 30, 60} {
		for _, racks := range []int{1, 3} {
			nodes, r := cluster(size, racks), rand.New(rand.NewSource(1))
			mates := map[model.NodeID][]model.NodeID{}
			for range 60 {
				for _, set := range create(nodes, 1, 1+r.Intn(2)*r.Intn(2*size)) {
					for _, id := range set {
						mates[id] = append(mates[id], set...)
					}
				}
			}
			var counts []int
			for _, n := range nodes {
				counts = append(counts, n.Replicas.All)
				if width := len(slices.Compact(model.SortNodes(mates[n.ID]))) - 1; width < 8 || width > tuning.Width {
					t.Errorf("%d nodes on %d racks: node %d shares with %d", size, racks, n.ID, width)
				}
			}
			if least, most := slices.Min(counts), slices.Max(counts); most-least > least/10 {
				t.Errorf("%d nodes on %d racks have %d to %d replicas", size, racks, least, most)
			}
		}
	}
}

func TestCountsDifferByOneAtMost(t *testing.T) {
	for seed := range int64(300) {
		r := rand.New(rand.NewSource(seed))
		nodes := cluster(3+r.Intn(tuning.Width-1), 1)
		for range 10 {
			create(nodes, 1, 1+r.Intn(2)*r.Intn(20))
			for name, count := range map[string]func(Node) int{
				"replicas":              func(n Node) int { return n.Replicas.All },
				"leaders":               func(n Node) int { return n.Leaders.All },
				"replicas of the topic": func(n Node) int { return n.Replicas.OfTopic },
				"leaders of the topic":  func(n Node) int { return n.Leaders.OfTopic },
			} {
				if counts := xslices.Map(nodes, count); slices.Max(counts)-slices.Min(counts) > 1 {
					t.Fatalf("seed %d: the nodes have %v %s", seed, counts, name)
				}
			}
		}
	}
}

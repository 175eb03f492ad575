package home

import (
	"cmp"
	"slices"

	"github.com/ister-mq/ister/broker/internal/placement/tuning"
)

// ring seats the nodes in a circle, with each rack spread evenly around it. A node shares new partitions with its
// tuning.Width nearest neighbours, so the number of replica sets grows only as fast as the number of nodes.
type ring struct {
	nodes []Node
	// hasChoice is false if partitions have no followers, or are on all nodes.
	hasChoice bool
}

func newRing(nodes []Node, replicas int) ring {
	racks := map[string]int{}
	order := make([]*Node, len(nodes))
	for i := range nodes {
		n := &nodes[i]
		n.seat = racks[n.Rack] // within its rack, until all are sorted
		racks[n.Rack]++
		order[i] = n
	}
	angle := func(n *Node) float64 { return float64(n.seat) / float64(racks[n.Rack]) }
	slices.SortFunc(order, func(m, n *Node) int {
		return cmp.Or(cmp.Compare(angle(m), angle(n)), cmp.Compare(m.Rack, n.Rack))
	})
	for seat, n := range order {
		n.seat = seat
	}
	return ring{nodes, 1 < replicas && replicas < len(nodes)}
}

// strangers counts those of the others that are not neighbours of n.
func (r ring) strangers(n *Node, others []*Node) (count int) {
	for _, other := range others {
		apart := max(n.seat-other.seat, other.seat-n.seat)
		if min(apart, len(r.nodes)-apart) > tuning.Width/2 {
			count++
		}
	}
	return count
}

// lot orders equal nodes anew each time that they get a replica. In a fixed order, six nodes would form two clusters of
// three. The first partitions of a cluster go by node id.
func (r ring) lot(n *Node) uint64 {
	if !r.hasChoice || n.Leaders.All == 0 {
		return 0
	}
	const golden = 0x9e3779b97f4a7c15 // the multiplier of Fibonacci hashing
	hash := (uint64(n.ID)<<32 | uint64(n.Replicas.All)) * golden
	hash = (hash ^ hash>>32) * golden
	return (hash ^ hash>>32) * golden
}

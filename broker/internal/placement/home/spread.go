package home

import (
	"cmp"
	"slices"

	"github.com/ister-mq/ister/broker/internal/model"
)

// Node is a node that may take new partitions.
type Node struct {
	ID   model.NodeID
	Rack string
	// ReplicasMax is how many replicas it can keep open, or 0 for any number.
	ReplicasMax       int
	Replicas, Leaders Count
	// IsUnreachable marks a node that clients cannot reach.
	IsUnreachable bool
	Pressure
}

// Count is a node's replicas or leaderships.
type Count struct{ All, OfTopic int }

// Pressure is what is known of a node's load. The zero value is an average node.
type Pressure struct {
	// IsShortOfDisk marks a disk that is filling sooner than the others.
	IsShortOfDisk bool
	// IsDiskFull marks a node that refuses writes, or is about to. It gets a replica only if no other node can, whatever
	// the racks: a replica that stores nothing protects nothing.
	IsDiskFull bool
	// In and Out are the parts by which its traffic lies above the mean, or below it if negative.
	In, Out float64
	// ComingReplicas and ComingLeaders are what unfinished moves add to its counts, or take off them if negative.
	ComingReplicas, ComingLeaders int
}

const (
	// FilesCeiling is the part of ReplicasMax above which a node is short of open files.
	FilesCeiling = 0.9
	// A node with twice the mean traffic counts as having handicapPart more partitions, and at least handicapLeast more.
	// The load of a new partition is unknown, and a larger handicap would pile all new partitions on the idlest node.
	handicapPart, handicapLeast = 0.03, 0.45
)

// Spread places new partitions of one topic, and returns the replicas of each with the leader first. There must be at
// least as many nodes as replicas. It updates the counts of the nodes.
func Spread(nodes []Node, partitions, replicas int) [][]model.NodeID {
	assignment := make([][]model.NodeID, partitions)
	for i := range assignment {
		var chosen []*Node
		for len(chosen) < replicas {
			n := pick(nodes, chosen)
			n.Replicas.add()
			chosen = append(chosen, n)
		}
		// A node that is short of room may have had to take a replica. Leading it takes no more room.
		for k, n := range chosen {
			if n.leaderFit().IsBetter(chosen[0].leaderFit()) {
				chosen[0], chosen[k] = n, chosen[0]
			}
		}
		rotate(chosen[1:], chosen[0].Leaders.All)
		chosen[0].Leaders.add()
		for _, n := range chosen {
			assignment[i] = append(assignment[i], n.ID)
		}
	}
	return assignment
}

// rotate lets the followers take turns at being next in line, so that they share the partitions of a leader that fails.
func rotate(followers []*Node, turn int) {
	if turn == 0 || len(followers) < 2 {
		return
	}
	slices.SortFunc(followers, func(a, b *Node) int { return cmp.Compare(a.ID, b.ID) })
	first := turn % len(followers)
	copy(followers, slices.Concat(followers[first:], followers[:first]))
}

func (c *Count) add() {
	c.All++
	c.OfTopic++
}

func pick(nodes []Node, chosen []*Node) (best *Node) {
	var bestFit Fit
	for i := range nodes {
		n := &nodes[i]
		if slices.Contains(chosen, n) {
			continue
		}
		// A full node comes after all others, since the topic is refused if it gets a replica.
		fit := n.fit(chosen)
		isBetter := best == nil || best.isFull() && !n.isFull() || best.isFull() == n.isFull() && fit.IsBetter(bestFit)
		if isBetter {
			best, bestFit = n, fit
		}
	}
	return best
}

func (n *Node) isFull() bool { return n.ReplicasMax > 0 && n.Replicas.All >= n.ReplicasMax }

// fit rates the node as the next replica of a partition. The first replica leads.
func (n *Node) fit(chosen []*Node) Fit {
	isShortOfFiles := n.ReplicasMax > 0 && float64(n.Replicas.All) >= FilesCeiling*float64(n.ReplicasMax)
	fit := Fit{OfTopic: n.Replicas.OfTopic, Load: handicapped(n.Replicas.All+n.ComingReplicas, n.In)}
	if len(chosen) == 0 {
		fit = n.leaderFit()
	}
	fit.IsAvoided = fit.IsAvoided || n.IsDiskFull
	fit.IsShort = n.IsShortOfDisk || isShortOfFiles
	for _, other := range chosen {
		if other.Rack == n.Rack {
			fit.RackMates++
		}
	}
	return fit
}

func (n *Node) leaderFit() Fit {
	return Fit{
		IsAvoided: n.IsUnreachable || n.IsDiskFull,
		OfTopic:   n.Leaders.OfTopic,
		Load:      handicapped(n.Leaders.All+n.ComingLeaders, n.Out),
		Tie:       handicapped(n.Replicas.All+n.ComingReplicas, n.In),
	}
}

func handicapped(count int, aboveMean float64) float64 {
	return float64(count) + min(1, aboveMean)*max(handicapLeast, handicapPart*float64(count))
}

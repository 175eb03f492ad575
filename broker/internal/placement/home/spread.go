package home

import (
	"cmp"
	"math"
	"slices"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/placement/tuning"
	"github.com/ister-mq/ister/internal/leaf/xslices"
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

	seat int // in the ring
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

// Spread places new partitions of one topic, and returns the replicas of each with the leader first. There must be at
// least as many nodes as replicas. It updates the counts of the nodes.
func Spread(nodes []Node, partitions, replicas int) [][]model.NodeID {
	r := newRing(nodes, replicas)
	sets := make([][]*Node, partitions)
	for i := range sets {
		var chosen []*Node
		for len(chosen) < replicas {
			n := r.pick(chosen)
			n.Replicas.add(1)
			chosen = append(chosen, n)
		}
		// A node that is short of room may have had to take a replica. Leading it takes no more room.
		for k, n := range chosen {
			if n.leaderFit().IsBetter(chosen[0].leaderFit()) {
				chosen[0], chosen[k] = n, chosen[0]
			}
		}
		rotate(chosen[1:], chosen[0].Leaders.All)
		chosen[0].Leaders.add(1)
		sets[i] = chosen
	}
	for _, set := range sets[max(0, len(sets)-len(nodes)):] {
		r.correct(set)
	}
	r.scatter(sets)
	assignment := make([][]model.NodeID, partitions)
	for i, set := range sets {
		for _, n := range set {
			assignment[i] = append(assignment[i], n.ID)
		}
	}
	return assignment
}

// correct replaces each follower that has too many replicas by now, since it had to lead a later partition.
func (r ring) correct(set []*Node) {
	for at := 1; at < len(set); at++ {
		now := set[at]
		now.Replicas.add(-1)
		best := r.pick(slices.Concat(set[:at], set[at+1:]))
		if best.replicaRank() < now.replicaRank() {
			set[at] = best
		}
		set[at].Replicas.add(1)
	}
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

func (n *Node) replicaRank() float64 { return n.Replicas.rank(n.ComingReplicas, n.In) }
func (n *Node) leaderRank() float64  { return n.Leaders.rank(n.ComingLeaders, n.Out) }

// rank orders counts by the topic's, and then by all.
func (c Count) rank(coming int, aboveMean float64) float64 {
	return float64(c.OfTopic)*math.MaxInt32 + handicapped(c.All+coming, aboveMean)
}

func (c *Count) add(more int) {
	c.All += more
	c.OfTopic += more
}

func (r ring) pick(chosen []*Node) (best *Node) {
	var bestFit Fit
	for i := range r.nodes {
		n := &r.nodes[i]
		if slices.Contains(chosen, n) {
			continue
		}
		// A full node comes after all others, since the topic is refused if it gets a replica.
		fit := n.fit(chosen)
		fit.Strangers = r.strangers(n, chosen)
		fit.Lot = r.lot(n)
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
	isShortOfFiles := n.ReplicasMax > 0 && float64(n.Replicas.All) >= tuning.FilesCeiling*float64(n.ReplicasMax)
	fit := n.followerFit()
	if len(chosen) == 0 {
		fit = n.leaderFit()
	}
	fit.IsAvoided = fit.IsAvoided || n.IsDiskFull
	fit.IsShort = n.IsShortOfDisk || isShortOfFiles
	fit.RackMates = n.rackMates(chosen)
	return fit
}

func (n *Node) rackMates(others []*Node) int {
	return xslices.Count(others, func(other *Node) bool { return other.Rack == n.Rack })
}

// followerFit spares the nodes that lead least, since those get a replica with their next leadership.
func (n *Node) followerFit() Fit {
	return Fit{
		OfTopic: n.Replicas.OfTopic,
		Load:    handicapped(n.Replicas.All+n.ComingReplicas, n.In),
		Tie:     -n.leaderRank(),
	}
}

func (n *Node) leaderFit() Fit {
	return Fit{
		IsAvoided: n.IsUnreachable || n.IsDiskFull,
		OfTopic:   n.Leaders.OfTopic,
		Load:      handicapped(n.Leaders.All+n.ComingLeaders, n.Out),
		Tie:       n.replicaRank(),
	}
}

// handicapped makes a busy node count as having more. It is coarse, so that nodes with similar traffic stay tied, and
// the same ones do not always come up together.
func handicapped(count int, aboveMean float64) float64 {
	aboveMean = min(1, aboveMean)
	more := math.Round(aboveMean * tuning.Handicap * float64(count))
	return float64(count) + more + math.Round(aboveMean)*tuning.Handicap
}

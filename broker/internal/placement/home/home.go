// Package home is the planner's rule for where a new replica goes. It is apart from package placement so that package
// metadata, which placement imports, places new partitions by the same rule.
//
//	home.go     Fit: the ranking of nodes
//	spread.go   Spread: the replicas of new partitions
//	ring.go     which nodes may share a partition
//	scatter.go  give each leader many followers
package home

import "cmp"

// Fit is how well a node suits a new replica or leadership. The fields are in order of rank, and less is better.
type Fit struct {
	// IsAvoided marks a node of last resort.
	IsAvoided bool
	// RackMates counts the partition's other replicas in the node's rack.
	RackMates int
	// IsShort marks a node that is running out of disk space or open files sooner than the others.
	IsShort bool
	// Strangers counts the partition's other replicas that are not on the node's neighbours.
	Strangers int
	// OfTopic counts the node's replicas or leaderships of the same topic.
	OfTopic int
	// Load combines the node's traffic, disk use and counts.
	Load float64
	// Tie decides between nodes that are otherwise equal.
	Tie float64
	// Lot decides what is left, as if by chance.
	Lot uint64
}

// IsBetter reports whether f suits better than other.
func (f Fit) IsBetter(other Fit) bool {
	switch {
	case f.IsAvoided != other.IsAvoided:
		return other.IsAvoided
	case f.RackMates != other.RackMates:
		return f.RackMates < other.RackMates
	case f.IsShort != other.IsShort:
		return other.IsShort
	case f.Strangers != other.Strangers:
		return f.Strangers < other.Strangers
	case f.OfTopic != other.OfTopic:
		return f.OfTopic < other.OfTopic
	}
	return cmp.Or(cmp.Compare(f.Load, other.Load), cmp.Compare(f.Tie, other.Tie), cmp.Compare(f.Lot, other.Lot)) < 0
}

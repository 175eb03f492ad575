package home

import (
	"slices"

	"github.com/ister-mq/ister/broker/internal/placement/tuning"
)

// slot is one follower of a new partition. The follower at 1 is the heir: it takes over if the leader fails.
type slot struct {
	set []*Node
	at  int
}

// bond counts how often one node follows another, and how often it is its heir.
type bond struct{ follows, inherits int }

// bonds are indexed by the seats of the leader and the follower.
type bonds [][]bond

// add counts a node in a slot (1) or takes it off (-1). It returns how the sum of all squared counts changes.
func (all bonds) add(s slot, n *Node, sign int) (change int) {
	leader := s.set[0].seat
	if all[leader] == nil {
		all[leader] = make([]bond, len(all))
	}
	b := &all[leader][n.seat]
	change = 2*sign*b.follows + 1
	b.follows += sign
	if s.at == 1 {
		change += 2*sign*b.inherits + 1
		b.inherits += sign
	}
	return change
}

// swap exchanges two followers, and returns the change as add does.
func (all bonds) swap(a, b slot) (change int) {
	m, n := a.set[a.at], b.set[b.at]
	a.set[a.at], b.set[b.at] = n, m
	return all.add(a, m, -1) + all.add(b, n, -1) + all.add(a, n, 1) + all.add(b, m, 1)
}

// scatter swaps followers between new partitions, so that each leader has its neighbours as followers and as heirs
// equally often. No node's counts change.
func (r ring) scatter(sets [][]*Node) {
	if !r.hasChoice || len(sets) <= len(r.nodes) {
		return
	}
	all := make(bonds, len(r.nodes))
	var slots []slot
	for _, set := range sets {
		for at := 1; at < len(set); at++ {
			slots = append(slots, slot{set, at})
			all.add(slot{set, at}, set[at], 1)
		}
	}
	// In a larger topic, the lots are nearly even by themselves.
	slots = slots[:min(len(slots), tuning.Choices*tuning.Width)]
	for range tuning.Few {
		for i, a := range slots {
			for _, b := range slots[i+1 : min(len(slots), i+tuning.Choices)] {
				r.trySwap(all, a, b)
			}
		}
	}
}

// trySwap also keeps a swap that gains nothing, since it may open the way for one that does.
func (r ring) trySwap(all bonds, a, b slot) {
	isSamePartition := &a.set[0] == &b.set[0]
	isAllowed := isSamePartition || r.suits(a, b.set[b.at]) && r.suits(b, a.set[a.at])
	if isAllowed && all.swap(a, b) > 0 {
		all.swap(a, b)
	}
}

// suits reports whether a partition is as safe with n in a slot as it is now.
func (r ring) suits(s slot, n *Node) bool {
	now := s.set[s.at]
	if slices.Contains(s.set, n) || n.IsDiskFull != now.IsDiskFull {
		return false
	}
	before, after := s.set[:s.at], s.set[s.at+1:]
	rackMates := func(n *Node) int { return n.rackMates(before) + n.rackMates(after) }
	strangers := func(n *Node) int { return r.strangers(n, before) + r.strangers(n, after) }
	return rackMates(n) <= rackMates(now) && strangers(n) <= strangers(now)
}

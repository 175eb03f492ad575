package operation

import (
	"maps"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
)

// Link is the way from one node to another. A follower connects to its leader, so it needs the link to the leader.
type Link struct{ From, To model.NodeID }

// LinkState says whether a node can connect to another.
type LinkState int

// The states. A link that has not been probed is at the zero value.
const (
	LinkUnknown LinkState = iota
	LinkWorks
	LinkIsCut
)

// Links is the state of the links that the controller has probed.
type Links map[Link]LinkState

// FollowLinks gives the index the state of the links, and reports whether that has changed.
func (x *Index) FollowLinks(links Links) (hasChanged bool) {
	hasChanged = !maps.Equal(links, x.links)
	x.links = links
	return hasChanged
}

// followersOf counts the other unfenced replicas of a partition by the state of their link to a node.
func (x *Index) followersOf(p *metadata.Partition, leader model.NodeID) (count [LinkIsCut + 1]int) {
	for _, id := range p.Replicas {
		if id != leader && x.image.Unfenced(id) {
			count[x.links[Link{From: id, To: leader}]]++
		}
	}
	return count
}

// isIsolated reports that cut links leave a node too few followers for min ISR. The controller hands it no partition by
// itself, since the partition would take no writes, and the node would be replaced again.
func (x *Index) isIsolated(p *metadata.Partition, leader model.NodeID) bool {
	followers := x.followersOf(p, leader)
	return followers[LinkIsCut] > 0 && 1+followers[LinkWorks]+followers[LinkUnknown] < x.image.MinISR(p)
}

// isWellConnected reports that enough followers for min ISR are known to reach a node.
func (x *Index) isWellConnected(p *metadata.Partition, leader model.NodeID) bool {
	return 1+x.followersOf(p, leader)[LinkWorks] >= x.image.MinISR(p)
}

// LinksToProbe is the set of links on which elections depend: those among the replicas of blocked partitions, and those
// to the preferred leaders that are about to get partitions back.
func (x *Index) LinksToProbe(blocked []*metadata.Partition, preferred []metadata.Election) map[Link]bool {
	wanted := map[Link]bool{}
	addLinksTo := func(p *metadata.Partition, to model.NodeID) {
		for _, from := range p.Replicas {
			if from != to && x.image.Unfenced(from) && x.image.Unfenced(to) {
				wanted[Link{From: from, To: to}] = true
			}
		}
	}
	for _, p := range blocked {
		for _, id := range p.Replicas {
			addLinksTo(p, id)
		}
	}
	for _, e := range preferred {
		addLinksTo(x.image.Partition(e.Partition), e.Leader)
	}
	return wanted
}

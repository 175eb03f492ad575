package sizing

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// members is what one image says of the cluster's size.
type members struct {
	image *metadata.Image
	// staying is in the order in which brokers would leave: from the largest rack, and the newest first.
	staying, leaving []*metadata.Node
	// racks counts the staying brokers. Those without a rack share one.
	racks  map[string]int
	widest width
	// isChanging says that a broker joins or leaves, or that replicas move.
	isChanging bool
	// fault is a sentence, or empty.
	fault string
}

func membersOf(im *metadata.Image, topics *topicIndex) *members {
	topics.follow(im)
	m := &members{image: im, widest: topics.widest, racks: map[string]int{}, isChanging: len(im.LiveOperations()) > 0}
	nodes := im.SortedNodes()
	isReplaced := map[model.NodeID]bool{}
	for _, n := range nodes {
		isReplaced[n.Replaces] = isReplaced[n.Replaces] || n.Stays()
	}
	for _, n := range nodes {
		m.isChanging = m.isChanging || n.Goal != "" || !n.Stays()
		if !n.Stays() || isReplaced[n.ID] {
			m.leaving = append(m.leaving, n)
			continue
		}
		m.staying = append(m.staying, n)
		m.racks[n.Rack]++
		m.fault = cmp.Or(m.fault, faultOf(n))
	}
	if m.fault == "" && len(topics.outOfSync) > 0 {
		m.fault = "replicas are out of sync"
	}
	m.sortStaying()
	return m
}

func faultOf(n *metadata.Node) string {
	switch {
	case n.Goal != "": // It is on its way into service.
		return ""
	case n.Fenced:
		return fmt.Sprintf("broker %d is down", n.ID)
	case n.State != metadata.NodeActive:
		return fmt.Sprintf("broker %d is %s", n.ID, n.State)
	case n.IsUnreachable:
		return fmt.Sprintf("clients cannot reach broker %d", n.ID)
	}
	return ""
}

func (m *members) sortStaying() {
	place := map[model.NodeID]int{} // among the brokers of its rack, by id
	seen := map[string]int{}
	for _, n := range m.staying {
		place[n.ID] = seen[n.Rack]
		seen[n.Rack]++
	}
	slices.SortFunc(m.staying, func(a, b *metadata.Node) int {
		return cmp.Or(place[b.ID]-place[a.ID], cmp.Compare(b.ID, a.ID))
	})
}

// sizeFrom is the smallest size of at least n that keeps the racks even, or is the present one.
func (m *members) sizeFrom(n int) int {
	racks := max(1, len(m.racks))
	even := (n + racks - 1) / racks * racks
	if present := len(m.staying); n <= present {
		return min(even, present)
	}
	return even
}

// least is the smallest size, whatever the load.
func (m *members) least(voters int) (int, Reason) {
	if m.image.Voters > 0 {
		voters = min(voters, m.image.Voters) // A voter's successor is promoted before it leaves.
	}
	if voters > m.widest.replicas {
		return m.sizeFrom(voters), Quorum
	}
	return m.sizeFrom(max(1, m.widest.replicas)), ReplicationFactor
}

// most is the largest size that is asked for.
func (m *members) most() int { return min(growthMax*len(m.staying), brokersMax) }

// racksToAdd names the smallest rack for each broker that is missing to a size.
func (m *members) racksToAdd(size int) (racks []string) {
	if size <= len(m.staying) || len(m.racks) == 0 {
		return nil
	}
	counts, names := maps.Clone(m.racks), slices.Sorted(maps.Keys(m.racks))
	for range size - len(m.staying) {
		smallest := slices.MinFunc(names, func(a, b string) int { return counts[a] - counts[b] })
		counts[smallest]++
		racks = append(racks, smallest)
	}
	return racks
}

// toRemove names the staying brokers that are too many for a size.
func (m *members) toRemove(size int) []model.NodeID {
	if size >= len(m.staying) {
		return nil
	}
	return idsOf(m.staying[:len(m.staying)-size])
}

func idsOf(nodes []*metadata.Node) []model.NodeID {
	return xslices.Map(nodes, func(n *metadata.Node) model.NodeID { return n.ID })
}

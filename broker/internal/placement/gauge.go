package placement

import (
	"math"
	"slices"

	"github.com/ister-mq/ister/broker/internal/placement/tuning"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// gauge measures one kind of load against each node's fair share of it.
type gauge struct {
	kind  kind
	nodes []*node // those that share the load
	// topic, if set, restricts a count to one topic.
	topic *siblings
	// mean is the mean load of a node, and grain that of a partition. Both are at least 1.
	mean, grain float64
	// shares has the fair loads by node.index. Nil stands for the mean everywhere.
	shares []float64
	// worth is the mean from which the load is worth planning by.
	worth float64
	// giants are the partitions that alone make up more than half of a node's share.
	giants []*part
	// peak is the fill that the heaviest partition forces on some node, and at least 1.
	peak float64
}

// gauges are the measures of one cluster.
type gauges struct {
	of    [kinds]*gauge
	rooms []resource
}

// gauged returns the gauges. They are made at the first call, so the targets must be settled by then.
func (s *state) gauged() *gauges {
	if s.gauges != nil {
		return s.gauges
	}
	s.shiftRackReads()
	all := &gauges{}
	for k := range kinds {
		all.of[k] = s.newGauge(k)
	}
	s.shareByDiskSize(all.of[diskBytes])
	all.rooms = s.newRooms()
	for _, t := range s.topics {
		if t.held != nil {
			t.meanHeld = t.mean(all.of[replicaCount].nodes, replicaCount)
			t.meanLed = t.mean(all.of[leaderCount].nodes, leaderCount)
		}
	}
	s.gauges = all
	return all
}

func (s *state) newGauge(k kind) *gauge {
	g := &gauge{kind: k, nodes: s.targets(), peak: 1}
	countKind := replicaCount
	if k.isOfLeader() {
		countKind = leaderCount
		g.nodes = xslices.Filter(g.nodes, func(n *node) bool { return !n.isUnreachable })
	}
	var sum, count float64
	for _, n := range s.nodes {
		if n.target || n.isEmptied {
			sum += n.load[k]
			count += n.load[countKind]
		}
	}
	g.mean = max(1, sum/float64(max(1, len(g.nodes))))
	g.grain = max(1, sum/max(1, count))
	switch {
	case k.isCount():
		return g
	case k == diskBytes:
		g.worth = tuning.BytesWorth
	case s.world.Foreign.IsTrafficSampled:
		g.worth = tuning.TrafficNoticed
	default:
		g.worth = tuning.TrafficWorth
	}
	g.giants = xslices.Filter(s.parts, func(p *part) bool {
		isCarrier := func(n *node) bool { return p.loadsNode(n, k) }
		return k.isTraffic() && p.load[k] > g.mean/2 && slices.ContainsFunc(g.nodes, isCarrier)
	})
	for _, p := range g.giants {
		g.peak = max(g.peak, p.load[k]/g.mean)
	}
	return g
}

// shareByDiskSize makes each node's share of the bytes proportional to its disk.
func (s *state) shareByDiskSize(g *gauge) {
	sizes := s.diskSizes(g.nodes)
	if sizes == nil {
		return
	}
	smallest, largest, sum := slices.Min(sizes), slices.Max(sizes), 0.0
	for _, size := range sizes {
		sum += size
	}
	g.worth = min(g.worth, smallest*tuning.DiskPartWorth)
	if !g.matters() || largest <= smallest*(1+tuning.Tolerance) {
		return
	}
	g.shares = make([]float64, len(s.nodes))
	for i, n := range g.nodes {
		n.diskShare = sizes[i] / sum * float64(len(sizes))
		g.shares[n.index] = n.diskShare * g.mean
	}
}

// diskSizes returns the size of each node's disk, or nil if no size is known. A disk of unknown size is assumed to be
// as full as the known disks are on average, and no smaller than the smallest known disk. So a node that has missed one
// report keeps its replicas, and an empty node still gets some.
func (s *state) diskSizes(nodes []*node) []float64 {
	sizes := make([]float64, len(nodes))
	smallest, knownSize, knownBytes := math.Inf(1), 0.0, 1.0
	for i, n := range nodes {
		if n.disk.isUsable() {
			sizes[i] = float64(n.disk.TotalBytes)
			smallest = min(smallest, sizes[i])
			knownSize += sizes[i]
			knownBytes += n.load[diskBytes]
		}
	}
	if knownSize == 0 {
		return nil
	}
	for i, n := range nodes {
		if sizes[i] == 0 {
			sizes[i] = max(smallest, n.load[diskBytes]*knownSize/knownBytes)
		}
	}
	return sizes
}

// matters reports whether there is enough of this load to outrank the counts.
func (g *gauge) matters() bool { return g.mean > max(1, g.worth) || g.kind.isCount() }

// isNoticed reports whether there is enough of this load to choose between steps that are otherwise as good.
func (g *gauge) isNoticed() bool {
	return g.matters() || g.kind.isTraffic() && g.mean > tuning.TrafficNoticed
}

func (g *gauge) load(n *node) float64 {
	if g.topic != nil {
		return float64(g.topic.on(n, g.kind))
	}
	return n.load[g.kind]
}

func (g *gauge) share(n *node) float64 {
	if g.shares == nil {
		return g.mean
	}
	return g.shares[n.index]
}

// fill is 1 for a node that has exactly its share.
func (g *gauge) fill(n *node) float64 { return g.load(n) / g.share(n) }

// evener is the load that has to move between two nodes to give them the same fill.
func (g *gauge) evener(from, to *node) float64 {
	if g.shares == nil {
		return (g.load(from) - g.load(to)) / 2
	}
	return (g.fill(from) - g.fill(to)) / (1/g.share(from) + 1/g.share(to))
}

// relief is how much of a moved load brings both nodes closer to their shares, as a part of the mean. It is 0 if one
// node gains what the other loses, and negative if both get further away.
func (g *gauge) relief(from, to *node, moved float64) float64 {
	over, under := g.load(from)-g.share(from), g.share(to)-g.load(to)
	return (math.Abs(over) - math.Abs(over-moved) + math.Abs(under) - math.Abs(under-moved)) / 2 / g.mean
}

// giantOn is the load of the heaviest giant that a node carries, or 0.
func (g *gauge) giantOn(n *node) (load float64) {
	for _, p := range g.giants {
		if p.loadsNode(n, g.kind) {
			load = max(load, p.load[g.kind])
		}
	}
	return load
}

func (p *part) loadsNode(n *node, k kind) bool {
	if k.isOfLeader() {
		return p.leader == n.ID
	}
	return p.on(n.ID)
}

package placement

import (
	"math"
	"slices"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
)

// Balance is how leaders and replicas lie over the active nodes, fenced ones
// included. Replicas still being added do not count, those about to be removed
// do; in a plan's After, moves under way and planned count as done.
type Balance struct {
	Nodes []NodeBalance // one per active node, ascending by id

	// The coefficients of variation: population standard deviation over mean, of
	// the counts per active node. Nil when there is no value: no active node or
	// nothing placed on them, and for bytes also when no sizes are known.
	LeaderCV  *float64
	ReplicaCV *float64
	ByteCV    *float64
}

// NodeBalance is one node's share.
type NodeBalance struct {
	Node     model.NodeID
	Fenced   bool
	Leaders  int
	Replicas int
	Bytes    int64 // 0 when sizes are unknown

	// In is what the node receives, in bytes per second: the writes to all its replicas. Out is what it sends to the
	// consumers and followers of the partitions that it leads, and to consumers in its rack.
	In, Out int64
	// Led sums the traffic of the partitions that the node leads.
	Led Traffic
	// IsTrafficKnown is false if the traffic of one of its replicas is unknown. The sums above are then too low.
	IsTrafficKnown bool
	// Disk is as reported. In a plan's After, it is as it will be once the old copies are deleted, and tiered
	// replicas have their full size.
	Disk Disk
}

// Measure returns the present balance by leaders and replicas.
func Measure(im *metadata.Image) Balance { return MeasureWorld(World{Image: im}) }

// MeasureWorld is Measure with the bytes, disks and traffic that w knows.
func MeasureWorld(w World) Balance {
	t := newTally(w)
	for _, p := range w.Image.SortedPartitions() {
		t.count(p.ID, p.Leader, settled(p))
	}
	for i, n := range t.nodes {
		t.nodes[i].Out += w.Traffic[RackReadsOf(n.Node)].Read
	}
	return t.balance()
}

// settled are the replicas of a partition without those that are being added.
func settled(p *metadata.Partition) []model.NodeID {
	if len(p.Adding) == 0 {
		return p.Replicas
	}
	return slices.DeleteFunc(slices.Clone(p.Replicas), func(id model.NodeID) bool { return model.HasNode(p.Adding, id) })
}

// measure is the balance once everything planned and under way is done; without
// the node that is being emptied, which is not active by then.
func (s *state) measure(emptied model.NodeID) Balance {
	t := newTally(s.world)
	for i, n := range t.nodes {
		t.nodes[i].Disk = n.Disk.regrown()
	}
	for _, p := range s.parts {
		t.count(p.ID, p.leader, p.replicas)
		t.shiftDisks(p)
	}
	s.shiftRackReads()
	for i, n := range t.nodes {
		t.nodes[i].Out += s.byID.get(n.Node).rackReads
	}
	t.nodes = slices.DeleteFunc(t.nodes, func(n NodeBalance) bool { return n.Node == emptied })
	return t.balance()
}

// tally counts per node.
type tally struct {
	world World
	nodes []NodeBalance
	at    map[model.NodeID]int // index into nodes
}

func newTally(w World) *tally {
	t := &tally{world: w, at: map[model.NodeID]int{}}
	for i, n := range w.Image.ActiveNodes() {
		t.nodes = append(t.nodes,
			NodeBalance{Node: n.ID, Fenced: n.Fenced, IsTrafficKnown: w.Traffic != nil, Disk: w.Disk[n.ID]})
		t.at[n.ID] = i
	}
	return t
}

func (t *tally) count(id model.Partition, leader model.NodeID, replicas []model.NodeID) {
	bytes, traffic, isUnmeasured := t.world.Bytes[id], t.world.Traffic[id], t.world.Unmeasured[id]
	if i, ok := t.at[leader]; ok {
		n := &t.nodes[i]
		n.Leaders++
		n.Led = n.Led.Plus(traffic)
		n.Out += traffic.Sent(len(replicas))
	}
	for _, r := range replicas {
		if i, ok := t.at[r]; ok {
			n := &t.nodes[i]
			n.Replicas++
			n.Bytes += bytes
			n.In += traffic.Written
			n.IsTrafficKnown = n.IsTrafficKnown && !isUnmeasured
		}
	}
}

// shiftDisks books the copies of p that are yet to come or to go.
func (t *tally) shiftDisks(p *part) {
	free := func(id model.NodeID, bytes int64) {
		if i, ok := t.at[id]; ok && t.nodes[i].Disk.Known {
			d := &t.nodes[i].Disk
			d.FreeBytes = min(max(0, d.FreeBytes+bytes), d.TotalBytes)
		}
	}
	now := settled(p.Partition)
	for _, id := range p.replicas {
		if !model.HasNode(now, id) {
			free(id, -p.bytes)
		}
	}
	for _, id := range now {
		if !p.on(id) {
			free(id, p.bytes)
		}
	}
}

func (t *tally) balance() Balance {
	var leaders, replicas, bytes []float64
	for _, n := range t.nodes {
		leaders = append(leaders, float64(n.Leaders))
		replicas = append(replicas, float64(n.Replicas))
		bytes = append(bytes, float64(n.Bytes))
	}
	return Balance{Nodes: t.nodes, LeaderCV: variation(leaders), ReplicaCV: variation(replicas), ByteCV: variation(bytes)}
}

// variation is the population standard deviation over the mean, nil when the
// mean is zero or there is nothing to average.
func variation(counts []float64) *float64 {
	if len(counts) == 0 {
		return nil
	}
	sum := 0.0
	for _, c := range counts {
		sum += c
	}
	mean := sum / float64(len(counts))
	if mean == 0 {
		return nil
	}
	squares := 0.0
	for _, c := range counts {
		squares += (c - mean) * (c - mean)
	}
	cv := math.Sqrt(squares/float64(len(counts))) / mean
	return &cv
}

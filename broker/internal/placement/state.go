package placement

import (
	"slices"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

// state is a planner's scratch copy of the cluster: partitions as they will be
// once moves under way and those planned so far are done.
type state struct {
	world World
	image *metadata.Image
	nodes []*node // by id
	byID  nodeIndex
	parts []*part // by topic name and index

	topics  []*siblings // by name
	byTopic map[*metadata.Topic]*siblings
	gauges  *gauges // see gauged
	// isTrafficGuessed: too much of the traffic is unmeasured to begin a plan for it.
	isTrafficGuessed bool
	// stayingRacks counts the racks of the nodes that are not on their way out, whether or not they take replicas now.
	stayingRacks int

	findings refusal.Findings
	looks    int  // partitions looked at so far
	isTired  bool // a goal gave up before it was done
}

// node is one node's planned load.
type node struct {
	*metadata.Node
	// target: may take replicas and leaderships (active, not fenced).
	target bool
	index  int // in state.nodes
	load   loads
	disk   Disk
	// diskShare is its disk's size over the mean size, or 1 where that makes no difference.
	diskShare      float64
	replicasBefore int     // this plan, whose departures go last
	inBefore       float64 // what it receives before the plan
	rackReads      int64   // the part of its outgoing traffic that shiftRackReads has booked
	bytesNow       int64   // of the replicas that it has before the plan
	arriving       int64   // bytes that its new replicas will hold, under way and planned
	full           bool    // a replica was kept away because of its disk
	// arrivals counts the replicas that are planned to be copied to it. None was ever larger than largestArrival.
	arrivals       int
	largestArrival int64
	isEmptied      bool // by an unload
	isUnreachable  bool // for clients
	isRackBound    bool // none of its replicas may leave its rack
}

// part is one partition.
type part struct {
	*metadata.Partition
	topic    *metadata.Topic
	place    int // in state.parts
	bytes    int64
	load     loads
	siblings *siblings
	// locked: an operation under way owns it.
	locked bool
	// toCopy is what a new replica copies. It is less than bytes if the topic is tiered.
	toCopy int64

	// As it will be: replicas in order, its leader, and who will be in sync.
	replicas []model.NodeID
	leader   model.NodeID
	insync   []model.NodeID
	minISR   int
	// base and baseLeader are the placement from which the cost of a step is counted.
	base       []model.NodeID
	baseLeader model.NodeID
	goal       Goal // behind its move
	// isLeftOut: the plan is about other partitions.
	isLeftOut bool
	// isReordered: another order of its replicas is worth a move.
	isReordered bool
}

// object is the partition as a finding names it.
func (p *part) object() refusal.Object { return refusal.OfPartition(p.topic.Name, p.ID.Index) }

// on reports whether node will hold a replica.
func (p *part) on(n model.NodeID) bool { return model.HasNode(p.replicas, n) }

// held reports whether node holds a replica now.
func (p *part) held(n model.NodeID) bool { return model.HasNode(p.Replicas, n) }

// endangered: replicas are missing from the ISR and one more loss would stop
// (or has stopped) commits. Such a partition is left alone unless a move helps.
func (p *part) endangered() bool {
	return len(p.Partition.ISR) < len(p.Partition.Replicas)-len(p.Partition.Adding) && len(p.Partition.ISR) <= p.minISR
}

// OutOfSync lists the nodes that hold a replica outside the ISR, those being added aside.
func OutOfSync(p *metadata.Partition) []model.NodeID {
	return slices.DeleteFunc(slices.Clone(p.Replicas), func(id model.NodeID) bool { return model.HasNode(p.ISR, id) || model.HasNode(p.Adding, id) })
}

// sourceless: no live replica has all committed records.
func (p *part) sourceless() bool { return p.Leader == model.NoNode }

// relocated reports whether the set of replicas will differ.
func (p *part) relocated() bool {
	if len(p.replicas) != len(p.Replicas) {
		return true
	}
	return slices.ContainsFunc(p.replicas, func(n model.NodeID) bool { return !model.HasNode(p.Replicas, n) })
}

// isChanged reports whether the plan has a move of p.
func (p *part) isChanged() bool {
	hasNewOrder := p.isReordered && !slices.Equal(p.replicas, p.Replicas)
	return !p.locked && (p.leader != p.Leader || p.relocated() || hasNewOrder)
}

// newStateOfNodes has no partitions yet.
func newStateOfNodes(w World) *state {
	s := &state{world: w, image: w.Image, byTopic: map[*metadata.Topic]*siblings{}}
	racks := map[string]bool{}
	for _, n := range w.Image.SortedNodes() {
		if n.Stays() {
			racks[n.Rack] = true
		}
		sn := &node{
			Node: n, target: w.Image.CanPlace(n.ID), index: len(s.nodes),
			disk: w.Disk[n.ID], diskShare: 1, isUnreachable: w.Unreachable[n.ID],
		}
		s.nodes = append(s.nodes, sn)
	}
	s.byID = indexNodes(s.nodes)
	s.stayingRacks = len(racks)
	return s
}

func newState(w World) *state {
	s := newStateOfNodes(w)
	live := liveMoves(w.Image)
	for _, t := range w.Image.SortedTopics() {
		all := &siblings{}
		if len(t.Partitions) > 1 {
			all.held, all.led = make([]int32, len(s.nodes)), make([]int32, len(s.nodes))
		}
		for _, ref := range t.Partitions {
			p := s.add(t, ref, live[ref.ID])
			p.siblings = all
			all.parts = append(all.parts, p)
		}
		if len(all.parts) > 0 {
			s.topics = append(s.topics, all)
			s.byTopic[t] = all
		}
	}
	s.guessTraffic()
	s.weighDormant(dormantIn, trafficIn)
	s.weighDormant(dormantOut, trafficOut)
	for _, p := range s.parts {
		s.enter(p)
	}
	s.findSeparations()
	return s
}

// liveMove is an unfinished move of a live operation that gives way to no other.
type liveMove struct {
	*metadata.Move
	reverting bool // its operation is being cancelled
}

func liveMoves(im *metadata.Image) map[model.Partition]*liveMove {
	out := map[model.Partition]*liveMove{}
	for _, o := range im.LiveOperations() {
		for m := range o.Moves.All() {
			if !m.State.Done() && !o.Yields(m) {
				out[m.Partition] = &liveMove{Move: m, reverting: o.State == metadata.OpCancelling}
			}
		}
	}
	return out
}

// add puts one partition in, with what is under way counted as done.
func (s *state) add(t *metadata.Topic, ref *metadata.Partition, m *liveMove) *part {
	p := &part{
		Partition: ref, topic: t, bytes: s.world.Bytes[ref.ID],
		toCopy: s.world.BytesToCopy(ref.ID), base: ref.Replicas, baseLeader: ref.Leader,
		replicas: slices.Clone(ref.Replicas), leader: ref.Leader, insync: slices.Clone(ref.ISR), minISR: s.image.MinISR(ref),
	}
	switch {
	case m != nil && m.reverting && m.State != metadata.MoveSwitched:
		p.locked, p.replicas = true, slices.Clone(m.From)
	case m != nil:
		p.locked, p.replicas = true, slices.Clone(m.To)
		if m.Leader != model.NoNode {
			p.leader = m.Leader
		}
	case len(ref.Target) > 0:
		p.locked, p.replicas = true, slices.Clone(ref.Target)
	}
	if p.locked && p.leader != model.NoNode && !p.on(p.leader) && len(p.replicas) > 0 {
		p.leader = p.replicas[0]
	}
	p.locked = p.locked || s.world.Foreign.Fixed[ref.ID]
	p.place = len(s.parts)
	s.parts = append(s.parts, p)
	p.weigh(s.world.Traffic[ref.ID])
	return p
}

// enter puts the load of a partition on its nodes.
func (s *state) enter(p *part) {
	for _, r := range p.replicas {
		if n := s.byID.get(r); n != nil {
			n.book(p, replicaCount, 1)
			n.replicasBefore++
			n.inBefore += p.load[trafficIn]
			if !p.held(r) || model.HasNode(p.Adding, r) {
				n.arriving += p.bytes
			}
		}
	}
	for _, holders := range [][]model.NodeID{p.Replicas, p.Retiring} {
		for _, r := range holders {
			if n := s.byID.get(r); n != nil {
				n.bytesNow += p.bytes
			}
		}
	}
	if n := s.byID.get(p.leader); n != nil {
		n.book(p, leaderCount, 1)
	}
}

// place puts a replica of p on node in, and takes the one on node out away;
// either may be NoNode. The new replica takes the old one's place in the order.
func (s *state) place(p *part, out, in model.NodeID) {
	if in != model.NoNode {
		if i := slices.Index(p.replicas, out); out != model.NoNode && i >= 0 {
			p.replicas[i] = in
		} else {
			p.replicas = append(p.replicas, in)
		}
		s.byID.get(in).book(p, replicaCount, 1)
		if !model.HasNode(p.Replicas, in) {
			s.byID.get(in).arriving += p.bytes
			s.byID.get(in).arrivals++
			s.byID.get(in).largestArrival = max(s.byID.get(in).largestArrival, p.bytes)
		}
		if !model.HasNode(p.Replicas, in) || model.HasNode(p.ISR, in) {
			p.insync = append(p.insync, in)
		}
	}
	if out != model.NoNode {
		isOut := func(id model.NodeID) bool { return id == out }
		p.replicas = slices.DeleteFunc(p.replicas, isOut)
		p.insync = slices.DeleteFunc(p.insync, isOut)
		if n := s.byID.get(out); n != nil {
			n.book(p, replicaCount, -1)
			if !model.HasNode(p.Replicas, out) {
				n.arriving -= p.bytes
				n.arrivals--
			}
		}
	}
}

// lead makes node n the leader of p.
func (s *state) lead(p *part, n model.NodeID) {
	if was := s.byID.get(p.leader); was != nil {
		was.book(p, leaderCount, -1)
	}
	p.leader = n
	if now := s.byID.get(n); now != nil {
		now.book(p, leaderCount, 1)
	}
}

// targets are the nodes that may take replicas and leaderships.
func (s *state) targets() []*node {
	return slices.DeleteFunc(slices.Clone(s.nodes), func(n *node) bool { return !n.target })
}

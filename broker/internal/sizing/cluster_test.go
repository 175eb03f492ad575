package sizing

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/ister-mq/ister/broker/internal/bandwidth"
	"github.com/ister-mq/ister/broker/internal/clientload"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/operation"
	"github.com/ister-mq/ister/broker/internal/placement"
)

const (
	link = 100e6 // bytes a second
	// saturation is the part of a link beyond which producers wait.
	saturation = 0.8
)

// cluster runs in virtual time. The image, the sizer and the planner are real, and so are the plans by which brokers
// join and leave. Clients, reports and the copying are made up.
type cluster struct {
	t      testing.TB
	now    time.Time
	image  *metadata.Image
	ids    []model.Partition
	policy Policy
	sizer  *Sizer
	memory Memory
	wish   Wish

	// offered is what producers write to each partition. Lasting is that without noise, or nil.
	offered, lasting []float64
	readers          float64
	partitionBytes   int64
	diskBytes        int64
	diskCost         float64 // a disk's use for each link's worth of writes
	slowDisk         map[model.NodeID]float64
	linkError        map[model.NodeID]float64 // of its measurement
	isBlind          bool                     // no broker knows its load

	// isFollowed has brokers started and removed, which takes startTime and copies at a part of the spare bandwidth.
	isFollowed bool
	startTime  time.Duration
	copyPart   float64
	starting   []startingBroker
	moves      []*metadata.Move
	copied     float64

	brokers  []Broker // nil: to be computed
	busiest  float64  // the true use of the fullest link or disk
	isMissed bool
	gathers  int
}

type startingBroker struct {
	rack  string
	ready time.Time
}

// newCluster has topics of eight partitions and three replicas, and brokers in turn in the racks.
func newCluster(t testing.TB, brokers, topics int, racks ...string) *cluster {
	c := &cluster{
		t: t, now: time.Unix(1_700_006_400, 0), image: metadata.Empty(), readers: 1, partitionBytes: 100e6,
		diskBytes: 1e14, startTime: 5 * time.Second, copyPart: 1,
		slowDisk: map[model.NodeID]float64{}, linkError: map[model.NodeID]float64{},
	}
	form := &metadata.FormCluster{Cluster: "c"}
	for i := range brokers {
		id := model.NodeID(i + 1)
		form.Nodes = append(form.Nodes, metadata.NewNode{
			Levels: metadata.Supported, ID: id, Incarnation: model.Incarnation(id.String()),
			Endpoints: metadata.Endpoints{
				Kafka: fmt.Sprintf("h%d:1", id), Admin: fmt.Sprintf("h%d:2", id), Raft: fmt.Sprintf("h%d:3", id),
			},
		})
	}
	c.must(form)
	for id := range c.image.Nodes {
		c.edit(id, func(n *metadata.Node) {
			n.Fenced, n.State, n.Goal = false, metadata.NodeActive, ""
			if len(racks) > 0 {
				n.Rack = racks[int(id-1)%len(racks)]
			}
		})
	}
	for i := range topics {
		c.must(&metadata.CreateTopic{Name: model.TopicName{Namespace: "default", Topic: fmt.Sprint("t", i)}, Partitions: 8})
	}
	for _, p := range c.image.SortedPartitions() {
		c.ids = append(c.ids, p.ID)
	}
	c.offered = make([]float64, len(c.ids))
	return c
}

func (c *cluster) must(command metadata.Command) {
	c.t.Helper()
	decided, err := metadata.Decide(c.image, command, metadata.Env{Now: c.now, NewUUID: func() [16]byte {
		return [16]byte{15: byte(c.image.Topics.Len() + 1)}
	}})
	if err != nil {
		c.t.Fatal(err)
	}
	c.apply(decided.Records...)
}

func (c *cluster) apply(records ...metadata.Record) {
	c.image, _ = c.image.Apply(metadata.Batch{Base: c.image.Revision, Records: records})
	c.brokers = nil
}

// edit changes or adds a node. Nil removes it.
func (c *cluster) edit(id model.NodeID, change func(*metadata.Node)) {
	image := *c.image
	image.Nodes = maps.Clone(image.Nodes)
	n := metadata.Node{ID: id}
	if known := image.Nodes[id]; known != nil {
		n = *known
	}
	image.Nodes[id] = &n
	if change == nil {
		delete(image.Nodes, id)
	} else {
		change(&n)
	}
	image.NextNode = max(image.NextNode, id+1)
	c.image = &image
	c.brokers = nil
}

// setDown fences a node or lets it return, with its leaderships and its place in the ISRs.
func (c *cluster) setDown(id model.NodeID, isDown bool) {
	c.edit(id, func(n *metadata.Node) { n.Fenced = isDown })
	for _, p := range c.image.SortedPartitions() {
		if model.HasNode(p.Replicas, id) {
			c.place(p.ID, p.Replicas)
		}
	}
}

func (c *cluster) place(id model.Partition, replicas []model.NodeID) {
	live := slices.DeleteFunc(slices.Clone(replicas), func(id model.NodeID) bool { return !c.image.Unfenced(id) })
	leader := live[0]
	slices.Sort(live)
	c.apply(&metadata.PartitionChanged{Partition: &metadata.Partition{ID: id, Replicas: replicas, ISR: live, Leader: leader}})
}

// offer spreads so many brokers' worth of incoming traffic evenly.
func (c *cluster) offer(demand float64) {
	for i := range c.offered {
		c.offered[i] = demand * link / 3 / float64(len(c.offered))
	}
	c.brokers = nil
}

func (c *cluster) elect() { c.sizer = NewSizer(c.policy, c.sizer.Needed()) }

func (c *cluster) traffic(written []float64) map[model.Partition]placement.Traffic {
	out := map[model.Partition]placement.Traffic{}
	for i, w := range written {
		if w > 0 {
			out[c.ids[i]] = placement.Traffic{Written: int64(w), Read: int64(w * c.readers)}
		}
	}
	return out
}

func (c *cluster) disk(id model.NodeID) placement.Disk {
	held := int64(c.image.NodeLoad(id).Replicas) * c.partitionBytes
	return placement.Disk{Known: true, TotalBytes: c.diskBytes, FreeBytes: c.diskBytes - held}
}

func (c *cluster) load() operation.Load {
	w := placement.World{
		Image: c.image, Traffic: c.traffic(c.offered),
		Bytes: map[model.Partition]int64{}, Disk: map[model.NodeID]placement.Disk{},
	}
	for _, id := range c.ids {
		w.Bytes[id] = c.partitionBytes
	}
	for id := range c.image.Nodes {
		w.Disk[id] = c.disk(id)
	}
	return operation.Load{World: w, Lasting: c.traffic(c.lasting)}
}

// report computes what the brokers carry. If one is saturated, all producers slow down.
func (c *cluster) report() {
	in, out := make([]float64, c.image.NextNode), make([]float64, c.image.NextNode)
	for i, id := range c.ids {
		p := c.image.Partition(id)
		out[p.Leader] += c.offered[i] * (c.readers + float64(len(p.ISR)-1))
		for _, replica := range p.ISR {
			in[replica] += c.offered[i]
		}
	}
	diskUse := func(id model.NodeID) float64 { return in[id] / link * c.diskCost * max(1, c.slowDisk[id]) }
	excess := func(id model.NodeID) float64 { return max(max(in[id], out[id])/link/saturation, diskUse(id)) }
	var worst float64
	c.busiest = 0
	for id := range c.image.Nodes {
		worst = max(worst, excess(id))
		c.busiest = max(c.busiest, in[id]/link, out[id]/link, diskUse(id))
	}
	c.isMissed = worst > 1
	carried := 1 / max(1, worst)
	for _, n := range c.image.SortedNodes() {
		if n.Fenced {
			continue
		}
		capacity := int64(link * (1 + c.linkError[n.ID]))
		b := Broker{ID: n.ID, Disk: c.disk(n.ID), IsThrottling: excess(n.ID) > 1}
		b.HeldBytes = b.Disk.TotalBytes - b.Disk.FreeBytes
		b.Links.Received = bandwidth.Use{Clients: int64(carried * in[n.ID]), Estimate: capacity}
		b.Links.Sent = bandwidth.Use{Clients: int64(carried * out[n.ID]), Estimate: capacity}
		b.Work.Disk = carried * diskUse(n.ID)
		ratio, _ := b.Links.Share()
		b.Figure = clientload.Figure{Ratio: max(ratio, b.Work.Disk), Resource: clientload.LinkIn}
		if b.IsThrottling {
			b.Figure.Ratio = max(1, b.Figure.Ratio)
		}
		if c.isBlind {
			b.Figure = clientload.Figure{Unknown: clientload.Measuring}
		}
		c.brokers = append(c.brokers, b)
	}
}

func (c *cluster) tick(span time.Duration) {
	c.now = c.now.Add(span)
	if c.brokers == nil {
		c.report()
	}
	if c.sizer == nil {
		c.sizer = NewSizer(c.policy, 0)
	}
	gather := func() operation.Load {
		c.gathers++
		return c.load()
	}
	c.wish = c.sizer.Decide(Reading{Now: c.now, Image: c.image, Voters: 3, Brokers: c.brokers, Gather: gather}, &c.memory)
	if c.isFollowed {
		c.copy(span)
		c.follow()
	}
}

func (c *cluster) pass(span time.Duration) {
	for range span / Interval {
		c.tick(Interval)
	}
}

func (c *cluster) with(goal metadata.NodeGoal) (ids []model.NodeID) {
	for _, n := range c.image.SortedNodes() {
		if n.Goal == goal {
			ids = append(ids, n.ID)
		}
	}
	return ids
}

// follow does what an operator does with the wish, and what the controller does for the nodes' goals.
func (c *cluster) follow() {
	if racks := c.wish.AddRacks(); len(racks) > len(c.starting) {
		c.add(racks[len(c.starting):])
	}
	for _, id := range c.wish.Remove() {
		c.edit(id, func(n *metadata.Node) { n.Goal = metadata.GoalLeave })
	}
	for len(c.starting) > 0 && !c.now.Before(c.starting[0].ready) {
		c.edit(c.image.NextNode, func(n *metadata.Node) {
			n.State, n.Goal, n.Rack = metadata.NodeActive, metadata.GoalShare, c.starting[0].rack
		})
		c.starting = c.starting[1:]
		c.moves = nil
	}
	if len(c.moves) == 0 && c.wish.members.isChanging && c.wish.members.fault == "" {
		c.plan()
	}
}

func (c *cluster) add(racks []string) {
	leaving := c.with(metadata.GoalLeave)
	for _, rack := range racks {
		i := slices.IndexFunc(leaving, func(id model.NodeID) bool { return c.image.Nodes[id].Rack == rack })
		if i < 0 {
			c.starting = append(c.starting, startingBroker{rack, c.now.Add(c.startTime)})
			continue
		}
		c.edit(leaving[i], func(n *metadata.Node) { n.Goal = metadata.GoalShare })
		leaving = slices.Delete(leaving, i, i+1)
		c.moves = nil
	}
}

func (c *cluster) plan() {
	var plan placement.Plan
	world := c.load().Steady()
	if leaving := c.with(metadata.GoalLeave); len(leaving) > 0 {
		if plan, _ = placement.Unload(world, leaving[0]); plan.Empty() {
			c.edit(leaving[0], nil)
		}
	} else if plan, _ = placement.Rebalance(world, placement.Options{}); plan.Empty() {
		c.endShares()
	}
	c.moves, c.copied = plan.Moves, 0
}

func (c *cluster) endShares() {
	for _, id := range c.with(metadata.GoalShare) {
		c.edit(id, func(n *metadata.Node) { n.Goal = "" })
	}
}

// copy runs the moves in their order, at the bandwidth that is spare on the brokers that join or leave, or on the
// others.
func (c *cluster) copy(span time.Duration) {
	if len(c.moves) == 0 {
		return
	}
	var changing, others float64
	for _, b := range c.brokers {
		if n := c.image.Nodes[b.ID]; n != nil && n.Goal != "" {
			changing += float64(bandwidth.Use{Clients: b.Links.Received.Clients, Capacity: link}.Spare())
		} else {
			others += float64(bandwidth.Use{Clients: b.Links.Sent.Clients, Capacity: link}.Spare())
		}
	}
	c.copied += c.copyPart * min(changing, others) * span.Seconds()
	for len(c.moves) > 0 {
		m := c.moves[0]
		isNew := func(id model.NodeID) bool { return !model.HasNode(m.From, id) }
		bytes := float64(c.partitionBytes) * float64(len(m.To)-len(slices.DeleteFunc(slices.Clone(m.To), isNew)))
		if c.copied < bytes {
			return
		}
		c.copied -= bytes
		c.moves = c.moves[1:]
		replicas := m.To
		if m.Leader != model.NoNode {
			replicas = append([]model.NodeID{m.Leader}, model.WithoutNode(m.To, m.Leader)...)
		}
		c.place(m.Partition, replicas)
	}
	if len(c.with(metadata.GoalLeave)) == 0 {
		c.endShares()
	}
}

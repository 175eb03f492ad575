package sizing

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/ister-mq/ister/broker/internal/loadcheck"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/operation"
	"github.com/ister-mq/ister/broker/internal/placement"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// forecast is what the planner makes of one size. It has parts and no amounts, so it holds while all traffic grows alike.
type forecast struct {
	// busiest is the highest part of the demand that one broker carries.
	busiest Demand
	// fill is that of the fullest disk, or infinite if replicas find no place.
	fill float64
	// copied is the part of all bytes on the disks that the plan copies.
	copied float64
}

// forecasts are made on one look at the cluster.
type forecasts struct {
	at time.Time
	// demand and fill are as they were then.
	demand  Demand
	fill    float64
	members *members
	world   placement.World
	bySize  map[int]forecast
	// usual is as for spread.
	usual Demand

	// heaviest is the part of the demand that the busiest partition puts on its leader. IsHot is as for PARTITION_HOT,
	// and hot is then the part that it has of the whole demand.
	heaviest, hot Demand
	heaviestName  string
	isHot         bool
}

func newForecasts(load operation.Load, m *members, demand Demand, fill float64, now time.Time) *forecasts {
	f := &forecasts{at: now, demand: demand, fill: fill, members: m, world: load.Steady(), bySize: map[int]forecast{}}
	f.world.Image = settled(m.image)
	f.world.Unreachable = nil
	nodes := placement.MeasureWorld(f.world).Nodes
	if p, isHot := loadcheck.Hottest(f.world, nodes); p != nil {
		all, _ := sumAndMost(nodes)
		traffic, replicas := f.world.Traffic[p.ID], len(p.Replicas)
		f.heaviest = bytesOf(traffic.Written, traffic.Sent(replicas)).partOf(all)
		f.hot = bytesOf(traffic.Written*int64(replicas), traffic.Sent(replicas)).partOf(all)
		f.heaviestName = m.image.PartitionName(p.ID)
		f.isHot = isHot
	}
	return f
}

// holdFor reports whether the forecasts still describe the cluster.
func (f *forecasts) holdFor(m *members, demand Demand, fill, target float64, now time.Time) bool {
	// Far below the target of one broker, a change decides nothing.
	hasDrifted := math.Abs(demand.highest()-f.demand.highest()) > forecastDrift*max(f.demand.highest(), target)
	hasDrifted = hasDrifted || math.Abs(fill-f.fill) > fillDrift
	isSame := func(a, b *metadata.Node) bool { return a.ID == b.ID }
	hasSameMembers := slices.EqualFunc(m.staying, f.members.staying, isSame) && m.isChanging == f.members.isChanging
	hasSameWidth := m.widest.replicas == f.members.widest.replicas
	return hasSameMembers && hasSameWidth && !hasDrifted && now.Sub(f.at) < forecastKept
}

// settled is the image as if all nodes were active, all replicas in sync, and no move had begun. The planner would leave
// other partitions alone, so a restart or a join under way would seem to make further brokers useless.
func settled(im *metadata.Image) *metadata.Image {
	var records []metadata.Record
	for _, p := range im.SortedPartitions() {
		if len(p.ISR) == len(p.Replicas) && len(p.Target) == 0 && p.Leader == p.Replicas[0] {
			continue
		}
		replicas := xslices.Filter(p.Replicas, func(id model.NodeID) bool { return !model.HasNode(p.Adding, id) })
		records = append(records, &metadata.PartitionChanged{Partition: &metadata.Partition{
			ID: p.ID, Replicas: replicas, ISR: slices.Sorted(slices.Values(replicas)), Leader: replicas[0],
		}})
	}
	applied, _ := im.Apply(metadata.Batch{Base: im.Revision, Records: records})
	out := *applied
	out.Operations = nil
	out.Nodes = map[model.NodeID]*metadata.Node{}
	for id, n := range im.Nodes {
		out.Nodes[id] = activeNode(id, n.Rack, n.ReplicasMax)
	}
	return &out
}

func activeNode(id model.NodeID, rack string, replicasMax int) *metadata.Node {
	return &metadata.Node{ID: id, State: metadata.NodeActive, Rack: rack, ReplicasMax: replicasMax}
}

// of plans for a size, unless it has done so.
func (f *forecasts) of(size int) forecast {
	if known, isKnown := f.bySize[size]; isKnown {
		return known
	}
	plan, err := f.plan(size)
	all, most := sumAndMost(plan.After.Nodes)
	out := forecast{busiest: most.partOf(all)}
	if f.staysAsItIs(size) {
		out.busiest = withoutNoise(out.busiest, f.usual)
	}
	var held int64
	for _, n := range plan.After.Nodes {
		held += n.Bytes
		out.fill = max(out.fill, fillOf(n.Disk))
	}
	if err != nil || len(plan.After.Nodes) > size {
		out.fill = math.Inf(1)
	}
	// Where no partition has traffic yet, a broker gets an equal part.
	out.busiest = out.busiest.atLeast(Demand{1, 1, 1, 1}.scaled(1 / float64(size)))
	out.copied = float64(plan.BytesMoved) / float64(max(1, held))
	f.bySize[size] = out
	return out
}

// staysAsItIs reports the present size, unless the controller balances by itself.
func (f *forecasts) staysAsItIs(size int) bool {
	m := f.members
	return size == len(m.image.Nodes) && !m.isChanging && m.image.Balancing.Mode != metadata.BalancingOn
}

// plan is what the controller would do for a size.
func (f *forecasts) plan(size int) (placement.Plan, error) {
	if f.staysAsItIs(size) {
		return placement.Plan{After: placement.MeasureWorld(f.world)}, nil
	}
	w, leaving := f.resized(size)
	return loadcheck.Forecast(w, nil, leaving...)
}

// resized returns the world with the new brokers that a size needs, and the brokers that leave. One that is leaving
// already is taken back before a new one is added.
func (f *forecasts) resized(size int) (placement.World, []model.NodeID) {
	m, w := f.members, f.world
	leaving := slices.Clone(m.leaving)
	image := *w.Image
	image.Nodes = maps.Clone(image.Nodes)
	w.Image = &image
	w.Disk = maps.Collect(maps.All(w.Disk))
	next := image.NextNode
	for _, rack := range m.racksToAdd(size) {
		if i := slices.IndexFunc(leaving, func(n *metadata.Node) bool { return n.Rack == rack }); i >= 0 {
			leaving = slices.Delete(leaving, i, i+1)
			continue
		}
		newest := slices.MaxFunc(m.staying, func(a, b *metadata.Node) int { return cmp.Compare(a.ID, b.ID) })
		image.Nodes[next] = activeNode(next, rack, newest.ReplicasMax)
		w.Disk[next] = emptied(w.Disk[newest.ID])
		next++
	}
	return w, append(idsOf(leaving), m.toRemove(size)...)
}

// emptied is a disk without its replicas. A new broker is taken to be like the newest.
func emptied(d placement.Disk) placement.Disk {
	d.FreeBytes = d.TotalBytes - d.OtherBytes
	d.RegrowthBytes = 0
	d.RefusesWrites = false
	return d
}

func sumAndMost(nodes []placement.NodeBalance) (sum, most Demand) {
	for _, n := range nodes {
		bytes := bytesOf(n.In, n.Out)
		sum = sum.plus(bytes)
		most = most.atLeast(bytes)
	}
	return sum, most
}

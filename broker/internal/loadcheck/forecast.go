package loadcheck

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/ister-mq/ister/broker/internal/bandwidth"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/placement"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/leaf/advice"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// Forecast plans as if joining, which may be nil, were active and the other nodes had to leave. The controller makes
// its own plans once that is so, by the load of that time.
func Forecast(w placement.World, joining *metadata.Node, leaving ...model.NodeID) (plan placement.Plan, err error) {
	var emptied []model.NodeID
	then := withNodes(w, func(n *metadata.Node) {
		if model.HasNode(leaving, n.ID) {
			n.Goal = metadata.GoalLeave
			emptied = append(emptied, n.ID)
		}
	})
	if joining != nil {
		then.Image.Nodes[joining.ID] = activated(*joining)
	}
	if len(leaving) > 0 {
		plan, err = placement.UnloadAll(then, emptied)
	} else {
		plan, err = placement.Rebalance(then, placement.Options{})
	}
	plan.Before = placement.MeasureWorld(w)
	plan.After.Nodes = slices.DeleteFunc(plan.After.Nodes, func(n node) bool {
		return model.HasNode(emptied, n.Node) && n.Replicas == 0
	})
	return plan, err
}

func activated(n metadata.Node) *metadata.Node {
	n.State = metadata.NodeActive
	n.Fenced = false
	return &n
}

// WithCapacity returns c with the capacity of a node that does not report yet.
func (c Cluster) WithCapacity(id model.NodeID, bytesPerSecond int64, disk placement.Disk) Cluster {
	var load bandwidth.Load
	load.Received.Capacity, load.Sent.Capacity = bytesPerSecond, bytesPerSecond
	disks, loads := map[model.NodeID]placement.Disk{id: disk}, map[model.NodeID]bandwidth.Load{id: load}
	maps.Copy(disks, c.Disk)
	maps.Copy(loads, c.Loads)
	c.Disk, c.Loads = disks, loads
	return c
}

// ReplacementWarnings are the RemovalWarnings once joining is active.
func (c Cluster) ReplacementWarnings(joining *metadata.Node, leaving ...model.NodeID) refusal.Findings {
	c.World = withNodes(c.World, func(*metadata.Node) {})
	c.Image.Nodes[joining.ID] = activated(*joining)
	found := c.RemovalWarnings(leaving...)
	if !c.Disk[joining.ID].Known {
		found.Advise(refusal.SeverityInfo, CapacityAtRisk, allBrokers,
			"the new broker has not told the size of its disk, so it is unknown whether the replicas fit",
			advice.Do(advice.FreeDisk, "make sure that it has room for those of the old one"))
	}
	return found
}

// JoinWarnings says that the forecast of a join relieves the rack of the new node only.
func (c Cluster) JoinWarnings(joining *metadata.Node, forecast placement.Plan) (found refusal.Findings) {
	others := xslices.Filter(alive(forecast.Before), func(n node) bool { return n.Node != joining.ID })
	sizes := map[string]int{joining.Rack: 1}
	for _, n := range others {
		sizes[c.rackOf(n)]++
	}
	// A join that only brings its rack up to the others has nothing to be warned of.
	isSmaller := func(rack string) bool { return sizes[rack] < sizes[joining.Rack] }
	smaller := xslices.Filter(slices.Sorted(maps.Keys(sizes)), isSmaller)
	if len(smaller) == 0 || forecast.ReplicaMoves == 0 {
		return nil
	}
	var before, after int
	for _, n := range others {
		if isSmaller(c.rackOf(n)) {
			then, _ := xslices.Find(forecast.After.Nodes, func(one node) bool { return one.Node == n.Node })
			before += n.Replicas
			after += then.Replicas
		}
	}
	// Without racks, each node would give up an equal part. Less than half of that is no relief.
	if 2*(before-after)*(len(others)+1) < before {
		found.Advise(refusal.SeverityWarning, RacksUneven, allBrokers,
			fmt.Sprintf("the join relieves only rack %s, since each partition stays spread over the racks", joining.Rack),
			advice.Do(advice.AddBroker, "also add a broker in each of these racks: "+strings.Join(smaller, ", ")))
	}
	return found
}

// withNodes returns w with changed copies of its nodes. The image of w is shared, and stays as it is.
func withNodes(w placement.World, change func(*metadata.Node)) placement.World {
	image := *w.Image
	image.Nodes = make(map[model.NodeID]*metadata.Node, len(w.Image.Nodes)+1)
	for _, n := range w.Image.SortedNodes() {
		changed := *n
		change(&changed)
		image.Nodes[n.ID] = &changed
	}
	w.Image = &image
	return w
}

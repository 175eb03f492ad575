package loadcheck

import (
	"fmt"
	"maps"
	"slices"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/placement"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/leaf/advice"
	"github.com/ister-mq/ister/internal/leaf/room"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

const (
	// safePart is the part of a node's capacity that the mean may reach, since no placement is quite even.
	safePart = 0.8
	// untriedFrom is a multiple of the busiest node's traffic, for nodes of unknown capacity. It is above the
	// 1.5 of one node in three, which a cluster has to bear at every restart.
	untriedFrom = 1.6
)

// RemovalWarnings says what the other nodes cannot carry without these, and without those that are on their way out
// already. It takes the load to be spread evenly afterwards, and so costs no plan.
func (c Cluster) RemovalWarnings(leaving ...model.NodeID) refusal.Findings {
	// A balance has only active nodes, and one that leaves by stages still carries load.
	everyNode := withNodes(c.World, func(n *metadata.Node) { n.State = metadata.NodeActive })
	var staying, going []node
	for _, n := range placement.MeasureWorld(everyNode).Nodes {
		member := c.Image.Nodes[n.Node]
		isEmptied := member.State == metadata.NodeDraining || member.State == metadata.NodeDrained
		switch {
		case model.HasNode(leaving, n.Node), isEmptied, !member.Stays():
			going = append(going, n)
		case !n.Fenced && member.State != metadata.NodeJoining:
			staying = append(staying, n)
		}
	}
	if len(staying) == 0 || len(going) == 0 {
		return nil
	}
	var found refusal.Findings
	for _, risk := range []string{c.trafficRisk(staying, going), c.roomRisk(staying, going)} {
		if risk != "" {
			found.Advise(refusal.SeverityWarning, CapacityAtRisk, allBrokers, risk,
				advice.Do(advice.AddBroker, "add a broker first, or lower the load"))
		}
	}
	return found
}

func (c Cluster) trafficRisk(staying, going []node) string {
	all := slices.Concat(staying, going)
	if risk := c.capacityRisk(staying, all); risk != "" {
		return risk
	}
	// A saturation counts whatever the capacities say, since a declared one may be too high.
	isSaturated := len(c.Saturated) > 0
	if !isTrafficKnown(all) {
		if isSaturated {
			return "the cluster is saturated already, so the other brokers may not carry its traffic"
		}
		return ""
	}
	busiest := carried(gauge(carried).highest(all))
	each := gauge(carried).sum(all) / float64(len(staying))
	switch {
	case isSaturated && each >= safePart*busiest:
		return fmt.Sprintf("the other brokers cannot carry the traffic: each would receive and send up to %s, "+
			"and the cluster is saturated with %s on its busiest broker", rate(each), rate(busiest))
	case each >= untriedFrom*busiest && each >= notableRate && slices.ContainsFunc(staying, c.hasUnknownCapacity):
		return fmt.Sprintf("the other brokers may not carry the traffic: each would receive and send up to %s, "+
			"and the busiest broker has %s now", rate(each), rate(busiest))
	}
	return ""
}

// demand is a number of replicas that have to move, and the bytes that they will hold.
type demand struct {
	replicas int
	bytes    int64
}

func (d demand) plus(replicas int, bytesEach int64) demand {
	return demand{d.replicas + replicas, d.bytes + int64(replicas)*bytesEach}
}

func (c Cluster) roomRisk(staying, going []node) string {
	all, byRack, byNode := c.toMove(staying, going)
	if risk := c.demandRisk("the other brokers", staying, all); risk != "" {
		return risk
	}
	for _, rack := range slices.Sorted(maps.Keys(byRack)) {
		if risk := c.demandRisk("the other brokers of rack "+rack, c.inRack(staying, rack), byRack[rack]); risk != "" {
			return risk
		}
	}
	for _, n := range staying {
		if risk := c.demandRisk("the other brokers", []node{n}, byNode[n.Node]); risk != "" {
			return fmt.Sprintf("%s; only broker %d can take those replicas", risk, n.Node)
		}
	}
	return ""
}

// demandRisk says that these nodes lack the open files or the disk space for a demand.
func (c Cluster) demandRisk(who string, nodes []node, d demand) string {
	var places int
	for _, n := range nodes {
		if limit := c.Image.Nodes[n.Node].ReplicasMax; limit > 0 {
			places += max(0, limit-n.Replicas)
		} else {
			places += d.replicas
		}
	}
	if d.replicas > places {
		return fmt.Sprintf("%s lack the capacity for %d more replicas: their limits on open files allow %d",
			who, d.replicas, places)
	}
	return diskRisk(who, nodes, d.bytes)
}

// diskRisk says that no plan can put so many bytes on these nodes. It is empty if a disk is unknown.
func diskRisk(who string, nodes []node, bytes int64) string {
	var spare int64
	for _, n := range nodes {
		if !hasDisk(n) {
			return ""
		}
		if !n.Disk.Reaches(room.Tight) {
			spare += n.Disk.Room().Spare()
		}
	}
	if bytes <= spare {
		return ""
	}
	return fmt.Sprintf("%s lack the disk capacity for %s more: they have room for %s, until they are %.0f %% full",
		who, size(float64(bytes)), size(float64(spare)), room.Tight.Percent())
}

func (c Cluster) rackOf(n node) string { return c.Image.Nodes[n.Node].Rack }

func (c Cluster) inRack(nodes []node, rack string) []node {
	return xslices.Filter(nodes, func(n node) bool { return c.rackOf(n) == rack })
}

// toMove counts the replicas that the staying nodes take over, and the bytes that those will hold. A node takes none of
// a partition that it has. ByRack and byNode have the parts that can go to one rack or one node only.
func (c Cluster) toMove(staying, going []node) (all demand, byRack map[string]demand, byNode map[model.NodeID]demand) {
	racksOf := func(nodes []node) []string {
		return slices.Compact(slices.Sorted(slices.Values(xslices.Map(nodes, c.rackOf))))
	}
	racks := racksOf(staying)
	byRack, byNode = map[string]demand{}, map[model.NodeID]demand{}
	for _, p := range c.Image.SortedPartitions() {
		holds := func(n node) bool { return model.HasNode(p.Replicas, n.Node) && !model.HasNode(p.Removing, n.Node) }
		takers := len(staying) - xslices.Count(staying, holds)
		moves := min(xslices.Count(going, holds), takers)
		all = all.plus(moves, c.Bytes[p.ID])
		for _, n := range staying {
			if moves == takers && !holds(n) {
				byNode[n.Node] = byNode[n.Node].plus(1, c.Bytes[p.ID])
			}
		}
		if moves == 0 || len(racks) == 1 {
			continue
		}
		kept := xslices.Filter(staying, holds)
		needsEveryRack := len(racksOf(slices.Concat(kept, xslices.Filter(going, holds)))) >= len(racks)
		for _, rack := range racks {
			if needsEveryRack && len(c.inRack(kept, rack)) == 0 {
				byRack[rack] = byRack[rack].plus(1, c.Bytes[p.ID])
			}
		}
	}
	return all, byRack, byNode
}

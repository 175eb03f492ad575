package loadcheck

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/placement"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/leaf/advice"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

const (
	// notableRate, in bytes per second, is the least traffic of a node that is worth a finding while none is saturated.
	notableRate = 1 << 20
	// unevenFrom is a multiple of the mean. Measured rates differ by less than this from noise alone.
	unevenFrom = 1.2
	// relievedTo is the part of the busiest node's traffic that a rebalance may leave, and still be worth its moves.
	relievedTo = 0.9
	// idleBelow is the part of the mean below which a node has capacity to spare.
	idleBelow = 0.5
	// skewedFrom is a multiple of the mean of a topic's other partitions. Above it, the keys make a partition hot.
	skewedFrom = 2
)

func (c Cluster) isNotable(bytesPerSecond float64) bool {
	return bytesPerSecond >= notableRate || len(c.Saturated) > 0
}

// trafficFindings tells apart the reasons for busy nodes. The first two can hold at once.
func (c Cluster) trafficFindings(nodes []node, relief func() Relief) refusal.Findings {
	if !isTrafficKnown(nodes) {
		return nil
	}
	if found := slices.Concat(c.unevenTraffic(nodes, relief), c.hotPartition(nodes)); len(found) > 0 {
		return found
	}
	if found := c.busyRack(nodes, relief); len(found) > 0 {
		return found
	}
	return c.allBusy(nodes)
}

var directions = []struct {
	verb string
	of   gauge
}{{"receives", received}, {"sends", sent}}

// busyRack names a rack whose nodes stay busier than the others even after a rebalance: it has fewer nodes, or more
// consumers.
func (c Cluster) busyRack(nodes []node, relief func() Relief) (found refusal.Findings) {
	for _, way := range directions {
		busiest := way.of.highest(nodes)
		if way.of(busiest) == 0 || !c.isNotable(way.of(busiest)) {
			continue
		}
		rack := c.Image.Nodes[busiest.Node].Rack
		isInRack := func(n node) bool {
			member := c.Image.Nodes[n.Node]
			return member != nil && member.Rack == rack
		}
		isBusier := func(all []node) bool {
			inRack := xslices.Filter(all, isInRack)
			return len(inRack) > 0 && way.of.mean(inRack) > unevenFrom*way.of.mean(all)
		}
		if rack == "" || !isBusier(nodes) || !isBusier(alive(relief().After)) {
			continue
		}
		found.Advise(refusal.SeverityInfo, RackBusy, refusal.OfNode(busiest.Node),
			fmt.Sprintf("broker %d %s %s, and the average broker %s; no rebalance relieves its rack %s",
				busiest.Node, way.verb, rate(way.of(busiest)), rate(way.of.mean(nodes)), rack),
			advice.Do(advice.AddBroker, "if clients need more, add a broker in rack "+rack).If("clients need more"))
		break
	}
	return found
}

func (c Cluster) unevenTraffic(nodes []node, relief func() Relief) (found refusal.Findings) {
	for _, way := range directions {
		busiest, mean := way.of.highest(nodes), way.of.mean(nodes)
		if way.of(busiest) <= unevenFrom*mean || !c.isNotable(way.of(busiest)) {
			continue
		}
		plan := relief()
		before := way.of(way.of.highest(alive(plan.Before)))
		after := way.of(way.of.highest(alive(plan.After)))
		if after >= relievedTo*before {
			continue
		}
		found.Advise(refusal.SeverityInfo, TrafficUneven, refusal.OfNode(busiest.Node),
			fmt.Sprintf("broker %d %s %s, and the average broker %s; after a rebalance the busiest one %s %s",
				busiest.Node, way.verb, rate(way.of(busiest)), rate(mean), way.verb, rate(after)),
			rebalance("%s spreads the traffic"))
		break
	}
	return found
}

// onLeader is what the leader of a partition receives and sends for it.
func onLeader(w placement.World, p *metadata.Partition) float64 {
	traffic := w.Traffic[p.ID]
	return float64(traffic.Written + traffic.Sent(len(p.Replicas)))
}

// Hottest returns the busiest partition, or nil. It is hot if it alone is more than the share of one of these nodes,
// wherever it is placed.
func Hottest(w placement.World, nodes []placement.NodeBalance) (hottest *metadata.Partition, isHot bool) {
	var most float64
	for id := range w.Traffic {
		p := w.Image.Partition(id)
		if p == nil {
			continue
		}
		bytes := onLeader(w, p)
		winsTie := hottest != nil && bytes == most && id.Compare(hottest.ID) < 0
		if bytes > most || winsTie {
			hottest, most = p, bytes
		}
	}
	return hottest, most > unevenFrom*gauge(carried).mean(nodes)
}

// hotPartition names the busiest partition if it is hot.
func (c Cluster) hotPartition(nodes []node) (found refusal.Findings) {
	hottest, isHot := Hottest(c.World, nodes)
	if !isHot || !c.isNotable(onLeader(c.World, hottest)) {
		return nil
	}
	most, share := onLeader(c.World, hottest), gauge(carried).mean(nodes)
	topic := c.Image.Topics.Get(hottest.ID.Topic)
	found.Advise(refusal.SeverityInfo, PartitionHot, refusal.OfTopic(topic.Name),
		fmt.Sprintf("partition %d of %s alone puts %s on its leader, and the average broker carries %s: "+
			"no move and no new broker divides it", hottest.ID.Index, topic.Name, rate(most), rate(share)),
		c.divide(topic, hottest.ID, len(nodes)))
	return found
}

// divide is the advice for a hot partition.
func (c Cluster) divide(topic *metadata.Topic, hot model.Partition, nodes int) advice.Step {
	if topic.Name.IsInternal() {
		return advice.Say("have the clients that use it commit less often")
	}
	var writtenToOthers int64
	for _, p := range topic.Partitions {
		if p.ID != hot {
			writtenToOthers += c.Traffic[p.ID].Written
		}
	}
	others := len(topic.Partitions) - 1
	switch {
	case c.Traffic[hot].Written*int64(others) > skewedFrom*writtenToOthers:
		return advice.Say("the topic's other partitions get much less: have its producers use other keys, or none")
	case len(topic.Partitions) >= nodes:
		return advice.Say("it is read much more than the topic's other partitions: " +
			"use keys that spread those records, or fewer consumers")
	}
	const condition = "its keys may go to other partitions"
	return advice.Run("if "+condition+", %s gives the topic more partitions",
		"topics", "add-partitions", topic.Name.String(), "--partitions", strconv.Itoa(2*nodes)).If(condition)
}

// allBusy needs half of the nodes to be saturated. Fewer point to a fault of those nodes.
func (c Cluster) allBusy(nodes []node) (found refusal.Findings) {
	mean := gauge(carried).mean(nodes)
	saturated := xslices.Count(nodes, func(n node) bool { return model.HasNode(c.Saturated, n.Node) })
	hasIdle := slices.ContainsFunc(nodes, func(n node) bool { return carried(n) <= idleBelow*mean })
	if 2*saturated < len(nodes) || hasIdle {
		return nil
	}
	found.Advise(refusal.SeverityInfo, BrokersBusy, allBrokers,
		fmt.Sprintf("all brokers are busy, with %s on average, and %d of %d throttle their producers",
			rate(mean), saturated, len(nodes)),
		advice.Do(advice.AddBroker, "if producers need more, add a broker or several").If("producers need more"))
	return found
}

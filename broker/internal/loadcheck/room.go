package loadcheck

import (
	"fmt"
	"slices"

	"github.com/ister-mq/ister/broker/internal/placement"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/leaf/advice"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

const (
	// A disk is worth a finding from fillingPercent on, if another one is apartPercent emptier, and a rebalance frees
	// freedPercent of it.
	fillingPercent = 30
	apartPercent   = 20
	freedPercent   = 5
	// nearLimitPercent is the part of its limit on replicas from which a node is named.
	nearLimitPercent = 90
	// usualReplicas is the number of nodes with room that a new reliable topic needs.
	usualReplicas = 3
)

func hasDisk(n node) bool { return n.Disk.Known && n.Disk.TotalBytes > 0 }

func usedPercent(n node) float64 {
	if !hasDisk(n) {
		return 0
	}
	return n.Disk.Room().Fill().Percent()
}

func unevenDisks(nodes []node, relief func() Relief) (found refusal.Findings) {
	nodes = xslices.Filter(nodes, hasDisk)
	if len(nodes) == 0 {
		return nil
	}
	least := slices.Min(xslices.Map(nodes, usedPercent))
	for _, n := range nodes {
		if usedPercent(n) < max(fillingPercent, least+apartPercent) {
			continue
		}
		usedIn := func(b placement.Balance) float64 {
			same, _ := xslices.Find(b.Nodes, func(one node) bool { return one.Node == n.Node })
			return usedPercent(same)
		}
		if plan := relief(); usedIn(plan.Before)-usedIn(plan.After) >= freedPercent {
			found.Advise(refusal.SeverityInfo, DisksUneven, refusal.OfNode(n.Node),
				fmt.Sprintf("the disk of broker %d is %.0f %% full, and the emptiest %.0f %%; "+
					"a rebalance brings it to %.0f %%", n.Node, usedPercent(n), least, usedIn(plan.After)),
				rebalance("%s moves replicas to the emptier disks"))
		}
	}
	return found
}

// replicaLimits names the nodes that can open few more logs. That is a warning once too few others have room.
func (c Cluster) replicaLimits(nodes []node) (found refusal.Findings) {
	limit := func(n node) int { return c.Image.Nodes[n.Node].ReplicasMax }
	hasRoom := func(n node) bool { return limit(n) == 0 || n.Replicas < limit(n) }
	stopsTopics := xslices.Count(nodes, hasRoom) < min(usualReplicas, len(nodes))
	for _, n := range nodes {
		if limit(n) == 0 || 100*n.Replicas < nearLimitPercent*limit(n) {
			continue
		}
		severity, effect := refusal.SeverityInfo, "it takes none beyond that"
		if stopsTopics && !hasRoom(n) {
			severity, effect = refusal.SeverityWarning, "too few brokers have room for a new topic"
		}
		found.Advise(severity, ReplicasAtLimit, refusal.OfNode(n.Node),
			fmt.Sprintf("broker %d has %d of the %d replicas that its limit on open files allows: %s",
				n.Node, n.Replicas, limit(n), effect),
			advice.Do(advice.RestartBroker, "raise its limit on open files (ulimit -n), and restart it"))
	}
	return found
}

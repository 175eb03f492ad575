package operation

import (
	"fmt"
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/placement"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// BalancingMoves bounds a rebalance that the controller begins because the nodes have become uneven. What is left waits
// for the next one, which is planned on the cluster as it is by then.
const BalancingMoves = 200

// BalancingWaits says why the controller begins no rebalance of uneven nodes now although it is told to do so; empty: it
// may. A change of the brokers comes first until it has its plan, since it changes what is even.
func BalancingWaits(im *metadata.Image, now time.Time) string {
	if im.Balancing.Mode == metadata.BalancingOn && !im.Balancing.Open(now) {
		return "it is " + now.UTC().Format("15:04") + " UTC"
	}
	return clusterWaits(im)
}

// clusterWaits is BalancingWaits at any hour.
func clusterWaits(im *metadata.Image) string {
	for _, n := range im.SortedNodes() {
		switch {
		case !n.Fenced && im.LiveUnload(n.ID) != nil:
		case n.Goal == metadata.GoalLeave || n.State == metadata.NodeLeaving || n.State == metadata.NodeDraining:
			return fmt.Sprintf("broker %d is on its way out", n.ID)
		case n.Goal != "" || n.State == metadata.NodeJoining:
			return fmt.Sprintf("broker %d is on its way in", n.ID)
		case n.Fenced:
			return fmt.Sprintf("broker %d is down", n.ID)
		}
	}
	missing := 0
	for _, t := range im.Topics.All() {
		missing += xslices.Count(t.Partitions, func(p *metadata.Partition) bool {
			return len(p.ISR) < len(p.Replicas) && len(placement.OutOfSync(p)) > 0
		})
	}
	if missing > 0 {
		if missing == 1 {
			return "1 partition without all replicas in sync"
		}
		return fmt.Sprintf("%d partitions without all replicas in sync", missing)
	}
	return ""
}

// balancingEnded reports whether a rebalance that the controller began may begin no further moves: balancing was switched
// off, or its window is over. The share of a node that joined is bound to no window.
func balancingEnded(im *metadata.Image, o *metadata.Operation, now time.Time) bool {
	if o.Kind != metadata.OpRebalance || o.Actor != System {
		return false
	}
	isForJoin := goesOn(o) || purposeOf(o) == SecondShareKey
	return im.Balancing.Mode == metadata.BalancingOff || !isForJoin && !im.Balancing.Open(now)
}

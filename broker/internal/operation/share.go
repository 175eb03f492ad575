package operation

import (
	"maps"
	"slices"
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/placement"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// How long after the latest arrival a share waits for further brokers. A saturated cluster waits longer, since it needs
// minutes to copy anything twice, unless it has just the brokers that it wants.
const GatherWait, GatherWaitSaturated = 1500 * time.Millisecond, 6 * time.Second

// GatherWaitBrief is for brokers that may have been started together, and have not shown themselves yet.
const GatherWaitBrief = 600 * time.Millisecond

// Newcomers are the nodes that are on their way to a share, with when the controller first saw each so.
type Newcomers map[model.NodeID]time.Time

// Hold drops the steps that would plan a share before the brokers that join together are all active. A plan for each
// would copy to the first what the next takes from it again. A node that does not get into service holds the others up
// for arrivalWait only.
//
// The share also waits as long as gather says for brokers that have not been added yet. Hold updates c.
func (c Newcomers) Hold(steps []Pursuit, im *metadata.Image, now time.Time, gather func() time.Duration) []Pursuit {
	isNew := func(n *metadata.Node) bool {
		return n != nil && (n.Goal == metadata.GoalServe || n.Goal == metadata.GoalShare)
	}
	maps.DeleteFunc(c, func(id model.NodeID, _ time.Time) bool { return !isNew(im.Nodes[id]) })
	isAwaited, youngest := false, arrivalWait
	for id, n := range im.Nodes {
		if !isNew(n) {
			continue
		}
		if _, isKnown := c[id]; !isKnown {
			c[id] = now
		}
		isAwaited = isAwaited || n.Goal == metadata.GoalServe && since(c[id], now) < arrivalWait
		youngest = min(youngest, since(c[id], now))
	}
	// A departure goes first, so that its replicas go straight to the newcomer. One that is refused must not block it.
	isDeparture := func(p Pursuit) bool { return p.Do == ActReplace || p.Do == ActUnload }
	isAwaited = isAwaited || youngest < arrivalWait && slices.ContainsFunc(steps, isDeparture)
	if slices.ContainsFunc(steps, isShare) && (isAwaited || youngest < gather()) {
		return slices.DeleteFunc(steps, isShare)
	}
	return steps
}

func isShare(p Pursuit) bool { return p.Do == ActShare }

// HasOutage reports that a plan would leave something out: a broker is down, or a replica is out of sync. A share that
// is planned now stays owed.
func HasOutage(im *metadata.Image) bool {
	isDown := func(n *metadata.Node) bool { return n.Fenced && im.NodeLoad(n.ID).Replicas > 0 }
	return xslices.Any(maps.Values(im.Nodes), isDown) || xslices.Any(im.Topics.Values(), func(t *metadata.Topic) bool {
		return slices.ContainsFunc(t.Partitions, LacksReplica)
	})
}

// LacksReplica reports a replica outside the ISR that no move is adding.
func LacksReplica(p *metadata.Partition) bool {
	return len(p.ISR) < len(p.Replicas) && len(placement.OutOfSync(p)) > 0
}

// IsShareDue reports a node that is owed a share, and can get it now.
func IsShareDue(im *metadata.Image, n *metadata.Node) bool {
	return n.IsOwedShare && im.CanPlace(n.ID) && !n.IsUnreachable && !HasOutage(im)
}

// SecondShareKey is the key of the rebalance that corrects a share.
const SecondShareKey = "rebalance second_share"

// IsSecondShareDue reports that the latest operation is a share, and ended a round or two ago.
//
// A saturated broker admits less than is offered, so that share was planned on figures that were too low. By now the
// recent traffic is that of the new placement.
func IsSecondShareDue(im *metadata.Image, now time.Time) bool {
	o := im.Operations[im.NextOperation-1]
	if o == nil || o.Actor != System || !goesOn(o) || o.State != metadata.OpSucceeded {
		return false
	}
	age := since(o.EndedAt, now)
	isInTime := BalancingRound <= age && age < 5*BalancingRound/2
	return isInTime && im.Balancing.Mode != metadata.BalancingOff && clusterWaits(im) == ""
}

// PlanSecondShare has the thresholds of the first. It does not repeat, so noise cannot keep it going.
func PlanSecondShare(w placement.World) placement.Plan {
	return startable(w, placement.Options{MaxMoves: BalancingMoves})
}

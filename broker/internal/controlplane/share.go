package controlplane

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/operation"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// share starts the rebalance for a node that has joined, or attaches to that of the nodes which came with it: their
// steps were decided on the same image, and so have the same key.
func (term *controllerTerm) share(
	ctx context.Context, node model.NodeID, decided *metadata.Image, turns *operation.Turns,
) error {
	isIncomplete := func() bool {
		im := term.plane.Image()
		return !im.Unfenced(node) || im.IsUnreachable(node) || operation.HasOutage(im)
	}
	// The plan is made between the two looks, and an outage may begin or end meanwhile.
	isOwed := isIncomplete()
	r := operation.Request{Kind: metadata.OpRebalance, Actor: operation.System}
	r.FreeKey = operation.FreeKey(decided, r.Key())
	started, err := term.start(ctx, r)
	if err != nil {
		return err
	}
	isOwed = isOwed || isIncomplete()
	isOwn := func(id model.OperationID) bool { return started.Operation != nil && started.Operation.ID == id }
	holders := slices.Concat(operation.Holders(decided), operation.Holders(term.plane.Image()))
	holders = slices.DeleteFunc(holders, isOwn)
	if !isOwed && len(holders) > 0 {
		turns.Await(node, holders)
		isOwed = true
	}
	return term.submit(ctx, &metadata.PursueGoal{ID: node, From: metadata.GoalShare, IsShareOwed: isOwed}).err
}

func owesShares(im *metadata.Image) bool {
	return xslices.Any(maps.Values(im.Nodes), func(n *metadata.Node) bool { return n.IsOwedShare })
}

// gatherWait is how long it pays to wait for further brokers.
func (term *controllerTerm) gatherWait() time.Duration {
	wish := term.wish.Load()
	haveAllCome := wish != nil && wish.IsMetBy(term.plane.Image())
	switch {
	case !haveAllCome && term.anyReports(isThrottling): // not for a flood that has just ended
		return operation.GatherWaitSaturated
	case len(term.waitingNodes(time.Now())) > 0:
		return operation.GatherWait
	case term.hasAddedByHand.Load() || hasJoinToken(term.plane.Image(), term.plane.now()):
		return operation.GatherWaitBrief
	}
	return 0
}

// hasJoinToken reports that a further broker could join by itself.
func hasJoinToken(im *metadata.Image, now time.Time) bool {
	return xslices.Any(maps.Values(im.JoinTokens), func(t *metadata.JoinToken) bool {
		return t.Uses > 0 && now.Before(t.ExpiresAt)
	})
}

func isSaturated(c *contact) bool  { return c.report.IsSaturated }
func isThrottling(c *contact) bool { return c.report.IsThrottling }

// anyReports reports a live node whose latest heartbeat meets a condition.
func (term *controllerTerm) anyReports(condition func(*contact) bool) bool {
	im := term.plane.Image()
	term.mu.Lock()
	defer term.mu.Unlock()
	return xslices.Any(maps.Keys(term.contacts), func(id model.NodeID) bool {
		return im.Unfenced(id) && condition(term.contacts[id])
	})
}

// correctShare plans once more after a share that has left a broker saturated.
func (term *controllerTerm) correctShare(ctx context.Context) {
	im := term.plane.Image()
	if !term.anyReports(isSaturated) || !operation.IsSecondShareDue(im, term.plane.now()) {
		return
	}
	if w := term.slow.nodes().Spare(term.world()); len(w.Unmeasured) == 0 {
		term.startUnasked(ctx, operation.PlanSecondShare(w), operation.SecondShareKey, im.PlacementRevision)
	}
}

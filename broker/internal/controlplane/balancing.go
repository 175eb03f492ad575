package controlplane

import (
	"context"
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/operation"
	"github.com/ister-mq/ister/broker/internal/placement"
	"github.com/ister-mq/ister/broker/internal/traffic"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

// balanceRestsMax is how many rounds in a row are left out for an idle cluster that was even and has not changed. Then
// it is planned all the same, since free disk space drifts without news.
const balanceRestsMax = 60

// balanceInputs differ when the metadata or the size of a replica has changed.
type balanceInputs struct {
	revision model.Revision
	resizes  uint64
}

// balance begins a rebalance when the nodes have become uneven, if the cluster is told to do so by itself.
func (term *controllerTerm) balance(ctx context.Context) {
	var balancer operation.Balancer
	var even balanceInputs // of the latest round, if it found nothing to move
	rests := 0
	for sleep.For(ctx, term.plane.timing.Balance) == nil {
		term.correctShare(ctx)
		im := term.plane.Image()
		inputs := balanceInputs{im.Revision, term.resizes.Load()}
		if inputs == even && rests < balanceRestsMax && term.meters.isIdle() {
			rests++
			continue
		}
		plan, isEven := balancer.Round(im, term.plane.now(), term.load)
		even = balanceInputs{}
		if isEven {
			even = inputs
			rests = 0
		}
		term.startUnasked(ctx, plan, operation.RebalanceKey(operation.BalancingMoves), im.PlacementRevision)
	}
}

func (term *controllerTerm) load() operation.Load {
	load := operation.Load{World: term.slow.nodes().Spare(term.world())}
	term.meters.with(func(ledger *traffic.Ledger, now time.Time) {
		load.Lasting = ledger.Lasting(load.World.Image)
		load.IsYoung = ledger.IsYoung(now)
	})
	return load
}

// startUnasked starts a plan unless it is empty. The revision has it refused if something else came first.
func (term *controllerTerm) startUnasked(ctx context.Context, plan placement.Plan, key string, decided model.Revision) {
	if plan.Empty() {
		return
	}
	key = operation.FreeKey(term.plane.Image(), key)
	out := term.submit(ctx, &metadata.StartOperation{
		Kind: metadata.OpRebalance, Actor: operation.System, Key: key, Moves: plan.Moves, PlacementRevision: decided,
	})
	if out.err != nil {
		term.plane.log.Debug("uneven nodes were not rebalanced yet", "reason", out.err)
		return
	}
	id := out.result.(*metadata.OperationResult).ID
	term.plane.log.Info("uneven nodes are rebalanced", "operation", id, "moves", len(plan.Moves))
}

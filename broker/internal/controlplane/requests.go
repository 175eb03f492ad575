package controlplane

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/ister-mq/ister/broker/internal/claim"
	"github.com/ister-mq/ister/broker/internal/membership"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/operation"
	"github.com/ister-mq/ister/broker/internal/placement"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

// planAttempts bounds how often a plan is made again because the placement
// changed before it was accepted.
const planAttempts = 5

var verbStart = verb[operation.Request, operation.Started]{
	name:       "start-operation",
	repeatable: always[operation.Request], // the key attaches a repetition
	run:        (*controllerTerm).start,
}

// StartOperation plans on the controller and, unless on a dry run, makes the plan
// a durable operation. A request like one under way attaches to it.
func (p *Plane) StartOperation(ctx context.Context, r operation.Request) (operation.Started, error) {
	out, err := ask(p, ctx, verbStart, r)
	if err == nil && out.Operation != nil {
		id := out.Operation.ID
		ctx, cancel := context.WithTimeout(ctx, followTimeout)
		defer cancel()
		p.until(ctx, func(im *metadata.Image) bool { return im.Operations[id] != nil })
	}
	return out, err
}

func (term *controllerTerm) start(ctx context.Context, r operation.Request) (operation.Started, error) {
	for range planAttempts {
		if !r.DryRun {
			im := term.plane.Image()
			if op := im.UnderWay(r.Key()); op != nil {
				return operation.Started{Plan: attachedPlan(op), Operation: op, Attached: true}, im.CheckAttach(op)
			}
		}
		out, err := term.planAndStart(ctx, r)
		if !refusal.Is(err, refusal.StaleRevision) || r.PlacementRevision != 0 {
			return out, err
		}
	}
	return operation.Started{}, refusal.New(refusal.StaleRevision, "placement", "the placement changed again and again while it was planned on", "retry")
}

func attachedPlan(op *metadata.Operation) placement.Plan {
	return placement.Plan{Kind: op.Kind, Subject: op.Subject, Node: op.Node, Moves: op.Moves.Slice()}
}

func (term *controllerTerm) planAndStart(ctx context.Context, r operation.Request) (operation.Started, error) {
	term.awaitLiveness(ctx)
	if r.Kind == metadata.OpRebalance {
		term.awaitTraffic(ctx)
	}
	v, err := term.view()
	if err != nil {
		return operation.Started{}, err
	}
	var stores map[model.NodeID]*membership.StoreCheck
	if r.Kind == metadata.OpUnload {
		stores = term.plane.CheckStores(ctx, r.Node)
	} else if r.IsRebuild() { // Nobody has given up the node's disk, which may have what the store has lost.
		stores = map[model.NodeID]*membership.StoreCheck{r.Node: term.plane.CheckStore(ctx, r.Node)}
	}
	load := term.load()
	w := load.World
	if r.Actor == operation.System { // a share, a decommission or a rebuild: nobody compares it with recent figures
		w = load.Steady()
	}
	if err := w.Image.CheckPlacement(r.PlacementRevision); err != nil {
		return operation.Started{}, err
	}
	term.dryRun.apply(r, &w, time.Now())
	bounded := r
	movesMax := cmp.Or(term.plane.cfg.Limits.MovesPerPlan, operation.MovesPerPlan)
	if r.Kind == metadata.OpRebalance && r.MaxMoves == 0 && w.Image.PartitionCount() > movesMax {
		bounded.MaxMoves = movesMax
	}
	plan, findings := operation.Preflight(membership.Evidence{World: w, Quorum: v, Stores: stores}, bounded)
	plan.Findings = findings
	out := operation.Started{Plan: plan}
	if errors := obstacles(w.Image, r, plan); len(errors) > 0 && (!r.DryRun || plan.Kind == "") {
		return out, refusal.Blocked(errors[0].Of(), "", errors)
	}
	ctx = claim.WithPlan(ctx, plan)
	if r.Kind == metadata.OpResize && !r.DryRun && plan.Empty() {
		lower := &metadata.LowerDesiredReplicas{
			Name: r.Topic, Replicas: r.Factor, PlacementRevision: w.Image.PlacementRevision,
		}
		if err := term.submit(ctx, lower).err; err != nil {
			return out, err
		}
	}
	// An unload without a move still marks its node drained.
	if r.DryRun || plan.Empty() && r.Kind != metadata.OpUnload {
		return out, nil
	}
	// The operation plans what is cut here when the first part is done. Healing begins another.
	plan.Moves = plan.Moves[:min(len(plan.Moves), movesMax)]
	done := term.submit(ctx, &metadata.StartOperation{
		Kind: r.Kind, Subject: plan.Subject, Actor: r.Actor, Key: r.Key(), Node: plan.Node,
		Moves: plan.Moves, PlacementRevision: w.Image.PlacementRevision,
	})
	if done.err != nil {
		return out, done.err
	}
	result := done.result.(*metadata.OperationResult)
	out.Operation, out.Attached = term.plane.Image().Operations[result.ID], result.Attached
	return out, nil
}

// obstacles are the findings for which a request is not begun. The copies that only a dead
// node has do not keep the others from leaving it: the unload does what can be done, and
// then waits for the node, or for their topics to be deleted.
func obstacles(im *metadata.Image, r operation.Request, plan placement.Plan) []refusal.Finding {
	n := im.Nodes[r.Node]
	dead := r.Kind == metadata.OpUnload && n != nil && n.Fenced && !plan.Empty()
	return slices.DeleteFunc(slices.Clone(plan.Findings), func(f refusal.Finding) bool {
		return f.Severity != placement.SeverityError || dead && f.Code == refusal.NotInSync
	})
}

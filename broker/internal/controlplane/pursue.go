package controlplane

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/ister-mq/ister/broker/internal/membership"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/operation"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

const (
	// pursueEvery is the pace of the steps towards the goals of nodes while there are any.
	pursueEvery = 100 * time.Millisecond
	// pursueRest is the pace when no node has a goal, or when a step failed: planning costs.
	pursueRest = time.Second
	// pursueTimeout bounds one step.
	pursueTimeout = 10 * time.Second
	// planTimePerPartition is added for a step that plans. A plan that ends late is thrown away, and so would the next.
	planTimePerPartition = 2 * time.Millisecond
)

// pursue brings nodes to their goals, which the metadata holds, and keeps the wanted number of voters.
func (term *controllerTerm) pursue(ctx context.Context) {
	arrivals := operation.Arrivals{}
	newcomers := operation.Newcomers{}
	var outages operation.Outages
	var turns operation.Turns
	for ctx.Err() == nil {
		changed := term.plane.machine.changed.C()
		im := term.plane.Image()
		outages.Note(im, term.plane.now())
		if im.Voters == 0 && !hasGoals(im) && !owesShares(im) {
			select {
			case <-changed:
			case <-ctx.Done():
			}
			continue
		}
		rest := pursueEvery
		if !hasGoals(im) {
			rest = pursueRest
		}
		if v, err := term.view(); err == nil {
			now := term.plane.now()
			steps := arrivals.Hold(operation.Pursue(im, v, now), im, now)
			steps = newcomers.Hold(steps, im, now, term.gatherWait)
			steps = turns.Hold(steps, im, now)
			for _, step := range outages.Hold(steps, im, now) {
				if err := term.take(ctx, step, im, &turns); err != nil && ctx.Err() == nil {
					rest = pursueRest
					term.plane.log.Debug("node was not brought nearer to its goal yet", "node", step.Node, "step", string(step.Do), "reason", err)
				}
			}
		}
		term.awaitNodes(ctx, im, rest)
	}
}

// awaitNodes rests, but only until a node differs from that of an image. Each step of a join or a removal follows such
// a change, and whoever adds or removes a broker waits for all of them.
func (term *controllerTerm) awaitNodes(ctx context.Context, seen *metadata.Image, rest time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, rest)
	defer cancel()
	term.plane.until(ctx, func(im *metadata.Image) bool { return !maps.Equal(im.Nodes, seen.Nodes) })
}

// hasGoals reports a node that is on its way somewhere.
func hasGoals(im *metadata.Image) bool {
	return xslices.Any(maps.Values(im.Nodes), func(n *metadata.Node) bool {
		return n.Goal != "" || n.Replaces != model.NoNode
	})
}

func stepTimeout(step operation.Pursuit, partitions int) time.Duration {
	if step.Do == operation.ActShare || step.Do == operation.ActUnload {
		return pursueTimeout + time.Duration(partitions)*planTimePerPartition
	}
	return pursueTimeout
}

// take carries out one step that was decided on an image. A step may wait for its turn, and the
// goal of its node may change meanwhile; what would then be wrong is refused by the revision.
func (term *controllerTerm) take(
	ctx context.Context, step operation.Pursuit, im *metadata.Image, turns *operation.Turns,
) error {
	decided := im.PlacementRevision
	ctx, cancel := term.plane.withCommitTimeout(ctx, stepTimeout(step, im.PartitionCount()))
	defer cancel()
	switch step.Do {
	case operation.ActAdvance:
		if n := term.plane.Image().Nodes[step.Node]; n != nil && n.State == metadata.NodeJoining {
			if err := term.passGates(ctx, step.Node); err != nil {
				return err
			}
			term.awaitListeners(ctx, n)
		}
		return term.submit(ctx, &metadata.PursueGoal{ID: step.Node, From: step.Goal}).err
	case operation.ActShare:
		return term.share(ctx, step.Node, im, turns)
	case operation.ActOwe:
		return term.submit(ctx, &metadata.PursueGoal{ID: step.Node, From: step.Goal, IsShareOwed: true}).err
	case operation.ActPromote:
		return term.promote(ctx, step.Node)
	case operation.ActReplace:
		return term.supersede(ctx, step.Replaces, step.Node, decided)
	case operation.ActUnload:
		_, err := term.start(ctx, operation.Request{
			Kind: metadata.OpUnload, Node: step.Node, Actor: "system", PlacementRevision: decided,
		})
		return err
	case operation.ActCancel:
		return term.submit(ctx, &metadata.CancelOperation{Operation: step.Operation, Actor: "system"}).err
	case operation.ActRemove:
		err := term.remove(ctx, removeRequest{
			Node: step.Node, Options: membership.RemoveOptions{Reason: "decommissioned", PlacementRevision: decided},
		})
		if refusal.Is(err, refusal.NotController) {
			return nil // it was this node's own removal, and the next controller goes on
		}
		return err
	}
	return nil
}

// Findings are what a decommission was judged by.
type Findings struct {
	Obstacles []refusal.Finding `json:"obstacles,omitempty"`
}

var verbDecommission = verb[membership.DecommissionRequest, Findings]{
	name:       "decommission",
	repeatable: always[membership.DecommissionRequest],
	run: func(term *controllerTerm, ctx context.Context, r membership.DecommissionRequest) (Findings, error) {
		if !r.Cancel {
			if err := term.probeStoring(ctx, membership.ChangeDecommission.Of(r.Nodes...)); err != nil {
				return Findings{}, err
			}
		}
		return term.decommission(ctx, r)
	},
}

// Decommission has the controller drain nodes and remove them, which it does by itself from then on. With
// obstacles nothing is begun; they come with the refusal's reason, or alone on a dry run.
func (p *Plane) Decommission(ctx context.Context, r membership.DecommissionRequest) ([]refusal.Finding, error) {
	found, err := ask(p, ctx, verbDecommission, r)
	return found.Obstacles, err
}

func (term *controllerTerm) decommission(ctx context.Context, r membership.DecommissionRequest) (Findings, error) {
	term.awaitLiveness(ctx)
	im := term.plane.Image()
	m, err := term.members()
	if err != nil {
		return Findings{}, err
	}
	cmd := &metadata.Decommission{Nodes: r.Nodes, Cancel: r.Cancel, Reason: r.Reason, Voters: votersNow(m), PlacementRevision: r.PlacementRevision}
	if err := term.try(cmd); err != nil {
		return Findings{}, err
	}
	var out Findings
	members := slices.DeleteFunc(slices.Clone(r.Nodes), func(id model.NodeID) bool { return im.Nodes[id] == nil })
	if !r.Cancel && len(members) > 0 {
		v, err := term.view()
		if err != nil {
			return out, err
		}
		e := membership.Standing(im, v)
		e.Stores = term.plane.CheckStores(ctx, members...)
		check, err := membership.Judge(e, membership.ChangeDecommission.Of(members...))
		if err != nil {
			return out, err
		}
		out.Obstacles = check.Blockers()
	}
	if r.DryRun {
		return out, nil
	}
	if len(out.Obstacles) > 0 {
		return out, refusal.Blocked(out.Obstacles[0].Of(), "", out.Obstacles)
	}
	return out, term.submit(ctx, cmd).err
}

package verb

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/ister-mq/ister/scenarios/internal/load"
	"github.com/ister-mq/ister/scenarios/internal/spec"
)

type groupsRebalanceInputs struct {
	Load string `json:"load" doc:"name of the load that the groups read; share groups are left out; default: the only one, or the one called load"`
}

type groupsRebalanceOutputs struct {
	IDs    []string `json:"ids" doc:"the groups that rebalanced"`
	TookMS float64  `json:"took_ms" doc:"until every member had its partitions again"`
}

func init() {
	define(meta{
		name: "groups.rebalance", risk: spec.Disruptive, disturbs: true,
		doc:     "Add a member to each consumer group of a load, and wait for the rebalance.",
		command: "kcat -b <broker> -G <group> <topic>", note: "{ids}, took ms {took_ms}",
	}, groupsRebalance, nil)
}

// groupsRebalance has members hold their revocation until the fault under `meanwhile` has hit, so that the two
// always overlap.
func groupsRebalance(ctx context.Context, env *TrafficEnv, in groupsRebalanceInputs) (groupsRebalanceOutputs, error) {
	var out groupsRebalanceOutputs
	groups, err := env.groupsOf(in.Load)
	if err != nil {
		return out, err
	}
	in.Load = groups[0].LoadID()
	groups = slices.DeleteFunc(groups, func(g *load.Group) bool { return g.Kind() == load.Share })
	if len(groups) == 0 {
		return out, fmt.Errorf("only share groups read load %s, and they revoke no partitions: "+
			"give groups.start another kind", in.Load)
	}
	start := time.Now()
	held, release := context.WithCancel(ctx)
	defer release()
	var rebalances []*load.Rebalance
	for _, g := range groups {
		r, err := g.AddMember(held.Done())
		if err != nil {
			return out, err
		}
		rebalances, out.IDs = append(rebalances, r), append(out.IDs, g.ID())
	}
	for _, r := range rebalances {
		if err := r.Revoking(ctx); err != nil {
			return out, err
		}
	}
	underWay(ctx)
	if hit := spanOf(ctx).hit; hit != nil {
		select {
		case <-hit:
		case <-ctx.Done():
			return out, fmt.Errorf("hold the rebalance for the steps of meanwhile: %w", ctx.Err())
		}
	}
	release()
	for _, r := range rebalances {
		err = errors.Join(err, r.Stable(ctx))
	}
	out.TookMS = since(start)
	return out, err
}

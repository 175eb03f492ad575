package mcp

import (
	"google.golang.org/protobuf/proto"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/ops"
)

// unlessFollowed ends the reason of a call that changes the size. The cluster does not know who follows its number.
const unlessFollowed = ", unless an autoscaler does"

func nextOfBalance(_ input, r proto.Message) []step {
	rebalance := step{"brokers_rebalance", map[string]any{}, "shows the plan that would even it out"}
	return append(stepsToWanted(r.(*adminv1.GetBalanceResponse).GetWanted()), rebalance)
}

// stepsToWanted has the first call on the way to the wanted number of brokers. It only shows a plan.
func stepsToWanted(w *adminv1.BrokersWanted) []step {
	goal := "to " + ops.WantedOf(w).Change + unlessFollowed
	switch surplus := w.GetRemoveBrokerIds(); {
	case ops.LacksCapacity(w):
		why := goal + ": shows the plan for one that a person has started with --join, or says how to start it"
		return []step{{addNodeName, map[string]any{dryRunArgument.name: true}, why}}
	case len(surplus) > 0:
		args := map[string]any{"node_id": int64(surplus[0])}
		return []step{{ops.Decommission.Tool, args, goal + ": shows the plan for this one"}}
	}
	return nil
}

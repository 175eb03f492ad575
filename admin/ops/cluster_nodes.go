package ops

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// AddNodeInput names a node that was started with --join.
type AddNodeInput struct {
	NodeAddr string `of:"address" required:"true" doc:"admin address of the node, such as http://127.0.0.1:50054"`
	DryRun   bool
}

// AddNode admits a node, and no more.
var AddNode = define(Op[AddNodeInput, *adminv1.AddNodeResponse]{
	Info: Info{
		Command: "cluster add-node --node-addr ADDRESS", Verb: "cluster.add_node", Risk: Additive,
		Short: "Admit a node that was started with --join, as a learner",
		Long: `Admit a node that was started with --join, as a learner.

It gets its node id and the metadata, votes on nothing and serves nothing yet.
Next: cluster promote-node, brokers activate, brokers rebalance. Repeating it for
an admitted node changes nothing and shows its id.`,
		Example: "  ister admin cluster add-node --node-addr http://127.0.0.1:50054",
	},
	Send: func(ctx context.Context, c Cluster, in AddNodeInput) (*adminv1.AddNodeResponse, error) {
		return c.admit(ctx, admission{address: in.NodeAddr, isDryRun: in.DryRun})
	},
	Summary: func(in AddNodeInput, r *adminv1.AddNodeResponse) string {
		switch {
		case r.GetAlready():
			return becomes("node", r.GetNodeId(), "a "+strings.ToLower(r.GetRole().String()), r)
		case r.GetDryRun():
			return fmt.Sprintf("Dry run: the node at %s would be added as a learner; nothing was changed", in.NodeAddr)
		}
		return fmt.Sprintf("Added node %d as a learner", r.GetNodeId())
	},
})

// RoleInput asks for another role of a node in the quorum.
type RoleInput struct {
	NodeID int32 `arg:"ID" of:"node" doc:"the node"`
	DryRun bool
}

// PromoteNode gives a learner a vote.
var PromoteNode = define(Op[RoleInput, *adminv1.PromoteNodeResponse]{
	Info: Info{
		Command: "cluster promote-node ID", Tool: "cluster_promote_node", Verb: "cluster.promote",
		Risk: Additive, IsRepeatable: true,
		Short: "Make a caught-up learner a voter",
		Long: `Make a caught-up learner a voter.

Refused unless the controller reaches the node, the node has caught up, no other
change of members is under way, and enough voters are alive for the larger quorum.`,
	},
	Send: func(ctx context.Context, c Cluster, in RoleInput) (*adminv1.PromoteNodeResponse, error) {
		return c.Cluster.PromoteNode(ctx, &adminv1.PromoteNodeRequest{NodeId: in.NodeID, DryRun: in.DryRun})
	},
	Summary: func(in RoleInput, r *adminv1.PromoteNodeResponse) string {
		return becomes("node", in.NodeID, "a voter", r)
	},
})

// DemoteNode takes a vote away.
var DemoteNode = define(Op[RoleInput, *adminv1.DemoteNodeResponse]{
	Info: Info{Command: "cluster demote-node ID", Risk: Disruptive, Short: "Make a voter a learner"},
	Send: func(ctx context.Context, c Cluster, in RoleInput) (*adminv1.DemoteNodeResponse, error) {
		return c.Cluster.DemoteNode(ctx, &adminv1.DemoteNodeRequest{NodeId: in.NodeID, DryRun: in.DryRun})
	},
	Summary: func(in RoleInput, r *adminv1.DemoteNodeResponse) string {
		return becomes("node", in.NodeID, "a learner", r)
	},
})

// RemoveNodeInput names an empty node.
type RemoveNodeInput struct {
	NodeID            int32 `arg:"ID" of:"node" doc:"the node"`
	Reason            string
	PlacementRevision uint64
	DryRun            bool
}

// RemoveNode removes an empty node.
var RemoveNode = define(Op[RemoveNodeInput, *adminv1.RemoveNodeResponse]{
	Info: Info{
		Command: "cluster remove-node ID", Tool: "cluster_remove_node", Verb: "cluster.remove",
		Risk: Destructive, IsRepeatable: true,
		Short: "Remove an empty node for ever",
		Long: `Remove an empty node for ever: it leaves the quorum and its id is never used again.

Refused, with every blocker named, while the node leads a partition, holds a
replica, takes part in a move, or is needed for the quorum. Run
brokers unload ID --wait first. It can be sent to any node. A dry run
exits as the removal would: with 4 when the node is not safe to remove.`,
	},
	Send: func(ctx context.Context, c Cluster, in RemoveNodeInput) (*adminv1.RemoveNodeResponse, error) {
		return c.Cluster.RemoveNode(ctx, &adminv1.RemoveNodeRequest{
			NodeId: in.NodeID, Reason: in.Reason, PlacementRevision: in.PlacementRevision, DryRun: in.DryRun,
		})
	},
	Plan: func(_ context.Context, _ Cluster, in RemoveNodeInput, dry *adminv1.RemoveNodeResponse) (*Plan, error) {
		after := xslices.Filter(dry.GetVoters(), func(voter int32) bool { return voter != in.NodeID })
		return &Plan{
			What:    map[string]any{"removes": in.NodeID, "voters_after": after, "was_removed_before": dry.GetAlready()},
			Blocked: WhyNotRemovable(dry),
			Summary: fmt.Sprintf("node %d leaves the cluster and its id is retired for ever; voters then: %v",
				in.NodeID, after) + Warnings(dry.GetWarnings()),
		}, nil
	},
	Summary: func(in RemoveNodeInput, r *adminv1.RemoveNodeResponse) string {
		switch {
		case r.GetAlready():
			return fmt.Sprintf("Node %d was removed already; nothing was changed", in.NodeID)
		case r.GetDryRun() && r.GetSafeToRemove():
			return fmt.Sprintf("Dry run: node %d is safe to remove; nothing was changed", in.NodeID)
		case r.GetDryRun():
			return fmt.Sprintf("Dry run: node %d is not safe to remove; nothing was changed", in.NodeID)
		}
		return fmt.Sprintf("Node %d is removed. It stops serving, and its id is never used again", in.NodeID)
	},
})

// WhyNotRemovable is the refusal that the dry run of a removal foresees, or nil.
func WhyNotRemovable(dry *adminv1.RemoveNodeResponse) *client.Refusal {
	if dry.GetSafeToRemove() {
		return nil
	}
	unexplained := Blocked(fmt.Sprintf("whether node %d can be removed is not known", dry.GetNodeId()), nil)
	return cmp.Or(blockedBy(fmt.Sprintf("node %d cannot be removed", dry.GetNodeId()), dry.GetBlockers()), unexplained)
}

package mcp

import (
	"cmp"
	"context"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/admin/ops"
)

var dryRunArgument = argument{name: "dry_run", kind: kindBoolean, doc: "only check it, and change nothing", fallback: false}

func clusterTools() []tool {
	return []tool{
		{
			op: ops.Status.Entry, title: "Cluster status", toolset: toolsetCluster, next: then("diagnose_health", "judge it"),
			doc: "The quorum, revisions, and counts of brokers, topics and partitions. To judge them: diagnose_health.",
		},
		{
			op: ops.Members.Entry, title: "Quorum members", toolset: toolsetCluster, list: "members",
			doc: "List the members of the metadata quorum with role, state, addresses, and whether they are fenced.",
		},
		{
			op: ops.ListMoves.Entry, title: "Moves under way", toolset: toolsetCluster, list: "moves",
			doc:  "List the moves of partitions that running operations make, with bytes copied.",
			next: func(input, proto.Message) []step { return []step{awaitRest()} },
		},
		addNodeTool(),
		{
			op: ops.PromoteNode.Entry, title: "Promote a learner to voter", toolset: toolsetCluster, next: nextOfPromotion,
			doc: "Make a learner that has caught up a voter. Refused while it is behind or out of reach.",
		},
		{
			op: ops.RemoveNode.Entry, title: "Remove a node for ever", toolset: toolsetCluster,
			doc:  "Remove a node that brokers_unload has emptied, and retire its id for ever.",
			next: then("diagnose_health", "see that all is well without it"),
			finish: func(_ context.Context, _ *Server, _ input, report *ops.Report) error {
				report.Summary += ops.Warnings(report.Response.(*adminv1.RemoveNodeResponse).GetWarnings())
				return nil
			},
		},
		{
			op: ops.TransferLeadership.Entry, title: "Hand the controller role over", toolset: toolsetCluster,
			doc: "Hand the controller role to another voter; admin calls pause for a moment.",
		},
	}
}

func operationTools() []tool {
	return []tool{
		{
			op: ops.ListOperations.Entry, title: "List operations", toolset: toolsetCluster, list: "operations",
			doc: "List operations (rebalances, unloads, moves), newest first.",
		},
		{
			op: ops.ShowOperation.Entry, title: "Show or await an operation", toolset: toolsetCluster, list: "operation.moves",
			doc:       "Show an operation with its moves. With max_wait_s it waits for its end, so long at most; the operation goes on whether you wait or not.",
			arguments: []argument{{name: "max_wait_s", kind: kindInteger, doc: "seconds to wait for its end", max: waitMax, fallback: int64(0)}},
			finish:    watchOperation,
		},
		{
			op: ops.CancelOperation.Entry, title: "Cancel an operation", toolset: toolsetCluster,
			doc: "Stop an operation: planned moves are dropped, copying ones are reverted, and those that have switched finish.",
		},
	}
}

func nextOfPromotion(in input, _ proto.Message) []step {
	if in.yes(dryRunArgument.name) {
		return []step{in.onNode(in.tool.name, "promotes it")}
	}
	args := map[string]any{"broker_id": in.id("node_id"), "reason": "scale up"}
	return []step{{"brokers_activate", args, "let it take replicas"}}
}

// watchOperation waits for max_wait_s at most. The tool only reads, so an operation that has failed is no error of it.
func watchOperation(ctx context.Context, s *Server, in input, report *ops.Report) error {
	r, wait := report.Response.(*adminv1.GetOperationResponse), in.number("max_wait_s")
	if wait == 0 || client.Ended(r.GetOperation().GetState()) {
		return nil
	}
	waiting, cancel := context.WithTimeout(ctx, time.Duration(wait)*time.Second)
	defer cancel()
	last, err := s.admin.WaitOperation(waiting, r.GetOperation().GetOperationId(), nil)
	if err != nil && waiting.Err() == nil {
		return err
	}
	r.Operation = cmp.Or(last, r.GetOperation())
	report.Summary = ops.ShowOperation.Summary(ops.OperationInput{}, r)
	return nil
}

// activeMax bounds the wait for a new broker to be active.
const activeMax = 20 * time.Second

// briefly reports whether a wait ended within activeMax. That it did not is no error.
func briefly(ctx context.Context, wait func(context.Context) error) (bool, error) {
	bounded, cancel := context.WithTimeout(ctx, activeMax)
	defer cancel()
	err := wait(bounded)
	if err != nil && bounded.Err() != nil {
		return false, ctx.Err()
	}
	return err == nil, err
}

func nextOfOperation(op *adminv1.Operation) []step {
	if op == nil || client.Ended(op.GetState()) {
		return []step{awaitRest()}
	}
	return []step{{"operations_show", map[string]any{"operation_id": ops.OperationName(op.GetOperationId()), "max_wait_s": waitMax}, "wait for its end"}}
}

// awaitRest follows a look at work that is under way, or that has ended since the call before.
func awaitRest() step { return awaitHealth("see that all is well") }

func awaitHealth(why string) step {
	return step{"diagnose_health", map[string]any{"max_wait_s": waitMax}, why}
}

package mcp

import (
	"context"

	"google.golang.org/protobuf/proto"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/ops"
)

func brokerTools() []tool {
	return []tool{
		{
			op: ops.ListBrokers.Entry, title: "List brokers", toolset: toolsetBrokers, list: "brokers",
			doc: "List brokers with state, role, leaders, replicas, bytes (null: unknown) and addresses.",
		},
		{
			op: ops.Balance.Entry, title: "Balance of the brokers", toolset: toolsetBrokers, list: "balance.brokers",
			doc: "Each broker's leaders, replicas, traffic, disk use and load (null: unknown), why any is busy or full, " +
				"and how many brokers are wanted: whether to scale up or down.",
			next: nextOfBalance,
			read: func(_ input, into any) error {
				into.(*ops.BalanceInput).WithFindings = true
				return nil
			},
		},
		{
			op: ops.Certificate.Entry, title: "Drain certificate", toolset: toolsetBrokers,
			doc: "What a broker still holds: leaders, replicas, moves. Empty is what a removal needs.",
		},
		{
			op: ops.Rebalance.Entry, title: "Rebalance", toolset: toolsetBrokers, list: "operation.moves",
			doc: "Even out traffic, disk use, leaders and replicas, as an operation. Attaches to one that runs.",
		},
		{
			op: ops.Unload.Entry, title: "Unload (drain) a broker", toolset: toolsetBrokers, list: "operation.moves",
			doc:  "Drain a broker: it takes no new replicas, and its leaders and replicas move away. Reversible with brokers_activate.",
			next: nextOfUnload,
		},
		{
			op: ops.Replace.Entry, title: "Replace a broker", toolset: toolsetBrokers, run: replaceBroker,
			doc: "Put a broker that waits in the place of another, which may be down for ever: the new one comes into service, then the old one is drained and removed.",
			next: func(input, proto.Message) []step {
				return []step{awaitHealth("wait until it has left and all is well")}
			},
		},
		{
			op: ops.Activate.Entry, title: "Activate a broker", toolset: toolsetBrokers,
			doc:  "Let a broker take replicas and leaderships: after it joined, or to take an unload back. Moves nothing by itself.",
			next: then("brokers_rebalance", "gives it its share; shows the plan first"),
		},
		{
			op: ops.Cordon.Entry, title: "Cordon a broker", toolset: toolsetBrokers,
			doc: "Keep new replicas off a broker; it keeps what it has. Reversible with brokers_uncordon.",
		},
		{
			op: ops.Uncordon.Entry, title: "Take a cordon back", toolset: toolsetBrokers,
			doc: "Let a cordoned broker take new replicas again.",
		},
	}
}

func nextOfUnload(in input, r proto.Message) []step {
	if op := r.(ops.Started).GetOperation(); op != nil {
		return nextOfOperation(op)
	}
	return []step{{"brokers_certificate", map[string]any{"broker_id": in.id("broker_id")}, "see that it is empty"}}
}

// replaceBroker answers within the time of a call, also if the new broker takes longer to become active.
func replaceBroker(ctx context.Context, s *Server, in input) (*answer, error) {
	if in.waitsForEnd {
		return runOperation(ctx, s, in)
	}
	var report ops.Report
	isActive, err := briefly(ctx, func(ctx context.Context) (err error) {
		report, err = s.perform(ctx, in)
		return err
	})
	if isActive || err != nil {
		return s.answerOf(ctx, in, report, err)
	}
	if report.Response == nil {
		report.Response, report.Summary = &adminv1.DecommissionResponse{}, "The new broker is not in service yet"
	}
	return message(report.Response, report.Summary, step{in.tool.name, in.given(), "goes on from there"})
}

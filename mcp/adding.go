package mcp

import (
	"context"
	"fmt"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/admin/ops"
)

const addNodeName = "cluster_add_node"

// addNodeTool has a plan, but does not demand it: released clients add a broker with one call.
func addNodeTool() tool {
	return tool{
		op: ops.AddBroker.Entry, title: "Add a broker", toolset: toolsetCluster, entry: offerAddition, finish: awaitAddition,
		doc: "Bring a broker started with --join into service, with its share of partitions. " +
			"With node_addr it acts at once; without it, or with dry_run, it shows a plan and plan_id.",
		arguments: []argument{
			{name: "node_addr", kind: kindString, doc: "its admin address, host:port; left out: the one that waits"},
		},
		next: func(input, proto.Message) []step {
			return []step{awaitHealth("wait until it has its share and all is well")}
		},
	}
}

func offerAddition(ctx context.Context, s *Server, in input) (*answer, error) {
	if in.text("node_addr") == "" {
		address, err := s.waitingBroker(ctx)
		if err != nil {
			return nil, err
		}
		in.values["node_addr"] = address
		if in.text("plan_id") == "" { // The caller has not seen which broker that is.
			in.values[dryRunArgument.name] = true
		}
	}
	switch {
	case in.yes(dryRunArgument.name):
		delete(in.values, "plan_id")
	case in.text("plan_id") == "":
		return s.act(ctx, in)
	}
	return s.planned(ctx, in)
}

// waitingBroker is the admin address of the only broker that waits to be added.
func (s *Server) waitingBroker(ctx context.Context) (string, error) {
	r, err := ops.Members.Call(ctx, s.admin, ops.None{})
	if err != nil {
		return "", err
	}
	var waiting, seeds []string
	for _, b := range r.GetWaiting() {
		waiting = append(waiting, b.GetEndpoints().GetAdmin())
	}
	for _, m := range r.GetMembers() {
		seeds = append(seeds, m.GetRaftAddress())
	}
	switch len(waiting) {
	case 0:
		return "", &failure{
			Code: codeNoBrokerWaits, Message: "the cluster knows of no broker that waits to be added", Got: "none",
			Expected: "a broker that was started with --join",
			Advice: "have one started with an empty data directory and addresses of its own: " +
				"`ister broker --join --seed-nodes " + strings.Join(seeds, ",") + "`, and call again. " +
				"One that was started without seed nodes is named by node_addr",
		}
	case 1:
		return waiting[0], nil
	}
	first := map[string]any{"node_addr": waiting[0], dryRunArgument.name: true}
	return "", &failure{
		Code: codeMissingArgument, Message: fmt.Sprintf("%d brokers wait, and one call adds one", len(waiting)),
		Got: "no node_addr", Expected: "one of: " + strings.Join(waiting, ", "),
		Fix: &fix{Tool: addNodeName, Args: first, Why: "shows the plan for the first"},
	}
}

// awaitAddition gives a new broker a moment to become active, so that the result can say what keeps its share from it.
func awaitAddition(ctx context.Context, s *Server, in input, report *ops.Report) error {
	id := report.Response.(*adminv1.AddNodeResponse).GetNodeId()
	if in.yes(dryRunArgument.name) {
		return nil
	}
	if report.HasEnded {
		report.Summary = s.describeAdded(ctx, id)
		return nil
	}
	cluster := s.ops()
	isActive, err := briefly(ctx, func(ctx context.Context) error { return cluster.WaitActive(ctx, id) })
	if err != nil {
		return err
	}
	report.Summary = fmt.Sprintf("Broker %d comes into service by itself", id)
	if isActive {
		report.Summary = fmt.Sprintf("Broker %d is in service", id)
		cluster.Warn = func(obstacles []*adminv1.Finding) { report.Summary += ops.Obstacles(obstacles) }
		report.Result = cluster.ShareResult(ctx, id)
	} else if obstacle, _ := cluster.DiskObstacle(ctx, id); obstacle != "" { // More time does not help.
		report.Summary = fmt.Sprintf("Broker %d is a member, but not in service, since %s", id, obstacle)
		report.Result = client.Result{
			Extent: client.Partly, Reason: ops.ReasonShareIncomplete, Message: report.Summary, Advice: "free disk space on it",
		}
	}
	return nil
}

// describeAdded tells of a broker that has come into service.
func (s *Server) describeAdded(ctx context.Context, id int32) string {
	r, err := ops.Onboarding.Call(ctx, s.admin, ops.BatchInput{NodeID: id, MaxMoves: 1})
	if err != nil { // The change is made all the same.
		return fmt.Sprintf("Broker %d is in service; what it holds could not be read", id)
	}
	return fmt.Sprintf("Broker %d is in service and %s", id, ops.DescribeShare(r))
}

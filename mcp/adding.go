package mcp

import (
	"context"
	"fmt"
	"strings"

	"github.com/ister-mq/ister/admin/adminv1"
)

const addNodeName = "cluster_add_node"

// addNodeTool has a plan, but does not demand it: released clients add a broker with one call.
func addNodeTool() tool {
	return tool{
		name: addNodeName, title: "Add a broker", toolset: toolsetCluster, risk: Additive, repeatable: true,
		doc: "Bring a broker started with --join into service, with its share of partitions. " +
			"With node_addr it acts at once; without it, or with dry_run, it shows a plan and plan_id.",
		arguments: []argument{
			{name: "node_addr", kind: kindString, doc: "its admin address, host:port; left out: the one that waits"},
			dryRunArgument,
		},
		result: messageSchema(&adminv1.AddNodeResponse{}), run: addNode, plan: planAddition, entry: offerAddition,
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
	r, err := s.admin.Cluster.ListMembers(ctx, &adminv1.ListMembersRequest{})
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

// planAddition is bound to no revision: the controller plans the moves once the broker is active.
func planAddition(ctx context.Context, s *Server, in input) (*effect, error) {
	address := in.text("node_addr")
	r, err := s.ops().Add(ctx, address, true)
	if err != nil {
		return nil, err
	}
	dry, err := message(r, "")
	if err != nil {
		return nil, err
	}
	e := &effect{
		what: map[string]any{"adds": address}, beside: dry.body, loads: loadsOfForecast(r.GetForecast()),
		summary: "the broker at " + address + " joins, votes if more voters are wanted, and gets its share of " +
			"leaders and replicas from the others" + obstaclesOf(r.GetForecast().GetWarnings()),
	}
	if r.GetAlready() {
		e.summary = fmt.Sprintf("the broker at %s is the member %d already, and is brought into service if it is not",
			address, r.GetNodeId())
	}
	return e, nil
}

func addNode(ctx context.Context, s *Server, in input) (*answer, error) {
	r, err := s.ops().Add(ctx, in.text("node_addr"), in.yes(dryRunArgument.name))
	switch {
	case err != nil:
		return nil, err
	case r.GetDryRun():
		return message(r, "Dry run: the node can be added; nothing was changed")
	}
	isActive, err := briefly(ctx, func(ctx context.Context) error { return s.ops().WaitActive(ctx, r.GetNodeId()) })
	if err != nil {
		return nil, err
	}
	summary := fmt.Sprintf("Broker %d comes into service by itself", r.GetNodeId())
	// The broker is added, so a failure to explain its share does not fail the call.
	if isActive {
		obstacles, _ := s.ops().WhyBelowShare(ctx, r.GetNodeId())
		summary = fmt.Sprintf("Broker %d is in service%s", r.GetNodeId(), obstaclesOf(obstacles))
	} else if obstacle, _ := s.ops().DiskObstacle(ctx, r.GetNodeId()); obstacle != "" {
		summary = fmt.Sprintf("Broker %d is a member, but not in service, since %s", r.GetNodeId(), obstacle)
	}
	return message(r, summary,
		step{"diagnose_health", map[string]any{"max_wait_s": waitMax}, "wait until it has its share and all is well"})
}

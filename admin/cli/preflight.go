package cli

import (
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/ops"
)

func preflightGroup() *cobra.Command {
	return newGroup("preflight", "Check whether brokers can join, leave or be restarted",
		`Check whether brokers can join, leave or be restarted.

The answer comes from the code that the change itself runs, and nothing is changed.
Exit status 4 says that the change would be refused; each finding has its next action.`)
}

func init() {
	change := func(name, nodes, short, long string) {
		info := ops.Info{Command: "cluster preflight " + name + " " + nodes, Short: short, Long: long}
		alsoAs(ops.Preflight, info, func(in *ops.PreflightInput) { in.Change = name })
	}
	change("join", "NODE", "Check whether a broker can become active, and get a vote",
		`Check whether a broker can become active, and get a vote.

NODE is the id of a member, whose gates are shown, or the admin address of a broker that
was started with --join and is not a member yet.`)
	change("decommission", "NODE...", "Check whether brokers can be drained and removed", "")
	change("remove", "NODE", "Check whether an empty broker can be removed", "")
	change("upgrade", "[NODE...]", "Check whether brokers can be restarted, one after the other", "")
	adjusts(ops.Preflight, func(a *app, c *cobra.Command, in *ops.PreflightInput) {
		c.ValidArgsFunction = a.complete(nodeIDs)
		c.Args = func(_ *cobra.Command, nodes []string) error { return readNodes(c, nodes, in) }
	})
	prints(ops.Preflight, printPreflight)
	exitsWith(ops.Preflight, func(r *adminv1.PreflightResponse) error {
		if r.GetReady() {
			return nil
		}
		return ops.Blocked("the change would be refused", r.GetFindings())
	})
}

func readNodes(c *cobra.Command, nodes []string, in *ops.PreflightInput) error {
	if len(nodes) == 0 && in.Change != "upgrade" {
		return misuse(c, "missing argument NODE", fmt.Sprintf("give it, such as: %s 4", c.CommandPath()))
	}
	for _, node := range nodes {
		if in.Change == "join" && strings.Contains(node, ":") {
			in.NodeAddr = node
			continue
		}
		id, err := ops.ParseNodeID(node)
		if err != nil {
			return misuse(c, fmt.Sprintf("NODE %q: %v", node, err), "see cluster members")
		}
		in.NodeIDs = append(in.NodeIDs, id)
	}
	return nil
}

func printPreflight(w io.Writer, r *adminv1.PreflightResponse) {
	if len(r.GetGates()) > 0 {
		t := newTable("GATE", "VERDICT", "VALUE", "AGE")
		for _, g := range r.GetGates() {
			t.row(g.GetName(), lower(g.GetVerdict()), g.GetValue(), fmt.Sprintf("%d ms", g.GetAgeMs()))
		}
		t.print(w)
	}
	printFindings(w, r.GetFindings())
	if r.GetReady() {
		fmt.Fprintf(w, "Nothing stands in the way, at placement revision %d.\n", r.GetPlacementRevision())
	}
}

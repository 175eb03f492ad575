package cli

import (
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/ops"
)

func (a *app) preflightCommand() *cobra.Command {
	return newGroup("preflight", "Check whether brokers can join, leave or be restarted",
		`Check whether brokers can join, leave or be restarted.

The answer comes from the code that the change itself runs, and nothing is changed.
Exit status 4 says that the change would be refused; each finding has its next action.`,
		a.preflight(adminv1.PreflightRequest_JOIN, "join NODE", "Check whether a broker can become active, and get a vote",
			`Check whether a broker can become active, and get a vote.

NODE is the id of a member, whose gates are shown, or the admin address of a broker that
was started with --join and is not a member yet.`, "4"),
		a.preflight(adminv1.PreflightRequest_DECOMMISSION, "decommission NODE...", "Check whether brokers can be drained and removed", "", "4"),
		a.preflight(adminv1.PreflightRequest_REMOVE, "remove NODE", "Check whether an empty broker can be removed", "", "4"),
		a.preflight(adminv1.PreflightRequest_UPGRADE, "upgrade [NODE...]", "Check whether brokers can be restarted, one after the other", "", ""))
}

// preflight is the command of one change. Example is a node that could be given; without it none has to be.
func (a *app) preflight(change adminv1.PreflightRequest_Change, use, short, long, example string) *cobra.Command {
	var skip []string
	accepted := new(fewerVoters)
	c := &cobra.Command{
		Use: use, Short: short, Long: long, ValidArgsFunction: a.complete(nodeIDs),
		Args: func(command *cobra.Command, args []string) error {
			if len(args) == 0 && example != "" {
				return misuse(command, "missing argument NODE", fmt.Sprintf("give it, such as: %s %s", command.CommandPath(), example))
			}
			return nil
		},
		RunE: a.run(func(c *call) error {
			request := &adminv1.PreflightRequest{Change: change, Skip: skip}
			for _, text := range c.args {
				if change == adminv1.PreflightRequest_JOIN && strings.Contains(text, ":") {
					request.NodeAddr = text
					continue
				}
				var id int32
				if err := (idValue{&id}).Set(text); err != nil {
					return c.misuse(fmt.Sprintf("NODE %q: %v", text, err), "see cluster members")
				}
				request.NodeIds = append(request.NodeIds, id)
			}
			r, err := c.Scaling.Preflight(c.context, request)
			if err != nil {
				return err
			}
			accepted.mark(r.GetFindings())
			if err := c.print(r, func(w io.Writer) { printPreflight(w, r) }); err != nil || r.GetReady() {
				return err
			}
			return ops.Blocked("the change would be refused", r.GetFindings())
		}),
	}
	skipFlag(c, &skip)
	if change == adminv1.PreflightRequest_DECOMMISSION || change == adminv1.PreflightRequest_REMOVE {
		accepted = acceptFewerVotersFlag(c)
	}
	return c
}

func skipFlag(c *cobra.Command, codes *[]string) {
	c.Flags().StringSliceVar(codes, "skip", nil, "code of a finding that does not count this time; give it once for each")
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

package cli

import (
	"cmp"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/admin/ops"
)

func (a *app) decommissionCommand() *cobra.Command {
	var request adminv1.DecommissionRequest
	var waits bool
	var accepted *fewerVoters
	c := &cobra.Command{
		Use: "decommission ID...", Short: "Drain brokers and remove them for ever, without another command",
		Long: `Drain brokers and remove them for ever, without another command.

Every replica moves to another broker, the controller role and the vote go on, the id
is retired, and the broker's process ends with exit status 10. A broker that is down is
decommissioned without being asked. Nothing begins while the others cannot hold what the
topics want.

The command returns at once; --wait follows it to the end, and cluster moves shows the
moves. Until a broker is empty, --cancel takes it back.`,
		Example: `  ister admin cluster decommission 4 5 --wait
  ister admin cluster decommission 5 --cancel`,
		Args: func(command *cobra.Command, args []string) error {
			if len(args) == 0 {
				return misuse(command, "missing argument ID", "give the ids of the brokers, such as: "+command.CommandPath()+" 4 5")
			}
			return nil
		},
		ValidArgsFunction: a.complete(nodeIDs),
		RunE: a.run(func(c *call) error {
			var err error
			if request.NodeIds, err = c.ids(c.args); err != nil {
				return err
			}
			waits := waits && !request.GetDryRun() && !request.GetCancel()
			anyBroker := c
			if waits {
				if anyBroker, err = c.toAllMembers(); err != nil {
					return err
				}
				defer anyBroker.Close()
			}
			r, err := c.Cluster.Decommission(c.context, &request)
			if err != nil {
				return err
			}
			ofQuorum := accepted.mark(r.GetWarnings())
			for _, f := range r.GetWarnings() {
				isUrgent := f == ofQuorum || f.GetCode() == "CAPACITY_AT_RISK"
				if waits && isUrgent { // while it can still be cancelled
					c.ops().Tell("Warning: " + f.GetMessage())
				}
			}
			var waitErr error
			if waits {
				var last []*adminv1.Departure
				if last, waitErr = anyBroker.ops().WaitGone(c.context, request.GetNodeIds()...); last != nil {
					r.Departures = last
				}
			}
			if waitErr == nil && len(r.GetObstacles()) > 0 {
				waitErr = ops.Blocked("the brokers cannot be decommissioned now", r.GetObstacles())
			}
			return cmp.Or(c.print(r, func(w io.Writer) { printDepartures(w, &request, r) }), waitErr)
		}),
	}
	c.Flags().BoolVar(&request.Cancel, "cancel", false, "take brokers back that have not left yet")
	c.Flags().StringVar(&request.Reason, "reason", "", "why, for the record")
	fenceFlag(c, &request.PlacementRevision)
	accepted = acceptFewerVotersFlag(c)
	dryRunFlag(c, &request.DryRun)
	waitFlag(c, &waits)
	return c
}

// ids reads the ids of nodes.
func (c *call) ids(args []string) ([]int32, error) {
	var out []int32
	for _, text := range args {
		var id int32
		if err := (idValue{&id}).Set(text); err != nil {
			return nil, c.misuse(fmt.Sprintf("ID %q: %v", text, err), "see `cluster members`")
		}
		out = append(out, id)
	}
	return out, nil
}

// toAllMembers is this call with a client that turns to the other members when the given brokers no longer answer.
// A wait needs it when those may be the ones that leave. The caller closes it.
func (c *call) toAllMembers(coming ...string) (*call, error) {
	r, err := c.Cluster.ListMembers(c.context, &adminv1.ListMembersRequest{})
	if err != nil {
		return nil, err
	}
	wider := *c
	wider.options.Endpoints = slices.Clone(c.options.Endpoints)
	for _, m := range r.GetMembers() {
		if _, err := client.ParseEndpoint(m.GetAdminAddress()); err == nil && !m.GetFenced() {
			wider.options.Endpoints = append(wider.options.Endpoints, m.GetAdminAddress())
		}
	}
	wider.options.Endpoints = append(wider.options.Endpoints, coming...)
	// The last attempt may meet the broker that has left, while the others still elect a controller.
	wider.options.UnreachableFor = wider.options.RetryFor
	wider.Client, err = client.New(wider.options)
	return &wider, err
}

func printDepartures(w io.Writer, request *adminv1.DecommissionRequest, r *adminv1.DecommissionResponse) {
	if r.GetDryRun() {
		switch {
		case len(r.GetObstacles()) > 0:
			fmt.Fprintln(w, "Dry run: the brokers could not be decommissioned; nothing was changed.")
		case request.GetCancel():
			fmt.Fprintln(w, "Dry run: the brokers would be taken back; nothing was changed.")
		default:
			fmt.Fprintln(w, "Dry run: the brokers would be drained and removed; nothing was changed.")
		}
	}
	t := newTable("NODE", "STATE", "LEADERS", "REPLICAS", "MOVES")
	for _, d := range r.GetDepartures() {
		state := lower(d.GetState())
		if d.GetRemoved() {
			state = "removed"
		}
		t.row(number(d.GetNodeId()), state, number(d.GetLeaders()), number(d.GetReplicas()), number(d.GetMoves()))
	}
	t.print(w)
	for _, d := range r.GetDepartures() {
		printCopySize(w, d.GetNodeId(), d.GetCopy())
		if d.GetRemoved() {
			fmt.Fprintf(w, "Broker %d is removed: the cluster needs nothing on its disk, and its machine may go.\n", d.GetNodeId())
		}
	}
	if r.GetDryRun() && !request.GetCancel() && len(r.GetObstacles()) == 0 {
		printForecast(w, r.GetForecast())
	}
	findings := r.GetObstacles()
	for _, d := range r.GetDepartures() {
		findings = append(findings, d.GetBlockers()...)
	}
	printFindings(w, append(findings, r.GetWarnings()...))
}

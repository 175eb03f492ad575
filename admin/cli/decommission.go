package cli

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
)

// departurePause is the time between two looks at nodes that leave.
const departurePause = 300 * time.Millisecond

func (a *app) decommissionCommand() *cobra.Command {
	var request adminv1.DecommissionRequest
	var waits bool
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
				return &usageError{message: "missing argument ID", advice: "give the ids of the brokers, such as: " + command.CommandPath() + " 4 5", command: command.CommandPath()}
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
			var waitErr error
			if waits {
				r.Departures, waitErr = anyBroker.waitGone(r.GetDepartures())
			}
			if err := c.print(r, func(w io.Writer) { printDepartures(w, &request, r) }); err != nil {
				return err
			}
			if waitErr == nil && len(r.GetObstacles()) > 0 {
				first := r.GetObstacles()[0]
				return &client.Refusal{Kind: adminv1.Refusal_PRECONDITION, Reason: first.GetCode(), Subject: first.GetObject(), Message: "the brokers cannot be decommissioned now", Advice: first.GetRemedy()}
			}
			return waitErr
		}),
	}
	c.Flags().BoolVar(&request.Cancel, "cancel", false, "take brokers back that have not left yet")
	c.Flags().StringVar(&request.Reason, "reason", "", "why, for the record")
	fenceFlag(c, &request.PlacementRevision)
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
			return nil, &usageError{message: fmt.Sprintf("ID %q: %v", text, err), advice: "see `cluster members`", command: c.command.CommandPath()}
		}
		out = append(out, id)
	}
	return out, nil
}

// toAllMembers is this call with a client that turns to the other members when the given brokers no longer answer.
// A wait needs it when those may be the ones that leave. The caller closes it.
func (c *call) toAllMembers() (*call, error) {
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
	// The last attempt may meet the broker that has left, while the others still elect a controller.
	wider.options.UnreachableFor = wider.options.RetryFor
	wider.Client, err = client.New(wider.options)
	return &wider, err
}

// waitGone follows nodes until all have left, and tells when something changes.
func (c *call) waitGone(departures []*adminv1.Departure) ([]*adminv1.Departure, error) {
	request := &adminv1.GetDecommissionRequest{}
	for _, d := range departures {
		request.NodeIds = append(request.NodeIds, d.GetNodeId())
	}
	said := ""
	for {
		left, words := false, []string{}
		for _, d := range departures {
			if !d.GetRemoved() && !d.GetLeaving() {
				return departures, &client.Refusal{
					Kind: adminv1.Refusal_PRECONDITION, Reason: "NODE_STATE_CONFLICT", Subject: number(d.GetNodeId()),
					Message: fmt.Sprintf("broker %d stays: its removal was cancelled", d.GetNodeId()),
					Advice:  "keep its machine, or repeat this command if the broker is to go after all",
				}
			}
			left = left || !d.GetRemoved()
			words = append(words, describeDeparture(d))
		}
		if line := strings.Join(words, "; "); line != said && c.output == formatTable {
			said = line
			fmt.Fprintf(c.stderr, "%s\n", typed([]byte(line), c.command))
		}
		if !left {
			return departures, nil
		}
		if err := c.pause(departurePause); err != nil {
			return departures, fmt.Errorf("the brokers have not left yet, and the controller goes on: %w", err)
		}
		r, err := c.Cluster.GetDecommission(c.context, request)
		var gone *client.Unreachable
		if errors.As(err, &gone) {
			return departures, fmt.Errorf("the broker that was asked does not answer any more, which is right if it was to leave; ask another one with --admin-addr: %w", err)
		}
		if err != nil {
			return departures, err
		}
		departures = r.GetDepartures()
	}
}

func describeDeparture(d *adminv1.Departure) string {
	switch {
	case d.GetRemoved():
		return fmt.Sprintf("node %d is removed", d.GetNodeId())
	case len(d.GetBlockers()) > 0:
		return fmt.Sprintf("node %d waits: %s (see `cluster health`)", d.GetNodeId(), d.GetBlockers()[0].GetMessage())
	}
	return fmt.Sprintf("node %d is %s with %s", d.GetNodeId(), lower(d.GetState()), plural(int(d.GetReplicas()), "replica", "replicas"))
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
		if d.GetRemoved() {
			fmt.Fprintf(w, "Broker %d is removed: nothing is left on it, and its machine may go.\n", d.GetNodeId())
		}
	}
	findings := r.GetObstacles()
	for _, d := range r.GetDepartures() {
		findings = append(findings, d.GetBlockers()...)
	}
	printFindings(w, findings)
}

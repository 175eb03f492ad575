package cli

import (
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
)

// scalingPause is the time between two looks at a broker that comes into service.
const scalingPause = 200 * time.Millisecond

func (a *app) addBrokerCommand() *cobra.Command {
	request := adminv1.AddNodeRequest{Serve: true}
	var waits bool
	c := &cobra.Command{
		Use: "add ADDRESS", Short: "Bring a new broker into service: admit it, let it catch up, give it its share",
		Long: `Bring a new broker into service: admit it, let it catch up, give it its share.

ADDRESS is the admin address of a broker that was started with --join; brokers that
wait are listed by cluster members. The controller does the rest by itself: the broker
reads the metadata, votes if the cluster wants more voters, becomes active, and takes
its share of leaders and copies. Repeating the command is fine, also after a failure.`,
		Example: "  ister admin brokers add 10.0.0.4:50051 --wait",
		Args:    oneArgument("ADDRESS", "10.0.0.4:50051"),
		RunE: a.run(func(c *call) error {
			r, err := c.addBroker(&request, c.args[0])
			if err != nil {
				return err
			}
			if waits && !request.GetDryRun() {
				if err := c.waitInService(r.GetNodeId()); err != nil {
					return err
				}
			}
			return c.print(r, func(w io.Writer) {
				id := r.GetNodeId()
				switch {
				case request.GetDryRun():
					fmt.Fprintf(w, "Dry run: the broker at %s can be added; nothing was changed.\n", c.args[0])
				case waits:
					fmt.Fprintf(w, "Broker %d is in service%s.\n", id, c.holdings(id))
				default:
					fmt.Fprintf(w, "Broker %d was added. It catches up and gets its share by itself; `brokers list` shows how far it is.\n", id)
				}
			})
		}),
	}
	dryRunFlag(c, &request.DryRun)
	waitFlag(c, &waits)
	return c
}

func (c *call) addBroker(request *adminv1.AddNodeRequest, address string) (*adminv1.AddNodeResponse, error) {
	if _, err := client.ParseEndpoint(address); err != nil {
		return nil, &usageError{message: "ADDRESS: " + err.Error(), advice: "give the admin address of the broker to add; `cluster members` lists those that wait", command: c.command.CommandPath()}
	}
	request.NodeAddr = address
	return c.Cluster.AddNode(c.context, request)
}

func (a *app) replaceBrokerCommand() *cobra.Command {
	added := adminv1.AddNodeRequest{Serve: true}
	var waits bool
	c := &cobra.Command{
		Use: "replace ID --with ADDRESS", Short: "Put a new broker in the place of another, which may be down for ever",
		Long: `Put a new broker in the place of another, which may be down for ever.

The new one, started with --join, is brought into service as by brokers add. Then the old
one is drained and removed as by brokers remove; when it is down, its copies are made anew
from the others. The new one can have the addresses of one that is down. Repeating the
command is fine, also after a failure.`,
		Example: "  ister admin brokers replace 2 --with 10.0.0.4:50051 --wait",
		Args:    oneArgument("ID", "2 --with 10.0.0.4:50051"),
		RunE: a.run(func(c *call) error {
			if err := requireFlag(c.command, "with", "10.0.0.4:50051"); err != nil {
				return err
			}
			old, err := c.ids(c.args)
			if err != nil {
				return err
			}
			if _, err := c.Cluster.GetDecommission(c.context, &adminv1.GetDecommissionRequest{NodeIds: old}); err != nil {
				return err // before anything is added
			}
			r, err := c.addBroker(&added, added.GetNodeAddr())
			if err != nil {
				return err
			}
			if r.GetNodeId() == old[0] {
				return &usageError{
					message: fmt.Sprintf("--with: the broker there is broker %d itself", old[0]),
					advice:  "start another one with --join", command: c.command.CommandPath(),
				}
			}
			if added.GetDryRun() {
				return c.print(r, func(w io.Writer) {
					fmt.Fprintf(w, "Dry run: the broker at %s can be added, and then take the place of broker %d; nothing was changed.\n", added.GetNodeAddr(), old[0])
				})
			}
			return c.replace(old, r.GetNodeId(), waits)
		}),
	}
	c.Flags().StringVar(&added.NodeAddr, "with", "", "admin address of the new broker, which was started with --join")
	dryRunFlag(c, &added.DryRun)
	waitFlag(c, &waits)
	return c
}

// replace removes brokers once the new one can take what they hold.
func (c *call) replace(old []int32, id int32, waits bool) error {
	if err := c.follow(id, func(m *adminv1.Member) bool { return m.GetState() == adminv1.Node_ACTIVE && !m.GetFenced() }); err != nil {
		return err
	}
	anyBroker, err := c.toAllMembers()
	if err != nil {
		return err
	}
	defer anyBroker.Close()
	r, err := c.Cluster.Decommission(c.context, &adminv1.DecommissionRequest{NodeIds: old, Reason: fmt.Sprintf("replaced by broker %d", id)})
	if err != nil {
		return err
	}
	if waits {
		if r.Departures, err = anyBroker.waitGone(r.GetDepartures()); err != nil {
			return err
		}
		if err := anyBroker.waitInService(id); err != nil {
			return err
		}
	}
	return c.print(r, func(w io.Writer) {
		if waits {
			fmt.Fprintf(w, "Broker %d is in the place of broker %d%s. The old machine may go.\n",
				id, old[0], anyBroker.holdings(id))
		} else {
			fmt.Fprintf(w, "Broker %d takes the place of broker %d. `cluster decommission %d --wait` follows it to the end.\n", id, old[0], old[0])
		}
	})
}

// follow waits until a member is as wanted, and tells when its state changes.
func (c *call) follow(id int32, is func(*adminv1.Member) bool) error {
	said := ""
	for {
		r, err := c.Cluster.ListMembers(c.context, &adminv1.ListMembersRequest{})
		if err != nil {
			return err
		}
		at := slices.IndexFunc(r.GetMembers(), func(m *adminv1.Member) bool { return m.GetNodeId() == id })
		if at < 0 {
			return fmt.Errorf("broker %d was removed meanwhile", id)
		}
		m := r.GetMembers()[at]
		if is(m) {
			return nil
		}
		if line := stage(m); line != said && c.output == formatTable {
			said = line
			fmt.Fprintln(c.stderr, line)
		}
		if err := c.pause(scalingPause); err != nil {
			return fmt.Errorf("broker %d is not in service yet, and the controller goes on: %w", id, err)
		}
	}
}

// stage says how far a broker is on its way into service.
func stage(m *adminv1.Member) string {
	switch {
	case m.GetState() != adminv1.Node_ACTIVE || m.GetFenced():
		return fmt.Sprintf("broker %d reads the metadata and registers", m.GetNodeId())
	case m.GetGoal() != "":
		return fmt.Sprintf("broker %d is active and waits for its share", m.GetNodeId())
	}
	return fmt.Sprintf("broker %d is active", m.GetNodeId())
}

// pause waits, and ends with the error of the context.
func (c *call) pause(d time.Duration) error {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return nil
	case <-c.context.Done():
		return c.context.Err()
	}
}

// waitInService waits until a broker is active, the cluster is balanced with it, and as many vote as should.
func (c *call) waitInService(id int32) error {
	err := c.follow(id, func(m *adminv1.Member) bool {
		return m.GetState() == adminv1.Node_ACTIVE && !m.GetFenced() && m.GetGoal() == ""
	})
	if err != nil {
		return err
	}
	live, err := c.Operations.ListOperations(c.context, &adminv1.ListOperationsRequest{Live: true})
	if err != nil {
		return err
	}
	for _, op := range live.GetOperations() {
		if op.GetKind() == adminv1.Operation_REBALANCE {
			if _, err := c.wait(op); err != nil {
				return err
			}
		}
	}
	for {
		s, err := c.Cluster.GetStatus(c.context, &adminv1.GetStatusRequest{})
		if err != nil {
			return err
		}
		if enoughVote(s) {
			return nil
		}
		if err := c.pause(scalingPause); err != nil {
			return fmt.Errorf("the broker is in service, and the controller still chooses who votes: %w", err)
		}
	}
}

// enoughVote reports that the controller has as many voters as it keeps. An even number is no goal: it
// survives no more losses than the odd one below.
func enoughVote(s *adminv1.GetStatusResponse) bool {
	reachable := min(int(s.GetWantedVoters()), len(s.GetVoters())+len(s.GetLearners()))
	return len(s.GetVoters()) >= reachable-(reachable+1)%2
}

// holdings says what a broker has, where that can be asked.
func (c *call) holdings(id int32) string {
	ctx, cancel := context.WithTimeout(c.context, time.Second)
	defer cancel()
	r, err := c.Brokers.ListBrokers(ctx, &adminv1.ListBrokersRequest{})
	if err == nil {
		for _, b := range r.GetBrokers() {
			if b.GetBrokerId() == id {
				return fmt.Sprintf(": it leads %s and holds %s", plural(int(b.GetLeaders()), "partition", "partitions"), plural(int(b.GetReplicas()), "copy", "copies"))
			}
		}
	}
	return ""
}

func (a *app) removeBrokersCommand() *cobra.Command {
	c := a.decommissionCommand()
	c.Use, c.Short = "remove ID...", "Take brokers away for ever: drain them, remove them, and say when the machines may go"
	c.Long = `Take brokers away for ever: drain them, remove them, and say when the machines may go.

Every copy moves to another broker first, so that nothing is lost. A broker that is down
is removed without being asked. Nothing begins while the others cannot hold what the
topics want. Until a broker is empty, --cancel takes it back. The same as cluster
decommission.`
	c.Example = "  ister admin brokers remove 2 --wait\n  ister admin brokers remove 2 --cancel"
	return c
}

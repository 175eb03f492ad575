package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/internal/leaf/plural"
)

func (a *app) addBrokerCommand() *cobra.Command {
	var dryRun, waits bool
	c := &cobra.Command{
		Use: "add ADDRESS", Short: "Bring a new broker into service: admit it, let it catch up, give it its share",
		Long: `Bring a new broker into service: admit it, let it catch up, give it its share.

ADDRESS is the admin address of a broker that was started with --join; brokers that
wait are listed by cluster members. The controller does the rest by itself: the broker
reads the metadata, votes if the cluster wants more voters, becomes active, and takes
its share of leaders and replicas. Repeating the command is fine, also after a failure.

With --wait the exit status is 4 if an outage, a wrong address or a full disk keeps a part of
its share from it. It is in service all the same.`,
		Example: "  ister admin brokers add 10.0.0.4:50051 --wait",
		Args:    oneArgument("ADDRESS", "10.0.0.4:50051"),
		RunE: a.run(func(c *call) error {
			if err := c.checkAddress(c.args[0]); err != nil {
				return err
			}
			r, err := c.ops().Add(c.context, c.args[0], dryRun)
			if err != nil {
				return err
			}
			share := client.Whole
			if waits && !dryRun {
				if err := c.ops().WaitInService(c.context, r.GetNodeId()); err != nil {
					return err
				}
				var obstacles []*adminv1.Finding
				share, obstacles = c.ops().ShareResult(c.context, r.GetNodeId())
				printFindings(c.advising(), obstacles)
			}
			err = c.print(r, func(w io.Writer) {
				id := r.GetNodeId()
				switch {
				case dryRun:
					fmt.Fprintf(w, "Dry run: the broker at %s can be added; nothing was changed.\n", c.args[0])
					printForecast(w, r.GetForecast())
				case waits:
					fmt.Fprintf(w, "Broker %d is in service%s.\n", id, c.holdings(id))
				case r.GetAlready():
					fmt.Fprintf(w, "Broker %d is a member already; `brokers list` shows its state.\n", id)
				default:
					fmt.Fprintf(w, "Broker %d was added. It catches up and gets its share by itself; `brokers list` shows how far it is.\n", id)
				}
			})
			return cmp.Or(err, share.Err())
		}),
	}
	dryRunFlag(c, &dryRun)
	waitFlag(c, &waits)
	return c
}

func (c *call) checkAddress(address string) error {
	if _, err := client.ParseEndpoint(address); err != nil {
		return c.misuse("ADDRESS: "+err.Error(), "give the admin address of the broker to add; `cluster members` lists those that wait")
	}
	return nil
}

func (a *app) replaceBrokerCommand() *cobra.Command {
	var address string
	var dryRun, waits bool
	c := &cobra.Command{
		Use: "replace ID --with ADDRESS", Short: "Put a new broker in the place of another, which may be down for ever",
		Long: `Put a new broker in the place of another, which may be down for ever.

The new one, started with --join, is brought into service as by brokers add. Then the old
one is drained and removed as by brokers remove; when it is down, its replicas are made anew
from the others. The new one can have the addresses of one that is down. Repeating the
command is fine, also after a failure.`,
		Example: "  ister admin brokers replace 2 --with 10.0.0.4:50051 --wait",
		Args:    oneArgument("ID", "2 --with 10.0.0.4:50051"),
		PreRunE: required("with", "10.0.0.4:50051"),
		RunE: a.run(func(c *call) error {
			old, err := c.ids(c.args)
			if err != nil {
				return err
			}
			if err := c.checkAddress(address); err != nil {
				return err
			}
			anyBroker, err := c.toAllMembers(address)
			if err != nil {
				return err
			}
			defer anyBroker.Close()
			added, err := c.ops().Replace(c.context, old[0], address, dryRun)
			switch {
			case err != nil:
				return err
			case dryRun:
				return c.print(added, func(w io.Writer) {
					fmt.Fprintf(w, "Dry run: the broker at %s can be added, and then take the place of broker %d; nothing was changed.\n", address, old[0])
					printCopySize(w, old[0], added.GetCopy())
					printForecast(w, added.GetForecast())
				})
			}
			return anyBroker.followReplacement(old[0], added, waits)
		}),
	}
	c.Flags().StringVar(&address, "with", "", "admin address of the new broker, which was started with --join")
	dryRunFlag(c, &dryRun)
	waitFlag(c, &waits)
	return c
}

func (c *call) followReplacement(old int32, added *adminv1.AddNodeResponse, waits bool) error {
	id := added.GetNodeId()
	r, err := c.ops().WaitReplacing(c.context, old, added)
	if c.output == formatTable { // before a wait that they may keep from ending
		printFindings(c.advising(), r.GetWarnings())
	}
	if err == nil && waits {
		if r.Departures, err = c.ops().WaitGone(c.context, old); err == nil {
			err = c.ops().WaitInService(c.context, id)
		}
	}
	if err != nil {
		return err
	}
	if waits {
		obstacles, _ := c.ops().WhyBelowShare(c.context, id) // The old broker is gone, so the replacement is whole.
		printFindings(c.advising(), obstacles)
	}
	return c.print(r, func(w io.Writer) {
		if waits {
			fmt.Fprintf(w, "Broker %d is in the place of broker %d%s. The old machine may go.\n", id, old, c.holdings(id))
		} else {
			fmt.Fprintf(w, "Broker %d takes the place of broker %d. `cluster decommission %d --wait` follows it to the end.\n", id, old, old)
		}
	})
}

// knownBrokers are the brokers by id, for a command that does without them if the cluster gives no prompt answer.
func (c *call) knownBrokers() map[int32]*adminv1.Broker {
	ctx, cancel := context.WithTimeout(c.context, 2*time.Second)
	defer cancel()
	r, _ := c.Brokers.ListBrokers(ctx, &adminv1.ListBrokersRequest{})
	brokers := map[int32]*adminv1.Broker{}
	for _, b := range r.GetBrokers() {
		brokers[b.GetBrokerId()] = b
	}
	return brokers
}

// holdings says what a broker has, where that can be asked.
func (c *call) holdings(id int32) string {
	b := c.knownBrokers()[id]
	if b == nil {
		return ""
	}
	return fmt.Sprintf(": it leads %s and holds %s", plural.Count(b.GetLeaders(), "partition"), plural.Count(b.GetReplicas(), "replica"))
}

func (a *app) removeBrokersCommand() *cobra.Command {
	c := a.decommissionCommand()
	c.Use, c.Short = "remove ID...", "Take brokers away for ever: drain them, remove them, and say when the machines may go"
	c.Long = `Take brokers away for ever: drain them, remove them, and say when the machines may go.

Every replica moves to another broker first, so that nothing is lost. A broker that is down
is removed without being asked. Nothing begins while the others cannot hold what the
topics want. Until a broker is empty, --cancel takes it back. The same as cluster
decommission.`
	c.Example = "  ister admin brokers remove 2 --wait\n  ister admin brokers remove 2 --cancel"
	return c
}

package cli

import (
	"cmp"
	"fmt"
	"io"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/ops"
)

func (a *app) brokersCommand() *cobra.Command {
	return newGroup("brokers", "Brokers, and how topics are spread over them",
		"Brokers, and how topics are spread over them.",
		a.brokersListCommand(), a.addBrokerCommand(), a.replaceBrokerCommand(), a.removeBrokersCommand(), a.leaderBrokerCommand(), a.balanceCommand(), a.rebalanceCommand(), a.unloadCommand(),
		a.activateCommand(), a.cordonCommand(), a.uncordonCommand(), a.profileCommand())
}

func (a *app) brokersListCommand() *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List brokers with their leaders, replicas and log size", Args: noArguments,
		RunE: a.run(func(c *call) error {
			return show(c, c.Brokers.ListBrokers, &adminv1.ListBrokersRequest{}, printBrokers)
		}),
	}
}

func printBrokers(w io.Writer, r *adminv1.ListBrokersResponse) {
	t := newTable("BROKER", "STATE", "ALIVE", "ROLE", "KAFKA ADDRESS", "ADMIN ADDRESS", "LEADERS", "REPLICAS", "BYTES")
	for _, b := range r.GetBrokers() {
		role := lower(b.GetRole())
		if b.GetController() {
			role = "controller"
		}
		t.row(number(b.GetBrokerId()), lower(b.GetState()), alive(b.GetFenced()), role, b.GetEndpoints().GetKafka(), b.GetEndpoints().GetAdmin(),
			number(b.GetLeaders()), number(b.GetReplicas()), knownSize(b.GetBytes()))
	}
	t.print(w)
}

func (a *app) leaderBrokerCommand() *cobra.Command {
	return &cobra.Command{
		Use: "leader-broker", Short: "Show the broker that is the controller", Args: noArguments,
		RunE: a.run(func(c *call) error {
			request, part := &adminv1.GetLeaderBrokerRequest{}, (*adminv1.GetLeaderBrokerResponse).GetBroker
			return showPart(c, c.Brokers.GetLeaderBroker, request, part, func(w io.Writer, b *adminv1.Broker) {
				var f fields
				f.add("Leader Broker", number(b.GetBrokerId()))
				f.add("State", lower(b.GetState()))
				f.add("Kafka Address", b.GetEndpoints().GetKafka())
				f.add("Admin Address", b.GetEndpoints().GetAdmin())
				f.print(w)
			})
		}),
	}
}

func (a *app) balanceCommand() *cobra.Command {
	return &cobra.Command{
		Use: "balance", Short: "Measure how evenly leaders, replicas, traffic and disk use are spread",
		Long: `Measure how evenly leaders, replicas, traffic and disk use are spread over the active brokers.

Traffic in is what is written to a broker's replicas. Traffic out is what it sends to
consumers and followers. Both are smoothed, and unknown until they are measured.

The coefficient of variation is the population standard deviation of the counts
per active broker, divided by their mean: 0 is even. It has no value (null in
JSON) while nothing is placed.`,
		Args: noArguments,
		RunE: a.run(func(c *call) error {
			return showPart(c, c.Brokers.GetBalance, &adminv1.GetBalanceRequest{},
				(*adminv1.GetBalanceResponse).GetBalance, printBalance)
		}),
	}
}

func (a *app) rebalanceCommand() *cobra.Command {
	var request adminv1.RebalanceRequest
	var waits, explains bool
	c := &cobra.Command{
		Use: "rebalance", Short: "Spread replicas and leaders evenly over the active brokers",
		Long: `Spread replicas and leaders evenly over the active brokers.

The plan is shown and then carried out as an operation that survives a change of
controller. While one is running, the same request attaches to it.

Partitions that are offline or at min ISR do not move. The others do, and the exit status is 4.`,
		Args: noArguments,
		RunE: a.run(func(c *call) error {
			r, err := c.Brokers.Rebalance(c.context, &request)
			if err != nil {
				return err
			}
			if err := c.follow("rebalance", r, waits, explains); err != nil || r.GetDryRun() {
				return err
			}
			return ops.RebalanceResult(r.GetPlan()).Err()
		}),
	}
	c.Flags().Int32Var(&request.MaxMoves, "max-moves", 0, "the most partitions to touch (0: no bound)")
	fenceFlag(c, &request.PlacementRevision)
	dryRunFlag(c, &request.DryRun)
	explainFlag(c, &explains, &request.DryRun)
	waitFlag(c, &waits)
	return c
}

func (a *app) brokerIDFlag(c *cobra.Command, value *int32) {
	c.Flags().Var(idValue{value}, "broker-id", "the broker, in place of ID")
	_ = c.RegisterFlagCompletionFunc("broker-id", a.complete(nodeIDs))
}

func (a *app) unloadCommand() *cobra.Command {
	var request adminv1.UnloadRequest
	var waits, explains bool
	c := &cobra.Command{
		Use: "unload ID", Short: "Drain a broker: move its leaders, and every replica that another broker can take",
		Long: `Drain a broker: move its leaders, and every replica that another broker can take.

The broker stays a member and can be taken back with brokers activate. A replica
that fits nowhere else stays, since the cluster must keep its replication factor.
With --wait the command ends with the drain certificate, which counts what the
broker still holds. The same request attaches to an unload that is running.`,
		Args:    noArguments,
		PreRunE: requireID,
		RunE: a.run(func(c *call) error {
			r, err := c.Brokers.Unload(c.context, &request)
			if err != nil {
				return err
			}
			waited := waits && !r.GetDryRun()
			var waitErr error
			if waited {
				waitErr = c.ops().WaitDrained(c.context, request.GetBrokerId(), r)
			}
			s := started{fmt.Sprintf("unload of broker %d", request.GetBrokerId()), r.GetPlan(), r.GetOperation(), r.GetAttached(), r.GetDryRun(), waited, explains}
			return cmp.Or(c.print(r, func(w io.Writer) {
				s.print(w)
				if waited {
					printCertificate(w, r.GetCertificate())
				}
			}), waitErr)
		}),
	}
	a.brokerIDFlag(c, &request.BrokerId)
	fenceFlag(c, &request.PlacementRevision)
	dryRunFlag(c, &request.DryRun)
	explainFlag(c, &explains, &request.DryRun)
	waitFlag(c, &waits)
	return c
}

// stateChanged is the answer to a change of a broker's state.
type stateChanged interface {
	proto.Message
	GetAlready() bool
	GetDryRun() bool
}

// stateCommand completes activate, cordon and uncordon, after which the broker is in a state.
func (a *app) stateCommand(
	command *cobra.Command, state string, send func(c *call, id int32, reason string, dryRun bool) (stateChanged, error),
) *cobra.Command {
	var id int32
	command.Args, command.PreRunE = noArguments, requireID
	a.brokerIDFlag(command, &id)
	reason, dryRun := command.Flags().String("reason", "", "why, for the record"), false
	dryRunFlag(command, &dryRun)
	command.RunE = a.run(func(c *call) error {
		r, err := send(c, id, *reason, dryRun)
		if err != nil {
			return err
		}
		return c.print(r, func(w io.Writer) { change(w, fmt.Sprintf("broker %d", id), state, r.GetAlready(), r.GetDryRun()) })
	})
	return command
}

func (a *app) activateCommand() *cobra.Command {
	return a.stateCommand(&cobra.Command{
		Use: "activate ID", Short: "Let a broker take replicas and lead",
		Long: `Let a broker take replicas and lead: a new one, or one that was cordoned or unloaded.

Nothing moves to it by itself: next is brokers rebalance.`,
	}, "active", func(c *call, id int32, reason string, dryRun bool) (stateChanged, error) {
		return c.Brokers.Activate(c.context, &adminv1.ActivateRequest{BrokerId: id, Reason: reason, DryRun: dryRun})
	})
}

func (a *app) cordonCommand() *cobra.Command {
	return a.stateCommand(&cobra.Command{
		Use: "cordon ID", Short: "Keep new replicas off a broker; it keeps what it has",
	}, "cordoned", func(c *call, id int32, reason string, dryRun bool) (stateChanged, error) {
		return c.Brokers.Cordon(c.context, &adminv1.CordonRequest{BrokerId: id, Reason: reason, DryRun: dryRun})
	})
}

func (a *app) uncordonCommand() *cobra.Command {
	return a.stateCommand(&cobra.Command{
		Use: "uncordon ID", Short: "End a cordon: the broker takes new replicas again",
	}, "active", func(c *call, id int32, reason string, dryRun bool) (stateChanged, error) {
		return c.Brokers.Uncordon(c.context, &adminv1.UncordonRequest{BrokerId: id, Reason: reason, DryRun: dryRun})
	})
}

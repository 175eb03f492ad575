package cli

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/ops"
)

func (a *app) brokersCommand() *cobra.Command {
	return newGroup("brokers", "Brokers, and how topics are spread over them",
		"Brokers, and how topics are spread over them.", a.profileCommand())
}

func init() {
	prints(ops.ListBrokers, printBrokers)
	prints(ops.LeaderBroker, func(w io.Writer, b *adminv1.Broker) {
		var f fields
		f.add("Leader Broker", number(b.GetBrokerId()))
		f.add("State", lower(b.GetState()))
		f.add("Kafka Address", b.GetEndpoints().GetKafka())
		f.add("Admin Address", b.GetEndpoints().GetAdmin())
		f.print(w)
	})
	prints(ops.Balance, func(w io.Writer, r *adminv1.GetBalanceResponse) {
		printBalance(w, r.GetBalance())
		_, _ = fmt.Fprintf(w, "\n%s.\n", capital(ops.WantedOf(r.GetWanted()).String()))
	})
	renderingOf(ops.Balance.Entry).part = func(m proto.Message) proto.Message {
		r := m.(*adminv1.GetBalanceResponse)
		return balanceWithWanted{r.GetBalance(), r.GetWanted()}
	}

	adjusts(ops.Rebalance, func(_ *app, c *cobra.Command, in *ops.RebalanceInput) { explainFlag(c, &in.DryRun) })
	printsWith(ops.Rebalance, func(w io.Writer, c *call, _ ops.RebalanceInput, r *adminv1.RebalanceResponse) {
		c.printStarted(w, "rebalance", r)
	})
	adjusts(ops.Unload, func(_ *app, c *cobra.Command, in *ops.UnloadInput) { explainFlag(c, &in.DryRun) })
	printsWith(ops.Unload, func(w io.Writer, c *call, in ops.UnloadInput, r *adminv1.UnloadResponse) {
		c.printStarted(w, fmt.Sprintf("unload of broker %d", in.BrokerID), r)
		if c.isSet("wait") && !in.DryRun {
			printCertificate(w, r.GetCertificate())
		}
	})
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

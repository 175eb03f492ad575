package cli

import (
	"fmt"
	"io"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/internal/leaf/plural"
)

const transactionExample = "billing-1"

func (a *app) transactionsCommand() *cobra.Command {
	return newGroup(
		"transactions",
		"Transactions of producers",
		`Transactions of producers.

ID is the transactional.id that a producer is configured with. Consumers with read_committed wait
at the last stable offset, where the oldest open transaction of a partition begins.`,
		a.transactionsListCommand(),
		a.transactionsDescribeCommand(),
		a.transactionsAbortCommand(),
	)
}

func (a *app) transactionsListCommand() *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List transactional ids and their states", Args: noArguments,
		RunE: a.run(func(c *call) error {
			return show(c, c.Transactions.ListTransactions, &adminv1.ListTransactionsRequest{},
				func(w io.Writer, r *adminv1.ListTransactionsResponse) {
					if len(r.GetTransactions()) == 0 {
						fmt.Fprintln(w, "No producer has a transactional id.")
						return
					}
					t := newTable("TRANSACTIONAL ID", "STATE", "PRODUCER", "STARTED")
					for _, one := range r.GetTransactions() {
						t.row(shown(one.GetTransactionalId()), one.GetState(), strconv.FormatInt(one.GetProducerId(), 10), moment(one.GetStartedAt()))
					}
					t.print(w)
				})
		}),
	}
}

func (a *app) transactionsDescribeCommand() *cobra.Command {
	return &cobra.Command{
		Use: "describe ID", Short: "Show a transactional id with its open transaction",
		Args: oneArgument("ID", transactionExample), ValidArgsFunction: a.complete(transactionalIDs),
		RunE: a.run(func(c *call) error {
			request := &adminv1.DescribeTransactionRequest{TransactionalId: c.args[0]}
			return showPart(c, c.Transactions.DescribeTransaction, request,
				(*adminv1.DescribeTransactionResponse).GetTransaction, printTransaction)
		}),
	}
}

func printTransaction(w io.Writer, t *adminv1.Transaction) {
	var f fields
	f.add("Transactional id", shown(t.GetTransactionalId()))
	f.add("State", t.GetState())
	f.add("Producer", fmt.Sprintf("%d, epoch %d", t.GetProducerId(), t.GetProducerEpoch()))
	f.add("Started", moment(t.GetStartedAt()))
	f.add("Timeout", t.GetTimeout().AsDuration().String())
	f.add("Coordinator", idOrNone(t.GetCoordinator()))
	f.print(w)
	if len(t.GetPartitions()) > 0 {
		fmt.Fprintln(w)
		table := newTable("TOPIC", "PARTITION")
		for _, p := range t.GetPartitions() {
			table.row(p.GetTopic(), number(p.GetPartition()))
		}
		table.print(w)
	}
}

func (a *app) transactionsAbortCommand() *cobra.Command {
	var request adminv1.AbortTransactionRequest
	c := &cobra.Command{
		Use: "abort ID", Short: "Abort the open transaction of a transactional id",
		Long: `Abort the open transaction of a transactional id.

That happens by itself when the transaction's timeout is over. Consumers with read_committed skip its
records, and its producer is told so.`,
		Args: oneArgument("ID", transactionExample), ValidArgsFunction: a.complete(transactionalIDs),
		RunE: a.run(func(c *call) error {
			request.TransactionalId = c.args[0]
			return show(c, c.Transactions.AbortTransaction, &request,
				func(w io.Writer, r *adminv1.AbortTransactionResponse) {
					verb := "Aborted"
					if r.GetDryRun() {
						verb = "Would abort"
					}
					fmt.Fprintf(w, "%s the transaction of %s in %s.\n", verb,
						shown(r.GetTransaction().GetTransactionalId()), plural.Count(len(r.GetTransaction().GetPartitions()), "partition"))
				})
		}),
	}
	dryRunFlag(c, &request.DryRun)
	return c
}

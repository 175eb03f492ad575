package cli

import (
	"fmt"
	"io"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/ops"
)

func (a *app) transactionsCommand() *cobra.Command {
	return newGroup(
		"transactions",
		"Transactions of producers",
		`Transactions of producers.

ID is the transactional.id that a producer is configured with. Consumers with read_committed wait
at the last stable offset, where the oldest open transaction of a partition begins.`,
	)
}

func init() {
	prints(ops.DescribeTransaction, printTransaction)
	prints(ops.ListTransactions, func(w io.Writer, r *adminv1.ListTransactionsResponse) {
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

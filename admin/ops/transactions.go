package ops

import (
	"context"
	"fmt"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/internal/leaf/plural"
	"github.com/ister-mq/ister/internal/leaf/text"
)

// ListTransactions lists the transactional ids.
var ListTransactions = define(Op[None, *adminv1.ListTransactionsResponse]{
	Info: Info{Command: "transactions list", Risk: ReadOnly, Short: "List transactional ids and their states"},
	Send: func(ctx context.Context, c Cluster, _ None) (*adminv1.ListTransactionsResponse, error) {
		return c.Transactions.ListTransactions(ctx, &adminv1.ListTransactionsRequest{})
	},
})

// TransactionInput names a transactional id.
type TransactionInput struct {
	TransactionalID string `arg:"ID" of:"transaction" doc:"the producer's transactional.id"`
}

// DescribeTransaction reads the open transaction of a transactional id.
var DescribeTransaction = define(Op[TransactionInput, *adminv1.Transaction]{
	Info: Info{
		Command: "transactions describe ID", Risk: ReadOnly, Short: "Show a transactional id with its open transaction",
	},
	Send: func(ctx context.Context, c Cluster, in TransactionInput) (*adminv1.Transaction, error) {
		request := &adminv1.DescribeTransactionRequest{TransactionalId: in.TransactionalID}
		r, err := c.Transactions.DescribeTransaction(ctx, request)
		return r.GetTransaction(), err
	},
})

// AbortInput names the transactional id whose transaction ends.
type AbortInput struct {
	TransactionalID string `arg:"ID" of:"transaction" doc:"the producer's transactional.id"`
	DryRun          bool
}

// AbortTransaction aborts an open transaction.
var AbortTransaction = define(Op[AbortInput, *adminv1.AbortTransactionResponse]{
	Info: Info{
		Command: "transactions abort ID", Risk: Destructive,
		Short: "Abort the open transaction of a transactional id",
		Long: `Abort the open transaction of a transactional id.

That happens by itself when the transaction's timeout is over. Consumers with read_committed skip its
records, and its producer is told so.`,
	},
	Send: func(ctx context.Context, c Cluster, in AbortInput) (*adminv1.AbortTransactionResponse, error) {
		return c.Transactions.AbortTransaction(ctx, &adminv1.AbortTransactionRequest{
			TransactionalId: in.TransactionalID, DryRun: in.DryRun,
		})
	},
	Summary: func(in AbortInput, r *adminv1.AbortTransactionResponse) string {
		verb, t := "Aborted", r.GetTransaction()
		if in.DryRun {
			verb = "Would abort"
		}
		return fmt.Sprintf("%s the transaction of %s in %s",
			verb, text.Show(text.Decode(t.GetTransactionalId())), plural.Count(len(t.GetPartitions()), "partition"))
	},
})

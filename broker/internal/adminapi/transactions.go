package adminapi

import (
	"context"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/txn"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// Transactions is the transactional ids of the whole cluster. Any node can answer.
type Transactions interface {
	AllTransactions(ctx context.Context) ([]txn.Listed, error)
	// FindTransaction also returns the node that coordinates.
	FindTransaction(ctx context.Context, id txn.ID) (txn.Description, model.NodeID, error)
	AbortTransaction(ctx context.Context, id txn.ID) error
	// HoldCommits delays all commits for some seconds, or until ReleaseCommits is given the id.
	HoldCommits(ctx context.Context) (id string, err error)
	ReleaseCommits(ctx context.Context, id string) (wasUnbroken bool)
}

// transactionsService needs no controller: it asks the nodes that coordinate. hereIfKnown has the one exception.
type transactionsService struct{ *service }

// ListTransactions lists transactional ids.
func (s transactionsService) ListTransactions(ctx context.Context,
	_ *adminv1.ListTransactionsRequest) (*adminv1.ListTransactionsResponse, error) {
	all, err := s.backend.AllTransactions(ctx)
	return &adminv1.ListTransactionsResponse{Transactions: xslices.Map(all, listedTransaction)}, err
}

func listedTransaction(t txn.Listed) *adminv1.Transaction {
	return &adminv1.Transaction{
		TransactionalId: string(t.ID), State: string(t.Phase), ProducerId: int64(t.Producer), StartedAt: timestamp(t.Started),
	}
}

func (s transactionsService) find(ctx context.Context, id string) (*adminv1.Transaction, error) {
	d, coordinator, err := s.backend.FindTransaction(ctx, txn.ID(id))
	if err != nil {
		return nil, err
	}
	out := listedTransaction(d.Listed)
	out.ProducerEpoch, out.Timeout, out.Coordinator = int32(d.Epoch), durationpb.New(d.Timeout), int32(coordinator)
	im := s.backend.Image()
	for _, at := range d.Partitions {
		out.Partitions = append(out.Partitions, &adminv1.TransactionPartition{Topic: fullName(im, at.Topic), Partition: at.Partition})
	}
	return out, nil
}

// DescribeTransaction shows one transactional id with its open transaction.
func (s transactionsService) DescribeTransaction(ctx context.Context,
	request *adminv1.DescribeTransactionRequest) (*adminv1.DescribeTransactionResponse, error) {
	t, err := s.find(ctx, request.GetTransactionalId())
	return &adminv1.DescribeTransactionResponse{Transaction: t}, err
}

// AbortTransaction aborts the open transaction of a transactional id.
func (s transactionsService) AbortTransaction(ctx context.Context,
	request *adminv1.AbortTransactionRequest) (*adminv1.AbortTransactionResponse, error) {
	id, meant := txn.ID(request.GetTransactionalId()), new(adminv1.Transaction)
	t, err := s.find(ctx, request.GetTransactionalId())
	switch isResumed := resumed(ctx, meant); {
	case err != nil:
		return nil, err
	case isResumed && !isSameOpenTransaction(meant, t):
		return &adminv1.AbortTransactionResponse{Transaction: meant}, judgeEnded(meant, t)
	case t.GetState() != string(txn.Ongoing):
		return nil, txn.NothingToAbort(id)
	case request.GetDryRun():
		return &adminv1.AbortTransactionResponse{Transaction: t, DryRun: true}, nil
	}
	if err := s.beginAnywhere(ctx, t); err != nil {
		return nil, err
	}
	return &adminv1.AbortTransactionResponse{Transaction: t}, unfinished(ctx, s.backend.AbortTransaction(ctx, id))
}

func isSameOpenTransaction(meant, now *adminv1.Transaction) bool {
	isSameProducer := now.GetProducerId() == meant.GetProducerId() && now.GetProducerEpoch() == meant.GetProducerEpoch()
	// The log of the coordinator keeps times in milliseconds.
	isSameStart := now.GetStartedAt().AsTime().UnixMilli() == meant.GetStartedAt().AsTime().UnixMilli()
	return now.GetState() == string(txn.Ongoing) && isSameProducer && isSameStart
}

// judgeEnded tells whether the transaction that an earlier attempt was to abort is aborted. An abort raises the epoch
// by one. The coordinator knows only the latest transaction of an id, so it cannot tell once the producer is back.
func judgeEnded(meant, now *adminv1.Transaction) error {
	phase := txn.Phase(now.GetState())
	isAborted := phase == txn.PrepareAbort || phase == txn.CompleteAbort
	if isAborted && now.GetProducerId() == meant.GetProducerId() && now.GetProducerEpoch() == meant.GetProducerEpoch()+1 {
		return nil
	}
	return errReceiptLost("the transaction has ended, and its producer has gone on since")
}

// HoldCommits begins a short time in which no transaction is committed.
func (s transactionsService) HoldCommits(ctx context.Context,
	_ *adminv1.HoldCommitsRequest) (*adminv1.HoldCommitsResponse, error) {
	id, err := s.backend.HoldCommits(ctx)
	return &adminv1.HoldCommitsResponse{HoldId: id}, err
}

// ReleaseCommits lets commits go on.
func (s transactionsService) ReleaseCommits(ctx context.Context,
	request *adminv1.ReleaseCommitsRequest) (*adminv1.ReleaseCommitsResponse, error) {
	return &adminv1.ReleaseCommitsResponse{Unbroken: s.backend.ReleaseCommits(ctx, request.GetHoldId())}, nil
}

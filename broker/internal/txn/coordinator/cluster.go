package coordinator

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/statemachine"
	"github.com/ister-mq/ister/broker/internal/txn"
)

// Peers are the other nodes.
type Peers = statemachine.Peers

type question[Request, Response any] = statemachine.Question[*Coordinator, Request, Response]

// The questions of nodes to each other.
var (
	endHere   = question[endRequest, []txn.Partition]{Name: "transactions.end", Answer: (*Coordinator).end}
	listHere  = question[statemachine.Led, []txn.Listed]{Name: "transactions.list", Answer: (*Coordinator).list}
	showHere  = question[txn.ID, txn.Description]{Name: "transactions.show", Answer: (*Coordinator).show}
	abortHere = question[txn.ID, struct{}]{Name: "transactions.abort", Answer: (*Coordinator).abort}
	joinHere  = question[joinRequest, int64]{Name: "transactions.join", Answer: (*Coordinator).join}

	holdHere    = question[string, []int32]{Name: "transactions.hold", Answer: (*Coordinator).hold}
	releaseHere = question[string, []int32]{Name: "transactions.release", Answer: (*Coordinator).release}

	coveringHere = question[openIn, []txn.Listed]{Name: "transactions.covering", Answer: (*Coordinator).covering}
	disownHere   = question[openIn, []int32]{Name: "transactions.disown", Answer: (*Coordinator).disown}
)

func (c *Coordinator) handle(peers Peers) {
	statemachine.On(peers, c, endHere)
	statemachine.On(peers, c, joinHere)
	statemachine.On(peers, c, listHere)
	statemachine.On(peers, c, showHere)
	statemachine.On(peers, c, abortHere)
	statemachine.On(peers, c, holdHere)
	statemachine.On(peers, c, releaseHere)
	statemachine.On(peers, c, coveringHere)
	statemachine.On(peers, c, disownHere)
}

func ask[Request, Response any](ctx context.Context, c *Coordinator, id model.NodeID,
	q question[Request, Response], r Request) (Response, error) {
	return statemachine.Ask(ctx, c.cfg.Control, c.cfg.Peers, c, id, q, r)
}

// joinRequest asks whether a producer may write to partitions in its transaction.
type joinRequest struct {
	Caller     txn.Caller
	Partitions []txn.Partition
	Adds       bool // they become part of the transaction; else they have to be
}

// Join implements kafka.Transactions.
func (c *Coordinator) Join(ctx context.Context, caller txn.Caller, partitions []txn.Partition, adds bool) (int64, error) {
	node, err := c.TransactionCoordinator(ctx, caller.ID)
	if err != nil {
		return 0, err
	}
	return ask(ctx, c, node, joinHere, joinRequest{caller, partitions, adds})
}

func (c *Coordinator) join(ctx context.Context, r joinRequest) (int64, error) {
	// The node that asks may have newer metadata. A partition that is unknown here would be taken for a deleted one
	// when the transaction ends, and would get no marker.
	im := c.cfg.Control.Image()
	if slices.ContainsFunc(r.Partitions, func(at txn.Partition) bool { return partitionOf(im, at) == nil }) {
		return 0, statemachine.ErrUnavailable
	}
	type answer struct {
		number int64
		err    error
	}
	answers := make(chan answer, 1)
	done := func(number int64, err error) { answers <- answer{number, err} }
	if r.Adds {
		c.AddPartitions(r.Caller, r.Partitions, done)
	} else {
		c.VerifyPartitions(r.Caller, r.Partitions, done)
	}
	select {
	case a := <-answers:
		return a.number, a.err
	case <-ctx.Done():
		return 0, ctx.Err()
	}
}

func (c *Coordinator) list(_ context.Context, led statemachine.Led) ([]txn.Listed, error) {
	machines, err := c.host.FindAll(led)
	if err != nil {
		return nil, err
	}
	return transactionsIn(machines)
}

func (c *Coordinator) show(_ context.Context, id txn.ID) (txn.Description, error) {
	return c.DescribeTransaction(id)
}

func (c *Coordinator) abort(ctx context.Context, id txn.ID) (struct{}, error) {
	answer := make(chan error, 1)
	c.do(request{
		id: id, awaitsEnd: true, done: func(err error) { answer <- err },
		take: func(s *txn.State, now time.Time, _ model.ProducerID) (txn.Output, error) { return s.Abort(now, id) },
	})
	select {
	case err := <-answer:
		return struct{}{}, err
	case <-ctx.Done():
		return struct{}{}, ctx.Err()
	}
}

// AllTransactions lists the transactional ids of the cluster, sorted.
func (c *Coordinator) AllTransactions(ctx context.Context) ([]txn.Listed, error) {
	all, err := statemachine.ListAll(ctx, c.cfg.Control, c.cfg.Peers, c, model.TransactionsTopic, listHere)
	slices.SortFunc(all, func(a, b txn.Listed) int { return cmp.Compare(a.ID, b.ID) })
	return all, err
}

// FindTransaction describes a transactional id wherever it is coordinated, and says where that is.
func (c *Coordinator) FindTransaction(ctx context.Context, id txn.ID) (txn.Description, model.NodeID, error) {
	if c.cfg.Control.Image().Topic(model.TransactionsTopic) == nil {
		_, err := txn.New(c.cfg.Limits).Describe(id) // no producer has had one yet
		return txn.Description{}, model.NoNode, err
	}
	node, err := c.TransactionCoordinator(ctx, id)
	if err != nil {
		return txn.Description{}, model.NoNode, err
	}
	d, err := ask(ctx, c, node, showHere, id)
	return d, node, err
}

// AbortTransaction aborts the open transaction of a transactional id wherever it is coordinated.
func (c *Coordinator) AbortTransaction(ctx context.Context, id txn.ID) error {
	node, err := c.TransactionCoordinator(ctx, id)
	if err == nil {
		_, err = ask(ctx, c, node, abortHere, id)
	}
	return err
}

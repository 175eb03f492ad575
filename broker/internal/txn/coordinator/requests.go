package coordinator

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/broker/internal/statemachine"
	"github.com/ister-mq/ister/broker/internal/txn"
)

// request is one step for a transactional id, which may have to be taken several times.
type request struct {
	id txn.ID
	// take takes the step. The fresh producer id is model.NoProducer unless the step asked for one.
	take func(s *txn.State, now time.Time, fresh model.ProducerID) (txn.Output, error)
	// done is called once, when all that the step rests on is committed.
	done func(error)
	// isPatient: while an earlier transaction is being ended the step is put off, for endWait at most.
	isPatient bool
	// awaitsEnd: the answer waits until the transaction that the step ends is over, for endWait at most.
	awaitsEnd bool
	// obeysHold: the step is delayed while commits are held.
	obeysHold bool
}

// do takes a step on the partition of a transactional id. It never waits.
func (c *Coordinator) do(r request) { c.attempt(r, model.NoProducer) }

func (c *Coordinator) attempt(r request, fresh model.ProducerID) {
	m, err := c.host.Find(string(r.id))
	if err == nil {
		limits := c.limits()
		err = m.Do(func(p *partition, now time.Time, w statemachine.Writer) {
			p.state.SetLimits(limits)
			p.attempt(r, fresh, now, w)
		})
	}
	if err != nil {
		r.done(err)
	}
}

func (p *partition) attempt(r request, fresh model.ProducerID, now time.Time, w statemachine.Writer) {
	if r.obeysHold && len(p.hold.ids) > 0 {
		p.hold.delayed = append(p.hold.delayed, r)
		return
	}
	if w.IsBehind() {
		r.done(statemachine.ErrUnavailable)
		return
	}
	out, err := r.take(p.state, now, fresh)
	p.carryOut(out, w)
	whenCommitted := func() {
		w.WhenCommitted(func(failed error) {
			if failed != nil {
				err = failed
			}
			r.done(err)
		})
	}
	switch {
	case errors.Is(err, txn.ErrNeedsProducer):
		p.machine.Go(func(ctx context.Context) {
			if id, err := p.owner.cfg.Log.AllocateProducerID(ctx); err != nil {
				r.done(statemachine.ErrUnavailable)
			} else {
				p.owner.attempt(r, id)
			}
		})
	case refusal.Is(err, refusal.ConcurrentTransactions) && r.isPatient:
		r.isPatient = false
		p.await(now, r.id, func(isOver bool, why error) {
			switch {
			case why != nil:
				r.done(why)
			case isOver:
				p.attempt(r, fresh, now, w)
			default:
				whenCommitted()
			}
		})
	case err == nil && r.awaitsEnd && p.state.IsEnding(r.id):
		p.await(now, r.id, func(isOver bool, why error) {
			if isOver || why != nil {
				r.done(why)
				return
			}
			whenCommitted() // the markers take long; what was decided stays
		})
	default:
		whenCommitted()
	}
}

// InitProducer implements kafka.Transactions.
func (c *Coordinator) InitProducer(r txn.InitRequest, done func(txn.Producer, error)) {
	producer := txn.NoProducer
	c.do(request{
		id: r.ID, isPatient: true, done: func(err error) { done(producer, err) },
		take: func(s *txn.State, now time.Time, fresh model.ProducerID) (out txn.Output, err error) {
			r.Fresh = fresh
			producer, out, err = s.Init(now, r)
			return out, err
		},
	})
}

// AddPartitions implements kafka.Transactions.
func (c *Coordinator) AddPartitions(caller txn.Caller, partitions []txn.Partition, done func(int64, error)) {
	number := int64(0)
	c.do(request{
		id: caller.ID, isPatient: true, done: func(err error) { done(number, err) },
		take: func(s *txn.State, now time.Time, _ model.ProducerID) (out txn.Output, err error) {
			number, out, err = s.Add(now, caller, partitions)
			return out, err
		},
	})
}

// VerifyPartitions implements kafka.Transactions.
func (c *Coordinator) VerifyPartitions(caller txn.Caller, partitions []txn.Partition, done func(int64, error)) {
	number := int64(0)
	c.do(request{
		id: caller.ID, done: func(err error) { done(number, err) },
		take: func(s *txn.State, now time.Time, _ model.ProducerID) (out txn.Output, err error) {
			number, out, err = s.Verify(now, caller, partitions)
			return out, err
		},
	})
}

// EndTransaction implements kafka.Transactions. It is answered when all markers are written, or after endWait.
func (c *Coordinator) EndTransaction(r txn.EndRequest, done func(txn.Producer, error)) {
	producer := txn.NoProducer
	c.do(request{
		id: r.ID, isPatient: true, awaitsEnd: true, obeysHold: true, done: func(err error) { done(producer, err) },
		take: func(s *txn.State, now time.Time, fresh model.ProducerID) (out txn.Output, err error) {
			r.Fresh = fresh
			producer, out, err = s.End(now, r)
			return out, err
		},
	})
}

// DescribeTransaction implements kafka.Transactions.
func (c *Coordinator) DescribeTransaction(id txn.ID) (txn.Description, error) {
	d := txn.Description{Listed: txn.Listed{ID: id, Producer: model.NoProducer, Phase: txn.Dead}, Epoch: -1}
	m, err := c.host.Find(string(id))
	if err != nil {
		return d, err
	}
	var unknown error
	err = m.Do(func(p *partition, _ time.Time, _ statemachine.Writer) { d, unknown = p.state.Describe(id) })
	if err == nil {
		err = unknown
	}
	// Callers show names, by which a deleted topic would pass for its successor.
	im := c.cfg.Control.Image()
	d.Partitions = slices.DeleteFunc(d.Partitions, func(at txn.Partition) bool { return partitionOf(im, at) == nil })
	return d, err
}

// ListTransactions implements kafka.Transactions.
func (c *Coordinator) ListTransactions() ([]txn.Listed, error) {
	return transactionsIn(c.host.Partitions())
}

func transactionsIn(machines []*machine) ([]txn.Listed, error) {
	var out []txn.Listed
	for _, m := range machines {
		err := m.Do(func(p *partition, _ time.Time, _ statemachine.Writer) { out = append(out, p.state.List()...) })
		if err != nil {
			return nil, err
		}
	}
	return out, nil
}

package intercept

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// transaction is the state of one transactional id of a copy. It is guarded by proxy.mu.
type transaction struct {
	timeoutMillis int32
	open          bool   // it may have reached a broker, and has not been seen to end
	written       bool   // a broker has acknowledged records of it
	offsets       []Span // that commit with it
}

func (e *Endpoint) transaction(id string) *transaction {
	if e.transactions[id] == nil {
		e.transactions[id] = &transaction{}
	}
	return e.transactions[id]
}

func (e *Endpoint) observeTransactionRequest(x *exchange) {
	switch r := x.request.(type) {
	case *kmsg.InitProducerIDRequest:
		if r.TransactionalID != nil {
			e.status.Transactional, e.proxy.producers[*r.TransactionalID] = true, e
			e.transaction(*r.TransactionalID).timeoutMillis = r.TransactionTimeoutMillis
		}
	case *kmsg.ProduceRequest:
		if r.TransactionID != nil {
			e.transaction(*r.TransactionID).open = true
		}
	case *kmsg.AddPartitionsToTxnRequest:
		e.transaction(r.TransactionalID).open = true
	case *kmsg.AddOffsetsToTxnRequest:
		e.transaction(r.TransactionalID).open = true
	case *kmsg.TxnOffsetCommitRequest:
		e.transaction(r.TransactionalID).open = true
	case *kmsg.EndTxnRequest:
		if r.Commit {
			x.advance = slices.DeleteFunc(slices.Clone(e.transaction(r.TransactionalID).offsets),
				func(s Span) bool { return s.From == s.To })
		}
	}
}

func (e *Endpoint) observeTransactionOutcome(x *exchange) {
	outcome := NoResponse
	if x.response != nil {
		outcome = errorName(errorCode(x.response))
	}
	switch r := x.request.(type) {
	case *kmsg.InitProducerIDRequest:
		if r.TransactionalID != nil && outcome == "" {
			e.transaction(*r.TransactionalID).end()
		}
	case *kmsg.EndTxnRequest:
		t, event := e.transaction(r.TransactionalID), x.event(TxnAborted)
		event.Transactional, event.Err = true, outcome
		if r.Commit {
			event.Kind = TxnCommitted
		}
		if outcome == "" {
			if r.Commit {
				e.applyCommit(t.offsets)
			}
			t.end()
		}
		e.emit(event)
	}
}

func (t *transaction) end() { t.open, t.written, t.offsets = false, false, nil }

// abortTransactions times the open transactions of a dead copy out. The caller does not hold proxy.mu.
func (e *Endpoint) abortTransactions(ctx context.Context) (err error) {
	p := e.proxy
	open := read(p, func() []string {
		// An id that another copy has initialized since is that copy's, and its old transaction is aborted.
		return slices.DeleteFunc(slices.Sorted(maps.Keys(e.transactions)), func(id string) bool {
			return !e.transactions[id].open || p.producers[id] != e
		})
	})
	for _, id := range open {
		err = errors.Join(err, e.timeOut(ctx, id, -1, -1))
	}
	return err
}

// timeOut has the coordinator abort a transaction and bump the epoch, as it does at the timeout. Naming the producer
// (KIP-360) leaves the epoch recoverable for it, as after a timeout; with -1 it is fenced for good.
func (e *Endpoint) timeOut(ctx context.Context, id string, producer int64, epoch int16) error {
	p := e.proxy
	c, err := p.coordinator(transactionCoordinator, id)
	if err != nil {
		return err
	}
	defer c.close()
	_, err = c.ask(ctx, &kmsg.InitProducerIDRequest{
		TransactionalID: &id, ProducerID: producer, ProducerEpoch: epoch,
		TransactionTimeoutMillis: read(p, func() int32 { return e.transaction(id).timeoutMillis }),
	})
	// The first attempt aborts and bumps the epoch, so the attempt that sees the end may find itself fenced.
	if err != nil && !isOneOf(err, kerr.ProducerFenced, kerr.InvalidProducerEpoch) {
		return fmt.Errorf("abort the transaction %s of %s: %w", id, e.name, err)
	}
	p.update(func() {
		e.transaction(id).end()
		e.emit(Event{Kind: TxnAborted, Transactional: true, Injected: true})
	})
	return nil
}

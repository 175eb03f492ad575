package kafka

import (
	"context"
	"regexp"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/broker/internal/txn"
)

func init() {
	register(api{
		key: kmsg.ListTransactions, name: "ListTransactions", min: 0, max: 2, flexible: 0, bytesMax: 256 << 10,
		rights: rights{each: all(may(access.Describe, access.TransactionalID))},
		start:  small(listTransactions),
	})
}

// listTransactions lists the transactional ids that this node coordinates, as far as every filter lets them through.
func listTransactions(_ context.Context, l *listener, req *kmsg.ListTransactionsRequest, resp *kmsg.ListTransactionsResponse) {
	pattern := regexp.MustCompile("")
	if req.TransactionalIDPattern != nil && *req.TransactionalIDPattern != "" {
		var err error
		if pattern, err = regexp.Compile("^(?:" + *req.TransactionalIDPattern + ")$"); err != nil {
			resp.ErrorCode = kerr.InvalidRegularExpression.Code
			return
		}
	}
	for _, state := range req.StateFilters {
		// Kafka knows two more states, in which it never lists a transaction.
		if !slices.Contains(txn.Phases(), txn.Phase(state)) && state != string(txn.Dead) && state != "PrepareEpochFence" {
			resp.UnknownStateFilters = append(resp.UnknownStateFilters, state)
		}
	}
	all, err := l.backend.ListTransactions()
	if resp.ErrorCode = codeOf(err); err != nil {
		return
	}
	now := time.Now()
	for _, t := range all {
		// As in Kafka, the filter also lets ended transactions through, and ids that have begun none.
		isOld := req.DurationFilterMillis < 0 || now.Sub(t.LastStarted).Milliseconds() > req.DurationFilterMillis
		if !isOld || !pattern.MatchString(string(t.ID)) ||
			len(req.StateFilters) > 0 && !slices.Contains(req.StateFilters, string(t.Phase)) ||
			len(req.ProducerIDFilters) > 0 && !slices.Contains(req.ProducerIDFilters, int64(t.Producer)) {
			continue
		}
		one := kmsg.NewListTransactionsResponseTransactionState()
		one.TransactionalID, one.ProducerID, one.TransactionState = string(t.ID), int64(t.Producer), string(t.Phase)
		resp.TransactionStates = append(resp.TransactionStates, one)
	}
}

package kafka

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/broker/internal/txn"
)

func init() {
	register(api{
		key: kmsg.DescribeTransactions, name: "DescribeTransactions", min: 0, max: 0, flexible: 0, bytesMax: 256 << 10,
		rights: rights{each: all(may(access.Describe, access.TransactionalID))},
		start:  small(describeTransactions),
	})
}

func describeTransactions(_ context.Context, l *listener, req *kmsg.DescribeTransactionsRequest, resp *kmsg.DescribeTransactionsResponse) {
	for _, id := range req.TransactionalIDs {
		d, err := l.backend.DescribeTransaction(txn.ID(id))
		one := kmsg.NewDescribeTransactionsResponseTransactionState()
		one.TransactionalID, one.ErrorCode, one.State = id, codeOf(err), string(d.Phase)
		one.ProducerID, one.ProducerEpoch = int64(d.Producer), int16(d.Epoch)
		one.TimeoutMillis, one.StartTimestamp = int32(d.Timeout.Milliseconds()), -1
		if !d.LastStarted.IsZero() {
			one.StartTimestamp = d.LastStarted.UnixMilli()
		}
		for _, at := range d.Partitions {
			if n := len(one.Topics); n == 0 || one.Topics[n-1].Topic != at.Topic {
				t := kmsg.NewDescribeTransactionsResponseTransactionStateTopic()
				t.Topic = at.Topic
				one.Topics = append(one.Topics, t)
			}
			last := &one.Topics[len(one.Topics)-1]
			last.Partitions = append(last.Partitions, at.Partition)
		}
		resp.TransactionStates = append(resp.TransactionStates, one)
	}
}

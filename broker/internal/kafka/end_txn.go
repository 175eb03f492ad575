package kafka

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/txn"
)

func init() {
	register(api{
		key: kmsg.EndTxn, name: "EndTxn", min: 0, max: 5, flexible: 3, bytesMax: 64 << 10,
		rights: rights{whole: all(may(access.Write, access.TransactionalID))},
		start:  later(endTxn),
	})
}

// endTxnBumps is the version from which an answer names the producer's next epoch (KIP-890).
const endTxnBumps = 5

func endTxn(_ context.Context, k *call, req *kmsg.EndTxnRequest, resp *kmsg.EndTxnResponse, answered func()) {
	resp.ProducerID, resp.ProducerEpoch = int64(model.NoProducer), -1
	r := txn.EndRequest{
		Caller: callerIn(req.TransactionalID, req.ProducerID, req.ProducerEpoch),
		Commit: req.Commit, Bumps: req.Version >= endTxnBumps,
	}
	k.connection.backend.EndTransaction(r, func(p txn.Producer, err error) {
		if resp.ErrorCode = coordinatorCode(err, req.Version, 2, 4); err == nil {
			resp.ProducerID, resp.ProducerEpoch = int64(p.ID), int16(p.Epoch)
		}
		answered()
	})
}

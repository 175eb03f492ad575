package kafka

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/broker/internal/txn"
)

func init() {
	register(api{
		key: kmsg.InitProducerID, name: "InitProducerId", min: 0, max: 5, flexible: 2, bytesMax: 64 << 10,
		rights: rights{check: mayProduce, note: "write transactional-id; without one idempotent-write cluster, or write for any topic"},
		start:  later(initProducerID),
	})
}

// initProducerID gives a transactional producer the id that belongs to its transactional id, and fences earlier instances. An
// idempotent producer gets a new id, at epoch 0, also when it names its old one (KIP-360): its sequences start anew.
func initProducerID(ctx context.Context, k *call, req *kmsg.InitProducerIDRequest, resp *kmsg.InitProducerIDResponse, answered func()) {
	resp.ProducerID, resp.ProducerEpoch = int64(model.NoProducer), -1
	known := txn.Producer{ID: model.ProducerID(req.ProducerID), Epoch: model.ProducerEpoch(req.ProducerEpoch)}
	if known != txn.NoProducer && (known.ID < 0 || known.Epoch < 0) {
		resp.ErrorCode = kerr.InvalidRequest.Code
		answered()
		return
	}
	if req.TransactionalID == nil {
		id, err := k.connection.backend.AllocateProducerID(ctx)
		if err != nil {
			resp.ErrorCode = producerIDCode(err)
		} else {
			resp.ProducerID, resp.ProducerEpoch = int64(id), 0
		}
		answered()
		return
	}
	r := txn.InitRequest{
		ID: txn.ID(*req.TransactionalID), Timeout: time.Duration(req.TransactionTimeoutMillis) * time.Millisecond,
		Known: known,
	}
	k.connection.backend.InitProducer(r, func(p txn.Producer, err error) {
		if resp.ErrorCode = coordinatorCode(err, req.Version, 4, 5); err == nil {
			resp.ProducerID, resp.ProducerEpoch = int64(p.ID), int16(p.Epoch)
		}
		answered()
	})
}

// producerIDCode maps the refusal of an id. Not reaching the controller is
// COORDINATOR_LOAD_IN_PROGRESS, as in Kafka: the one retriable error that every
// client expects here.
func producerIDCode(err error) int16 {
	if r := refusal.As(err); r == nil || r.Kind == refusal.Unavailable || r.Kind == refusal.Redirect || r.Kind == refusal.Exhausted {
		return kerr.CoordinatorLoadInProgress.Code
	}
	return codeOf(err)
}

// mayProduce: an idempotent producer needs a right to write something.
func mayProduce(q *question) *access.Permission {
	if id := q.asked.(*kmsg.InitProducerIDRequest).TransactionalID; id != nil {
		return q.missing(access.Permission{Action: access.Write, Type: access.TransactionalID, Name: *id})
	}
	if q.state.AuthorizeAny(q.principal, q.host, access.Write, access.Topic).Allowed { // KIP-679
		return nil
	}
	return q.missing(mayCluster(access.IdempotentWrite, access.ClusterResource))
}

package kafka

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/broker/internal/group"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/txn"
)

func init() {
	register(api{
		key: kmsg.FindCoordinator, name: "FindCoordinator", min: 0, max: 6, flexible: 3, bytesMax: 64 << 10,
		rights: rights{check: mayFind, note: "describe group or transactional-id, as the request says"},
		start:  small(findCoordinator),
	})
}

const (
	coordinatorGroup       = 0
	coordinatorTransaction = 1
	coordinatorShare       = 2
	findCoordinatorBatch   = 4 // KIP-699
)

// findCoordinator names the node that coordinates a group or a transactional id. The share coordinator, which only brokers ask
// for, is refused with the error that clients take as final.
func findCoordinator(ctx context.Context, l *listener, req *kmsg.FindCoordinatorRequest,
	resp *kmsg.FindCoordinatorResponse) {
	keys := req.CoordinatorKeys
	if req.Version < findCoordinatorBatch {
		keys = []string{req.CoordinatorKey}
	}
	for _, key := range keys {
		resp.Coordinators = append(resp.Coordinators, l.findOne(ctx, req.CoordinatorType, key))
	}
	if req.Version < findCoordinatorBatch {
		c := resp.Coordinators[0]
		resp.ErrorCode, resp.ErrorMessage = c.ErrorCode, c.ErrorMessage
		resp.NodeID, resp.Host, resp.Port = c.NodeID, c.Host, c.Port
	}
}

func (l *listener) findOne(ctx context.Context, kind int8, key string) kmsg.FindCoordinatorResponseCoordinator {
	c := kmsg.NewFindCoordinatorResponseCoordinator()
	c.Key, c.NodeID, c.Port = key, -1, -1
	refuse := func(e *kerr.Error, message string) kmsg.FindCoordinatorResponseCoordinator {
		c.ErrorCode, c.ErrorMessage = e.Code, errorMessage(message)
		return c
	}
	var id model.NodeID
	var err error
	switch kind {
	case coordinatorGroup:
		id, err = l.backend.GroupCoordinator(ctx, group.ID(key))
	case coordinatorTransaction:
		id, err = l.backend.TransactionCoordinator(ctx, txn.ID(key))
	case coordinatorShare:
		return refuse(kerr.InvalidRequest, "share groups have the coordinator of groups: ask for type 0")
	default:
		return refuse(kerr.InvalidRequest, "the coordinator type is not known")
	}
	if err != nil {
		c.ErrorCode, c.ErrorMessage = codeOf(err), messageOf(err)
		return c
	}
	v := l.backend.View()
	n := v.Image.Nodes[id]
	if !isListed(v, n) {
		return refuse(kerr.CoordinatorNotAvailable, "the coordinator is starting or gone")
	}
	host, port, _ := hostPort(v, n)
	c.NodeID, c.Host, c.Port = int32(id), host, port
	return c
}

// mayFind: whoever may see a group or a transaction may know where it is.
func mayFind(q *question) *access.Permission {
	req := q.asked.(*kmsg.FindCoordinatorRequest)
	p := may(access.Describe, access.Group)
	if req.CoordinatorType == coordinatorTransaction {
		p.Type = access.TransactionalID
	}
	if req.Version >= findCoordinatorBatch {
		q.takeOut(q.req, q.resp, "CoordinatorKeys", p, nil)
		return nil
	}
	p.Name = req.CoordinatorKey
	return q.missing(p)
}

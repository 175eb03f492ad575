package client

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/adminv1/adminv1connect"
)

// steadyOperation has 50,000 moves, of which ten end in each millisecond.
type steadyOperation struct {
	adminv1connect.OperationsServiceClient
	endsAt    time.Time
	plansSent int
}

func (s *steadyOperation) now() *adminv1.Operation {
	left := int32(max(0, time.Until(s.endsAt).Microseconds()/100))
	op := &adminv1.Operation{
		OperationId: 1, State: adminv1.Operation_RUNNING,
		MovesTotal: 50_000, MovesDone: 50_000 - left, BytesTotal: 100, BytesDone: 100,
		SecondsLeft: new(int64(left / 10_000)),
	}
	if left == 0 {
		op.State = adminv1.Operation_SUCCEEDED
	}
	return op
}

func (s *steadyOperation) GetOperation(
	context.Context, *adminv1.GetOperationRequest,
) (*adminv1.GetOperationResponse, error) {
	s.plansSent++
	op := s.now()
	op.Moves = make([]*adminv1.Move, op.GetMovesTotal())
	return &adminv1.GetOperationResponse{Operation: op}, nil
}

func (s *steadyOperation) ListOperations(
	context.Context, *adminv1.ListOperationsRequest,
) (*adminv1.ListOperationsResponse, error) {
	return &adminv1.ListOperationsResponse{Operations: []*adminv1.Operation{s.now()}}, nil
}

// The wait begins when the operation is two fifths done.
func TestWaitForALongPlanTellsTheTimeLeftWithoutFetchingThePlan(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := &steadyOperation{endsAt: time.Now().Add(3 * time.Second)}
		c := &Client{Operations: server}
		_, err := c.WaitOperation(t.Context(), 1, func(p Progress) {
			left := max(0, time.Until(server.endsAt))
			if !p.RemainingKnown || p.Remaining != left.Truncate(time.Second) {
				t.Errorf("after %v, %v are left, expected %v", p.Elapsed, p.Remaining, left)
			}
			if len(p.Operation.GetMoves()) == 0 {
				t.Errorf("after %v the operation has no moves", p.Elapsed)
			}
		})
		if err != nil || server.plansSent != 2 {
			t.Errorf("the plan was fetched %d times, expected at the start and at the end: %v", server.plansSent, err)
		}
	})
}

package client

import (
	"context"
	"time"

	"github.com/ister-mq/ister/admin/adminv1"
)

const (
	// longPlanMoves is how many moves are too many to fetch with every poll.
	longPlanMoves = 200
	// movesAgeMax is how often the moves of a long plan are fetched.
	movesAgeMax = 10 * time.Second
)

// operationPoll asks for one operation again and again.
type operationPoll struct {
	client *Client
	id     uint64

	moves   []*adminv1.Move
	movesAt time.Time
}

// next returns the operation as it is now. A long plan is read from the list of live operations, which has no moves.
func (p *operationPoll) next(ctx context.Context) (*adminv1.Operation, error) {
	if len(p.moves) >= longPlanMoves && time.Since(p.movesAt) < movesAgeMax {
		// After an error the list is empty, and the request below tells what is wrong.
		live, _ := p.client.Operations.ListOperations(ctx, &adminv1.ListOperationsRequest{Live: true})
		for _, op := range live.GetOperations() {
			if op.GetOperationId() == p.id && !Ended(op.GetState()) {
				op.Moves = p.moves
				return op, nil
			}
		}
	}
	answer, err := p.client.Operations.GetOperation(ctx, &adminv1.GetOperationRequest{OperationId: p.id})
	if err != nil {
		return nil, err
	}
	op := answer.GetOperation()
	p.moves, p.movesAt = op.GetMoves(), time.Now()
	return op, nil
}

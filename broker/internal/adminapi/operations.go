package adminapi

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/adminv1/adminv1connect"
	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/operation"
	"github.com/ister-mq/ister/broker/internal/placement"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

type operationsService struct{ *service }

func init() {
	register(adminv1connect.NewOperationsServiceHandler,
		func(s *service) adminv1connect.OperationsServiceHandler { return operationsService{s} })
	maps.Copy(permissions, map[string]permission{
		adminv1connect.OperationsServiceListOperationsProcedure:  on(access.Describe, access.PlacementPart),
		adminv1connect.OperationsServiceGetOperationProcedure:    on(access.Describe, access.PlacementPart),
		adminv1connect.OperationsServiceListMovesProcedure:       on(access.Describe, access.PlacementPart),
		adminv1connect.OperationsServiceVerifyReplicasProcedure:  on(access.Describe, access.PlacementPart),
		adminv1connect.OperationsServiceThrottleMovesProcedure:   on(access.Alter, access.PlacementPart),
		adminv1connect.OperationsServiceCancelOperationProcedure: on(access.Alter, access.PlacementPart),
	})
}

// ListOperations lists the newest first, without moves.
func (s operationsService) ListOperations(_ context.Context, request *adminv1.ListOperationsRequest) (*adminv1.ListOperationsResponse, error) {
	out := &adminv1.ListOperationsResponse{}
	for _, op := range slices.Backward(s.backend.Image().SortedOperations()) {
		if !request.GetLive() || !op.State.Done() {
			out.Operations = append(out.Operations, s.operation(op, false))
		}
	}
	return out, nil
}

func (s *service) findOperation(id uint64) (*metadata.Operation, error) {
	if op := s.backend.Image().Operations[model.OperationID(id)]; op != nil {
		return op, nil
	}
	return nil, refusal.New(refusal.OperationNotFound, model.OperationID(id), fmt.Sprintf("no operation has the id %d", id),
		"see `cluster operations list` for the operations there are").Then(refusal.ListOperations)
}

// GetOperation shows one operation with its moves.
func (s operationsService) GetOperation(_ context.Context, request *adminv1.GetOperationRequest) (*adminv1.GetOperationResponse, error) {
	op, err := s.findOperation(request.GetOperationId())
	if err != nil {
		return nil, err
	}
	return &adminv1.GetOperationResponse{Operation: s.operation(op, true)}, nil
}

// CancelOperation asks a live operation to stop.
func (s operationsService) CancelOperation(ctx context.Context, request *adminv1.CancelOperationRequest) (*adminv1.CancelOperationResponse, error) {
	op, err := s.findOperation(request.GetOperationId())
	if err != nil {
		return nil, err
	}
	out := &adminv1.CancelOperationResponse{DryRun: request.GetDryRun(), Already: op.State == metadata.OpCancelling || op.State == metadata.OpCancelled}
	if !out.Already {
		if err := operation.CheckCancel(s.backend.Image(), op); err != nil {
			return nil, err
		}
		command := &metadata.CancelOperation{Operation: op.ID, Actor: actor(ctx)}
		cancelling := withAnswerOf(ctx, func(d metadata.Decided) *adminv1.CancelOperationResponse {
			return &adminv1.CancelOperationResponse{Operation: s.operation(d.After.Operations[command.Operation], true)}
		})
		if err := s.proposeUnless(cancelling, request.GetDryRun(), command); err != nil {
			return nil, err
		}
	}
	if now, err := s.findOperation(request.GetOperationId()); err == nil {
		op = now
	}
	out.Operation = s.operation(op, true)
	return out, nil
}

func ended(s adminv1.Move_State) bool {
	return s == adminv1.Move_DONE || s == adminv1.Move_CANCELLED || s == adminv1.Move_FAILED
}

// operation is nil for nil.
func (s *service) operation(op *metadata.Operation, withMoves bool) *adminv1.Operation {
	if op == nil {
		return nil
	}
	out := &adminv1.Operation{
		OperationId: uint64(op.ID), Kind: operationKinds[op.Kind], State: operationStates[op.State], Subject: op.Subject, Actor: op.Actor,
		Reason: op.Reason, Message: op.Message, StartedAt: timestamp(op.StartedAt), UpdatedAt: timestamp(op.UpdatedAt), EndedAt: timestamp(op.EndedAt),
		MovesTotal: int32(op.Moves.Len()), Revision: uint64(op.Revision), NodeId: int32(op.Node),
		MovesDone: int32(op.Moves.Count(metadata.MoveDone)), MovesFailed: int32(op.Moves.Count(metadata.MoveFailed)),
	}
	var sum moveBytes
	if withMoves {
		out.Moves = s.moves(op.Moves.Slice())
		sum = sumOfMoves(out.Moves)
	} else {
		sum = s.tallies.sum(op, s.now(), s.moves)
	}
	for _, m := range out.Moves {
		m.OperationId = uint64(op.ID)
	}
	out.BytesTotal, out.BytesDone, out.BytesStored = sum.total, sum.done, unlessZero(sum.stored)
	if !op.State.Done() {
		s.paces.fill(out, s.backend.Image(), s.now(), sum.perSecond)
	}
	return out
}

func (s *service) plan(p placement.Plan) *adminv1.Plan {
	moves := s.moves(p.Moves)
	return &adminv1.Plan{
		Moves: moves, Before: balance(p.Before), After: balance(p.After), PlacementRevision: uint64(p.PlacementRevision),
		Findings: findings(p.Findings), BytesMoved: p.BytesMoved, ReplicaMoves: int32(p.ReplicaMoves), LeaderMoves: int32(p.LeaderMoves),
		BytesStored: storedOf(moves),
	}
}

// explained is a plan whose moves say why, on a dry run.
func (s *service) explained(p placement.Plan, dryRun bool) *adminv1.Plan {
	out := s.plan(p)
	if !dryRun {
		return out
	}
	for i, r := range placement.Explain(s.backend.World(), p) {
		m := out.GetMoves()[i]
		m.Why = r.Why
		for _, a := range r.Alternatives {
			m.Alternatives = append(m.Alternatives, &adminv1.Alternative{NodeId: int32(a.Node), WhyNot: a.WhyNot})
		}
	}
	return out
}

func (s *service) moves(in []*metadata.Move) []*adminv1.Move {
	if len(in) == 0 {
		return nil
	}
	world, obs := s.backend.ObserveMoves(in)
	im := s.backend.Image()
	out := make([]*adminv1.Move, 0, len(in))
	for _, m := range in {
		move := &adminv1.Move{
			Topic: m.Partition.Topic.String(), Partition: m.Partition.Index, From: ids(m.From), To: ids(m.To), Leader: int32(m.Leader),
			State: moveStates[m.State], Reason: m.Reason, ReplicasChange: m.ReplicasChange(),
			Attempts: int32(m.Attempts + 1),
		}
		if t := im.Topics.Get(m.Partition.Topic); t != nil {
			move.Topic = t.Name.String()
		}
		_, isTiered := world.Tails[m.Partition]
		for _, id := range m.To {
			if model.HasNode(m.From, id) {
				continue
			}
			whole := world.BytesToCopy(m.Partition) // zero when unknown, and for a deleted topic
			if r := obs.Progress[m.Partition][id]; isTiered && m.State == metadata.MoveAdding {
				whole = max(whole, r.Bytes) // The tail shrinks as it is uploaded, but what was copied counts.
			}
			move.BytesStored = unlessZero(move.GetBytesStored() + storedBytes(im, m.Partition))
			move.BytesTotal += whole
			switch m.State {
			case metadata.MoveDone, metadata.MoveSwitched:
				move.BytesDone += whole
			case metadata.MoveAdding: // segments may be cut otherwise, so a copy can look larger
				move.BytesDone += min(whole, obs.Progress[m.Partition][id].Bytes)
			}
		}
		if m.State == metadata.MoveAdding {
			pace(move, m, obs)
		}
		out = append(out, move)
	}
	return out
}

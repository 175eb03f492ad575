package adminapi

import (
	"context"
	"maps"
	"slices"

	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/operation"
)

// ListMoves lists the moves of live operations, and how fast data may go.
func (s operationsService) ListMoves(_ context.Context, request *adminv1.ListMovesRequest) (*adminv1.ListMovesResponse, error) {
	im := s.backend.Image()
	_, obs := s.backend.ObserveMoves(nil)
	out := &adminv1.ListMovesResponse{Throttle: s.throttle(s.backend.Image().MoveThrottle)}
	for _, op := range im.LiveOperations() {
		waits := operation.Waits(im, op, obs)
		for i, m := range s.operation(op, true).GetMoves() {
			m.WaitsFor = waits[op.Moves.At(i).Partition]
			if request.GetAll() || !ended(m.GetState()) {
				out.Moves = append(out.Moves, m)
			}
		}
	}
	return out, nil
}

// pace fills in how fast a copying move is. The slowest of its new replicas counts.
func pace(move *adminv1.Move, m *metadata.Move, obs operation.Observations) {
	slowest := int64(0)
	for _, id := range m.To {
		if c, copying := obs.Copying[operation.Copy{Partition: m.Partition, Node: id}]; copying {
			if rate := c.Rate(); slowest == 0 || rate < slowest {
				slowest = rate
			}
		}
	}
	if slowest > 0 {
		move.BytesPerSecond = wrapperspb.Int64(slowest)
		move.SecondsLeft = wrapperspb.Int64((move.GetBytesTotal() - move.GetBytesDone() + slowest - 1) / slowest)
	}
}

var throttleModes = map[metadata.ThrottleMode]adminv1.MoveThrottle_Mode{
	metadata.ThrottleAuto: adminv1.MoveThrottle_AUTO, metadata.ThrottleFixed: adminv1.MoveThrottle_FIXED, metadata.ThrottleOff: adminv1.MoveThrottle_OFF,
}

// throttle is how fast data may go to replicas that are not in sync.
func (s *service) throttle(t metadata.MoveThrottle) *adminv1.MoveThrottle {
	out := &adminv1.MoveThrottle{Mode: throttleModes[t.Mode], BytesPerSecond: t.BytesPerSecond}
	_, obs := s.backend.ObserveMoves(nil)
	nodes := obs.Throttles
	for _, id := range slices.Sorted(maps.Keys(nodes)) {
		out.Nodes = append(out.Nodes, &adminv1.NodeThrottle{NodeId: int32(id), BytesPerSecond: nodes[id].MostBytes, GivenBytesPerSecond: nodes[id].GivenBytes})
	}
	return out
}

// ThrottleMoves sets that.
func (s operationsService) ThrottleMoves(ctx context.Context, request *adminv1.ThrottleMovesRequest) (*adminv1.ThrottleMovesResponse, error) {
	t := metadata.MoveThrottle{BytesPerSecond: request.GetBytesPerSecond()}
	switch request.GetMode() {
	case adminv1.MoveThrottle_AUTO:
	case adminv1.MoveThrottle_FIXED:
		t.Mode = metadata.ThrottleFixed
	case adminv1.MoveThrottle_OFF:
		t.Mode = metadata.ThrottleOff
	default:
		return nil, invalid("mode", request.GetMode().String(), "AUTO, FIXED or OFF")
	}
	out := &adminv1.ThrottleMovesResponse{Throttle: s.throttle(t), Already: s.backend.Image().MoveThrottle == t}
	return out, s.propose(ctx, &metadata.ThrottleMoves{Throttle: t}, out)
}

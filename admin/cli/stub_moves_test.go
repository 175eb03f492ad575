package cli

import (
	"context"

	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/ister-mq/ister/admin/adminv1"
)

func (stubOperations) ListMoves(context.Context, *adminv1.ListMovesRequest) (*adminv1.ListMovesResponse, error) {
	copying := &adminv1.Move{
		OperationId: 7, Topic: "/default/orders", Partition: 3, From: []int32{1, 2, 3}, To: []int32{4, 2, 3}, State: adminv1.Move_ADDING,
		BytesTotal: 1 << 30, BytesDone: 1 << 28, BytesPerSecond: wrapperspb.Int64(25 << 20), SecondsLeft: wrapperspb.Int64(31), Attempts: 2,
	}
	waiting := &adminv1.Move{
		OperationId: 8, Topic: "/default/orders", Partition: 4, From: []int32{1, 2}, To: []int32{2, 1}, Leader: 2, State: adminv1.Move_PLANNED, Attempts: 1,
		WaitsFor: "/default/orders-4: node 2 is to lead and is not in sync",
	}
	return &adminv1.ListMovesResponse{Moves: append([]*adminv1.Move{copying, waiting}, stubMoves...), Throttle: stubThrottle(adminv1.MoveThrottle_AUTO, 0)}, nil
}

func stubThrottle(mode adminv1.MoveThrottle_Mode, rate int64) *adminv1.MoveThrottle {
	return &adminv1.MoveThrottle{Mode: mode, BytesPerSecond: rate, Nodes: []*adminv1.NodeThrottle{
		{NodeId: 1, BytesPerSecond: 64 << 20, GivenBytesPerSecond: 25 << 20}, {NodeId: 2, BytesPerSecond: 64 << 20},
	}}
}

func (stubOperations) ThrottleMoves(_ context.Context, r *adminv1.ThrottleMovesRequest) (*adminv1.ThrottleMovesResponse, error) {
	return &adminv1.ThrottleMovesResponse{Throttle: stubThrottle(r.GetMode(), r.GetBytesPerSecond())}, nil
}

// VerifyReplicas finds all equal in /default/sound; else one replica that differs, and
// one that does not answer.
func (stubOperations) VerifyReplicas(_ context.Context, r *adminv1.VerifyReplicasRequest) (*adminv1.VerifyReplicasResponse, error) {
	good := &adminv1.PartitionCheck{Topic: "/default/sound", LeaderId: 1, ToOffset: 5000, Bytes: 1 << 20, Agreeing: []int32{1, 2, 3}}
	switch {
	case r.GetTopic() == "/default/forked":
		forked := &adminv1.MetadataCheck{Index: 40, Agreeing: []int32{1, 2}, Differing: []int32{3}}
		return &adminv1.VerifyReplicasResponse{Partitions: []*adminv1.PartitionCheck{good}, Metadata: forked}, nil
	case r.GetTopic() == "/default/sound" && r.GetAfter() == "":
		return &adminv1.VerifyReplicasResponse{Partitions: []*adminv1.PartitionCheck{good}, Next: "/default/sound 0 5000"}, nil
	case r.GetTopic() == "/default/sound":
		return &adminv1.VerifyReplicasResponse{Partitions: []*adminv1.PartitionCheck{{Topic: "/default/sound", LeaderId: 1, FromOffset: 5000, ToOffset: 6000, Bytes: 1 << 18, Agreeing: []int32{1, 2, 3}}}}, nil
	}
	silent := &adminv1.ReplicaProblem{NodeId: 3, Unknown: true, Finding: &adminv1.Finding{
		Code: "NODE_UNREACHABLE", Severity: adminv1.Finding_WARNING, Object: "partition /default/orders-1", Message: "the replica on node 3 did not answer in time",
		Remedy: "start the node, or wait until it answers, then verify again",
	}}
	differs := &adminv1.ReplicaProblem{NodeId: 2, FromOffset: 1207, ToOffset: 1300, Finding: &adminv1.Finding{
		Code: "REPLICAS_DIFFER", Severity: adminv1.Finding_ERROR, Object: "partition /default/orders-0",
		Message: "the replica on node 2 holds other records than the other replicas, from offset 1207 on and before 1300", Remedy: "run `brokers unload --broker-id 2`",
	}}
	unknown := &adminv1.PartitionCheck{Topic: "/default/orders", Partition: 1, LeaderId: 1, ToOffset: 5000, Agreeing: []int32{1, 2}, Problems: []*adminv1.ReplicaProblem{silent}}
	if r.GetTopic() == "/default/away" {
		return &adminv1.VerifyReplicasResponse{Partitions: []*adminv1.PartitionCheck{unknown}}, nil
	}
	return &adminv1.VerifyReplicasResponse{Partitions: []*adminv1.PartitionCheck{
		good, {Topic: "/default/orders", LeaderId: 1, ToOffset: 5000, Bytes: 1 << 20, Agreeing: []int32{1, 3}, Problems: []*adminv1.ReplicaProblem{differs}}, unknown,
	}}, nil
}

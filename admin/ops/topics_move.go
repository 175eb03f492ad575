package ops

import (
	"context"
	"fmt"

	"github.com/ister-mq/ister/admin/adminv1"
)

// MoveInput says where a topic goes.
type MoveInput struct {
	Name              string `arg:"NAME" of:"topic" doc:"topic, or /namespace/topic"`
	ToBrokerID        int32  `flag:"to" of:"node" doc:"the broker to move to (default: the best other one)"`
	Replicas          bool   `doc:"reassign a replica, and not only leadership"`
	PlacementRevision uint64
	DryRun            bool
}

// MoveTopic moves a topic to another broker.
var MoveTopic = define(Op[MoveInput, *adminv1.MoveTopicResponse]{
	Info: Info{
		Command: "topics move NAME", Tool: "topics_move", Verb: "topic.move", Risk: Disruptive, IsRepeatable: true,
		Short: "Move a topic's leadership to another broker, with --replicas also a replica",
		Long: `Move a topic's leadership to another broker, with --replicas also a replica.

Without --replicas only leadership is handed over, to a broker in the ISR. With
--replicas the broker may be one without a replica: it catches up, joins the ISR,
and only then becomes the leader. The same request attaches to a move that is running.`,
	},
	Send: func(ctx context.Context, c Cluster, in MoveInput) (*adminv1.MoveTopicResponse, error) {
		return c.Topics.MoveTopic(ctx, &adminv1.MoveTopicRequest{
			Name: in.Name, ToBrokerId: in.ToBrokerID, Replicas: in.Replicas, PlacementRevision: in.PlacementRevision,
			DryRun: in.DryRun,
		})
	},
	Plan: func(_ context.Context, _ Cluster, in MoveInput, dry *adminv1.MoveTopicResponse) (*Plan, error) {
		return planOfMoves(dry.GetPlan(), "move of "+in.Name, map[string]any{"topic": in.Name}), nil
	},
	Wait: func(ctx context.Context, c Cluster, _ MoveInput, r *adminv1.MoveTopicResponse) (err error) {
		r.Operation, err = c.Finish(ctx, r.GetOperation())
		return err
	},
	Summary: func(in MoveInput, r *adminv1.MoveTopicResponse) string { return describeStarted("Move of "+in.Name, r) },
})

// ReplicationInput asks for a replication factor.
type ReplicationInput struct {
	Name              string `arg:"NAME" of:"topic" doc:"topic, or /namespace/topic"`
	ReplicationFactor int32  `arg:"N" min:"1" max:"32" doc:"replicas of each partition"`
	PlacementRevision uint64
	DryRun            bool
}

// SetReplication changes the replication factor of a topic.
var SetReplication = define(Op[ReplicationInput, *adminv1.SetReplicationResponse]{
	Info: Info{
		Command: "topics set-replication NAME N", Tool: "topics_set_replication", Risk: Disruptive, IsRepeatable: true,
		Short: "Change the replication factor of a topic",
		Long: `Give each partition of a topic N replicas.

New replicas are spread over racks and brokers, catch up in the background, and count once
they are in the ISR. Of too many those go first that are out of sync or share a rack.
N cannot be less than min.insync.replicas. The same request attaches to one that is
running; "cluster operations cancel" takes back what is not done yet.`,
		Example: `  ister admin topics set-replication /default/orders 3 --dry-run
  ister admin topics set-replication /default/orders 3 --wait`,
	},
	Send: func(ctx context.Context, c Cluster, in ReplicationInput) (*adminv1.SetReplicationResponse, error) {
		return c.Topics.SetReplication(ctx, &adminv1.SetReplicationRequest{
			Name: in.Name, ReplicationFactor: in.ReplicationFactor, PlacementRevision: in.PlacementRevision, DryRun: in.DryRun,
		})
	},
	Plan: func(_ context.Context, _ Cluster, in ReplicationInput, dry *adminv1.SetReplicationResponse) (*Plan, error) {
		subject := fmt.Sprintf("%s with replication factor %d", in.Name, in.ReplicationFactor)
		what := map[string]any{"topic": in.Name, "replication_factor": in.ReplicationFactor}
		return planOfMoves(dry.GetPlan(), subject, what), nil
	},
	Wait: func(ctx context.Context, c Cluster, _ ReplicationInput, r *adminv1.SetReplicationResponse) (err error) {
		r.Operation, err = c.Finish(ctx, r.GetOperation())
		return err
	},
	Summary: func(in ReplicationInput, r *adminv1.SetReplicationResponse) string {
		return describeStarted(fmt.Sprintf("Replication factor %d for %s", in.ReplicationFactor, in.Name), r)
	},
})

package ops

import (
	"context"
	"fmt"
	"strings"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/internal/leaf/plural"
)

// ScaleInStatus tells how far a broker is on its way out by stages, and plans the next batch.
var ScaleInStatus = define(Op[BatchInput, *adminv1.ScaleIn]{
	Info: Info{
		Command: "cluster scale-in status ID", Tool: "cluster_scale_in_status", Risk: ReadOnly,
		Short: "Show what the broker still holds, and what keeps it from being removed",
	},
	Send: func(ctx context.Context, c Cluster, in BatchInput) (*adminv1.ScaleIn, error) {
		return c.Scaling.GetScaleIn(ctx, &adminv1.GetScaleInRequest{NodeId: in.NodeID, MaxMoves: in.MaxMoves})
	},
	Summary: func(_ BatchInput, r *adminv1.ScaleIn) string { return describeScaleIn(r) },
})

func describeScaleIn(r *adminv1.ScaleIn) string {
	switch {
	case r.GetRemoved():
		return fmt.Sprintf("Node %d is removed", r.GetNodeId()) + Warnings(r.GetWarnings())
	case r.GetSafeToRemove():
		return fmt.Sprintf("Node %d is safe to remove", r.GetNodeId()) + Warnings(r.GetWarnings())
	}
	return fmt.Sprintf("Node %d is not safe to remove: %s", r.GetNodeId(), FirstError(r.GetBlockers()).GetMessage())
}

// ScaleInInput asks for a step of a scale-in.
type ScaleInInput struct {
	NodeID int32  `arg:"ID" of:"node" doc:"the broker"`
	Step   string `flag:"-" required:"true" enum:"start|drain|advance|remove|cancel" doc:"advance until it is empty"`

	MaxMoves int32    `default:"1" min:"1" max:"5" doc:"moves of a batch, 1 to 5"`
	Revision uint64   `name:"-" doc:"the revision that plan or status showed; refused if the placement has changed"`
	Skip     []string `name:"-" doc:"code of a finding that does not count this time; give it once for each"`
	Reason   string
}

// ScaleIn takes a step of a scale-in. The CLI has a command for each step.
var ScaleIn = define(Op[ScaleInInput, *adminv1.ScaleIn]{
	Info: Info{
		Tool: "cluster_scale_in", Verb: "cluster.scale_in", Risk: Destructive, Short: "Take a broker out, by stages",
	},
	Send: func(ctx context.Context, c Cluster, in ScaleInInput) (*adminv1.ScaleIn, error) {
		step := adminv1.TakeScaleInStepRequest_Step(adminv1.TakeScaleInStepRequest_Step_value[strings.ToUpper(in.Step)])
		return c.Scaling.TakeScaleInStep(ctx, &adminv1.TakeScaleInStepRequest{
			NodeId: in.NodeID, Step: step, MaxMoves: in.MaxMoves, Revision: in.Revision, Skip: in.Skip, Reason: in.Reason,
		})
	},
	Plan: planScaleIn,
	Wait: waitScaledIn,
	Summary: func(in ScaleInInput, r *adminv1.ScaleIn) string {
		switch {
		case r.GetRemoved():
			return describeScaleIn(r)
		case r.GetOperationId() != 0 || in.Step == "drain" && r.GetLeaders() > 0:
			return fmt.Sprintf("Node %d: %s has begun; it leads %s", in.NodeID, in.Step,
				plural.Count(r.GetLeaders(), "partition"))
		}
		return "The step " + in.Step + " is done. " + describeScaleIn(r)
	},
})

func planScaleIn(ctx context.Context, c Cluster, in ScaleInInput, _ *adminv1.ScaleIn) (*Plan, error) {
	r, err := ScaleInStatus.Send(ctx, c, BatchInput{in.NodeID, in.MaxMoves})
	if err != nil {
		return nil, err
	}
	in.Revision = r.GetRevision()
	node := fmt.Sprintf("node %d", in.NodeID)
	p := &Plan{What: map[string]any{"node": in.NodeID, "step": in.Step}, Revision: in.Revision, Inputs: &in}
	switch in.Step {
	case "start":
		unload := c.unloadBeforeLeaving(ctx, in.NodeID)
		p.Loads = loadsOfPlan(unload)
		p.Summary = node + " takes no new replicas" + Warnings(r.GetWarnings()) + Obstacles(unload.GetFindings())
	case "drain":
		p.Summary = node + " gives away the lead of " + plural.Count(r.GetLeaders(), "partition")
	case "advance":
		p.Note = r.GetPlan().GetMoves()
		p.Loads = loadsOfPlan(r.GetPlan())
		p.Summary = plural.Count(len(r.GetPlan().GetMoves()), "move") + " away from " + node
	case "cancel":
		p.Summary = node + " is active again"
	case "remove":
		p.Summary = node + " leaves the cluster and its id is retired for ever" + Warnings(r.GetWarnings())
		p.Blocked = blockedBy(node+" cannot be removed", r.GetBlockers())
	}
	return p, nil
}

// waitScaledIn waits until no batch is under way, and after a drain until the broker leads nothing that another could.
func waitScaledIn(ctx context.Context, c Cluster, in ScaleInInput, r *adminv1.ScaleIn) (err error) {
	if r.GetRemoved() {
		return nil
	}
	if in.Step == "advance" { // A batch that fails is no longer under way either.
		if _, err := c.Finish(ctx, &adminv1.Operation{OperationId: r.GetOperationId()}); err != nil {
			return err
		}
	}
	isDrain, staying := in.Step == "drain", int32(0)
	if isDrain && r.GetLeaders() > 0 {
		if staying, err = c.ledAlone(ctx, in.NodeID); err != nil {
			return err
		}
	}
	return c.Until(ctx, batchUnfinished, func() (bool, string, error) {
		now, err := ScaleInStatus.Send(ctx, c, BatchInput{in.NodeID, in.MaxMoves})
		if err == nil {
			overwrite(r, now)
		}
		return r.GetOperationId() == 0 && (!isDrain || r.GetLeaders() <= staying), "", err
	})
}

// ledAlone counts the partitions that a broker leads as their only replica, among the topics that the caller may see.
func (c Cluster) ledAlone(ctx context.Context, broker int32) (n int32, _ error) {
	listed, err := ListTopics.Send(ctx, c, ListTopicsInput{BrokerID: broker})
	if err != nil {
		return 0, err
	}
	for _, t := range listed.GetTopics() {
		if t.GetReplicationFactor() > 1 && t.GetUndersizedPartitions() == 0 {
			continue
		}
		described, err := c.topic(ctx, t.GetName())
		if err != nil && !client.IsReason(err, "TOPIC_NOT_FOUND") {
			return 0, err
		}
		for _, p := range described.GetPartitions() {
			if p.GetLeader() == broker && len(p.GetReplicas()) == 1 {
				n++
			}
		}
	}
	return n, nil
}

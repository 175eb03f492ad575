package cli

import (
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
)

func (a *app) scaleInCommand() *cobra.Command {
	return newGroup("scale-in", "Take a broker out, by stages",
		`Take a broker out, by stages.

start keeps new replicas off it, drain has it give its leaders away, and each advance moves
a few replicas to other brokers. When status says that it is safe to remove, remove takes
it out for ever. Until then cancel makes it active again, at any stage.

A drained broker without replicas sheds its clients: they are no longer told of it, and it
closes their connections between requests. status waits up to half a second for that, and
then lists those that are left; they do not block the removal.

What is not known blocks: status names it within 3 seconds. For all of this without a
hand there is cluster decommission.`,
		a.scaleInLook("plan", "Show the next batch of moves, and change nothing"),
		a.scaleInStep(adminv1.TakeScaleInStepRequest_START, "start", "Keep new replicas off a broker"),
		a.scaleInStep(adminv1.TakeScaleInStepRequest_DRAIN, "drain", "Hand the broker's leaderships to other brokers"),
		a.scaleInStep(adminv1.TakeScaleInStepRequest_ADVANCE, "advance", "Move the next few replicas away from the broker"),
		a.scaleInLook("status", "Show what the broker still holds, and what keeps it from being removed"),
		a.scaleInStep(adminv1.TakeScaleInStepRequest_CANCEL, "cancel", "Stop the scale-in and make the broker active again"),
		a.scaleInStep(adminv1.TakeScaleInStepRequest_REMOVE, "remove", "Remove the broker from the cluster for ever"))
}

func (a *app) scaleInLook(use, short string) *cobra.Command {
	var request adminv1.GetScaleInRequest
	var accepted *fewerVoters
	c := &cobra.Command{
		Use: use + " ID", Short: short, Args: noArguments, PreRunE: requireID,
		RunE: a.run(func(c *call) error {
			r, err := c.Scaling.GetScaleIn(c.context, &request)
			if err != nil {
				return err
			}
			accepted.mark(r.GetWarnings())
			return c.print(r, func(w io.Writer) { printScaleIn(w, r) })
		}),
	}
	accepted = acceptFewerVotersFlag(c)
	a.nodeIDFlag(c, &request.NodeId, "the broker")
	maxMovesFlag(c, &request.MaxMoves)
	return c
}

func (a *app) scaleInStep(step adminv1.TakeScaleInStepRequest_Step, use, short string) *cobra.Command {
	request := adminv1.TakeScaleInStepRequest{Step: step}
	var waits bool
	accepted := new(fewerVoters)
	c := &cobra.Command{
		Use: use + " ID", Short: short, Args: noArguments, PreRunE: requireID,
		RunE: a.run(func(c *call) error {
			r, err := c.Scaling.TakeScaleInStep(c.context, &request)
			if err != nil {
				return err
			}
			// A drain has ended when it leads nothing that another could, and a batch when it is no longer under way.
			isDrain, staying := step == adminv1.TakeScaleInStepRequest_DRAIN, int32(0)
			if isDrain && waits && r.GetLeaders() > 0 {
				if staying, err = c.ledAlone(request.GetNodeId()); err != nil {
					return err
				}
			}
			hasEnded := func() bool { return r.GetOperationId() == 0 && (!isDrain || r.GetLeaders() <= staying) }
			if waits && !hasEnded() {
				look := &adminv1.GetScaleInRequest{NodeId: request.GetNodeId(), MaxMoves: request.GetMaxMoves()}
				if err := c.ops().Until(c.context, batchUnfinished, func() (bool, string, error) {
					r, err = c.Scaling.GetScaleIn(c.context, look)
					return hasEnded(), "", err
				}); err != nil {
					return err
				}
			}
			accepted.mark(r.GetWarnings())
			return c.print(r, func(w io.Writer) {
				if step == adminv1.TakeScaleInStepRequest_CANCEL {
					r.Blockers, r.NextCommand = nil, "" // The broker is to stay, so nothing stands in anybody's way.
					r.Warnings = nil
				}
				printScaleIn(w, r)
			})
		}),
	}
	a.nodeIDFlag(c, &request.NodeId, "the broker")
	c.Flags().StringVar(&request.Reason, "reason", "", "why, for the record")
	if step != adminv1.TakeScaleInStepRequest_CANCEL {
		accepted = acceptFewerVotersFlag(c)
	}
	switch step {
	case adminv1.TakeScaleInStepRequest_ADVANCE:
		maxMovesFlag(c, &request.MaxMoves)
		c.Flags().Uint64Var(&request.Revision, "revision", 0, "start exactly the plan that was shown at this revision, or none")
	case adminv1.TakeScaleInStepRequest_REMOVE:
		c.Flags().Uint64Var(&request.Revision, "revision", 0, "the revision that status showed; refused when the placement has changed since")
	}
	if step == adminv1.TakeScaleInStepRequest_START || step == adminv1.TakeScaleInStepRequest_REMOVE {
		skipFlag(c, &request.Skip)
	} else {
		waitFlag(c, &waits)
	}
	return c
}

// ledAlone counts the partitions that a broker leads as their only replica, among the topics that the caller may see.
func (c *call) ledAlone(broker int32) (n int32, _ error) {
	listed, err := c.Topics.ListTopics(c.context, &adminv1.ListTopicsRequest{BrokerId: broker})
	if err != nil {
		return 0, err
	}
	for _, t := range listed.GetTopics() {
		if t.GetReplicationFactor() > 1 && t.GetUndersizedPartitions() == 0 {
			continue
		}
		described, err := c.Topics.DescribeTopic(c.context, &adminv1.DescribeTopicRequest{Name: t.GetName()})
		if err != nil && !client.IsReason(err, "TOPIC_NOT_FOUND") {
			return 0, err
		}
		for _, p := range described.GetTopic().GetPartitions() {
			if p.GetLeader() == broker && len(p.GetReplicas()) == 1 {
				n++
			}
		}
	}
	return n, nil
}

func printScaleIn(w io.Writer, r *adminv1.ScaleIn) {
	if r.GetRemoved() {
		fmt.Fprintf(w, "Broker %d is removed. Its id is never used again.\n", r.GetNodeId())
		printFindings(w, r.GetWarnings())
		return
	}
	onDisk := "unknown"
	if r.GetReplicasOnDisk() != nil {
		onDisk = number(r.GetReplicasOnDisk().GetValue())
	}
	var f fields
	f.add("Broker", number(r.GetNodeId()))
	f.add("State", lower(r.GetState()))
	f.add("Safe To Remove", yesNo(r.GetSafeToRemove()))
	f.add("Revision", fmt.Sprint(r.GetRevision()))
	f.add("Leaders", number(r.GetLeaders()))
	f.add("Replicas", number(r.GetReplicas()))
	f.add("On Its Disk", onDisk)
	f.add("Moves", number(r.GetMoves()))
	connections := "unknown"
	if r.GetClients() != nil {
		connections = number(r.GetClients().GetCount())
	}
	f.add("Connections", connections)
	f.print(w)
	printFindings(w, r.GetBlockers())
	if r.GetSafeToRemove() || r.GetLeaders() == 0 && r.GetState() != adminv1.Node_ACTIVE {
		printClients(w, r.GetClients())
	}
	printFindings(w, r.GetWarnings())
	if moves := r.GetPlan().GetMoves(); len(moves) > 0 && r.GetOperationId() == 0 {
		printMoves(w, moves, false)
		printPlanLoads(w, r.GetPlan())
		fmt.Fprintf(w, "Next batch: %s; %d more moves after it.\n", planSummary(r.GetPlan()), r.GetMoreMoves())
	}
	if r.GetNextCommand() != "" {
		fmt.Fprintf(w, "Next: `%s`\n", r.GetNextCommand())
	}
}

func printClients(w io.Writer, clients *adminv1.ClientConnections) {
	if clients.GetCount() == 0 {
		return
	}
	t := newTable("CLIENT ADDRESS", "LISTENER", "CLIENT ID", "PRINCIPAL", "IDLE")
	for _, c := range clients.GetConnections() {
		idle := (time.Duration(c.GetIdleMs()) * time.Millisecond).Round(100 * time.Millisecond)
		t.row(c.GetAddress(), c.GetListener(), orDash(c.GetClientId()), orDash(c.GetPrincipal()), idle.String())
	}
	t.print(w)
	if more := int(clients.GetCount()) - len(clients.GetConnections()); more > 0 {
		fmt.Fprintf(w, "... and %d more that are idle for longer.\n", more)
	}
}

package cli

import (
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/ops"
)

func scaleInGroup() *cobra.Command {
	return newGroup("scale-in", "Take a broker out, by stages",
		`Take a broker out, by stages.

start keeps new replicas off it, drain has it give its leaders away, and each advance moves
a few replicas to other brokers. When status says that it is safe to remove, remove takes
it out for ever. Until then cancel makes it active again, at any stage.

A drained broker without replicas sheds its clients: they are no longer told of it, and it
closes their connections between requests. status waits up to half a second for that, and
then lists those that are left; they do not block the removal.

What is not known blocks: status names it within 3 seconds. For all of this without a
hand there is cluster decommission.`)
}

func init() {
	step := func(name, short string, without ...string) {
		info := ops.Info{Command: "cluster scale-in " + name + " ID", Short: short}
		alsoAs(ops.ScaleIn, info, func(in *ops.ScaleInInput) { in.Step = name }, without...)
	}
	step("start", "Keep new replicas off a broker", "max-moves", "revision", "wait")
	step("drain", "Hand the broker's leaderships to other brokers", "max-moves", "revision", "skip")
	step("advance", "Move the next few replicas away from the broker", "skip")
	step("cancel", "Stop the scale-in and make the broker active again", "max-moves", "revision", "skip")
	step("remove", "Remove the broker from the cluster for ever", "max-moves", "wait")
	printsWith(ops.ScaleIn, func(w io.Writer, _ *call, in ops.ScaleInInput, r *adminv1.ScaleIn) {
		if in.Step == "cancel" { // The broker is to stay, so nothing stands in anybody's way.
			r.Blockers, r.Warnings, r.NextCommand = nil, nil, ""
		}
		printScaleIn(w, r)
	})
	alsoAs(ops.ScaleInStatus, ops.Info{Command: "cluster scale-in plan ID", Short: showsNextBatch}, nil)
	prints(ops.ScaleInStatus, printScaleIn)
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

package cli

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/ops"
	"github.com/ister-mq/ister/internal/leaf/plural"
)

func init() {
	adjusts(ops.RecoverCluster, func(_ *app, c *cobra.Command, _ *ops.Recovery) {
		isUnsafe := c.Flags().Bool("unsafe", false, "needed, since changes and records may be lost")
		afterInputs(c, func() error {
			if *isUnsafe {
				return nil
			}
			return misuse(c, "recovering a cluster can lose changes and records",
				"start the lost voters again if that is possible; else see what is lost with: "+c.CommandPath()+" --unsafe --dry-run")
		})
	})
	printsWith(ops.RecoverCluster, func(w io.Writer, c *call, _ ops.Recovery, r *adminv1.RecoverClusterResponse) {
		printRecovery(w, r, c.command.CommandPath())
	})
}

func printRecovery(w io.Writer, r *adminv1.RecoverClusterResponse, command string) {
	t := newTable("LOST BROKER", "ADDRESS")
	for _, n := range r.GetLost() {
		t.row(number(n.GetNodeId()), orDash(n.GetRaftAddress()))
	}
	t.print(w)
	fmt.Fprintf(w, "Of brokers %s, broker %d has the newest metadata (revision %d). Changes after that are lost.\n",
		list(r.GetSurvivors()), r.GetNodeId(), r.GetRevision())
	damaged := len(r.GetDamaged())
	fmt.Fprintf(w, "%d of %s keep every acknowledged record.\n", int(r.GetPartitions())-damaged, plural.Count(r.GetPartitions(), "partition"))
	if damaged > 0 {
		fmt.Fprintln(w)
		t := newTable("TOPIC", "PARTITION", "WHAT IS LEFT")
		for _, d := range r.GetDamaged() {
			left := fmt.Sprintf("records before offset %d, on broker %d", d.GetLogEndOffset(), d.GetLeader())
			switch {
			case d.GetEmpty():
				left = "nothing: it begins again, empty"
			case d.GetLeader() == 0:
				left = "unknown: it waits for topics recover"
			}
			if end := d.GetStoredEndOffset(); end > d.GetLogEndOffset() {
				stored := fmt.Sprintf("records before offset %d, in the remote store", end)
				if d.GetLeader() == 0 && !d.GetEmpty() {
					stored += "; it waits for topics recover"
				}
				left = stored
			}
			t.row(d.GetTopic(), number(d.GetPartition()), left)
		}
		t.print(w)
	}
	fmt.Fprintln(w)
	if r.GetDryRun() {
		fmt.Fprintf(w, "Nothing was changed. If the lost brokers can never be started again:\n  %s --unsafe %s\n", command, ops.ConfirmationFlags(r))
		return
	}
	fmt.Fprintf(w, "The cluster goes on: broker %d is the controller, and the others follow it.\n", r.GetNodeId())
	fmt.Fprintln(w, "The lost brokers are being removed. Add new ones: topics below min.insync.replicas take no\nwrites until then, and their newest records cannot be read.")
}

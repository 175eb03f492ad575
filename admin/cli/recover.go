package cli

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/internal/leaf/plural"
)

func (a *app) recoverCommand() *cobra.Command {
	var request adminv1.RecoverClusterRequest
	var unsafe bool
	c := &cobra.Command{
		Use: "recover", Short: "Go on without the majority of the voters, when it is lost for ever",
		Long: `Go on without the majority of the voters, when it is lost for ever.

A cluster elects no controller while most of its voters are down. If you can start one
of them again, do that, and nothing is lost. If their machines or disks are gone for
ever, ask any broker that is left. The one with the newest metadata becomes the only
voter, the others that answer follow it by themselves, and no broker has to be
restarted. Brokers that do not answer are given up: their replicas are made anew on
others, and they are told to stop when they come back.

Without --confirm, or with --dry-run, nothing is changed. The command then says what is
lost, and which confirmation to give. If a partition would lose records, --accept-data-loss
is needed too.`,
		Example: `  ister admin cluster recover --unsafe --dry-run
  ister admin cluster recover --unsafe --confirm lose-1f2e3d4c`,
		Args: noArguments,
		RunE: a.run(func(c *call) error {
			if !unsafe {
				return c.misuse("recovering a cluster can lose changes and records",
					"start the lost voters again if that is possible; else see what is lost with: "+c.command.CommandPath()+" --unsafe --dry-run")
			}
			unconfirmed := request.GetConfirmation() == "" && !request.GetDryRun()
			request.DryRun = request.GetDryRun() || unconfirmed
			r, err := c.Cluster.RecoverCluster(c.context, &request)
			if err != nil {
				return err
			}
			if err := c.print(r, func(w io.Writer) { printRecovery(w, r, c.command.CommandPath()) }); err != nil || !unconfirmed {
				return err
			}
			return &client.Refusal{
				Kind: adminv1.Refusal_PRECONDITION, Reason: adminv1.Reason_UNCLEAN_ELECTION_REFUSED.String(), Subject: "confirmation",
				Message: "the cluster was not recovered: the loss is not confirmed", Advice: "repeat the command with " + confirmationFlags(r),
			}
		}),
	}
	c.Flags().BoolVar(&unsafe, "unsafe", false, "needed, since changes and records may be lost")
	c.Flags().StringVar(&request.Confirmation, "confirm", "", "do it, and lose what the dry run with this confirmation named")
	c.Flags().BoolVar(&request.AcceptDataLoss, "accept-data-loss", false, "give up the records that no survivor has")
	dryRunFlag(c, &request.DryRun)
	return c
}

// confirmationFlags are those that carry out the recovery of a dry run.
func confirmationFlags(r *adminv1.RecoverClusterResponse) string {
	flags := "--confirm " + r.GetConfirmation()
	if len(r.GetDamaged()) > 0 {
		flags += " --accept-data-loss"
	}
	return flags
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
		fmt.Fprintf(w, "Nothing was changed. If the lost brokers can never be started again:\n  %s --unsafe %s\n", command, confirmationFlags(r))
		return
	}
	fmt.Fprintf(w, "The cluster goes on: broker %d is the controller, and the others follow it.\n", r.GetNodeId())
	fmt.Fprintln(w, "The lost brokers are being removed. Add new ones: topics below min.insync.replicas take no\nwrites until then, and their newest records cannot be read.")
}

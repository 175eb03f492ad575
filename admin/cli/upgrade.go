package cli

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/ops"
)

func (a *app) upgradeCommand() *cobra.Command {
	return newGroup("upgrade", "Finish an upgrade: the format in which brokers write their data",
		`Finish an upgrade: the format in which brokers write their data.

A cluster writes at one format level, which every broker reads. Brokers with a newer
build go on writing the old one, so that each of them can still go back. When all run
the new build, finalize raises the level; only then new features work that need it.`,
		a.upgradeStatusCommand(), a.finalizeCommand())
}

func (a *app) upgradeStatusCommand() *cobra.Command {
	return &cobra.Command{
		Use: "status", Short: "Show the format level, and what each broker reads", Args: noArguments,
		RunE: a.run(func(c *call) error {
			return show(c, c.Cluster.GetUpgrade, &adminv1.GetUpgradeRequest{}, printUpgrade)
		}),
	}
}

func printUpgrade(w io.Writer, r *adminv1.GetUpgradeResponse) {
	newest := ops.NewestLevel(r)
	var f fields
	f.add("Format Level", number(r.GetLevel()))
	f.add("Newest Level", number(newest))
	f.add("Read By All", number(r.GetCommonLevel()))
	f.print(w)
	fmt.Fprintln(w)
	t := newTable("NODE", "VERSION", "READS LEVELS", "ALIVE")
	for _, m := range r.GetMembers() {
		t.row(number(m.GetNodeId()), orDash(m.GetVersion()), fmt.Sprintf("%d to %d", m.GetLowest(), m.GetHighest()), alive(m.GetFenced()))
	}
	t.print(w)
	switch {
	case r.GetLevel() >= newest:
		fmt.Fprintln(w, "The upgrade is finalized.")
	case r.GetCommonLevel() >= newest:
		fmt.Fprintln(w, "Next: `cluster upgrade finalize`")
	default:
		fmt.Fprintf(w, "Brokers that do not read level %d have to be upgraded first.\n", newest)
	}
}

func (a *app) finalizeCommand() *cobra.Command {
	var request adminv1.FinalizeUpgradeRequest
	c := &cobra.Command{
		Use: "finalize", Short: "Raise the format level, once every broker reads it",
		Long: `Raise the format level, once every broker reads it.

Refused while a member runs a build that does not read the level; it is named. There
is no way back: afterwards an older build refuses to start on this cluster.`,
		Args: noArguments,
		RunE: a.run(func(c *call) error {
			return show(c, c.ops().Finalize, &request, func(w io.Writer, r *adminv1.FinalizeUpgradeResponse) {
				switch {
				case r.GetAlready():
					fmt.Fprintf(w, "The cluster writes format level %d already; nothing was changed.\n", r.GetLevel())
				case r.GetDryRun():
					fmt.Fprintf(w, "Dry run: the format level would go from %d to %d; nothing was changed.\n", r.GetBefore(), r.GetLevel())
				default:
					fmt.Fprintf(w, "The cluster now writes format level %d; it was %d.\n", r.GetLevel(), r.GetBefore())
				}
			})
		}),
	}
	c.Flags().Int32Var(&request.Level, "level", 0, "the level to raise to (default: the newest that the controller knows)")
	dryRunFlag(c, &request.DryRun)
	return c
}

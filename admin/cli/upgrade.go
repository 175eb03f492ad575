package cli

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/ops"
)

func upgradeGroup() *cobra.Command {
	return newGroup("upgrade", "Finish an upgrade: the format in which brokers write their data",
		`Finish an upgrade: the format in which brokers write their data.

A cluster writes at one format level, which every broker reads. Brokers with a newer
build go on writing the old one, so that each of them can still go back. When all run
the new build, finalize raises the level; only then new features work that need it.`)
}

func init() { prints(ops.UpgradeStatus, printUpgrade) }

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

package cli

import (
	"fmt"
	"io"
	"slices"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/ops"
)

func init() {
	alsoAs(ops.Decommission, ops.Info{
		Command: "brokers remove ID...",
		Short:   "Take brokers away for ever: drain them, remove them, and say when the machines may go",
		Long: `Take brokers away for ever: drain them, remove them, and say when the machines may go.

Every replica moves to another broker first, so that nothing is lost. A broker that is down
is removed without being asked. Nothing begins while the others cannot hold what the
topics want. Until a broker is empty, --cancel takes it back. The same as cluster
decommission.`,
		Example: "  ister admin brokers remove 2 --wait\n  ister admin brokers remove 2 --cancel",
	}, nil)
	printsWith(ops.Decommission, printDepartures)
	exitsWith(ops.Decommission, func(r *adminv1.DecommissionResponse) error {
		if len(r.GetObstacles()) == 0 {
			return nil
		}
		return ops.Blocked("the brokers cannot be decommissioned now", r.GetObstacles())
	})
}

func printDepartures(w io.Writer, _ *call, in ops.DecommissionInput, r *adminv1.DecommissionResponse) {
	if r.GetDryRun() {
		switch {
		case len(r.GetObstacles()) > 0:
			fmt.Fprintln(w, "Dry run: the brokers could not be decommissioned; nothing was changed.")
		case in.Cancel:
			fmt.Fprintln(w, "Dry run: the brokers would be taken back; nothing was changed.")
		default:
			fmt.Fprintln(w, "Dry run: the brokers would be drained and removed; nothing was changed.")
		}
	}
	t := newTable("NODE", "STATE", "LEADERS", "REPLICAS", "MOVES")
	for _, d := range r.GetDepartures() {
		state := lower(d.GetState())
		if d.GetRemoved() {
			state = "removed"
		}
		t.row(number(d.GetNodeId()), state, number(d.GetLeaders()), number(d.GetReplicas()), number(d.GetMoves()))
	}
	t.print(w)
	for _, d := range r.GetDepartures() {
		printCopySize(w, d.GetNodeId(), d.GetCopy())
		if d.GetRemoved() {
			fmt.Fprintf(w, "Broker %d is removed: the cluster needs nothing on its disk, and its machine may go.\n", d.GetNodeId())
		}
	}
	if r.GetDryRun() && !in.Cancel && len(r.GetObstacles()) == 0 {
		printForecast(w, r.GetForecast())
	}
	printFindings(w, slices.Concat(r.GetObstacles(), ops.Blockers(r.GetDepartures()), r.GetWarnings()))
}

package cli

import (
	"fmt"
	"io"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/ops"
)

// printPlanLoads prints what each broker carries before and after a plan.
func printPlanLoads(w io.Writer, p *adminv1.Plan) {
	printLoads(w, p.GetBefore().GetBrokers(), p.GetAfter().GetBrokers())
}

// printForecast does the same for a change of members.
func printForecast(w io.Writer, f *adminv1.Forecast) {
	if f == nil {
		_, _ = fmt.Fprintln(w, "The traffic and disk use of the brokers afterwards are unknown.")
		return
	}
	_, _ = fmt.Fprintf(w, "At the present load, about %s would move:\n", size(f.GetBytesMoved()))
	printLoads(w, f.GetBefore(), f.GetAfter())
	printFindings(w, f.GetWarnings())
}

func printLoads(w io.Writer, before, after []*adminv1.Load) {
	rows := ops.LoadRows(before, after)
	if len(rows) == 0 {
		return
	}
	t := newTable("BROKER", "LEADERS", "REPLICAS", "TRAFFIC IN", "TRAFFIC OUT", "DISK USE")
	for _, r := range rows {
		t.row(number(r.Broker), r.Leaders, r.Replicas, r.In, r.Out, r.Disk)
	}
	t.print(w)
}

package cli

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/ops"
	"github.com/ister-mq/ister/internal/leaf/userinput"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

func init() {
	prints(ops.ListMoves, printUnderWay)
	adjusts(ops.Throttle, func(_ *app, c *cobra.Command, in *ops.ThrottleInput) {
		c.Args, c.ValidArgs = oneArgument("auto, off or RATE", "20MiB"), []string{"auto", "off"}
		c.PreRunE = func(_ *cobra.Command, args []string) error { return readThrottle(c, args[0], in) }
	})
}

func readThrottle(c *cobra.Command, text string, in *ops.ThrottleInput) error {
	switch n, err := userinput.Rate(text); {
	case text == "auto":
		in.Mode = adminv1.MoveThrottle_AUTO
	case text == "off":
		in.Mode = adminv1.MoveThrottle_OFF
	case err != nil && strings.ContainsAny(text, "0123456789"):
		return unreadable(c, "RATE", text, err)
	case n == 0 || n > 1<<50:
		return misuse(c, fmt.Sprintf("RATE: got %q, expected auto, off or bytes per second", text), "give a rate such as 20MiB")
	default:
		in.Mode, in.BytesPerSecond = adminv1.MoveThrottle_FIXED, n
	}
	return nil
}

// waitsShown is how many waiting moves are explained one by one.
const waitsShown = 5

func printUnderWay(w io.Writer, r *adminv1.ListMovesResponse) {
	if len(r.GetMoves()) == 0 {
		fmt.Fprintln(w, "There are no moves under way.")
		fmt.Fprintln(w, ops.DescribeThrottle(r.GetThrottle())+".")
		return
	}
	t := newTable("OPERATION", "PARTITION", "MOVE", "PHASE", "COPIED", "RATE", "LEFT", "TRY")
	for _, m := range r.GetMoves() {
		copied, rate, left := "-", "-", "-"
		if total := m.GetBytesTotal(); total > 0 {
			copied = fmt.Sprintf("%d%% of %s", 100*m.GetBytesDone()/total, size(total))
		}
		if m.GetBytesPerSecond() != nil {
			rate, left = size(m.GetBytesPerSecond().GetValue())+"/s", (time.Duration(m.GetSecondsLeft().GetValue()) * time.Second).String()
		}
		t.row(ops.OperationName(m.GetOperationId()), fmt.Sprintf("%s-%d", m.GetTopic(), m.GetPartition()), changes(m), movePhase(m), copied, rate, left, number(m.GetAttempts()))
	}
	t.print(w)
	waiting := xslices.Filter(r.GetMoves(), func(m *adminv1.Move) bool { return m.GetWaitsFor() != "" })
	for _, m := range waiting[:min(len(waiting), waitsShown)] {
		fmt.Fprintf(w, "Waiting: %s.\n", m.GetWaitsFor())
	}
	if more := len(waiting) - waitsShown; more > 0 {
		fmt.Fprintf(w, "... and %d more wait; --output json has all.\n", more)
	}
	fmt.Fprintln(w, ops.DescribeThrottle(r.GetThrottle())+".")
	for _, n := range r.GetThrottle().GetNodes() {
		if n.GetGivenBytesPerSecond() > 0 {
			most := "without a limit"
			if n.GetBytesPerSecond() > 0 {
				most = "of at most " + size(n.GetBytesPerSecond()) + "/s"
			}
			fmt.Fprintf(w, "Broker %d sends %s/s %s.\n", n.GetNodeId(), size(n.GetGivenBytesPerSecond()), most)
		}
	}
}

// changes says which replicas a move takes from where to where, or who is to lead.
func changes(m *adminv1.Move) string {
	without := func(all, but []int32) []int32 {
		return slices.DeleteFunc(slices.Clone(all), func(id int32) bool { return slices.Contains(but, id) })
	}
	in, out := without(m.GetTo(), m.GetFrom()), without(m.GetFrom(), m.GetTo())
	switch {
	case len(in) > 0 && len(out) > 0:
		return set(out) + " to " + set(in)
	case len(in) > 0:
		return "add " + set(in)
	case len(out) > 0:
		return "drop " + set(out)
	case m.GetLeader() != 0:
		return "lead " + number(m.GetLeader())
	}
	return "order"
}

// explainFlag has a dry run say why.
func explainFlag(c *cobra.Command, dryRun *bool) {
	explains := c.Flags().Bool("explain", false, "a dry run that also says why each move is planned, and why it goes to no other broker")
	afterInputs(c, func() error {
		*dryRun = *dryRun || *explains
		return nil
	})
}

// printReasons says why, move by move.
func printReasons(w io.Writer, moves []*adminv1.Move) {
	for _, m := range moves {
		if m.GetWhy() == "" {
			continue
		}
		fmt.Fprintf(w, "%s-%d to %s: %s.\n", m.GetTopic(), m.GetPartition(), set(m.GetTo()), m.GetWhy())
		for _, other := range m.GetAlternatives() {
			fmt.Fprintf(w, "  not to broker %d: %s.\n", other.GetNodeId(), other.GetWhyNot())
		}
	}
}

package cli

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/internal/leaf/userinput"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

func (a *app) movesCommand() *cobra.Command {
	var request adminv1.ListMovesRequest
	c := &cobra.Command{
		Use: "moves", Short: "Show the moves of operations under way: how far, how fast, and what they wait for",
		Args: noArguments,
		RunE: a.run(func(c *call) error {
			return show(c, c.Operations.ListMoves, &request, printUnderWay)
		}),
	}
	c.Flags().BoolVar(&request.All, "all", false, "also those that are done, of operations that have not ended")
	c.AddCommand(a.throttleCommand())
	return c
}

func (a *app) throttleCommand() *cobra.Command {
	return &cobra.Command{
		Use: "throttle auto|off|RATE", Short: "Set the replication throttle for replicas outside the ISR",
		Long: `Set the replication throttle for replicas outside the ISR.

With auto, the default, each broker gives them the bandwidth that its clients leave,
and about a fifth of it at least. RATE is in bytes per second and broker, such as
20MiB; off is no limit. Replicas in the ISR are never throttled. What producers write
meanwhile is not counted, so that a new replica always catches up.`,
		Example: "  ister admin cluster moves throttle 20MiB\n  ister admin cluster moves throttle auto",
		Args:    oneArgument("auto, off or RATE", "20MiB"), ValidArgs: []string{"auto", "off"},
		RunE: a.run(func(c *call) error {
			request := &adminv1.ThrottleMovesRequest{}
			switch text := c.args[0]; text {
			case "auto":
				request.Mode = adminv1.MoveThrottle_AUTO
			case "off":
				request.Mode = adminv1.MoveThrottle_OFF
			default:
				n, err := userinput.Rate(text)
				if err != nil && strings.ContainsAny(text, "0123456789") {
					return c.unreadable("RATE", text, err)
				}
				if n == 0 || n > 1<<50 {
					return c.misuse(fmt.Sprintf("RATE: got %q, expected auto, off or bytes per second", text), "give a rate such as 20MiB")
				}
				request.Mode, request.BytesPerSecond = adminv1.MoveThrottle_FIXED, n
			}
			return show(c, c.Operations.ThrottleMoves, request, func(w io.Writer, r *adminv1.ThrottleMovesResponse) {
				fmt.Fprintln(w, throttleLine(r.GetThrottle()))
			})
		}),
	}
}

func throttleLine(t *adminv1.MoveThrottle) string {
	switch t.GetMode() {
	case adminv1.MoveThrottle_FIXED:
		return fmt.Sprintf("The replication throttle is %s/s per broker.", size(t.GetBytesPerSecond()))
	case adminv1.MoveThrottle_OFF:
		return "The replication throttle is off."
	}
	return "The replication throttle is automatic: moves get what clients leave."
}

// waitsShown is how many waiting moves are explained one by one.
const waitsShown = 5

func printUnderWay(w io.Writer, r *adminv1.ListMovesResponse) {
	if len(r.GetMoves()) == 0 {
		fmt.Fprintln(w, "There are no moves under way.")
		fmt.Fprintln(w, throttleLine(r.GetThrottle()))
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
		t.row(operationName(m.GetOperationId()), fmt.Sprintf("%s-%d", m.GetTopic(), m.GetPartition()), changes(m), movePhase(m), copied, rate, left, number(m.GetAttempts()))
	}
	t.print(w)
	waiting := xslices.Filter(r.GetMoves(), func(m *adminv1.Move) bool { return m.GetWaitsFor() != "" })
	for _, m := range waiting[:min(len(waiting), waitsShown)] {
		fmt.Fprintf(w, "Waiting: %s.\n", m.GetWaitsFor())
	}
	if more := len(waiting) - waitsShown; more > 0 {
		fmt.Fprintf(w, "... and %d more wait; --output json has all.\n", more)
	}
	fmt.Fprintln(w, throttleLine(r.GetThrottle()))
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
func explainFlag(c *cobra.Command, explain, dryRun *bool) {
	c.Flags().BoolVar(explain, "explain", false, "a dry run that also says why each move is planned, and why it goes to no other broker")
	c.PreRun = func(*cobra.Command, []string) { *dryRun = *dryRun || *explain }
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

package cli

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/ops"
	"github.com/ister-mq/ister/internal/leaf/plural"
)

// printStarted writes a plan and what became of it. what is such as "unload of broker 4".
func (c *call) printStarted(w io.Writer, what string, r ops.Started) {
	plan, op := r.GetPlan(), r.GetOperation()
	name := ops.OperationName(op.GetOperationId())
	if r.GetAttached() {
		fmt.Fprintf(w, "Attached to %s, which was already running.\n", name)
	} else {
		printPlan(w, plan, c.isSet("explain"))
	}
	switch {
	case r.GetDryRun() && len(plan.GetMoves()) == 0:
		fmt.Fprintf(w, "Dry run of %s: there is nothing to do.\n", what)
	case r.GetDryRun():
		fmt.Fprintf(w, "Dry run of %s: nothing was changed.\n", what)
		if revision := plan.GetPlacementRevision(); revision != 0 {
			fmt.Fprintf(w, "To do it only while the placement is as it is now, add --placement-revision %d.\n", revision)
		}
	case op == nil:
		fmt.Fprintf(w, "There was nothing to do for %s.\n", what)
	case c.isSet("wait"):
		fmt.Fprintf(w, "%s (%s) %s: %d of %d moves done.\n", name, what, lower(op.GetState()), op.GetMovesDone(), op.GetMovesTotal())
	case !r.GetAttached():
		fmt.Fprintf(w, "Started %s (%s). Watch it with `cluster operations show %s` or --wait.\n", name, what, name)
	}
}

func printPlan(w io.Writer, plan *adminv1.Plan, explains bool) {
	if moves := plan.GetMoves(); len(moves) > 0 {
		printMoves(w, moves, false)
		if explains {
			printReasons(w, moves)
		}
		printPlanLoads(w, plan)
		fmt.Fprintf(w, "Plan: %s.\n", planSummary(plan))
		before, after := plan.GetBefore().GetCoefficientOfVariation(), plan.GetAfter().GetCoefficientOfVariation()
		if before != nil && after != nil {
			fmt.Fprintf(w, "Leaders per broker, coefficient of variation: %.4f now, %.4f after.\n", before.GetValue(), after.GetValue())
		}
	}
	printFindings(w, plan.GetFindings())
}

func planSummary(p *adminv1.Plan) string {
	words := []string{plural.Count(len(p.GetMoves()), "partition")}
	if n := p.GetReplicaMoves(); n > 0 {
		words = append(words, plural.Phrase(int(n), "replica to copy", "replicas to copy"))
	}
	if n := p.GetLeaderMoves(); n > 0 {
		words = append(words, plural.Count(int(n), "leader change"))
	}
	if p.GetBytesMoved() > 0 || p.GetBytesStored() > 0 {
		words = append(words, "about "+size(p.GetBytesMoved()))
	}
	return strings.Join(words, ", ") + besideStored(p.GetBytesStored())
}

// printMoves prints moves, with their progress when withState is set.
func printMoves(w io.Writer, moves []*adminv1.Move, withState bool) {
	header := []string{"TOPIC", "PARTITION", "FROM", "TO", "LEADER"}
	if withState {
		header = append(header, "STATE", "COPIED")
	} else {
		header = append(header, "KIND")
	}
	t := newTable(header...)
	for _, m := range moves {
		leader := "keep"
		if m.GetLeader() != 0 {
			leader = number(m.GetLeader())
		}
		row := []string{m.GetTopic(), number(m.GetPartition()), set(m.GetFrom()), set(m.GetTo()), leader}
		if withState {
			copied := "-"
			if m.GetBytesTotal() > 0 {
				copied = size(m.GetBytesDone()) + " of " + size(m.GetBytesTotal())
			}
			row = append(row, movePhase(m), copied)
		} else if m.GetReplicasChange() {
			row = append(row, "replicas")
		} else {
			row = append(row, "leader")
		}
		t.row(row...)
	}
	t.print(w)
}

// movePhase is the state of a move, with the reason for it if there is one.
func movePhase(m *adminv1.Move) string {
	return strings.TrimSpace(lower(m.GetState()) + " " + m.GetReason())
}

// findingsAlike is how many causes of one code are printed.
const findingsAlike = 3

func printFindings(w io.Writer, findings []*adminv1.Finding) {
	seen := make(map[string]int)
	for _, f := range ops.Causes(findings) {
		if seen[f.GetCode()]++; seen[f.GetCode()] > findingsAlike {
			continue
		}
		fmt.Fprintf(w, "%s [%s] %s: %s", capital(lower(f.GetSeverity())), f.GetCode(), f.GetObject(), f.GetMessage())
		if f.GetRemedy() != "" {
			fmt.Fprintf(w, "; %s", f.GetRemedy())
		}
		fmt.Fprintln(w)
	}
	for _, code := range slices.Sorted(maps.Keys(seen)) {
		if more := seen[code] - findingsAlike; more > 0 {
			fmt.Fprintf(w, "... and %d more [%s]; --output json has all.\n", more, code)
		}
	}
}

func capital(s string) string {
	if s == "" {
		return s
	}
	return strings.ToUpper(s[:1]) + s[1:]
}

func printOperation(w io.Writer, op *adminv1.Operation) {
	var f fields
	f.add("Operation", ops.OperationName(op.GetOperationId()))
	f.add("Kind", lower(op.GetKind()))
	f.add("State", lower(op.GetState()))
	f.add("Subject", orDash(op.GetSubject()))
	f.add("Actor", orDash(op.GetActor()))
	if op.GetReason() != "" {
		f.add("Reason", op.GetReason())
	}
	if op.GetMessage() != "" {
		f.add("Message", op.GetMessage())
	}
	f.add("Started", moment(op.GetStartedAt()))
	f.add("Updated", moment(op.GetUpdatedAt()))
	f.add("Ended", moment(op.GetEndedAt()))
	f.add("Moves", fmt.Sprintf("%d of %d done, %d failed", op.GetMovesDone(), op.GetMovesTotal(), op.GetMovesFailed()))
	if op.GetBytesTotal() > 0 || op.GetBytesStored() > 0 {
		f.add("Copied", size(op.GetBytesDone())+" of "+size(op.GetBytesTotal())+besideStored(op.GetBytesStored()))
	}
	if pace := ops.Pace(op); pace != "" {
		f.add("Pace", pace)
	}
	f.print(w)
	if len(op.GetMoves()) > 0 {
		fmt.Fprintln(w)
		printMoves(w, op.GetMoves(), true)
	}
}

func printOperations(w io.Writer, r *adminv1.ListOperationsResponse) {
	if len(r.GetOperations()) == 0 {
		fmt.Fprintln(w, "There are no operations.")
		return
	}
	t := newTable("OPERATION", "KIND", "SUBJECT", "STATE", "MOVES", "STARTED", "ACTOR")
	for _, op := range r.GetOperations() {
		state := lower(op.GetState())
		if op.GetReason() != "" && !slices.Contains([]adminv1.Operation_State{adminv1.Operation_SUCCEEDED, adminv1.Operation_CANCELLED}, op.GetState()) {
			state += " " + op.GetReason()
		}
		t.row(ops.OperationName(op.GetOperationId()), lower(op.GetKind()), orDash(op.GetSubject()), state,
			fmt.Sprintf("%d/%d", op.GetMovesDone(), op.GetMovesTotal()), moment(op.GetStartedAt()), orDash(op.GetActor()))
	}
	t.print(w)
}

func printCertificate(w io.Writer, c *adminv1.DrainCertificate) {
	fmt.Fprintf(w, "Drain certificate of broker %d, at revision %d\n", c.GetBrokerId(), c.GetRevision())
	var f fields
	f.add("  State", lower(c.GetState()))
	f.add("  Leaders", number(c.GetLeaders()))
	f.add("  Replicas", number(c.GetReplicas()))
	f.add("  Moves", number(c.GetMoves()))
	f.add("  Retiring", number(c.GetRetiring()))
	f.addStoreCheck(c.GetStore())
	switch {
	case c.GetEmpty() && c.GetStore().GetVerdict() == adminv1.StoreCheck_DAMAGED:
		f.add("  Drained", "yes, and empty, but not safe to remove while the store is damaged")
	case c.GetEmpty():
		f.add("  Drained", "yes, and empty: it can be removed")
		defer fmt.Fprintf(w, "To take it away for ever: `cluster remove-node %d`\n", c.GetBrokerId())
	case c.GetDrained():
		f.add("  Drained", fmt.Sprintf("yes, but %s on it, since no other broker can take over", plural.Phrase(c.GetReplicas(), "replica stays", "replicas stay")))
		defer fmt.Fprintf(w, "To take it away, start another broker with --join, then run `brokers replace %d --with ADDRESS --wait`.\n", c.GetBrokerId())
	default:
		f.add("  Drained", "no")
	}
	f.print(w)
}

func printBalance(w io.Writer, b *adminv1.Balance) {
	var f fields
	f.add("Coefficient of variation, leaders", variation(b.GetCoefficientOfVariation()))
	f.add("Coefficient of variation, replicas", variation(b.GetReplicasCoefficientOfVariation()))
	f.add("Active brokers", number(b.GetBrokerCount()))
	f.add("Leaders", number(b.GetLeaders()))
	f.add("Replicas", number(b.GetReplicas()))
	f.print(w)
	if len(b.GetBrokers()) == 0 {
		return
	}
	fmt.Fprintln(w)
	t := newTable("BROKER", "LEADERS", "REPLICAS", "BYTES", "FENCED", "TRAFFIC IN", "TRAFFIC OUT", "DISK USE",
		"CLIENT LOAD")
	for _, l := range b.GetBrokers() {
		r := ops.LoadRowOf(l)
		t.row(number(r.Broker), r.Leaders, r.Replicas, knownSize(l.GetBytes()), yesNo(l.GetFenced()),
			r.In, r.Out, r.Disk, ops.ClientLoad(l))
	}
	t.print(w)
	for _, clause := range ops.UnknownClientLoads(b.GetBrokers()) {
		_, _ = fmt.Fprintf(w, "Note: %s.\n", clause)
	}
}

func yesNo(b bool) string {
	if b {
		return "yes"
	}
	return "no"
}

package report

import (
	"fmt"
	"slices"
	"strings"

	"github.com/ister-mq/ister/internal/leaf/invocation"
	"github.com/ister-mq/ister/internal/leaf/plural"
	"github.com/ister-mq/ister/internal/leaf/text"
	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios/internal/effect"
)

// What a terminal shows; the files have more.
const (
	terminalIncidentsMax  = 16
	terminalViolationsMax = 5
	terminalLogMax        = 6
)

// headlines say what was found: a line for each program, and one for the brokers' violations.
func headlines(r *runfile.Run) []string {
	var lines []string
	ofBrokers := len(r.Violations) + r.ViolationsOmitted
	for _, p := range r.Programs {
		lines = append(lines, fmt.Sprintf("%s, expected %s: %s", p.Name, p.Expect, p.Summary))
		for _, n := range p.Counts {
			ofBrokers -= n
		}
	}
	if len(r.ViolationCounts) > 0 {
		return append(lines, violationsHeadline(r.ViolationCounts))
	}
	// The record of an earlier release has only a total.
	if ofBrokers <= 0 {
		return lines
	}
	var kinds []string
	for _, v := range r.Violations {
		if !slices.Contains(effect.Kinds, effect.Kind(v.Kind)) && !slices.Contains(kinds, v.Kind) {
			kinds = append(kinds, v.Kind)
		}
	}
	line := plural.Count(ofBrokers, "violation") + " in what the runner's clients saw"
	if len(kinds) > 0 {
		line += ": " + strings.Join(kinds, ", ")
	}
	return append(lines, line)
}

// causeOf names the fault before a violation; "" where there is none.
func causeOf(v runfile.Violation) string {
	switch {
	case v.Fault == "":
		return ""
	case v.Tied:
		return "after " + v.Fault
	}
	return "after " + v.Fault + ", by the clock alone"
}

// ViolationLine is a program's violation and the fault before it, as one line.
func ViolationLine(x effect.Violation) string { return lineOf(violationOf(x)) }

func lineOf(v runfile.Violation) string {
	line := v.Kind + ": " + v.Message
	if cause := causeOf(v); cause != "" {
		line += "; " + cause
	}
	return line
}

// sinceFirstStep is a time of the run as all reports show it; "" for nil.
func sinceFirstStep(r *runfile.Run, ms *int64) string {
	if ms == nil {
		return ""
	}
	return fmt.Sprintf("%.3f s", float64(*ms-r.PreparedMS)/1000)
}

func detailOf(x runfile.Incident) string {
	line := x.Title
	if x.Detail != "" {
		line += ": " + x.Detail
	}
	if x.Failed {
		line = "FAILED " + line
	}
	if x.Sampled {
		line = "[violations] " + line
	} else if x.Violations > 0 {
		line = "[" + plural.Count(x.Violations, "violation") + "] " + line
	}
	return line
}

// unfold is a violation's history and some lines of its log as text.
func unfold(r *runfile.Run, v runfile.Violation, logMax int) []string {
	var lines []string
	for _, l := range v.History {
		mark := " "
		if l.Marked {
			mark = ">"
		}
		lines = append(lines, fmt.Sprintf("%10s %s %s", sinceFirstStep(r, l.AtMS), mark, l.Text))
	}
	if len(v.Log) > 0 {
		lines = append(lines, "  the log at that moment:")
	}
	for _, l := range telling(v.Log, logMax) {
		lines = append(lines, fmt.Sprintf("%10s   %s | %s", sinceFirstStep(r, l.AtMS), l.Source, l.Text))
	}
	return lines
}

func moreViolations(r *runfile.Run, n int) string {
	if len(r.ViolationCounts) > 1 { // A sum over kinds would count a record several times.
		return "and more: " + invocation.Scenario("verify", r.Name())
	}
	return fmt.Sprintf("and %d more: %s", n, invocation.Scenario("verify", r.Name()))
}

// opening writes the verdict, the timeline and the first violations. Of a run without any of them, the steps above
// have said everything.
func (t *Terminal) opening(r *runfile.Run) {
	found := headlines(r)
	if len(found) == 0 && (len(r.Timeline) == 0 || t.quiet) {
		return
	}
	t.line("%s %s", t.paint(bold, "verdict:"), t.paint(colorOf(r.Verdict), string(r.Verdict)))
	for _, headline := range found {
		t.indented("  ", headline)
	}
	incidents, omitted := mostTelling(r.Timeline, terminalIncidentsMax)
	if len(incidents) > 0 {
		t.line("%s", t.paint(bold, "timeline"))
	}
	for _, x := range incidents {
		line := clip(detailOf(x), t.width-13)
		if x.Violations > 0 || x.Failed {
			line = t.paint(red, line)
		}
		t.line("%10s   %s", sinceFirstStep(r, &x.AtMS), line)
	}
	if omitted += r.TimelineOmitted; omitted > 0 {
		t.line("  and %d more", omitted)
	}
	t.violations(r)
	t.line("")
}

func (t *Terminal) violations(r *runfile.Run) {
	rest := t.bugs(r)
	if len(rest) == 0 {
		if all := len(r.Violations) + r.ViolationsOmitted; all > 1 {
			t.line("  %s", text.Line(fmt.Sprintf("all %d violations: %s", all, invocation.Scenario("verify", r.Name()))))
		}
		return
	}
	t.line("%s", t.paint(bold, "violations"))
	listed := rest[:min(len(rest), terminalViolationsMax)]
	for i, v := range listed {
		t.indented("  ", lineOf(v))
		if i == 0 {
			for _, l := range unfold(r, v, terminalLogMax) {
				t.line("  %s", t.paint(dim, clip(l, t.width-2)))
			}
		}
	}
	if more := len(r.Violations) - len(listed) + r.ViolationsOmitted; more > 0 {
		t.line("  %s", text.Line(moreViolations(r, more)))
	}
}

// indented writes a sentence, whose later lines are indented further.
func (t *Terminal) indented(indent, sentence string) {
	for i, l := range wrap(sentence, t.width-len(indent)-2) {
		t.line("%s%s%s", indent, strings.Repeat("  ", min(i, 1)), l)
	}
}

func colorOf(v runfile.Verdict) string {
	switch v {
	case runfile.Pass:
		return green
	case runfile.Inconclusive, runfile.Interrupted:
		return yellow
	}
	return red
}

// junitOpening is the verdict, the timeline and the violations as plain text; "" for a run without any.
func junitOpening(r *runfile.Run) string {
	lines := slices.Concat(headlines(r), bugLines(r.Programs), r.Notes)
	if gap := gapLine(r); gap != "" {
		lines = append(lines, gap)
	}
	for _, x := range r.Timeline {
		lines = append(lines, fmt.Sprintf("%10s   %s", sinceFirstStep(r, &x.AtMS), detailOf(x)))
	}
	if r.TimelineOmitted > 0 {
		lines = append(lines, fmt.Sprintf("and %d more faults and changes", r.TimelineOmitted))
	}
	for _, v := range r.Violations {
		lines = append(append(lines, lineOf(v)), unfold(r, v, len(v.Log))...)
	}
	if r.ViolationsOmitted > 0 {
		lines = append(lines, moreViolations(r, r.ViolationsOmitted))
	}
	if len(lines) == 0 {
		return ""
	}
	return text.Lines("verdict: " + string(r.Verdict) + "\n" + strings.Join(lines, "\n"))
}

func markdownOpening(b *strings.Builder, r *runfile.Run) {
	if len(r.Timeline) > 0 {
		b.WriteString("\n## Timeline\n\n| at | took | fault or change |\n|---:|---:|---|\n")
	}
	for _, x := range r.Timeline {
		_, _ = fmt.Fprintf(b, "| %s | %s | %s |\n",
			sinceFirstStep(r, &x.AtMS), duration(float64(x.TookMS)), text.Markdown(detailOf(x)))
	}
	if r.TimelineOmitted > 0 {
		_, _ = fmt.Fprintf(b, "\nAnd %d more, among the steps below.\n", r.TimelineOmitted)
	}
	if len(r.Violations) > 0 {
		b.WriteString("\n## Violations\n\n")
	}
	for _, line := range bugLines(r.Programs) {
		_, _ = fmt.Fprintf(b, "%s\n\n", text.Markdown(line))
	}
	for _, v := range r.Violations {
		_, _ = fmt.Fprintf(b, "- %s\n", text.Markdown(lineOf(v)))
		if lines := unfold(r, v, len(v.Log)); len(lines) > 0 {
			_, _ = fmt.Fprintf(b, "\n<details><summary>Its history, and the log</summary>\n%s\n</details>\n\n", fenced(lines))
		}
	}
	if r.ViolationsOmitted > 0 {
		_, _ = fmt.Fprintf(b, "- %s\n", text.Markdown(moreViolations(r, r.ViolationsOmitted)))
	}
}

// fenced is a Markdown code block that none of its lines can end.
func fenced(lines []string) string {
	body, fence := text.Lines(strings.Join(lines, "\n")), "```"
	for strings.Contains(body, fence) {
		fence += "`"
	}
	return fmt.Sprintf("\n%s\n%s\n%s\n", fence, body, fence)
}

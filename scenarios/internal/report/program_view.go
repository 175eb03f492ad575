package report

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/ister-mq/ister/internal/leaf/text"
	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios/internal/effect"
)

// ProgramPlan is what `ister test` is about to do.
type ProgramPlan struct {
	Heading, Settings string
	Rows              []ProgramRow
	LeftOut           []string // faults that this cluster cannot do
	// Notes gives the lines below a verdict. It may be nil.
	Notes func(*runfile.Run) []string
}

// ProgramRow is the steps that are shown as one row: those of the start, or of one fault.
type ProgramRow struct {
	Name  string
	Doc   string // shown where the steps do not say what they hit
	Steps []string
}

// ProgramView shows the test of a program: a row for each fault, then the violations and the verdict. A display that
// is no terminal gets every event as it is.
type ProgramView struct {
	display Display
	t       *Terminal // nil unless display is one
	plan    ProgramPlan
	tookMS  int64 // of the row's steps so far
}

// NewProgramView shows a test on a display.
func NewProgramView(display Display, plan ProgramPlan) *ProgramView {
	t, _ := display.(*Terminal)
	return &ProgramView{display: display, t: t, plan: plan}
}

// Event implements runfile.Sink.
func (v *ProgramView) Event(e runfile.Event) {
	switch {
	case v.t == nil:
		v.display.Event(e)
	case v.t.quiet:
	case e.Kind == runfile.RunStarted:
		v.t.line("%s\n%s\n", v.t.paint(bold, clip(v.plan.Heading, v.t.width)), v.t.paint(dim, v.plan.Settings))
	case e.Kind == runfile.StepSays:
		v.t.line("  %s", v.t.paint(dim, clip(e.Text, 3*v.t.width)))
	case e.Kind == runfile.StepStarted || e.Kind == runfile.StepEnded:
		i := slices.IndexFunc(v.plan.Rows, func(row ProgramRow) bool { return slices.Contains(row.Steps, e.Step.ID) })
		row := ProgramRow{Name: e.Step.Title, Doc: e.Step.Title, Steps: []string{e.Step.ID}}
		if i >= 0 {
			row = v.plan.Rows[i]
		}
		// A step that runs during another is a fault that the plan has chosen.
		if e.Kind == runfile.StepEnded && (i >= 0 || e.Step.During != "") {
			v.stepEnded(row, e.Step)
		} else {
			v.t.replaceable("  ..    " + row.Name)
		}
	}
}

func (v *ProgramView) stepEnded(row ProgramRow, s *runfile.Step) {
	const nameWidth, before = 21, 38
	if s.Status == runfile.StepSkipped && v.tookMS == 0 {
		return
	}
	v.tookMS += s.TookMS
	if s.Status == runfile.StepOK && s.ID != row.Steps[len(row.Steps)-1] {
		return
	}
	mark, color, detail := "hit ", green, row.Doc
	if _, says := s.Outputs["hit"]; says || row.Doc == "" {
		detail, _ = cmp.Or(s.Outputs["detail"], any(s.Note)).(string)
	}
	switch {
	case s.Status == runfile.StepFailed && strings.Contains(s.Error, "interrupted"):
		mark, color, detail = "stop", yellow, ""
	case s.Status == runfile.StepFailed:
		mark, color, detail = "FAIL", red, ""
	case row.Doc == "":
		mark = "ok  "
	case s.Outputs["applies"] == false:
		mark, color = "n/a ", dim
	case s.Outputs["hit"] == false:
		mark, color = "miss", yellow
	}
	room := v.t.width - before - max(0, len(row.Name)-nameWidth)
	if !v.t.live { // A file or a CI log has no right edge.
		room = lineBytesMax
	}
	line := fmt.Sprintf("  %s %5.1fs  %s  %s", v.t.paint(color, mark), float64(v.tookMS)/1000, pad(row.Name, nameWidth),
		v.t.paint(dim, clip(detail, room)))
	v.t.line("%s", strings.TrimRight(line, " "))
	v.tookMS = 0
}

// Say shows what goes on after the run, until the next line.
func (v *ProgramView) Say(words string) {
	if v.t != nil {
		v.t.replaceable(words)
	}
}

// Summary shows the violations and the verdict of a run that has ended.
func (v *ProgramView) Summary(r *runfile.Run) {
	t := v.t
	if t == nil {
		v.display.Summary(r)
		return
	}
	if len(v.plan.LeftOut) > 0 && len(r.Programs) > 0 && !t.quiet {
		t.line("  %s", t.paint(dim, "left out, since this cluster cannot do them: "+strings.Join(v.plan.LeftOut, ", ")))
	}
	if !t.quiet {
		t.line("")
	}
	if len(r.Violations) > 0 {
		t.violations(r)
		t.line("")
	}
	reasons := reasonsOf(r)
	if isCutShort(r) {
		reasons = append(reasons, r.Programs[0].Summary)
	} else if len(r.Programs) > 0 && (r.Verdict == runfile.Pass || len(r.Violations) > 0) {
		reasons = slices.Insert(reasons, 0, r.Programs[0].Summary)
	}
	reasons = append(reasons, hintsOf(r)...)
	if v.plan.Notes != nil {
		reasons = append(reasons, v.plan.Notes(r)...)
	}
	word := strings.ToUpper(string(r.Verdict))
	if r.Verdict == runfile.StepError || r.Verdict == runfile.Environment {
		word = "ERROR"
	}
	lead := t.paint(bold+";"+colorOf(r.Verdict), word) + "  "
	for _, reason := range reasons {
		for paragraph := range strings.SplitSeq(reason, "\n") {
			lines := wrap(paragraph, t.width-len(word)-2)
			if strings.HasPrefix(paragraph, " ") || strings.HasSuffix(paragraph, "):") { // A log, or its path.
				lines = []string{text.Lines(paragraph)}
			}
			for _, line := range lines {
				t.line("%s%s", lead, line)
				lead = strings.Repeat(" ", len(word)+2)
			}
		}
	}
}

// isCutShort reports a run that has only what was found before it ended early.
func isCutShort(r *runfile.Run) bool {
	return len(r.Programs) > 0 && strings.HasPrefix(r.Programs[0].Step, effect.CutShortStep)
}

// hintsOf names the settings that commonly explain violations. Without any fault, the test's own are suspect too.
func hintsOf(r *runfile.Run) []string {
	violations := r.Violations
	has := func(kind effect.Kind) bool {
		return slices.ContainsFunc(violations, func(v runfile.Violation) bool { return v.Kind == string(kind) })
	}
	calm := !slices.ContainsFunc(violations, func(v runfile.Violation) bool { return v.Fault != "" })
	var hints []string
	if calm && has(effect.Lost) {
		hints = append(hints, "hint: no fault came before this. If the program filters, say so with --where or "+
			"--fan-out 0..1")
	}
	if calm && has(effect.Duplicated) {
		hints = append(hints, "hint: no fault came before this. If an input has several outputs, say so with --fan-out")
	}
	isSet := len(r.Programs) > 0 && strings.Contains(r.Programs[0].Traits, "read_committed")
	if has(effect.AbortedEffect) && !isSet {
		hints = append(hints, "hint: a consumer skips aborted records only with the isolation level read_committed")
	}
	return hints
}

// reasonsOf says why a run did not pass, beside its violations.
func reasonsOf(r *runfile.Run) []string {
	var reasons []string
	for _, s := range r.Steps {
		// The step during which another failed has the same error.
		if s.Status == runfile.StepFailed && r.Verdict != runfile.Interrupted && s.During == "" {
			reasons = append(reasons, s.Error)
			if r.Verdict == runfile.Inconclusive && len(r.Failures) > 0 {
				reasons = append(reasons, strings.TrimPrefix(afterLast(r.Failures[0].Message, s.Error), "; "))
			}
		}
	}
	judged := len(r.Programs) > 0 && !isCutShort(r)
	for _, c := range r.Criteria {
		if judged && c.Status != runfile.CheckPass && c.Detail != "" {
			reasons = append(reasons, fmt.Sprintf("%s: %s %s; %s", c.ID, c.Observed, c.Title, c.Detail))
		}
	}
	for _, s := range r.Steps { // On a busy machine the criterion has that in place of its detail.
		if stall, _ := s.Outputs["stall"].(string); stall != "" && len(reasons) > 0 && r.Verdict == runfile.Inconclusive {
			reasons = append(reasons, stall)
		}
	}
	judged = judged && len(reasons) == 0 // A stall explains its own doubts.
	for _, c := range r.Guards {
		if judged && c.Status != runfile.CheckPass && r.Verdict == runfile.Inconclusive {
			reasons = append(reasons, fmt.Sprintf("%s: %s", c.Title, c.Detail))
		}
	}
	if len(reasons) == 0 && (len(r.Violations) == 0 || r.Verdict == runfile.Interrupted) {
		for _, f := range r.Failures {
			reasons = append(reasons, f.Message)
		}
	}
	for _, left := range r.Leftovers {
		reasons = append(reasons, "left behind: "+left)
	}
	return reasons
}

func afterLast(s, part string) string {
	if i := strings.LastIndex(s, part); i >= 0 {
		return s[i+len(part):]
	}
	return s
}

// Labeled is a line of a footer.
type Labeled struct{ Label, Text string }

// Footer shows what follows a verdict, and last where the run's report is.
func (v *ProgramView) Footer(r *runfile.Run, rows ...Labeled) {
	if v.t == nil {
		return
	}
	v.t.line("")
	report := Labeled{"report", fmt.Sprintf("%s (%s)", filepath.Join(r.Directory, "report.html"), runTook(r))}
	for _, row := range append(rows, report) {
		v.t.line("%s %s", v.t.paint(dim, pad(row.Label, 7)), text.Line(row.Text))
	}
}

// RunEnded shows one of several runs in a line.
func (v *ProgramView) RunEnded(n, of int, r *runfile.Run) {
	if v.t == nil || v.t.quiet {
		return
	}
	summary := ""
	if len(r.Programs) > 0 {
		summary = ": " + r.Programs[0].Summary
	}
	v.t.line("  run %d of %d  %s%s (%s)", n, of, v.t.paint(colorOf(r.Verdict), strings.ToUpper(string(r.Verdict))),
		summary, runTook(r))
}

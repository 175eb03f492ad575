package report

import (
	"fmt"
	"io"
	"slices"
	"sort"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/ister-mq/ister/internal/leaf/invocation"
	"github.com/ister-mq/ister/internal/leaf/text"
	"github.com/ister-mq/ister/internal/runfile"
)

// Width is the widest line that is written on purpose, also where there is more room.
const Width = 100

// widthMin is the narrowest that rows are made for.
const widthMin = 60

// Terminal shows a run as it goes: one line per step. On a terminal the running
// step is shown and replaced; elsewhere every line is final.
type Terminal struct {
	out     io.Writer
	live    bool // a terminal: lines can be replaced
	color   bool
	quiet   bool
	pending bool // a replaceable line is shown
	width   int  // of the widest line that is written on purpose
	height  int  // of the terminal
}

// NewTerminal shows a run on out. quiet shows failures only.
func NewTerminal(out io.Writer, live, color, quiet bool) *Terminal {
	wide, tall := sizeOf(out)
	width := max(widthMin, min(Width, wide))
	return &Terminal{out: out, live: live, color: color, quiet: quiet, width: width, height: tall}
}

const (
	green  = "32"
	red    = "31"
	yellow = "33"
	dim    = "2"
	bold   = "1"
)

func (t *Terminal) paint(code, text string) string {
	if !t.color {
		return text
	}
	return "\x1b[" + code + "m" + text + "\x1b[0m"
}

// line writes a final line, in place of a replaceable one.
func (t *Terminal) line(format string, args ...any) {
	if t.pending {
		fmt.Fprint(t.out, "\r\x1b[2K")
		t.pending = false
	}
	fmt.Fprintf(t.out, format+"\n", args...)
}

// replaceable shows a line that the next one replaces; nothing off a terminal.
func (t *Terminal) replaceable(text string) {
	if !t.live || t.quiet {
		return
	}
	fmt.Fprint(t.out, "\r\x1b[2K"+clip(text, t.width-1))
	t.pending = true
}

// Event implements Sink.
func (t *Terminal) Event(e runfile.Event) {
	if t.quiet && e.Kind != runfile.RunPaused && !(e.Kind == runfile.StepEnded && e.Step.Status == runfile.StepFailed) {
		return
	}
	switch e.Kind {
	case runfile.RunStarted, runfile.CleanupBegun:
		t.line("%s", e.Text)
	case runfile.StageStarted:
		note := ""
		if !e.Judged {
			note = t.paint(dim, "  (needed; not judged)")
		}
		t.line("%s%s", t.paint(bold, e.Stage), note)
	case runfile.StepStarted:
		t.replaceable("  ..    " + loggedTitle(e.Step))
	case runfile.StepSays:
		if t.live {
			t.replaceable("  ..    " + e.Text)
		} else {
			t.line("        %s", clip(e.Text, t.width-8))
		}
	case runfile.RunPaused:
		t.line("%s", strings.Join(PauseLines(*e.Pause), "\n"))
	case runfile.StepEnded:
		t.stepEnded(e.Step)
	}
}

func (t *Terminal) stepEnded(s *runfile.Step) {
	if s.OffByDefault {
		return
	}
	took := fmt.Sprintf("%6.1fs", float64(s.TookMS)/1000)
	if s.Status == runfile.StepFailed {
		t.line("  %s %s  %s", t.paint(red, "FAIL"), took, clip(loggedTitle(s), t.width-16))
		for _, l := range wrap(s.Error, t.width-10) {
			t.line("          %s", l)
		}
		return
	}
	text := loggedTitle(s)
	if s.Note != "" {
		text += t.paint(dim, ": "+clip(s.Note, max(10, t.width-18-utf8.RuneCountInString(text))))
	}
	if s.Status == runfile.StepSkipped {
		t.line("  %s %s  %s", t.paint(yellow, "skip"), took, text)
		return
	}
	t.line("  %s   %s  %s", t.paint(green, "ok"), took, text)
}

// loggedTitle is a step's line in the log. Of a verb's description, which stands in for a title, the first sentence is
// enough, and a command says more.
func loggedTitle(step *runfile.Step) string {
	s := *step
	if s.Title != shortTitle(&s) && s.Title != "" {
		s.Title, _, _ = strings.Cut(strings.TrimSuffix(s.Title, "."), ". ")
		if s.Inputs["command"] != nil {
			s.Title = shortTitle(step)
		}
	}
	return shownTitle(&s)
}

// clip makes one line of at most width that does not drive the terminal, whoever wrote the words.
func clip(words string, width int) string {
	words = text.Lines(strings.ReplaceAll(words, "\n", " "))
	if utf8.RuneCountInString(words) <= width {
		return words
	}
	return string([]rune(words)[:max(0, width-3)]) + "..."
}

// wrap breaks text at spaces into lines of at most width, and clips words that
// are longer. Lines of the text stay lines.
func wrap(words string, width int) []string {
	var lines []string
	words = text.Lines(strings.ReplaceAll(words, "\r\n", "\n"))
	for _, paragraph := range strings.Split(strings.TrimRight(words, "\n"), "\n") {
		indent := paragraph[:len(paragraph)-len(strings.TrimLeft(paragraph, " "))]
		line := indent
		for _, word := range strings.Fields(paragraph) {
			word = clip(word, width-len(indent))
			switch {
			case line == indent:
				line += word
			case utf8.RuneCountInString(line)+1+utf8.RuneCountInString(word) > width:
				lines = append(lines, line)
				line = indent + word
			default:
				line += " " + word
			}
		}
		lines = append(lines, line)
	}
	return lines
}

// Close implements Display: there is nothing to end.
func (t *Terminal) Close() {}

// Summary writes the result of a run: one screen on a terminal, and the Listing elsewhere.
func (t *Terminal) Summary(r *runfile.Run) {
	if t.live && !r.IsSuite() {
		t.screen(r)
		return
	}
	t.Listing(r)
}

// Listing writes the timeline of a run, every criterion and failure, and its last lines.
func (t *Terminal) Listing(r *runfile.Run) {
	if r.IsSuite() {
		t.suite(r)
		return
	}
	t.line("")
	t.opening(r)
	for _, aspect := range aspectsOf(r) {
		t.line("%s", t.paint(bold, aspect))
		for _, c := range r.Guards {
			if c.Aspect == aspect && c.Status != runfile.CheckPass {
				t.check(c)
			}
		}
		for _, c := range slices.Concat(r.Criteria, r.Skipped) {
			if c.Aspect == aspect {
				t.check(c)
			}
		}
	}
	t.line("")
	t.verdict(r)
}

func aspectsOf(r *runfile.Run) []string {
	var aspects []string
	seen := map[string]bool{}
	for _, c := range slices.Concat(r.Guards, r.Criteria, r.Skipped) {
		if !seen[c.Aspect] {
			seen[c.Aspect] = true
			aspects = append(aspects, c.Aspect)
		}
	}
	order := map[string]int{}
	for i, id := range r.Aspects {
		order[id] = i
	}
	sort.SliceStable(aspects, func(i, j int) bool { return order[aspects[i]] < order[aspects[j]] })
	return aspects
}

// check writes one row: mark, title, observed, expected; detail below.
func (t *Terminal) check(c runfile.Check) {
	mark := map[runfile.CheckStatus]string{runfile.CheckPass: t.paint(green, "PASS "), runfile.CheckFail: t.paint(red, "FAIL "), runfile.NotEvaluated: t.paint(yellow, "NONE ")}[c.Status]
	title := c.Title
	if c.Guard {
		mark, title = t.paint(yellow, "UNMET"), "guard: "+title
	}
	if c.Status == runfile.CheckSkipped {
		mark = t.paint(yellow, "SKIP ")
	}
	value, room := 18, t.width-46
	if t.width < Width {
		value, room = 14, t.width-38
	}
	want := "want " + c.Op + " " + c.Expected
	if c.Status != runfile.CheckPass && c.Status != runfile.CheckFail && strings.Contains(c.Expected, "${") {
		want = "" // Nothing has given it a value.
	}
	t.line("  %s %s %s %s", mark, pad(clip(title, room), room), pad(clip(c.Observed, value), value), clip(want, value))
	if c.Status == runfile.NotEvaluated {
		return // the failed step tells why
	}
	for _, l := range wrap(c.Detail, t.width-8) {
		if l != "" {
			t.line("        %s", t.paint(dim, l))
		}
	}
}

func pad(text string, width int) string {
	return text + strings.Repeat(" ", max(0, width-utf8.RuneCountInString(text)))
}

func (t *Terminal) verdict(r *runfile.Run) {
	for _, l := range reasonLines(r) {
		t.line("%s", l)
	}
	for _, l := range r.Leftovers {
		t.line("left behind: %s", l)
	}
	for _, note := range r.Notes {
		t.indented("", "note: "+note)
	}
	if gap := gapLine(r); gap != "" {
		t.line("%s", clip(gap, t.width))
	}
	t.line("%s", t.verdictLine(r))
	t.line("evidence: %s", r.Directory)
	if r.Kept {
		t.line("the cluster was left running: addresses in %s/brokers/*/config; end it with: %s",
			r.Directory, invocation.Scenario("stop", r.Name()))
	}
}

// verdictLine is the line that scripts look for.
func (t *Terminal) verdictLine(r *runfile.Run) string {
	passed, judged := r.Passed()
	skipped := ""
	if n := len(r.Skipped); n > 0 {
		skipped = fmt.Sprintf(" (checks skipped: %d)", n)
	}
	return fmt.Sprintf("%s  %s: %s%d of %d criteria%s, %s, seed %d",
		t.paint(colorOf(r.Verdict), strings.ToUpper(string(r.Verdict))), text.Line(r.Scenario), despite(r),
		passed, judged, skipped, runTook(r), r.Seed)
}

// despite names what has kept a run from passing although all its criteria hold, as the start of a clause.
func despite(r *runfile.Run) string {
	if passed, judged := r.Passed(); passed < judged || judged == 0 {
		return ""
	}
	failed := slices.IndexFunc(r.Steps, func(s runfile.Step) bool { return s.Status == runfile.StepFailed })
	open := slices.IndexFunc(r.Obligations, func(o runfile.Obligation) bool { return o.Severity() == runfile.Unproven })
	switch {
	case r.Verdict == runfile.StepError && failed >= 0:
		return "step " + text.Line(r.Steps[failed].ID) + " failed, despite "
	case r.Verdict == runfile.Inconclusive && open >= 0:
		return text.Line(r.Obligations[open].Subject) + " is not judged, despite "
	}
	return ""
}

// runTook is how long the run took, with what came before it apart where that is
// worth a word.
func runTook(r *runfile.Run) string {
	round := func(ms int64) time.Duration {
		return (time.Duration(ms) * time.Millisecond).Round(100 * time.Millisecond)
	}
	if r.PreparedMS < 1000 {
		return round(r.TookMS).String()
	}
	return fmt.Sprintf("%s (and %s to prepare)", round(r.TookMS-r.PreparedMS), round(r.PreparedMS))
}

// PauseLines is a pause as text: what happened, how to reach the cluster, how to go
// on.
func PauseLines(p runfile.Pause) []string {
	lines := wrap("PAUSED "+p.Message, Width)
	if p.Command != "" {
		lines = append(lines, "       does      "+p.Command)
	}
	if len(p.Bootstrap) > 0 {
		lines = append(lines, "       bootstrap "+strings.Join(p.Bootstrap, ","), "       admin     "+strings.Join(p.Admin, ","))
	}
	for _, file := range p.Evidence {
		lines = append(lines, "       evidence  "+file)
	}
	if p.Repro != "" {
		lines = append(lines, "       repro     "+p.Repro)
	}
	for _, way := range p.Next {
		lines = append(lines, fmt.Sprintf("       %s  # %s", way.Command, way.Why))
	}
	return lines
}

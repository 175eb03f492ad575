package report

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/ister-mq/ister/internal/leaf/invocation"
	"github.com/ister-mq/ister/internal/leaf/plural"
	"github.com/ister-mq/ister/internal/leaf/text"
	"github.com/ister-mq/ister/internal/runfile"
)

// The bounds of the screen with which a run ends.
const (
	screenHeight    = 24 // of a run that passed, also on a taller terminal
	screenHeightMin = 16
	promptLines     = 2 // the command above the screen, and the next prompt
	reasonLinesMax  = 4
	figureWidthMax  = 13
	screenIndent    = "      "
)

// priority decides which entries stay on a screen that is too small for all. The lowest stay.
type priority int

const (
	always priority = iota
	problem
	notJudged
	passedAspect
	headlineFigure
	boundedFigure
	ordinary
)

// entry is lines that are shown together or not at all.
type entry struct {
	priority priority
	lines    []string
}

// screen is the result of a run as entries, in the order in which they are shown.
type screen struct {
	t       *Terminal
	r       *runfile.Run
	reasons []reason
	entries []entry
}

// screen writes the result of a run so that it fits the terminal: what did not hold comes first, and criteria that
// passed get the room that is left.
func (t *Terminal) screen(r *runfile.Run) {
	s := &screen{t: t, r: r, reasons: plainReasons(r)}
	s.add(always, t.paint(bold, clip(cmp.Or(r.Title, r.Scenario), t.width)))
	for _, aspect := range aspectsOf(r) {
		s.addAspect(aspect)
	}
	s.addReasons()
	s.addNotJudged()
	s.addVerdict()
	height := max(screenHeightMin, t.height)
	if r.Verdict == runfile.Pass {
		height = min(height, screenHeight)
	}
	for _, l := range s.fit(height - promptLines) {
		t.line("%s", l)
	}
}

func (s *screen) add(p priority, lines ...string) { s.entries = append(s.entries, entry{p, lines}) }

// addSentence adds text beside a mark of five columns.
func (s *screen) addSentence(p priority, color, mark, sentence string) {
	lines := s.wrapped(sentence, len(screenIndent))
	lines[0] = s.t.paint(color, pad(mark, len(screenIndent))) + strings.TrimLeft(lines[0], " ")
	s.add(p, lines...)
}

// wrapped is text on at most reasonLinesMax indented lines.
func (s *screen) wrapped(sentence string, indent int) []string {
	room := s.t.width - indent
	lines := wrap(strings.Join(strings.Fields(sentence), " "), room)
	if len(lines) > reasonLinesMax {
		lines = append(lines[:reasonLinesMax-1], clip(strings.Join(lines[reasonLinesMax-1:], " "), room))
	}
	for i := range lines {
		lines[i] = strings.Repeat(" ", indent) + lines[i]
	}
	return lines
}

func (s *screen) addAspect(id string) {
	a := aspectOf(s.r, id)
	mark, color, rank := "PASS", green, passedAspect
	switch a.Status() {
	case runfile.CheckFail:
		mark, color, rank = "FAIL", red, problem
	case runfile.NotEvaluated:
		mark, color, rank = "NONE", yellow, notJudged
	case runfile.CheckSkipped:
		return // addNotJudged has its checks
	}
	var problems, passed []runfile.Check
	for _, c := range a.Checks {
		switch {
		case c.Status == runfile.CheckFail && isSumOf(c, problems):
		case c.Status == runfile.CheckFail || c.Status == runfile.NotEvaluated && isBlamed(s.r, c):
			problems = append(problems, c)
			rank = problem
		case c.Status == runfile.CheckPass && !c.Guard:
			passed = append(passed, c)
		}
	}
	heading := clip(fmt.Sprintf("%s: %d of %d passed", id, a.Passed, a.Total), s.t.width-len(screenIndent))
	lines := []string{s.t.paint(color, pad(mark, len(screenIndent))) + s.t.paint(bold, heading)}
	// The heading shares an entry with the first problem, so that neither is shown alone.
	for _, c := range problems {
		s.add(problem, append(lines, s.inFull(c)...)...)
		lines = nil
	}
	if lines != nil {
		s.add(rank, lines...)
	}
	for _, c := range passed {
		s.add(priorityOf(c), s.row(c))
	}
}

// isBlamed reports whether a check is itself a reason for the verdict. One that lacks a value because a step failed
// is not.
func isBlamed(r *runfile.Run, c runfile.Check) bool {
	return slices.ContainsFunc(r.Failures, func(f runfile.Failure) bool { return f.Check == c.Key() })
}

// headlineMetric finds loss, the offsets of a log, balance and gaps, by the names that all verbs give them.
var headlineMetric = regexp.MustCompile(`\b(acked_missing|offsets|cv|\w*(gap|unavailability)_ms)\b`)

// priorityOf ranks a criterion that passed. A measurement below a bound says more than a count that is as it must be.
func priorityOf(c runfile.Check) priority {
	switch {
	case headlineMetric.MatchString(c.Metric):
		return headlineFigure
	case c.Op == "<" || c.Op == "<=":
		return boundedFigure
	}
	return ordinary
}

// row is a criterion that passed.
func (s *screen) row(c runfile.Check) string {
	const observedWidth = 8
	observed := clip(c.Observed, figureWidthMax)
	want := clip(c.Op+" "+c.Expected, figureWidthMax)
	room := s.t.width - len(screenIndent) - max(observedWidth, utf8.RuneCountInString(observed)) - figureWidthMax - 3
	observed = strings.Repeat(" ", max(0, observedWidth-utf8.RuneCountInString(observed))) + observed
	title := c.Title
	if counts := leaderCounts(s.r, c); counts != "" {
		title = "CV of leaders (" + counts + ")"
	}
	return screenIndent + pad(clip(title, room), room) + " " + observed + "  " + s.t.paint(dim, want)
}

// inFull is a check that did not hold.
func (s *screen) inFull(c runfile.Check) []string {
	color := red
	if c.Guard || c.Status != runfile.CheckFail {
		color = yellow
	}
	lines := s.wrapped(checkSentence(s.r, c), len(screenIndent))
	for i := range lines {
		lines[i] = s.t.paint(color, lines[i])
	}
	if c.Detail != "" && c.Status != runfile.NotEvaluated {
		lines = append(lines, s.wrapped(c.Detail, len(screenIndent)+2)...)
	}
	return lines
}

// addReasons adds why the run did not pass, apart from its checks.
func (s *screen) addReasons() {
	r := s.r
	for _, f := range s.reasons {
		if f.Check == "" {
			s.addSentence(problem, colorOf(r.Verdict), "WHY", f.Sentence)
		}
	}
	for _, found := range append(headlines(r), bugLines(r.Programs)...) {
		s.addSentence(problem, colorOf(r.Verdict), "FOUND", found)
	}
	if len(r.Violations) > 0 {
		s.addSentence(notJudged, red, "FIRST", lineOf(r.Violations[0]))
	}
	if len(r.Leftovers) > 0 {
		s.addSentence(always, red, "LEFT", "left behind: "+strings.Join(r.Leftovers, ", "))
	}
}

func (s *screen) addNotJudged() {
	if sentences := notJudgedOf(s.r); len(sentences) > 0 {
		s.addSentence(always, yellow, "SKIP", "not judged: "+strings.Join(sentences, "; "))
	}
	if len(s.r.Notes) > 0 {
		s.addSentence(always, yellow, "NOTE", strings.Join(s.r.Notes, " "))
	}
}

// notJudgedOf says what the verdict of a run does not cover, and why.
func notJudgedOf(r *runfile.Run) []string {
	var sentences []string
	valueless := 0
	for _, c := range r.Criteria {
		if c.Status == runfile.NotEvaluated && !isBlamed(r, c) {
			valueless++
		}
	}
	if valueless > 0 {
		sentences = append(sentences, plural.Count(valueless, "check")+" whose steps were not done")
	}
	judged := aspectsOf(r)
	unreached := slices.DeleteFunc(slices.Clone(r.Aspects), func(id string) bool { return slices.Contains(judged, id) })
	if len(unreached) > 0 {
		sentences = append(sentences, "all of "+strings.Join(unreached, ", "))
	}
	var reasons []string
	skipped := map[string]int{}
	for _, c := range r.Skipped {
		if skipped[c.Detail] == 0 {
			reasons = append(reasons, c.Detail)
		}
		skipped[c.Detail]++
	}
	for _, reason := range reasons {
		sentences = append(sentences, fmt.Sprintf("%s (%s)", plural.Count(skipped[reason], "check"), reason))
	}
	return sentences
}

// addVerdict adds the last lines. Paths and commands are never cut, so that they can be copied.
func (s *screen) addVerdict() {
	t, r := s.t, s.r
	labelled := func(label, value string) string { return pad(label+":", 10) + text.Line(value) }
	lines := []string{""}
	if gap := gapLine(r); gap != "" {
		lines = append(lines, clip(gap, t.width))
	}
	lines = append(lines, t.verdictLine(r))
	if r.Verdict != runfile.Pass {
		lines = append(lines, labelled("repro", r.Repro))
	}
	if r.Kept {
		lines = append(lines, labelled("kept", "the cluster runs on until: "+invocation.Scenario("stop", r.Name())))
	}
	lines = append(lines, labelled("in full", invocation.Scenario("report", r.Name())))
	page := filepath.Join(r.Directory, "report.html")
	if _, err := os.Stat(page); err == nil {
		lines = append(lines, labelled("report", page))
	} else { // --report did not ask for it
		lines = append(lines, labelled("evidence", r.Directory))
	}
	s.add(always, lines...)
}

// rowsOf counts the rows that lines take on the terminal, which wraps the long ones.
func (s *screen) rowsOf(lines []string) (rows int) {
	for _, l := range lines {
		rows += 1 + max(0, utf8.RuneCountInString(colorCode.ReplaceAllString(l, ""))-1)/s.t.width
	}
	return rows
}

var colorCode = regexp.MustCompile("\x1b\\[[0-9;]*m")

// fit chooses the entries that fit a height. It shows the first problem in any case, and counts those that it omits.
func (s *screen) fit(height int) []string {
	var order []int
	total := 0
	for i, e := range s.entries {
		order = append(order, i)
		total += s.rowsOf(e.lines)
	}
	slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(s.entries[a].priority, s.entries[b].priority) })
	isShown := make([]bool, len(s.entries))
	isFull, problems, omitted := false, 0, 0
	room := height
	if total > height {
		room-- // for the line that counts what is omitted
	}
	for _, i := range order {
		e := s.entries[i]
		room -= s.rowsOf(e.lines)
		// Ordinary criteria are shown all or not at all: the first few would look like a choice.
		isFull = isFull || room < 0 || e.priority == ordinary && total > height
		isShown[i] = !isFull || e.priority == always || e.priority == problem && problems == 0
		if e.priority == problem {
			problems++
		}
		if e.priority == problem && !isShown[i] {
			omitted++
		}
	}
	var lines []string
	for i, e := range s.entries {
		if i == len(s.entries)-1 && omitted > 0 {
			lines = append(lines, screenIndent+s.t.paint(red, fmt.Sprintf("and %d more that did not hold", omitted)))
		}
		if isShown[i] {
			lines = append(lines, e.lines...)
		}
	}
	return slices.CompactFunc(lines, func(a, b string) bool { return a == "" && b == "" })
}

package report

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/internal/runfile"
)

// reason is a failure as people read it. Programs have the ids in the record.
type reason struct {
	runfile.Failure
	Sentence string
	stage    string // of its check or step; "" if it has neither
}

// plainReasons has one sentence for each cause why a run did not pass.
func plainReasons(r *runfile.Run) (reasons []reason) {
	checks := map[string]runfile.Check{}
	for _, c := range slices.Concat(r.Criteria, r.Guards) {
		checks[c.Key()] = c
	}
	missed := xslices.Filter(r.Criteria, func(c runfile.Check) bool { return c.Status == runfile.CheckFail })
	isTold := map[[2]string]bool{}
	for _, f := range r.Failures {
		one, isEcho := reason{Failure: f, Sentence: withExpected(f.Message, f)}, false
		isIts := func(s runfile.Step) bool { return strings.HasPrefix(f.Message, stepPrefix(s)) }
		if c, isOfCheck := checks[f.Check]; isOfCheck {
			one.Sentence, one.stage = checkSentence(r, c), c.Aspect
			isEcho = isSumOf(c, missed)
		} else if s, isOfStep := xslices.Find(r.Steps, isIts); isOfStep {
			one.Sentence, one.stage = stepSentence(s, f), s.Stage
			isEcho = isWaitFor(s, missed)
		}
		if key := [2]string{one.stage, one.Sentence}; !isEcho && !isTold[key] {
			isTold[key] = true
			reasons = append(reasons, one)
		}
	}
	return reasons
}

// isSumOf reports the count of all violations of a read, if other criteria have failed on as many of them.
func isSumOf(c runfile.Check, missed []runfile.Check) bool {
	step, isSum := strings.CutSuffix(c.Metric, ".violations")
	return isSum && slices.ContainsFunc(missed, func(other runfile.Check) bool {
		return other.Metric != c.Metric && strings.HasPrefix(other.Metric, step+".") && other.Observed == c.Observed
	})
}

// isWaitFor reports a step that has waited in vain for the very condition of a criterion that failed.
func isWaitFor(s runfile.Step, missed []runfile.Check) bool {
	return slices.ContainsFunc(missed, func(c runfile.Check) bool {
		output, isIts := strings.CutPrefix(c.Metric, s.ID+".")
		return isIts && strings.HasPrefix(s.Error, fmt.Sprintf("expected %s %s %s,", output, c.Op, c.Expected))
	})
}

var wordsOfOp = map[string]string{
	"==": "", "!=": "anything but ", "<": "less than ", "<=": "at most ", ">": "more than ", ">=": "at least ",
	"contains": "it to contain ", "excludes": "it not to contain ",
}

func checkSentence(r *runfile.Run, c runfile.Check) string {
	title := c.Title
	if s, found := xslices.Find(r.Steps, func(s runfile.Step) bool { return s.ID == c.Step }); found && hasMadeUpID(s) {
		id, _, _ := strings.Cut(s.ID, "#")
		if condition, isOfID := strings.CutPrefix(title, id+": "); isOfID {
			title = s.Use + ": " + condition
		}
	}
	if c.Guard {
		title = "guard: " + title
	}
	if c.Status == runfile.NotEvaluated {
		return title + ": " + cmp.Or(c.Detail, "it has no value")
	}
	if strings.HasSuffix(title, c.Op+" "+c.Expected) { // A condition without a title is its own.
		return title + ", but it is " + c.Observed
	}
	words, isKnown := wordsOfOp[c.Op]
	if !isKnown {
		words = c.Op + " "
	}
	return fmt.Sprintf("%s: got %s, expected %s%s", title, c.Observed, words, c.Expected)
}

// stepPrefix is how the message of a step's failure begins.
func stepPrefix(s runfile.Step) string { return "step " + s.ID + " (" + s.Use + ")" }

var numbering = regexp.MustCompile(`(_\d+)?(#\d+)?$`)

// hasMadeUpID reports a step whose id is not in its file.
func hasMadeUpID(s runfile.Step) bool {
	return s.Implicit || numbering.ReplaceAllString(s.ID, "") == strings.ReplaceAll(s.Use, ".", "_")
}

// stepSentence calls a step as its file does: by its title, or else by the id that it was given, or else by its verb.
func stepSentence(s runfile.Step, f runfile.Failure) string {
	sentence := f.Message
	if hasTitle := s.Title != "" && !strings.HasPrefix(s.Title, s.Use); hasTitle || hasMadeUpID(s) {
		sentence = fmt.Sprintf("step %q", cmp.Or(s.Title, s.Use)) + strings.TrimPrefix(f.Message, stepPrefix(s))
	}
	if strings.HasPrefix(f.Expected, "the step done within") {
		return sentence
	}
	return withExpected(sentence, f)
}

// withExpected adds what was expected, which often says what to do, unless the sentence has it.
func withExpected(sentence string, f runfile.Failure) string {
	if strings.Contains(sentence, f.Expected) {
		return sentence
	}
	return sentence + "; expected " + f.Expected
}

// In is the sentence with its aspect, if the run has several.
func (x reason) In(r *runfile.Run) string {
	if len(r.Aspects) < 2 || x.Check == "" || x.stage == "" {
		return x.Sentence
	}
	return x.Sentence + " (in " + x.stage + ")"
}

// reasonLines are the reasons as text, and then once where to look and how to do it again.
func reasonLines(r *runfile.Run) (lines []string) {
	if len(r.Failures) == 0 {
		return nil
	}
	label := "FAIL "
	if r.Verdict == runfile.Inconclusive || r.Verdict == runfile.Environment {
		label = "WHY "
	}
	for _, x := range plainReasons(r) {
		lines = append(lines, wrap(label+x.In(r), Width)...)
	}
	for _, f := range r.Failures {
		for _, file := range f.Evidence {
			if line := "     evidence " + file; !slices.Contains(lines, line) {
				lines = append(lines, line)
			}
		}
	}
	return append(lines, "     repro    "+r.Failures[0].Repro)
}

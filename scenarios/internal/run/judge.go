package run

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/scenarios/internal/verb"
	"github.com/ister-mq/ister/setups"
)

// judge evaluates the guards and criteria of an aspect with what is known now.
func (e *engine) judge(a *spec.Aspect, began time.Time) {
	for _, c := range slices.Concat(a.Guards, a.Criteria) {
		if !c.AtStep {
			e.judgeCheck(e.checkOf(a.ID, c), c, e.hinderedCheck(c, began))
		}
	}
}

// judgeStep judges the checks of a step that has just been done, if its stage is judged.
func (e *engine) judgeStep(stage string, s *spec.Step, began time.Time) {
	aspect, isJudged := e.aspectOf(stage)
	for _, c := range s.Checks {
		if isJudged {
			e.judgeCheck(e.stepCheckOf(aspect, s, c), c, e.hinderedCheck(c, began))
		} else {
			e.readIfHolds(c)
		}
	}
}

// aspectOf is the aspect under which the checks of a stage are listed, and whether they are judged at all.
func (e *engine) aspectOf(stage string) (string, bool) {
	if stage == stageSetup {
		return e.record.Aspects[0], true
	}
	return stage, slices.Contains(e.record.Aspects, stage)
}

// checkOf is the record of a check before it is judged.
func (e *engine) checkOf(aspect string, c *spec.Check) runfile.Check {
	return runfile.Check{
		Aspect: aspect, ID: c.ID, Title: c.Title, Guard: c.Guard, Metric: c.Metric.String(), Op: c.Op,
		Status: runfile.NotEvaluated, Observed: "no value", Expected: c.Value.String(),
	}
}

// stepCheckOf is checkOf for the latest round of a step.
func (e *engine) stepCheckOf(aspect string, s *spec.Step, c *spec.Check) runfile.Check {
	out := e.checkOf(aspect, c)
	e.mu.Lock()
	defer e.mu.Unlock()
	out.Step = e.recordID(s.ID)
	if round := e.rounds[s.ID]; round > 1 {
		out.ID += strings.TrimPrefix(out.Step, s.ID)
		out.Title += fmt.Sprintf(" (round %d)", round)
	}
	return out
}

func (e *engine) judgeCheck(out runfile.Check, c *spec.Check, hindered string) {
	if why := e.lacks(c.Feature); why != "" {
		if expected, err := c.Value.Eval(spec.Values{"params": e.known()["params"]}); err == nil {
			out.Expected = spec.Format(expected) // as on the setups that judge it
		}
		e.skipCheck(out, why)
		return
	}
	e.noteRead(c.Reads())
	e.noteGapsRead(c)
	out = e.check(out, c, hindered)
	e.addCheck(out)
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, ref := range c.Reads() {
		e.missed[ref] = e.missed[ref] || out.Status == runfile.CheckFail
	}
}

// addCheck records a check that has been judged.
func (e *engine) addCheck(c runfile.Check) {
	c.Evidence, c.AtMS = filepath.Join(e.dir, runfile.EventsFile), time.Since(e.start).Milliseconds()
	e.log.Add(runfile.Event{Kind: runfile.CheckJudged, Stage: c.Aspect, Check: &c})
	e.mu.Lock()
	defer e.mu.Unlock()
	if c.Guard {
		e.record.Guards = append(e.record.Guards, c)
	} else {
		e.record.Criteria = append(e.record.Criteria, c)
	}
	e.blame(c)
}

// skipCheck records a check that is not judged. It is kept apart from those that are, so that nothing can count it as
// passed.
func (e *engine) skipCheck(c runfile.Check, why string) {
	c.Status, c.Detail, c.AtMS = runfile.CheckSkipped, why, time.Since(e.start).Milliseconds()
	e.mu.Lock()
	defer e.mu.Unlock()
	e.record.Skipped = append(e.record.Skipped, c)
}

// hindered says why what the run saw since a moment may be due to this machine or to the
// runner; "" when it is not.
func (e *engine) hindered(since time.Time) string {
	if e.env == nil {
		return ""
	}
	if strained, ok := setups.As[setups.Strained](e.env.Cluster); ok {
		if why := strained.Strain(); why != "" {
			return why
		}
	}
	return e.machine.busySince(since)
}

// boundsTime reports whether a check says so itself, or bounds a time.
func boundsTime(c *spec.Check) bool { return c.Timed || boundsMilliseconds(c) }

// ranOutOfTime reports whether a step failed since something took too long, or since the
// runner had to end it for its own sake.
func ranOutOfTime(err error) bool {
	var condition *unmet
	var deadline *pastDeadline
	var large *tooLarge
	return errors.As(err, &condition) || errors.As(err, &deadline) || errors.As(err, &large) || errors.Is(err, context.DeadlineExceeded)
}

// check fills in how a check comes out.
func (e *engine) check(out runfile.Check, c *spec.Check, hindered string) runfile.Check {
	values := e.valuesFor(c)
	fullDisk := ""
	expected, err := c.Value.Eval(values)
	if err == nil {
		out.Expected = spec.Format(expected)
		var observed any
		if observed, err = c.Metric.Eval(values); err == nil {
			out.Value, out.Observed = observed, spec.Format(observed)
			out.Status, err = compare(c.Op, observed, expected)
		}
		if out.Status == runfile.CheckFail {
			hindered = cmp.Or(e.disk.excuseForCheck(c, observed, expected), hindered, e.saturationExcuse(c, observed, expected))
			fullDisk = e.fullDiskExcuse(c, values, observed, expected)
		}
	}
	hollow, hidesMiss := "", false
	if out.Status == runfile.CheckPass {
		hollow, hidesMiss = c.Doubt(values)
	}
	if err != nil {
		out.Detail = err.Error()
	} else if hidesMiss {
		out.Status, out.Detail = runfile.NotEvaluated, "this proves nothing: "+hollow
	} else if metric := onlyLowerBound(c, out.Status, values); metric != "" {
		out.Status = runfile.NotEvaluated
		out.Detail = "this proves nothing: " + metric + " is only a lower bound, since a wait had not ended or none was seen"
	} else if out.Status == runfile.CheckFail && fullDisk != "" {
		out.Status, out.Detail = runfile.NotEvaluated, "this proves nothing: "+fullDisk
	} else if out.Status == runfile.CheckFail && hindered != "" && boundsTime(c) &&
		markedAs(verb.Unhindered, c.Metric, values) == "" {
		out.Status, out.Detail = runfile.NotEvaluated, "this proves nothing: "+hindered
	} else if c.Detail != nil {
		if detail, err := c.Detail.Eval(values); err == nil {
			out.Detail = spec.Format(detail)
		}
	} else if out.Status == runfile.CheckFail && strings.HasPrefix(out.Metric, "(") {
		out.Detail = valuesRead(c.Reads(), values)
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.hasChecked = e.hasChecked || hollow == "" && spec.ReadsStep(c.Reads())
	if hollow != "" && !hidesMiss {
		e.note(runfile.About{Kind: "check", Subject: "the check " + out.Aspect + "/" + c.ID}, hollow)
	}
	if d, ok := out.Value.(time.Duration); ok {
		out.Value = d.String()
	}
	return out
}

// valuesRead tells what the outputs were that a condition reads, since its own value is only true or false.
func valuesRead(refs []spec.Ref, values spec.Values) string {
	var told []string
	for _, ref := range refs {
		outputs, _ := values[ref.Step].(map[string]any)
		text := ref.Output + " is " + short(spec.Format(outputs[ref.Output]))
		if ref.Output != "" && !slices.Contains(told, text) {
			told = append(told, text)
		}
	}
	return strings.Join(told, ", ")
}

// holdsIn reports whether a check holds with these values.
func holdsIn(c *spec.Check, values spec.Values) bool {
	expected, expectedErr := c.Value.Eval(values)
	observed, observedErr := c.Metric.Eval(values)
	holds, err := spec.Compare(c.Op, observed, expected)
	return holds && cmp.Or(expectedErr, observedErr, err) == nil
}

// replaced is a copy of the values with another one for an output.
func replaced(values spec.Values, ref spec.Ref, other any) spec.Values {
	outputs := map[string]any{}
	measured, _ := values[ref.Step].(map[string]any)
	maps.Copy(outputs, measured)
	outputs[ref.Output] = other
	values = maps.Clone(values)
	values[ref.Step] = outputs
	return values
}

// holdsAsMeant is holdsIn, unless a slip in the check hides a miss.
func holdsAsMeant(c *spec.Check, values spec.Values) bool {
	_, hidesMiss := c.Doubt(values)
	return holdsIn(c, values) && !hidesMiss
}

// valuesFor are the proven values, unless the check fails by the last look of a step whose until did not come to hold.
// That look was a measurement: it can show a failure, though no success.
func (e *engine) valuesFor(c *spec.Check) spec.Values {
	proven := e.proven()
	looked := maps.Clone(proven)
	e.mu.Lock()
	maps.Copy(looked, e.lastLooks)
	e.mu.Unlock()
	expected, expectedErr := c.Value.Eval(looked)
	observed, observedErr := c.Metric.Eval(looked)
	if status, err := compare(c.Op, observed, expected); cmp.Or(expectedErr, observedErr, err) == nil &&
		status == runfile.CheckFail && observed != nil {
		return looked
	}
	return proven
}

// proven are the values that may be judged. A step that failed has its outputs only as far as it got, and the others
// are zero without having been measured.
func (e *engine) proven() spec.Values {
	e.mu.Lock()
	defer e.mu.Unlock()
	values := maps.Clone(e.values)
	maps.DeleteFunc(values, func(id string, _ any) bool { return e.unproven[id] })
	return values
}

// markedAs is an output in one side of a check that its step lists under a mark, such as verb.AtLeast, or "".
func markedAs(mark string, side *spec.Template, values spec.Values) string {
	for _, ref := range side.Reads() {
		outputs, _ := values[ref.Step].(map[string]any)
		if names, _ := outputs[mark].([]any); slices.Contains(names, any(ref.Output)) {
			return ref.Step + "." + ref.Output
		}
	}
	return ""
}

// onlyLowerBound is an output that is only a lower bound, and whose true value might turn the check, or "".
func onlyLowerBound(c *spec.Check, status runfile.CheckStatus, values spec.Values) string {
	if metric := markedAs(verb.AtLeast, c.Metric, values); metric != "" && !provenByLowerBound(c.Op, status) {
		return metric
	}
	if status == runfile.CheckPass && !provenByLowerBound(spec.Mirrored(c.Op), status) {
		return markedAs(verb.AtLeast, c.Value, values)
	}
	return ""
}

// provenByLowerBound reports whether a check would end the same with any greater value.
func provenByLowerBound(op string, status runfile.CheckStatus) bool {
	if status == runfile.CheckPass {
		return op == ">" || op == ">="
	}
	return op == "<" || op == "<="
}

func compare(op string, observed, expected any) (runfile.CheckStatus, error) {
	ok, err := spec.Compare(op, observed, expected)
	switch {
	case err != nil:
		return runfile.NotEvaluated, err
	case ok:
		return runfile.CheckPass, nil
	default:
		return runfile.CheckFail, nil
	}
}

// blame adds the finding of a check. The caller holds mu.
func (e *engine) blame(c runfile.Check) {
	// A check without a value is not told where a step has failed or was left out, since that is the reason.
	isCutShort := e.failed || e.cut || e.ended != nil
	if c.Status == runfile.CheckPass || c.Status == runfile.NotEvaluated && isCutShort {
		e.findings.Add(c.Severity(), runfile.About{}, c.Detail)
		return
	}
	f := runfile.Failure{
		Message: c.Key() + ": " + c.Title, Check: c.Key(),
		Expected: c.Metric + " " + c.Op + " " + c.Expected, Observed: c.Observed,
		Evidence: []string{c.Evidence, filepath.Join(e.dir, HistoryFile)},
	}
	if c.Detail != "" {
		f.Observed += " (" + c.Detail + ")"
	}
	e.tell(c.Severity(), f)
}

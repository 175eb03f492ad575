package run

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/scenarios/internal/verb"
)

// shortfall is a step that returned no error, and yet did not do what its name says. The run goes on after it, since
// the file may check that outcome, and since a later criterion may show something graver.
type shortfall struct {
	step     *spec.Step
	id       string // of its record
	outcome  spec.Outcome
	observed string
	hindered string // why a wait that ran out proves nothing; "" if it does
}

// isReadBy reports whether a condition that reads ref has read the outcome.
func (s shortfall) isReadBy(ref spec.Ref, scenario *spec.Scenario) bool {
	if ref.Step == s.step.ID {
		return s.outcome.ReadBy(ref.Output)
	}
	return len(s.outcome.Sums) > 0 && slices.ContainsFunc(scenario.AllSteps(), func(other *spec.Step) bool {
		return other.ID == ref.Step && s.outcome.SummedBy(other.Use, ref.Output)
	})
}

// conditionRefs lists what the guards, criteria and `when`s of a file read.
func conditionRefs(s *spec.Scenario) []spec.Ref {
	var refs []spec.Ref
	for _, c := range checksOf(s.Aspects) {
		refs = append(refs, c.Reads()...)
	}
	for _, step := range s.Everything() {
		if w := step.When; w != nil {
			refs = slices.Concat(refs, w.Metric.Reads(), w.Value.Reads())
		}
	}
	return refs
}

func checksOf(aspects []*spec.Aspect) []*spec.Check {
	var checks []*spec.Check
	for _, a := range aspects {
		checks = slices.Concat(checks, a.Guards, a.Criteria)
	}
	return checks
}

// conditionsOf has the checks of a file, and each `until` as a check.
func conditionsOf(s *spec.Scenario) []*spec.Check {
	conditions := checksOf(s.Aspects)
	for _, step := range s.AllSteps() {
		if u := step.Until; u != nil {
			conditions = append(conditions, &spec.Check{Metric: u.Path, Op: u.Op, Value: u.Value})
		}
	}
	return conditions
}

// noteShortfalls looks at the outcomes of a step. One that nothing in the file can read fails the step at once. The
// caller holds mu.
func (e *engine) noteShortfalls(stage string, s *spec.Step, record *runfile.Step, outputs map[string]any) {
	if stage == stageEnding || s.Implicit && stage != stageSetup || e.isAfterVerdict {
		return
	}
	scenario := e.options.Scenario
	for _, outcome := range s.Verb.Unmet(outputs) {
		no := shortfall{step: s, id: record.ID, outcome: outcome, observed: outcome.Observed(outputs)}
		if outcome.Timed && outputs[outcome.Certain] != true {
			no.hindered = e.hinderedWait(e.start.Add(time.Duration(record.StartMS) * time.Millisecond))
		}
		reads := func(ref spec.Ref) bool { return no.isReadBy(ref, scenario) }
		switch {
		case s.Until != nil && slices.ContainsFunc(append(s.Until.Path.Reads(), s.Until.Value.Reads()...), reads):
		case slices.ContainsFunc(conditionRefs(scenario), reads):
			e.unread = append(e.unread, no)
		default:
			e.fail(no, record)
		}
	}
}

// fail makes a shortfall a failure of its step. The caller holds mu.
func (e *engine) fail(no shortfall, record *runfile.Step) {
	f := runfile.Failure{
		Message:  fmt.Sprintf("step %s (%s) did not do its work: %s", no.id, no.step.Use, short(no.observed)),
		Expected: no.outcome.Expected() + ", or a check that reads " + no.outcome.Output, Observed: short(no.observed),
	}
	severity := runfile.StepBroke
	if no.hindered != "" {
		severity, f.Message = runfile.Unproven, f.Message+provesNothing+no.hindered
	}
	if record.Status == runfile.StepFailed { // One reason for each step is enough.
		f.Message = ""
	} else {
		record.Status, record.Error = runfile.StepFailed, no.observed
	}
	if !e.isAfterVerdict {
		e.tell(severity, f)
	}
}

// noteRead notes what a condition has read. Of a step in a loop it has read the latest round.
func (e *engine) noteRead(refs []spec.Ref) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.isAfterVerdict {
		return
	}
	for _, ref := range refs {
		e.read[ref] = true
		e.unread = slices.DeleteFunc(e.unread, func(no shortfall) bool {
			isEarlierRound := ref.Step == no.step.ID && no.id != e.recordID(ref.Step)
			return !isEarlierRound && no.isReadBy(ref, e.options.Scenario)
		})
	}
}

// readIfHolds counts a check that is not judged in this run as having read its outcomes, if it holds. The file then
// expects them.
func (e *engine) readIfHolds(c *spec.Check) {
	if values := e.proven(); e.lacks(c.Feature) == "" && holdsAsMeant(c, values) {
		e.noteRead(c.Reads())
		e.noteGapsRead(c)
	}
}

// failUnread fails the steps whose outcome nothing has read by the end of the steps.
func (e *engine) failUnread(ctx context.Context) {
	for _, a := range e.options.Scenario.Aspects {
		for _, c := range checksOf([]*spec.Aspect{a}) {
			if !slices.Contains(e.record.Aspects, a.ID) && !c.AtStep {
				e.readIfHolds(c)
			}
		}
	}
	for _, no := range e.unread {
		for i := len(e.record.Steps) - 1; i >= 0; i-- {
			if e.record.Steps[i].ID == no.id {
				e.fail(no, &e.record.Steps[i])
				break
			}
		}
	}
	e.unread = nil
	if slices.ContainsFunc(e.findings, isExcusedStep) {
		if _, isStranded := e.env.Stranded(ctx, e.workloads.liveTopics()); isStranded {
			e.withdrawExcuses() // No machine would have made that partition serve.
		}
	}
}

func isExcusedStep(f runfile.Finding) bool {
	return f.Severity == runfile.Unproven && f.Check == "" && strings.Contains(f.Message, provesNothing)
}

// withdrawExcuses makes failed steps of the waits that the machine seemed to have hindered.
func (e *engine) withdrawExcuses() {
	for i := range e.findings {
		if f := &e.findings[i]; isExcusedStep(*f) {
			f.Severity = runfile.StepBroke
			f.Message, _, _ = strings.Cut(f.Message, provesNothing)
		}
	}
}

// refusal turns how a step with `refused` ended into the outputs that its criterion reads. An error that is no refusal
// stays one. The caller holds mu.
func (e *engine) refusal(
	s *spec.Step, record *runfile.Step, outputs map[string]any, err error,
) (map[string]any, error) {
	code, text := "none", "the step was done"
	switch {
	case err != nil && verb.ReasonOf(err) == "":
		return outputs, err
	case err != nil:
		code, text = verb.ReasonOf(err), err.Error()
		outputs = nil // Nothing in them has been measured.
	default:
		for _, outcome := range s.Verb.Unmet(outputs) {
			text = outcome.Observed(outputs)
			if reason, _ := outputs[outcome.Reason].(string); reason != "" {
				code = reason
				break
			}
		}
	}
	all := map[string]any{spec.RefusalCode: code, spec.RefusalText: text}
	maps.Copy(all, outputs)
	if slices.Contains(s.Refused, code) {
		record.Note = "refused with " + code + ", as expected"
		return all, nil
	}
	no := shortfall{step: s, id: record.ID, observed: "not refused with " + spec.Choice(s.Refused) + ": " + text}
	if _, isJudged := e.aspectOf(record.Stage); isJudged { // Its criterion tells the failure.
		record.Status, record.Error = runfile.StepFailed, no.observed
	}
	no.outcome = spec.Outcome{Output: spec.RefusalCode, Yes: []any{spec.Choice(s.Refused)}}
	e.fail(no, record)
	return all, nil
}

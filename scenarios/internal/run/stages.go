package run

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/scenarios/internal/verb"
)

// The stages that are no aspect.
const (
	stageSetup     = "setup"
	stageEnding    = "ending"
	stageOnFailure = "on_failure"
	stageAlways    = "always"
)

// steps runs setup and stages, and judges each aspect when its steps are done. It reports whether all were done.
func (e *engine) steps(ctx context.Context) bool {
	s := e.options.Scenario
	e.record.PreparedMS = time.Since(e.start).Milliseconds()
	e.log.Add(runfile.Event{Kind: runfile.StageStarted, Stage: stageSetup, Judged: true})
	if !e.stepList(ctx, stageSetup, s.Setup) {
		return false
	}
	for _, stage := range s.Stages(e.options.Aspects) {
		e.log.Add(runfile.Event{Kind: runfile.StageStarted, Stage: stage.Aspect.ID, Judged: stage.Judged})
		began := time.Now()
		ok := e.stepList(ctx, stage.Aspect.ID, stage.Aspect.Steps)
		failures := len(e.record.Failures)
		if stage.Judged {
			e.judge(stage.Aspect, began)
		}
		if !ok || !e.pauseOnFailures(ctx, stage.Aspect.ID, failures) {
			return false
		}
	}
	return true
}

// pauseOnFailures pauses a run that is to, if it has more than so many failures. It reports whether the run goes on.
func (e *engine) pauseOnFailures(ctx context.Context, stage string, before int) bool {
	if told := e.record.Failures[before:]; len(told) > 0 && e.mode != PauseNever && ctx.Err() == nil {
		message := fmt.Sprintf("%s: expected %s, observed %s", told[0].Message, told[0].Expected, told[0].Observed)
		_, e.ended = e.pause(ctx, runfile.Pause{Failed: true, Stage: stage, Message: message})
	}
	return e.ended == nil
}

// stepList runs steps until one fails, or the run is to end.
func (e *engine) stepList(ctx context.Context, stage string, steps []*spec.Step) bool {
	for _, step := range steps {
		halted := ""
		if e.options.Until != step.ID && step.Undoes == nil {
			halted = e.env.Skip(step.Use)
		}
		if e.skips(ctx, stage, step, halted) {
			e.left = e.left[1:]
		} else if !e.outerStep(ctx, stage, step) {
			return false
		}
		if e.goTo == step.ID {
			e.goTo = ""
		}
		if e.endsAfter(step) {
			return false
		}
	}
	return true
}

// outerStep runs a step with the pauses around it, and reports whether the run goes on.
func (e *engine) outerStep(ctx context.Context, stage string, step *spec.Step) bool {
	if e.pausesBefore(step) {
		message := "paused before step " + step.ID + ": " + titleOf(step)
		if _, e.ended = e.pauseAt(ctx, step, runfile.Pause{Stage: stage, Message: message}); e.ended != nil {
			return false
		}
	}
	e.left = e.left[1:]
	for {
		failures := len(e.record.Failures)
		ok, again := e.attempt(ctx, stage, step)
		if !again {
			return ok && e.pauseOnFailures(ctx, stage, failures)
		}
	}
}

// endsAfter reports whether --until ends the run here, and records that.
func (e *engine) endsAfter(step *spec.Step) bool {
	if e.options.Until != step.ID {
		return false
	}
	e.cut = true
	e.tell(runfile.Unproven, runfile.Failure{
		Message: "the run ended after step " + step.ID + ", as --until asked", Expected: "every step of the run",
		Observed: fmt.Sprintf("%d steps left", len(e.left)),
	})
	return true
}

// skips reports whether a step is left out, and then records it so, with those inside it. why, unless it is "", is a
// reason for that which the caller has.
func (e *engine) skips(ctx context.Context, stage string, step *spec.Step, why string) bool {
	isByDefault := false
	if why = cmp.Or(why, e.skippedWith(step)); why == "" {
		why = e.unmetWhen(step)
		isByDefault = e.dependsOnlyOnDefaults(step)
	}
	e.mu.Lock()
	e.skipped[step] = why
	e.mu.Unlock()
	if why == "" {
		return false
	}
	if e.lacks(step.Feature) != "" {
		e.standIn(ctx, step)
	}
	aspect, isJudged := e.aspectOf(stage)
	for _, s := range spec.Walk([]*spec.Step{step}) {
		e.beginRound(s)
		e.mu.Lock()
		record := e.recordOf(stage, s)
		record.Status, record.Attempts, record.Note = runfile.StepSkipped, 0, "skipped: "+why
		record.OffByDefault = isByDefault
		e.record.Steps = append(e.record.Steps, record)
		e.mu.Unlock()
		if s == step || step.Loop == nil { // One line tells of a whole loop.
			e.log.Add(runfile.Event{Kind: runfile.StepEnded, Stage: stage, Step: &record})
		}
		for _, c := range s.Checks {
			if isJudged {
				e.skipCheck(e.stepCheckOf(aspect, s, c), "its step was skipped: "+why)
			}
		}
	}
	return true
}

// dependsOnlyOnDefaults reports a step whose `when` reads nothing but parameters that were not given.
func (e *engine) dependsOnlyOnDefaults(step *spec.Step) bool {
	if step.When == nil || e.lacks(step.Feature) != "" {
		return false
	}
	reads := append(step.When.Metric.Reads(), step.When.Value.Reads()...)
	for _, ref := range reads {
		if _, isGiven := e.options.Params[ref.Output]; ref.Step != "params" || isGiven {
			return false
		}
	}
	return len(reads) > 0
}

// attempt does a step. Where it fails the run may pause, and be told to do it
// again.
func (e *engine) attempt(ctx context.Context, stage string, step *spec.Step) (ok, again bool) {
	began, earlier := time.Now(), len(e.findings)
	failed, err := e.together(ctx, stage, step)
	if err == nil {
		return true, false
	}
	severity, f := e.findingOfError(ctx, failed, err, began)
	e.tell(severity, f)
	if e.mode != PauseNever && ctx.Err() == nil {
		order, pauseErr := e.pauseAt(ctx, step, runfile.Pause{Failed: true, Stage: stage, Message: fmt.Sprintf("step %s failed: %v", failed.ID, err)})
		if pauseErr == nil && order.Do == runfile.DoStep {
			e.forgiveSince(earlier)
			return false, true
		}
		e.ended = pauseErr
	}
	e.failed, e.envErr = true, severity == runfile.Unfit
	return false, false
}

// findingOfError weighs the error of a step that began at a moment.
func (e *engine) findingOfError(
	ctx context.Context, failed *spec.Step, err error, began time.Time,
) (runfile.Severity, runfile.Failure) {
	if _, isUnwritten := errors.AsType[*evidenceError](err); isUnwritten {
		return runfile.Unfit, e.unwritable(err)
	}
	severity, f := runfile.StepBroke, e.failureOf(failed, err)
	if ranOutOfTime(err) {
		if why, certain := e.excuse(ctx, began); why != "" {
			severity, f.Message = runfile.Unproven, f.Message+provesNothing+why
		} else if certain != "" {
			f.Message += "; " + certain
		}
	}
	if _, isEnvironment := errors.AsType[*verb.EnvironmentError](err); isEnvironment {
		severity = runfile.Unfit
	}
	return severity, f
}

// forgiveSince lowers the findings of a step that is done again. The run can no longer pass, and a violation stays.
func (e *engine) forgiveSince(first int) {
	for i := first; i < len(e.findings); i++ {
		if f := &e.findings[i]; f.Severity == runfile.StepBroke || f.Severity == runfile.Unfit {
			f.Severity = runfile.Unproven
		}
	}
}

package run

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/scenarios/internal/verb"
)

// step runs one step and records it.
func (e *engine) step(ctx context.Context, stage string, s *spec.Step) error {
	v, ok := verb.Lookup(s.Use)
	if !ok {
		return fmt.Errorf("no verb %s", s.Use) // the parser has looked it up
	}
	with, err := e.inputs(s)
	if s.Undoes != nil {
		with, err = e.undoInputs(ctx, s)
	}
	seen := &observed{Step: s, stage: stage, with: with}
	for _, o := range observers {
		if err == nil && o.approach != nil {
			o.approach(e, ctx, seen)
		}
	}
	if err == nil {
		seen.with, err = e.resolve(ctx, s, v, seen.with)
	}
	for _, o := range observers {
		if err == nil && o.begin != nil {
			o.begin(e, ctx, seen)
		}
	}
	seen.err = e.do(ctx, seen, err)
	for _, o := range observers {
		if o.leave != nil {
			o.leave(e, seen)
		}
	}
	return seen.err
}

// resolve replaces roles by the names of brokers, and steps by the ids of their latest rounds.
func (e *engine) resolve(ctx context.Context, s *spec.Step, v *verb.Verb, with map[string]any) (map[string]any, error) {
	for _, f := range v.Inputs.Fields {
		if id, ok := with[f.Name].(string); ok && f.Type.Kind == spec.KindStep {
			e.mu.Lock()
			with[f.Name] = e.recordID(id)
			e.mu.Unlock()
		}
	}
	ctx, cancel := withTimeout(ctx, s.Timeout)
	defer cancel()
	with, err := v.Resolve(verb.WithBlocks(ctx, e.blocksOf(s)), e.env, with)
	return with, because(ctx, err)
}

func withTimeout(ctx context.Context, timeout time.Duration) (context.Context, context.CancelFunc) {
	return context.WithTimeoutCause(ctx, timeout, fmt.Errorf("the step's timeout of %s has passed", timeout))
}

// recordOf is the record of a step that begins now. The caller holds mu.
func (e *engine) recordOf(stage string, s *spec.Step) runfile.Step {
	record := runfile.Step{
		ID: e.recordID(s.ID), Stage: stage, Use: s.Use, Title: titleOf(s), During: e.recordID(s.During),
		StartMS: time.Since(e.start).Milliseconds(), Status: runfile.StepOK, Attempts: 1, Implicit: s.Implicit,
	}
	if s.Within != nil {
		record.Within = e.recordID(s.Within.ID)
	}
	if s.Undoes != nil {
		record.Undoes = e.recordID(s.Undoes.ID)
	}
	return record
}

// do calls the verb of a step with its inputs, and records the step. err is why the inputs could not be had, if so.
func (e *engine) do(ctx context.Context, seen *observed, err error) error {
	s, stage, with := seen.Step, seen.stage, seen.with
	v, _ := verb.Lookup(s.Use)
	began := time.Now()
	e.mu.Lock()
	record := e.recordOf(stage, s)
	e.mu.Unlock()
	if err == nil {
		record.Inputs, record.Command = plain(with), commandOf(s, v, with)
		e.secrets.Learn(record.Inputs)
	}
	shown := record
	e.log.Add(runfile.Event{Kind: runfile.StepStarted, Stage: stage, Step: &shown})
	var out map[string]any
	if err == nil {
		parts := func(ctx context.Context, p verb.Part) error { return e.part(ctx, stage, record, p) }
		out, err = e.perform(verb.WithParts(ctx, parts), s, v, with, &record.Attempts)
	}
	e.sampler.see(e.env.Cluster.Brokers())
	e.env.Processes.LookForExits()

	e.mu.Lock()
	defer e.mu.Unlock()
	seen.out, seen.isDone = out, err == nil
	if out != nil {
		record.Note = v.Note(out)
	}
	if len(s.Refused) > 0 {
		out, err = e.refusal(s, &record, out, err)
		seen.wasRefused = out[spec.RefusalCode] != "none"
	} else if seen.isDone {
		e.noteShortfalls(stage, s, &record, out)
	}
	for _, o := range observers {
		if o.end != nil {
			o.end(e, seen)
		}
	}
	e.unproven[s.ID] = err != nil
	if out != nil {
		record.Outputs = plain(out)
		e.secrets.Learn(record.Outputs)
		if err == nil || ctx.Err() == nil { // what an interrupt cut short is no value to judge
			e.values[s.ID] = out
		}
		if delete(e.lastLooks, s.ID); ctx.Err() == nil && isUnmet(err) {
			e.lastLooks[s.ID] = out
		}
	}
	return cmp.Or(err, e.endStep(record, began, err))
}

// endStep records a step with the error that it ended with, if any. It returns why the record could not be written.
// The caller holds mu.
func (e *engine) endStep(record runfile.Step, began time.Time, err error) error {
	if err != nil {
		record.Status, record.Error = runfile.StepFailed, err.Error()
	}
	record.TookMS = time.Since(began).Milliseconds()
	e.record.Steps = append(e.record.Steps, record)
	e.log.Add(runfile.Event{Kind: runfile.StepEnded, Stage: record.Stage, Step: &record})
	// The record on disk stays near the truth for `runs` and `stop`.
	if err := e.saveRecord(); err != nil {
		return &evidenceError{err}
	}
	return nil
}

// evidenceError: what a run has seen could not be written.
type evidenceError struct{ error }

// Unwrap gives the cause.
func (e *evidenceError) Unwrap() error { return e.error }

// commandOf is what a person would type in place of a step with these inputs.
func commandOf(s *spec.Step, v *verb.Verb, with map[string]any) string {
	return v.CommandLine(func(name string) (string, bool) {
		value, given := with[name]
		if !given {
			if f, known := s.Verb.Inputs.Field(name); known && f.Default != nil {
				return spec.Format(f.Default), true
			}
			return "", false
		}
		return spec.Format(value), true
	})
}

// titleOf is the title of a step, or else its verb with its main input, unless an expression gives that.
func titleOf(s *spec.Step) string {
	main := s.With[s.Verb.Main]
	switch {
	case s.Title != "":
		return s.Title
	case s.Loop != nil:
		return s.Verb.Doc
	case main == nil || strings.Contains(main.String(), "${"):
		return s.Use
	case len(main.Items()) == 1:
		main = main.Items()[0]
	}
	return short(s.Use + ": " + main.String())
}

// unmetWhen says why the condition of a step keeps it from running, or is "". One without a value does not hold.
func (e *engine) unmetWhen(s *spec.Step) string {
	if why := e.lacks(s.Feature); why != "" || s.When == nil {
		return why
	}
	values := e.proven()
	e.noteRead(append(s.When.Metric.Reads(), s.When.Value.Reads()...))
	got, gotErr := s.When.Metric.Eval(values)
	want, wantErr := s.When.Value.Eval(values)
	holds, err := spec.Compare(s.When.Op, got, want)
	switch err = cmp.Or(gotErr, wantErr, err); {
	case err != nil:
		e.settleWhen(s, values, err)
		return fmt.Sprintf("it needs %s, but %v", s.When, err)
	case !holds:
		return fmt.Sprintf("it needs %s, and that is %s", s.When, spec.Format(got))
	}
	return ""
}

func (e *engine) inputs(s *spec.Step) (map[string]any, error) {
	with, known := map[string]any{}, e.known()
	for name, template := range s.With {
		value, err := template.Eval(known)
		if err != nil {
			return nil, fmt.Errorf("input %s: %w", name, err)
		}
		with[name] = value
	}
	return with, nil
}

// plain makes values fit for JSON: durations as text.
func plain(values map[string]any) map[string]any {
	out := map[string]any{}
	for name, value := range values {
		out[name] = plainValue(value)
	}
	return out
}

func plainValue(value any) any {
	switch value := value.(type) {
	case time.Duration:
		return value.String()
	case map[string]any:
		return plain(value)
	case []any:
		items := make([]any, len(value))
		for i, item := range value {
			items[i] = plainValue(item)
		}
		return items
	}
	return value
}

// perform calls the verb and repeats its read until the step's condition holds.
func (e *engine) perform(ctx context.Context, s *spec.Step, v *verb.Verb, with map[string]any, attempts *int) (map[string]any, error) {
	ctx, cancel := withTimeout(ctx, timeoutOf(s, with))
	defer cancel()
	call, err := v.NewCall(e.env, with)
	if err != nil {
		return nil, err
	}
	if v.Disturbs {
		defer e.sampler.watch()()
		handle, err := e.env.Traffic.BeginDisturbance(ctx, s.Use, e.secrets.Text(fmt.Sprint(plain(with))))
		if s.Undo == nil {
			defer e.env.Recorder.EndDisturbance(handle)
		} else {
			e.keepDisturbing(s, handle)
		}
		if err != nil {
			return nil, err
		}
	}
	out, err := call.Run(ctx)
	if s.Until == nil || err != nil && s.Verb.Risk != spec.ReadOnly {
		return out, because(ctx, err)
	}
	out, err = e.until(ctx, s, call, out, err, attempts)
	return out, because(ctx, err)
}

// timeoutOf is the bound on a step. Where the file gives none, a step may take as long as its inputs ask for.
func timeoutOf(s *spec.Step, with map[string]any) time.Duration {
	var longest time.Duration
	for _, value := range with {
		if d, ok := value.(time.Duration); ok && s.TimeoutGrows {
			longest = max(longest, d)
		}
	}
	return s.Timeout + longest
}

// because adds why the context ended, when that is why the step did.
func because(ctx context.Context, err error) error {
	if err == nil || ctx.Err() == nil {
		return err
	}
	cause := context.Cause(ctx)
	if cause == nil || errors.Is(cause, context.Canceled) {
		return fmt.Errorf("interrupted: %w", err)
	}
	if errors.Is(err, cause) {
		return err
	}
	return fmt.Errorf("%w (%w)", err, cause)
}

// failureOf tells a step that failed as what was expected and what was observed.
func (e *engine) failureOf(s *spec.Step, err error) runfile.Failure {
	f := runfile.Failure{
		Message: fmt.Sprintf("step %s (%s): %v", s.ID, s.Use, err), Expected: fmt.Sprintf("the step done within %s", s.Timeout), Observed: short(err.Error()),
		Evidence: e.evidence(), Repro: e.record.Repro,
	}
	if condition, ok := errors.AsType[*unmet](err); ok {
		f.Expected, f.Observed = condition.expected, condition.last+" "+condition.after
	}
	if deadline, ok := errors.AsType[*pastDeadline](err); ok { // whatever the step was about: it had no time
		f.Expected = fmt.Sprintf("the run at its end within %s", deadline.limit)
		f.Observed = fmt.Sprintf("step %s under way, %d more to come: %s", s.ID, len(e.left), f.Observed)
	}
	return f
}

package run

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios/internal/children"
	"github.com/ister-mq/ister/scenarios/internal/history"
	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/setups"
)

// evidence is where to look after a failed step.
func (e *engine) evidence() []string {
	files := []string{filepath.Join(e.dir, runfile.EventsFile)}
	// What brokers wrote, and what commands did that a run called, where there are.
	for _, name := range []string{"brokers", "broker-command", "hand"} {
		path := filepath.Join(e.dir, name)
		if _, err := os.Stat(path); err == nil {
			files = append(files, path)
		}
	}
	return files
}

// aftermath runs on_failure and always, saves the history, and ends the cluster.
// The run's context may be over; this has bounds of its own.
func (e *engine) aftermath(ctx context.Context, judged runfile.Verdict) {
	s := e.options.Scenario
	if e.env == nil {
		return
	}
	detached, enough := context.WithCancel(context.WithoutCancel(ctx))
	defer enough()
	if e.options.Hurry != nil {
		stop := onClosed(e.options.Hurry, enough)
		defer stop()
	}
	if judged == runfile.Interrupted || e.expired {
		e.env.KeepFindings(detached)
	}
	if judged != runfile.Pass && judged != runfile.Interrupted {
		e.onFailure(detached)
	}
	if len(s.Always) > 0 {
		e.undoBeforeAlways(detached)
		e.after(detached, stageAlways, s.Always)
	}
	e.machine.stop()
	e.sampler.stop() // before the cleanup, which would look like an outage
	e.env.Close()
	e.record.Leftovers = append(e.record.Leftovers, e.env.Leftovers()...)
	e.record.Leftovers = append(e.record.Leftovers, children.EndAll(e.dir, childGrace, e.env.Say)...)
	e.unwritten = e.journal.Close()
	keep := e.options.Keep == KeepAlways || (e.options.Keep == KeepOnFailure || e.keepsLate()) && judged != runfile.Pass
	if keep && judged != runfile.Interrupted {
		e.record.Kept = true
		return
	}
	bound, doing := closeMax, "ending the brokers"
	if _, ok := e.env.Cluster.(setups.Borrowed); ok {
		bound, doing = returnMax, "taking back what the run made on the cluster"
	}
	e.log.Add(runfile.Event{Kind: runfile.CleanupBegun, Text: doing})
	closing, cancel := context.WithTimeout(detached, bound)
	defer cancel()
	e.record.Leftovers = append(e.record.Leftovers, e.env.Cluster.Close(closing)...)
	if judged == runfile.Pass || judged == runfile.Interrupted {
		if err := removeData(e.dir); err != nil {
			e.record.Leftovers = append(e.record.Leftovers, err.Error())
		}
	}
}

// undoBeforeAlways undoes the faults of a short form whose ending was left out, as after an interrupt. Its `always`
// steps would otherwise wait for brokers that are frozen or dead. In a cluster that may be kept, dead ones stay so.
func (e *engine) undoBeforeAlways(ctx context.Context) {
	hasHit := func(l *lasting) bool { return l.with != nil }
	if !e.options.Scenario.Short || !slices.ContainsFunc(e.lasting, hasHit) {
		return
	}
	e.log.Add(runfile.Event{Kind: runfile.StageStarted, Stage: stageEnding, Judged: true})
	e.undoLasting(ctx, !e.mayBeKept() && !e.keepsLate())
}

func (e *engine) mayBeKept() bool {
	return e.options.Keep == KeepAlways || e.options.Keep == KeepOnFailure
}

// keepsLate reports a run that should have paused on a failure and had no time left to do so. Its cluster stays, to
// be looked at, where it can outlive the runner.
func (e *engine) keepsLate() bool {
	kept := e.options
	kept.Keep = KeepAlways
	return e.expired && e.options.Pause == PauseOnFailure && keepable(kept) == nil
}

// onClosed calls f once done is closed, unless stop was called before.
func onClosed(done <-chan struct{}, f func()) (stop func()) {
	over := make(chan struct{})
	go func() {
		select {
		case <-done:
			f()
		case <-over:
		}
	}()
	return func() { close(over) }
}

// after runs steps that must not change the verdict; each is tried whatever
// became of the one before.
func (e *engine) after(ctx context.Context, stage string, steps []*spec.Step) {
	ctx, cancel := context.WithTimeout(ctx, aftermathMax)
	defer cancel()
	e.isAfterVerdict = true
	e.log.Add(runfile.Event{Kind: runfile.StageStarted, Stage: stage, Judged: true})
	for _, step := range steps {
		if !e.skips(ctx, stage, step, "") {
			_, _ = e.together(ctx, stage, step) // recorded with the step
		}
	}
}

// onFailure runs the steps of on_failure, once in a run.
func (e *engine) onFailure(ctx context.Context) {
	if steps := e.options.Scenario.OnFailure; len(steps) > 0 && !e.hasRunOnFailure {
		e.hasRunOnFailure = true
		e.after(ctx, stageOnFailure, steps)
	}
}

// findInterrupt gives an interrupted run its only failure, since the others may follow from the interrupt.
func (e *engine) findInterrupt(ctx context.Context) {
	message := "interrupted"
	switch cause := context.Cause(ctx); {
	case errors.Is(e.ended, errExpired):
		message = e.ended.Error()
	case cause != nil && !errors.Is(cause, context.Canceled):
		message = cause.Error()
	}
	for i := range e.findings {
		if f := &e.findings[i]; f.Severity > runfile.Noted {
			f.Message = ""
		}
	}
	e.tell(runfile.Terminated, runfile.Failure{
		Message: message, Expected: "the run at its end", Observed: fmt.Sprintf("ended with %d steps left", len(e.left)),
	})
}

// finish writes what is left of the evidence. A run whose evidence is not whole is
// a fault of the environment, unless a violation was seen: it is no pass.
func (e *engine) finish() {
	r := e.record
	r.Store(e.findings)
	r.Verdict, r.EndedAt, r.TookMS = e.findings.Verdict(), time.Now().UTC(), time.Since(e.start).Milliseconds()
	e.evidenceLost(e.unwritten)
	r.ExitCode = r.Exit()
	e.log.Add(runfile.Event{Kind: runfile.RunEnded, Text: string(r.Verdict)})
	// This may replace the file of the events, so it comes after the last one. It comes before the reports, which may
	// cut a secret short when they quote a log.
	e.evidenceLost(errors.Join(scrubRecord(e.secrets, r), scrubFiles(e.secrets, e.dir, r)))
	var err error
	var seen *history.History
	if e.env != nil {
		seen = e.env.Recorder.Snapshot()
	}
	if reportsErr := writeReports(e.dir, r, seen, e.options.Reports); err == nil {
		err = reportsErr
	}
	if err == nil {
		err = e.log.Err()
	}
	if stateErr := e.saveState(runfile.StateEnded, nil); err == nil {
		err = stateErr
	}
	if err != nil {
		e.evidenceLost(err)
		_ = writeReports(e.dir, r, seen, e.options.Reports) // those that can be written say so
	}
	e.evidenceLost(errors.Join(scrubRecord(e.secrets, r), scrubReports(e.secrets, e.dir))) // They also quote the history.
	if e.options.Concluding != nil {
		e.options.Concluding(r)
	}
	if err := conclude(e.dir, r); err != nil {
		e.evidenceLost(err)
		_ = r.Save(e.dir) // what there is says so
	}
}

// evidenceLost notes that a part of the evidence could not be written; nil is none.
func (e *engine) evidenceLost(err error) {
	r := e.record
	if err == nil {
		return
	}
	e.tell(runfile.Unfit, e.unwritable(err))
	// That has derived the failures anew, with their secrets. finish tells of a scrubber that does not work.
	_ = scrubRecord(e.secrets, r)
	r.Verdict = e.findings.Verdict()
	r.ExitCode = r.Exit()
}

// unwritable is the failure of what could not be written.
func (e *engine) unwritable(err error) runfile.Failure {
	return runfile.Failure{
		Message: "write the evidence: " + short(err.Error()), Expected: "room and leave to write in " + e.options.RunsDir + ", or another directory with --runs-dir", Observed: short(err.Error()),
	}
}

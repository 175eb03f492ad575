package run

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/scenarios/internal/verb"
	"github.com/ister-mq/ister/setups"
)

// The bounds of the steps that end a run.
const (
	undoMax      = 2 * time.Minute
	resumeWithin = time.Minute
	flushMax     = 30 * time.Second
	verifyMax    = 2 * time.Minute
	// A load of any size is read back, as long as records keep coming.
	readStall = 30 * time.Second
	readMax   = 12 * time.Hour
)

// end does what no author has to remember: it undoes the faults that last, stops every load, and judges all that was
// written. isComplete says that every step has run.
func (e *engine) end(ctx context.Context, isComplete bool) {
	isShort := e.options.Scenario.Short
	// After a failed step the cluster is left as it is for whoever wants to look at it. In the short form, a loss is
	// still looked for, since it is the graver news.
	looksAnyway := isShort && e.failed && !e.envErr && !e.expired && e.ended == nil && !e.mayBeKept()
	if ctx.Err() != nil || !isComplete && !looksAnyway {
		return
	}
	failures := len(e.record.Failures)
	if isComplete {
		e.settleLasting(ctx)
		e.failUnread(ctx)
	} else {
		e.onFailure(ctx) // while the faults last
	}
	open := xslices.Filter(e.workloads.all, (*workload).isOpen)
	if len(open) > 0 {
		e.env.Traffic.WriteToDeleted(false)
	}
	if len(open) > 0 || isShort && len(e.lasting) > 0 {
		e.log.Add(runfile.Event{Kind: runfile.StageStarted, Stage: stageEnding, Judged: true})
		// A broker that a file of the long form leaves dead stays so if the records can be read without it.
		brokers := e.env.Cluster.Brokers()
		running := xslices.Count(brokers, func(b setups.Broker) bool { return b.Running })
		e.undoLasting(ctx, isShort || running <= len(brokers)/2)
	}
	if isComplete {
		e.awaitChanges(ctx)
		open = xslices.Filter(e.workloads.all, (*workload).isOpen)
	}
	if isShort && isComplete {
		e.judgeResumption(ctx)
	}
	for _, w := range open {
		if w.family == loads && !w.isOver {
			// A send without an answer is of unknown outcome, which the verdict allows for.
			stop := e.implicit(w.name+" stop", "Stop "+w.String(), "load.stop", flushMax)
			_, _ = e.doImplicit(ctx, stageEnding, stop, w.inputs())
			w.isOver = true
		}
	}
	for _, f := range families {
		for _, w := range slices.Clone(e.workloads.all) {
			if w.family == f && ctx.Err() == nil {
				e.concludeWorkload(ctx, w, slices.Contains(open, w))
			}
		}
	}
	if isComplete && ctx.Err() == nil {
		e.measureTraffic()
		for _, inquire := range inquiries {
			inquire(e, ctx)
		}
		e.pauseOnFailures(ctx, stageEnding, failures)
	}
}

// isOpen reports a workload that has to be read back, and can be.
func (w *workload) isOpen() bool {
	return !w.isFinal && w.gone == ""
}

// implicit is a step that the runner adds.
func (e *engine) implicit(name, title, use string, timeout time.Duration) *spec.Step {
	signature, _ := verb.Registry{}.Signature(use)
	return &spec.Step{ID: e.freeID(name), Title: title, Use: use, Verb: signature, Timeout: timeout, Implicit: true}
}

func (e *engine) doImplicit(
	ctx context.Context, stage string, s *spec.Step, with map[string]any,
) (map[string]any, error) {
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	seen := &observed{Step: s, stage: stage, with: with}
	err := e.do(verb.WithStep(ctx, s.ID, nil), seen, nil)
	return seen.out, err
}

// implicitCheck is a criterion of the runner on a workload, before it is judged.
func (e *engine) implicitCheck(w *workload, id, title string) runfile.Check {
	name := w.label()
	if name != loads.what {
		title += " (" + name + ")"
	}
	return runfile.Check{
		Aspect: e.record.Aspects[len(e.record.Aspects)-1],
		ID:     notInID.ReplaceAllString(strings.ToLower(name), "_") + "_" + id,
		Title:  title, Metric: id, Op: "==", Expected: "true", Observed: "no value", Status: runfile.NotEvaluated,
		Implicit: true,
	}
}

// resumptionTitle says what a wait at the end shows. A load that has sent its last record tries no partition.
func resumptionTitle(load verb.LoadState) string {
	if load.IsEndless {
		return "the load's partitions take records at the end"
	}
	return "no send is stuck at the end"
}

// judgeResumption sees that every partition of a load takes records again.
func (e *engine) judgeResumption(ctx context.Context) {
	for _, state := range e.env.Traffic.Loads() {
		w := e.workloads.find(loads, state.ID)
		if w == nil || !state.IsWriting || w.gone != "" {
			continue
		}
		began := time.Now()
		step := e.implicit(w.name+" resumed", "Wait for the load's partitions", "load.wait", 2*resumeWithin)
		with := map[string]any{"load": w.name, "per_partition": int64(1), "within": resumeWithin}
		out, err := e.doImplicit(ctx, stageEnding, step, with)
		c := e.implicitCheck(w, "resumes", resumptionTitle(state))
		c.Step, c.Metric = step.ID, step.ID+".reached"
		if err != nil {
			c.Detail = err.Error()
			e.addCheck(c)
			continue
		}
		c.Value, c.Observed, c.Detail = out["reached"], spec.Format(out["reached"]), spec.Format(out["why"])
		if c.Value == true {
			c.Status = runfile.CheckPass
		} else {
			e.judgeMiss(ctx, &c, began)
		}
		e.addCheck(c)
	}
}

// readBack runs the verifier of a workload.
func (e *engine) readBack(ctx context.Context, stage string, w *workload) error {
	f, with, timeout := w.family, w.inputs(), verifyMax
	if f.drain != "" && !w.isHalted && !w.isAtRest {
		wait := e.implicit(w.label()+" wait", "Wait for "+w.String(), f.drain, verifyMax)
		w.drainBegan = time.Now()
		_, w.undrained = e.doImplicit(ctx, stage, wait, w.inputs())
	}
	name := w.label()
	if f == loads {
		with["stall"], timeout, name = readStall, readMax, w.name
		if w.restoredTo != nil {
			with["restored_to_ns"] = w.restoredTo
		}
	}
	step := e.implicit(name+" verify", "Read back and judge "+w.String(), f.verifier, timeout)
	_, err := e.doImplicit(ctx, stage, step, with)
	return err
}

// concludeWorkload reads a workload back if it is open, and judges it.
func (e *engine) concludeWorkload(ctx context.Context, w *workload, isOpen bool) {
	why := w.gone
	if isOpen && w.isAtRest {
		// A read of a wiped partition would only run out of time. findOffline tells of it.
		stranded, _ := e.env.Stranded(ctx, w.topics)
		w.isFinal = stranded.IsWiped
		isOpen = !stranded.IsWiped
	}
	if isOpen {
		err := e.readBack(ctx, stageEnding, w)
		if err != nil && e.undoLasting(ctx, true) {
			err = e.readBack(ctx, stageEnding, w)
		}
		if err != nil {
			why = err.Error()
		}
	}
	if w.last != nil {
		e.judgeTallies(w)
		e.judgeDrain(ctx, w)
	}
	for _, deletion := range w.unread {
		e.judgeUnread(w, "deleted_read_back", deletion)
	}
	if err := e.env.Traffic.UnreadOffsets(w.name); w.family == groups && err != nil {
		e.judgeUnread(w, "reset_read_back", "their offsets were not read before they were replaced: "+err.Error())
	}
	if w.isEmpty() {
		e.judgeEmpty(w)
	}
	if later := e.ackedSinceGone(w); later > 0 {
		e.judgeUnread(w, "read_back", fmt.Sprintf("%s; records acknowledged after that: %d; "+
			"write them with another load or stream", cmp.Or(w.gone, "a step deleted one of its topics"), later))
		return
	}
	switch {
	case w.isFinal, why == "": // The groups of a load that has a standby in its place were read while they went on.
		e.hold(w.about())
	case e.mayLeaveUnread(w):
		c := e.implicitCheck(w, "read_back", readBackTitle)
		e.notJudged(c, w.about(), fmt.Sprintf("What happened to %s after it was last read back is not judged", w), why)
	default:
		e.judgeUnread(w, "read_back", why)
	}
}

const readBackTitle = "all that was written is read back"

// judgeUnread tells of records or offsets that were never read back, which is no pass.
func (e *engine) judgeUnread(w *workload, id, why string) {
	c := e.implicitCheck(w, id, readBackTitle)
	c.Detail = fmt.Sprintf("%s cannot be read back: %s", w, short(why))
	e.findings.Add(runfile.Unproven, w.about(), short(why))
	e.addCheck(c)
}

// mayLeaveUnread reports a workload that the file has judged, and has then destroyed or put out of reach on purpose.
func (e *engine) mayLeaveUnread(w *workload) bool {
	// The verdict on a load covers the deliveries to its groups and its queue, but not what transactions have written.
	isCovered := w.source != nil && w.source.last != nil && w.family.drain == ""
	isJudged := w.last != nil || isCovered
	return isJudged && (w.gone != "" || w.isDisturbed && e.expectsOutage(0))
}

// refusalOutputs have, for each output by which a check can expect a load to be refused, its value if it were not.
var refusalOutputs = map[string]any{
	"acked": countMax, "acked_after": countMax, "reached": true, "errors": int64(0), "failed": int64(0),
	"refused_sends": int64(0), "given_up": int64(0), "refusals": []any{}, "given_up_with": []any{},
}

// judgeEmpty tells of a workload without an acknowledged record. A step that writes a stream fails for that itself.
func (e *engine) judgeEmpty(w *workload) {
	expectsRefusal := func(s runfile.Step) bool {
		isOfLoad := strings.HasPrefix(s.Use, "load.") && e.workloads.find(loads, s.Inputs["load"]) == w
		for output, other := range refusalOutputs {
			if isOfLoad && e.pins(spec.Ref{Step: s.ID, Output: output}, other) {
				return true
			}
		}
		return false
	}
	if w.family != loads || slices.ContainsFunc(e.record.Steps, expectsRefusal) {
		e.remark("No record of %s was acknowledged, so none could be lost.", w)
		return
	}
	e.unprove(w.about(), "none was acknowledged, so none could be lost",
		fmt.Sprintf("some, or a step that says so: {load.stop: {load: %s}, expect: acked == 0}", w.name))
}

// judgeDrain tells of a workload that never got to the end of its input. Its verifier then counts nothing as missing.
func (e *engine) judgeDrain(ctx context.Context, w *workload) {
	if w.undrained == nil || ctx.Err() != nil {
		return
	}
	c := e.implicitCheck(w, "processed", "all records are processed at the end")
	c.Value, c.Observed, c.Detail = false, "false", short(w.undrained.Error())
	if e.options.Scenario.Short { // A file of the long form has not asked for this criterion, which stays undecided.
		e.judgeMiss(ctx, &c, w.drainBegan)
	}
	e.addCheck(c)
}

// isEmpty reports a workload whose last read had no acknowledged record to look for.
func (w *workload) isEmpty() bool { return w.last["acked"] == int64(0) }

// notJudged says in the verdict that a criterion of the runner was left out.
func (e *engine) notJudged(c runfile.Check, about runfile.About, what, why string) {
	e.skipCheck(c, short(why))
	e.find(runfile.Noted, about, runfile.Failure{Message: what + ": " + short(why) + ".", Observed: short(why)})
}

// judgeTallies adds a criterion for each tally of the last read that the file has not judged itself.
func (e *engine) judgeTallies(w *workload) {
	step, isShort := w.verifiers[len(w.verifiers)-1], e.options.Scenario.Short
	isRead := func(f tally) bool { return e.read[spec.Ref{Step: step.ID, Output: f.output}] }
	isMissed := func(f tally) bool { return e.missed[spec.Ref{Step: step.ID, Output: f.output}] }
	isReadIn := func(s *spec.Step) bool {
		return slices.ContainsFunc(w.family.tallies, func(f tally) bool {
			return e.read[spec.Ref{Step: s.ID, Output: f.output}]
		})
	}
	hasOwnChecks := isReadIn(step) || w.wasReopened && slices.ContainsFunc(w.verifiers, isReadIn)
	isFound := func(f tally) bool { return w.last[f.output] != int64(0) }
	expected := xslices.Filter(w.family.tallies, func(f tally) bool { return isFound(f) && e.expects(w, f) })
	for _, f := range w.family.tallies {
		// A file that judges the read in its own way is told only of what it overlooks, or allows.
		if !isFound(f) && (isRead(f) || isRead(total) || !isShort && hasOwnChecks) {
			continue
		}
		if isFound(f) && (isMissed(f) || isMissed(total)) {
			e.findings.Add(runfile.Unproven, w.about(), "a check of the file does not hold for its "+f.title)
			continue
		}
		c := e.implicitCheck(w, f.id, f.title)
		c.Step, c.Metric, c.Expected = step.ID, step.ID+"."+f.output, "0"
		c.Value, c.Observed, c.Status = w.last[f.output], spec.Format(w.last[f.output]), runfile.CheckPass
		if isFound(f) {
			c.Status, c.Detail = runfile.CheckFail, spec.Format(w.last[w.family.why])
		} else if acked, ok := w.last["acked"]; ok && f.id == "lost" {
			c.Detail = spec.Format(acked) + " acknowledged"
		}
		if why := w.excuse(f, expected, isShort); isFound(f) && why != "" {
			about := runfile.About{Kind: w.about().Kind, Subject: f.title + " of " + w.String()}
			e.notJudged(c, about, fmt.Sprintf("Of %s, %s (%s) are not judged", w, f.title, c.Observed), why)
			continue
		}
		if isFound(f) && f == total && !isShort && w.hasStrangers() {
			c.Status = runfile.NotEvaluated
			c.Detail += "; if another program writes to its topics, add: expect: violations == phantom_or_corrupt"
		}
		if isFound(f) {
			e.findings.Add(c.Severity(), w.about(), c.Observed+" "+f.title)
		}
		e.addCheck(c)
	}
}

// findUnconcluded finds the workloads that the ending has not got to.
func (e *engine) findUnconcluded() {
	for _, w := range e.workloads.all {
		isIts := func(f runfile.Finding) bool { return f.About == w.about() }
		if !w.isFinal && !slices.ContainsFunc(e.findings, isIts) {
			e.findings.Add(runfile.Unproven, w.about(), "they were not read back after the last step")
		}
	}
}

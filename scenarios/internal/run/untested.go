package run

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/scenarios/internal/verb"
)

// How long a fault has to last for the cluster or a client to meet it.
const (
	// faultMin is for a fault that ends when some steps have, whose length nobody has chosen.
	faultMin = 100 * time.Millisecond
	// faultForMin is for one with `for`. A load of the default rate sends one record in this time.
	faultForMin = 10 * time.Millisecond
)

// effort is a fault, a loop or a step with a `when`, and whether it has done its part in any round.
type effort struct {
	about    runfile.About
	why      string     // why it has not; "" if it has
	expected string     // what to write instead
	undone   *spec.Step // the step that was not done; nil for a fault that was
}

// settle takes account of one round of an effort. The caller holds mu.
func (e *engine) settle(round effort) {
	at := slices.IndexFunc(e.efforts, func(old effort) bool { return old.about == round.about })
	switch {
	case e.isAfterVerdict:
	case at < 0:
		e.efforts = append(e.efforts, round)
	case e.efforts[at].why != "":
		e.efforts[at] = round
	}
}

// findUntested finds the faults without an effect, and the steps that were left out although the file does not say so.
func (e *engine) findUntested(context.Context) {
	for _, f := range e.efforts {
		switch {
		case f.why == "":
			e.hold(f.about)
		case f.undone != nil && e.mayHaveNothingToClearUp(f.undone):
			e.note(f.about, f.why)
		default:
			e.unprove(f.about, f.why, f.expected)
		}
	}
}

// mayHaveNothingToClearUp reports steps that only put the cluster in order, in a run that has tested something else.
func (e *engine) mayHaveNothingToClearUp(undone *spec.Step) bool {
	steps := spec.Flatten([]*spec.Step{undone})
	isRestart := func(s *spec.Step) bool { return s.Use == "broker.restart" }
	isFault := func(s *spec.Step) bool {
		return s.Verb.Undo != "" || s.Use != "admin" && isDisturbance(s) && !isRestart(s)
	}
	changes := func(s *spec.Step) bool { return s.Loop == nil && s.Verb.Risk != spec.ReadOnly }
	hasTested := e.hasDisturbed || e.hasChecked && !slices.ContainsFunc(steps, isRestart)
	return hasTested && slices.ContainsFunc(steps, changes) && !slices.ContainsFunc(steps, isFault)
}

// findSkipped names the first fault that its `when` has skipped in a run without any other, or such a check. A misspelt
// value in a row of a table does that.
func (e *engine) findSkipped(context.Context) {
	for _, s := range e.options.Scenario.AllSteps() {
		isTold := slices.ContainsFunc(e.efforts, func(f effort) bool { return f.undone == s })
		hasOther := e.hasDisturbed || e.hasChecked && s.Verb.Undo == "" && !isDisturbance(s)
		if why := e.skipped[s]; why != "" && s.When != nil && isTest(s) && !isTold && !hasOther {
			e.remark("Step %s was skipped, and no step like it was done: %s.", s.ID, short(why))
			return
		}
	}
}

// findNothingJudged finds a run without an acknowledged record, and without a check on a step that could have failed.
func (e *engine) findNothingJudged(context.Context) {
	hasRecords := slices.ContainsFunc(e.workloads.all, func(w *workload) bool { return !w.isEmpty() })
	if len(e.record.Criteria) == 0 || !hasRecords && !e.hasChecked {
		e.tell(runfile.Unproven, runfile.Failure{
			Message: "the run has judged nothing", Observed: "none that was judged",
			Expected: "a load, an expect, or a criterion that reads a step's output",
		})
	}
}

// isDisturbance reports a step that disturbs the cluster by being done. A fault has to take effect besides.
func isDisturbance(s *spec.Step) bool {
	v, _ := verb.Lookup(s.Use)
	switch {
	case s.Implicit, s.Loop != nil, s.Verb.Undo != "", s.Undoes != nil:
		return false
	case s.Use == "admin":
		return isDisruptive(s)
	}
	return v.Disturbs && !v.IsUndo() || s.Use == "broker.restart"
}

// isTest reports steps that would disturb the cluster or judge it, so that a run without them is another run.
func isTest(steps ...*spec.Step) bool {
	return slices.ContainsFunc(spec.Flatten(steps), func(s *spec.Step) bool {
		v, _ := verb.Lookup(s.Use)
		return v.Disturbs || s.Verb.Undo != "" || isDisruptive(s) || len(s.Checks) > 0
	})
}

func isDisruptive(s *spec.Step) bool {
	return s.Verb.Risk == spec.Disruptive || s.Verb.Risk == spec.Destructive
}

// settleLoop notes whether a loop had a round. The caller holds mu.
func (e *engine) settleLoop(loop *spec.Step, rounds int) {
	round := effort{about: runfile.About{Kind: "step", Subject: "the loop " + loop.ID}, undone: loop}
	if rounds == 0 {
		round.why = fmt.Sprintf("it had no round, since %s gave no item", loop.Loop.Over)
		round.expected = "a round, or a line on the loop that allows for none: when: len(LIST) > 0"
	}
	if isTest(loop) {
		e.settle(round)
	} else if rounds == 0 {
		e.remark("The loop %s had no round.", e.recordID(loop.ID))
	}
}

// settleWhen notes a step that is skipped since its condition has no value, although every step that it reads was done.
// That is a slip, such as a misspelt member, and no choice of the file.
func (e *engine) settleWhen(s *spec.Step, values spec.Values, err error) {
	isMissing := func(ref spec.Ref) bool { return values[ref.Step] == nil }
	if !isTest(s) || slices.ContainsFunc(append(s.When.Metric.Reads(), s.When.Value.Reads()...), isMissing) {
		return
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.settle(effort{
		about: runfile.About{Kind: "step", Subject: "step " + s.ID}, why: fmt.Sprintf("its when has no value: %v", err),
		expected: "a when that is true or false; ?? allows for a missing member", undone: s,
	})
}

// waitForRecords are the verbs that change nothing, and end only when records have gone through the cluster.
var waitForRecords = []string{"load.wait", "app.wait", "transactions.wait", "message.consume", "store.read"}

// noteStepUnderFaults tells the faults that last of a step of the file that has ended. The caller holds mu.
func (e *engine) noteStepUnderFaults(seen *observed) {
	s, outputs := seen.Step, seen.out
	if s.Implicit {
		return
	}
	isUndoneByIt := func(l *lasting) bool { return l.step.Verb.Undo == s.Use }
	isUndo := s.Undoes != nil || slices.ContainsFunc(e.lasting, isUndoneByIt)
	changes := s.Verb.Risk != spec.ReadOnly && s.Verb.Undo == "" && s.Use != "load.stop"
	isEnded := func(broker string) bool {
		return isRestart(s.Verb.Undo) && slices.Contains(verb.BrokersIn(outputs["broker"]), broker)
	}
	for _, l := range e.lasting {
		if l.with == nil || s.Undoes == l.step {
			continue
		}
		l.hasSeenStep = l.hasSeenStep || s.Use != l.step.Verb.Undo
		l.hasMetRequest = l.hasMetRequest || !isUndo && (changes || slices.Contains(waitForRecords, s.Use))
		// To end a broker under its fault is a change, and no wait would let the fault do more to it.
		l.hasMetRequest = l.hasMetRequest || slices.ContainsFunc(verb.BrokersIn(l.outputs["broker"]), isEnded)
		e.noteTargets(l)
	}
}

// settleFault notes whether a fault has tested anything, when it ends or the steps do. One that ends a process has,
// however soon it is undone. The caller holds mu.
func (e *engine) settleFault(l *lasting) {
	if !l.isUnsettled() {
		return
	}
	l.isSettled = true
	lasted, why := time.Since(l.since), ""
	missed := e.withoutEffect(l)
	switch {
	case l.endsProcesses():
	case missed != "":
		why = missed
	case e.hasLasted(l):
	case l.step.For != nil && !l.isEndedEarly:
		why = fmt.Sprintf("it lasted only %s; give for at least %s", l.least, faultForMin)
	case !l.hasSeenStep:
		why = "no step ran while it lasted; give it for or while"
	default:
		why = fmt.Sprintf("it lasted only %s; give it for, or put load.wait under it",
			lasted.Round(100*time.Microsecond))
	}
	e.hasDisturbed = e.hasDisturbed || why == "" && !l.endsSpike()
	e.settle(effort{about: aboutFault(l.step), why: why, expected: "a fault that takes effect and lasts, or a when on it"})
}

// hasLasted reports that a fault has had the time that it needs. The caller holds mu.
func (e *engine) hasLasted(l *lasting) bool {
	isLongEnough := l.least >= faultForMin || l.hasSeenStep && time.Since(l.since) >= faultMin
	return isLongEnough || l.hasMetRequest || l.endsSpike() || e.isMeasured(l.step)
}

func aboutFault(s *spec.Step) runfile.About {
	return runfile.About{Kind: "fault", Subject: fmt.Sprintf("the fault %s (%s)", s.ID, s.Use)}
}

// isMeasured reports a fault whose step sees its own effect, as connections.fill does, if a check reads what it saw.
func (e *engine) isMeasured(fault *spec.Step) bool {
	readsEffect := func(ref spec.Ref) bool {
		return ref.Step == fault.ID && ref.Output != "broker" && ref.Output != "fault"
	}
	return len(fault.Verb.Done) > 0 && slices.ContainsFunc(checksOf(e.options.Scenario.Aspects),
		func(c *spec.Check) bool { return slices.ContainsFunc(c.Reads(), readsEffect) })
}

// settleLasting settles the faults that no step has undone.
func (e *engine) settleLasting(ctx context.Context) {
	e.prolong(ctx, func(*lasting) bool { return true })
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, l := range e.lasting {
		e.settleFault(l)
	}
}

package run

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/setups"
)

// lasting is a fault that has an undo, and has not been undone.
type lasting struct {
	step          *spec.Step
	with, outputs map[string]any // nil until its step is done
	since         time.Time
	trial         *trial // nil until its step is done
	isPartial     bool   // its step has failed after it had hit, so only the ending undoes it
	disturbance   *int   // the recorder's handle, if the engine keeps the disturbance open

	// What settleFault goes by.
	least         time.Duration // its `for`, once that has passed
	hasHitProcess bool          // one of its brokers has run under it
	hasHitLink    bool          // and so has a broker at the other end of its links
	isEndedEarly  bool          // a step of the file has undone it
	hasSeenStep   bool          // a step of the file has ended under it
	hasMetRequest bool          // one of them has changed something, or has waited for records
	isSettled     bool
}

// undoInputs are those inputs and outputs of the fault whose names its undo has as inputs.
func (l *lasting) undoInputs(undo spec.Signature) map[string]any {
	with := map[string]any{}
	for _, from := range []map[string]any{l.with, l.outputs} {
		for _, name := range undo.Inputs.Names() {
			if value := from[name]; value != nil && value != "" {
				with[name] = value
			}
		}
	}
	return with
}

// endsProcesses reports a fault that is undone by starting brokers.
func (l *lasting) endsProcesses() bool { return isRestart(l.step.Verb.Undo) }

// isUnsettled reports a fault that has begun in full, and of which settleFault has not taken account.
func (l *lasting) isUnsettled() bool { return l.with != nil && !l.isPartial && !l.isSettled }

// endsSpike reports a load.rate that lowers the rate of an earlier one. It is an undo, and has nothing to test.
func (l *lasting) endsSpike() bool {
	rate, _ := l.with["rate"].(int64)
	previous, _ := l.outputs["previous"].(int64)
	return l.step.Use == "load.rate" && rate < previous
}

// keepDisturbing leaves the disturbance of a fault open until the fault is undone. A broker that was killed for three
// seconds has disturbed the cluster for that long.
func (e *engine) keepDisturbing(fault *spec.Step, handle int) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.dropLasting(func(l *lasting) bool { return l.step == fault && !l.isPartial }) // of an attempt that failed
	e.lasting = append(e.lasting, &lasting{step: fault, disturbance: &handle})
}

// noteFault notes that a step has begun a fault, or ended some. The caller holds mu.
func (e *engine) noteFault(seen *observed) {
	s, with, outputs := seen.Step, seen.with, seen.out
	if !seen.isDone {
		e.notePartialFault(s, with, outputs)
		return
	}
	for _, l := range e.lasting {
		if l.isEndedBy(s, with, outputs) {
			l.isEndedEarly = true
			e.settleFault(l)
		}
	}
	e.dropLasting(func(l *lasting) bool {
		if s.Undoes != nil {
			return l.step == s.Undoes && !l.isPartial
		}
		isSame := func(input string) bool { return with[input] == nil || with[input] == l.outputs[input] }
		isSameGroup := with["group"] == nil || with["group"] == l.with["group"]
		isMeant := isSame("broker") && isSame("fault") && isSameGroup
		return (l.step.Undo == nil || l.isPartial) && l.step.Verb.Undo == s.Use && isMeant
	})
	if s.Verb.Undo == "" {
		return
	}
	l, isOpen := xslices.Find(e.lasting, func(l *lasting) bool { return l.step == s && l.with == nil })
	if !isOpen {
		l = &lasting{step: s}
		e.lasting = append(e.lasting, l)
	}
	l.with, l.outputs, l.since = with, outputs, time.Now()
	l.trial = e.trials[e.recordID(s.ID)]
	e.noteTargets(l)
}

// notePartialFault notes a fault whose step has failed, if its outputs say that it may have hit a broker before that.
// The caller holds mu.
func (e *engine) notePartialFault(s *spec.Step, with, outputs map[string]any) {
	number, _ := outputs["fault"].(int64)
	stopped, _ := outputs["stopped"].([]any)
	brokers, _ := outputs["brokers"].([]any)
	if hasHit := number > 0 || len(stopped)+len(brokers) > 0; hasHit && s.Verb.Undo != "" {
		e.lasting = append(e.lasting, &lasting{step: s, with: with, outputs: outputs, since: time.Now(), isPartial: true})
	}
}

// dropLasting forgets faults, and ends their disturbances. The caller holds mu.
func (e *engine) dropLasting(isOver func(*lasting) bool) {
	e.lasting = slices.DeleteFunc(e.lasting, func(l *lasting) bool {
		over := isOver(l)
		if over {
			e.settleFault(l)
		}
		if over && l.trial != nil {
			l.trial.undoneAt = e.env.Recorder.Now()
		}
		if over && l.disturbance != nil {
			e.env.Recorder.EndDisturbance(*l.disturbance)
		}
		return over
	})
}

// lastingOf is the fault that a step has begun, if it lasts.
func (e *engine) lastingOf(fault *spec.Step) (*lasting, bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	return xslices.Find(e.lasting, func(l *lasting) bool { return l.step == fault && l.with != nil && !l.isPartial })
}

// undoInputs waits until a fault has lasted as long as its step says, and gives the inputs of its undo.
func (e *engine) undoInputs(ctx context.Context, undo *spec.Step) (map[string]any, error) {
	fault, ok := e.lastingOf(undo.Undoes)
	if !ok {
		return nil, fmt.Errorf("step %s has failed, so there is nothing to undo", undo.Undoes.ID)
	}
	if lasts := fault.step.For; lasts != nil {
		value, err := lasts.Eval(e.known())
		if err != nil {
			return nil, fmt.Errorf("for of step %s: %w", fault.step.ID, err)
		}
		least, _ := value.(time.Duration)
		if left := least - time.Since(fault.since); left > 0 {
			e.env.Say(fmt.Sprintf("%s lasts for %s", fault.step.ID, least))
			if err := sleep.For(ctx, left); err != nil {
				return nil, because(ctx, err)
			}
		}
		e.mu.Lock()
		fault.least = least
		e.mu.Unlock()
	}
	return fault.undoInputs(undo.Verb), nil
}

// undoLasting undoes the faults that still last, the latest first, and reports whether there was any. Brokers are
// started only if the caller says so. The file has not asked for any of this, so an undo that fails decides nothing: a
// broker that was removed does not come back.
func (e *engine) undoLasting(ctx context.Context, startsBrokers bool) (undone bool) {
	isDown := func(b setups.Broker) bool { return !b.Running }
	for _, fault := range slices.Backward(slices.Clone(e.lasting)) {
		mayStart := startsBrokers && slices.ContainsFunc(e.env.Cluster.Brokers(), isDown)
		if fault.with == nil || fault.endsProcesses() && !mayStart {
			continue
		}
		undo := e.implicit(fault.step.ID+" undo", "Undo "+fault.step.ID, fault.step.Verb.Undo, undoMax)
		undo.Undoes = fault.step
		_, _ = e.doImplicit(ctx, stageEnding, undo, fault.undoInputs(undo.Verb))
		e.mu.Lock()
		e.dropLasting(func(l *lasting) bool { return l == fault })
		e.mu.Unlock()
		undone = true
	}
	return undone
}

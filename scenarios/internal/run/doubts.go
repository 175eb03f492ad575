package run

import (
	"fmt"
	"slices"

	"github.com/ister-mq/ister/internal/feature/runfile"
	"github.com/ister-mq/ister/internal/leaf/obligation"
	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/scenarios/internal/verb"
)

// A fault without an effect, a loop without a round and a check that could not have failed are doubts. A right file
// can have each of them, as in a loop that clears up what is left. So a doubt makes a run inconclusive only if the run
// has tested nothing of the same weight, and is a note otherwise.

// weight is what a part of a file tests.
type weight int

const (
	weightRecords     weight = iota + 1 // records are read back
	weightCheck                         // a check of the file holds, and could have failed
	weightDisturbance                   // the cluster is disturbed
)

// weightOf is that of a step that was not done.
func weightOf(s *spec.Step) weight {
	isFault := func(s *spec.Step) bool { return s.Verb.Undo != "" || s.Use != "admin" && isDisturbance(s) }
	if slices.ContainsFunc(spec.Flatten([]*spec.Step{s}), isFault) {
		return weightDisturbance
	}
	return weightCheck
}

// isDisturbance reports a step that disturbs the cluster by being done. A fault has to take effect besides.
func isDisturbance(s *spec.Step) bool {
	v, _ := verb.Lookup(s.Use)
	switch {
	case s.Implicit, s.Verb.Undo != "", s.Undoes != nil:
		return false
	case s.Use == "admin":
		return isDisruptive(s)
	}
	return v.Disturbs && !v.IsUndo() || s.Use == "broker.restart"
}

// noteHeld takes account of a check of the file that holds. The caller holds mu.
func (e *engine) noteHeld(c *spec.Check, out runfile.Check, doubt string) {
	if doubt != "" {
		e.settle(obligation.Check, "the check "+out.Aspect+"/"+c.ID, weightRecords, doubt)
	} else if spec.ReadsStep(c.Reads()) {
		e.tested = max(e.tested, weightCheck)
	}
}

// settleDoubts makes notes of the doubts that the rest of the run outweighs.
func (e *engine) settleDoubts() {
	hasRecords := slices.ContainsFunc(e.workloads.all, func(w *workload) bool { return w.last != nil && !w.isEmpty() })
	if hasRecords {
		e.tested = max(e.tested, weightRecords)
	}
	if e.tested == 0 { // A disturbance tests nothing where nothing is judged.
		return
	}
	if e.hasDisturbed {
		e.tested = weightDisturbance
	}
	for _, o := range e.owed.In(obligation.Open) {
		if needed, isDoubt := e.doubts[o.Subject]; isDoubt && needed <= e.tested {
			e.waive(o.Kind, o.Subject, o.Why)
		}
	}
}

// tellSkipped names the first step that its `when` has skipped, if the run has tested nothing of the same weight. A
// misspelt value in a row of a table does that.
func (e *engine) tellSkipped() {
	for _, s := range e.options.Scenario.AllSteps() {
		_, isDoubt := e.doubts["step "+s.ID]
		if why := e.skipped[s]; why != "" && s.When != nil && !isDoubt && isTest(s) && weightOf(s) > e.tested {
			e.record.Notes = append(e.record.Notes,
				fmt.Sprintf("Step %s was skipped, and no step like it was done: %s.", s.ID, short(why)))
			return
		}
	}
}

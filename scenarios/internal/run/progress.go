package run

import (
	"cmp"
	"fmt"

	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/scenarios/internal/verdict"
)

// progress is what the steps of a run have done so far, beside their outputs.
type progress struct {
	rounds   map[string]int        // how often each step in a loop has begun
	skipped  map[*spec.Step]string // why a step was skipped the last time that it was its turn
	unproven map[string]bool       // the steps whose last attempt ended with an error
	read     map[spec.Ref]bool     // what the conditions that were judged have read
	missed   map[spec.Ref]bool     // what those of them have read that did not hold
	lasting  []*lasting            // in the order of their start
	unread   []shortfall           // the file may yet read them

	efforts      []effort // in the order of their first end
	hasChecked   bool     // a check of the file has read a step, and could have failed
	hasDisturbed bool     // a fault has taken effect, or a step has disturbed the cluster

	trials      map[string]*trial // by the id of the record
	gapReadings []gapReading
	coverage    *verdict.Coverage // of the whole history; nil until the loads have ended
	tried       []*trial          // those that have disturbed the cluster, with what coverage says of them

	hasChanged       bool   // a step may have left the cluster with work to do
	hasCancelled     bool   // a step has asked to cancel such work
	hasRunCommand    bool   // a step has run a command of the user, which may have
	hasFailedCommand bool   // such a step has ended with an exit code other than 0
	hasGivenUp       bool   // the last such step was to wait for that work itself, but its command failed
	unfinished       string // what was left after its wait
}

func newProgress() progress {
	return progress{
		rounds: map[string]int{}, skipped: map[*spec.Step]string{}, unproven: map[string]bool{},
		read: map[spec.Ref]bool{}, missed: map[spec.Ref]bool{},
		trials: map[string]*trial{},
	}
}

// recordID is the id under which the latest round of a step is recorded: kill, then kill#2. The caller holds mu.
func (p *progress) recordID(id string) string {
	if round := p.rounds[id]; round > 1 {
		return fmt.Sprintf("%s#%d", id, round)
	}
	return id
}

// beginRound notes that it is the turn of a step, and returns the id of its record.
func (e *engine) beginRound(s *spec.Step) string {
	e.mu.Lock()
	defer e.mu.Unlock()
	if s.Repeats() {
		e.rounds[s.ID]++
	}
	e.env.Traffic.Timetable.NoteTurn(e.recordID(s.ID), e.env.Recorder.Now())
	return e.recordID(s.ID)
}

// beginItem sets the item of a loop. The outputs of the round before go, since a step may be skipped in this one.
func (e *engine) beginItem(loop *spec.Loop, item any) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.values[loop.Key] = item
	for _, step := range spec.Flatten(loop.Steps) {
		delete(e.values, step.ID)
	}
}

// blocksOf lists the records of the faults in whose blocks a step is, the innermost first.
func (e *engine) blocksOf(s *spec.Step) (faults []string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for outer := s.Within; outer != nil; outer = outer.Within {
		faults = append(faults, e.recordID(outer.ID))
	}
	return faults
}

// skippedWith says why a step is skipped with the fault that it undoes or in whose block it is, or is "".
func (e *engine) skippedWith(s *spec.Step) string {
	e.mu.Lock()
	defer e.mu.Unlock()
	if fault := cmp.Or(s.Undoes, s.Within); fault != nil && e.skipped[fault] != "" {
		return "step " + fault.ID + " was skipped"
	}
	return ""
}

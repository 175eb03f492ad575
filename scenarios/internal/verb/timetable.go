package verb

import (
	"slices"
	"sync"

	"github.com/ister-mq/ister/scenarios/internal/spec"
)

// Timetable has when the steps and the clients of a run began, and which windows its steps have measured, as instants of
// the history. The zero value is empty. It is safe for concurrent use.
type Timetable struct {
	mu       sync.Mutex
	steps    map[string]int64 // by the id of the record
	clients  map[clientKey]int64
	measured []Measured
}

// clientKey names the load with an id, or the groups that read that load.
type clientKey struct {
	load     string
	isGroups bool
}

// Measured is a window in which one round of a step has measured the gaps of a load.
type Measured struct {
	Step, Load string
	From, To   int64
}

// NoteTurn remembers that it is the turn of a step, also if it is skipped.
func (t *Timetable) NoteTurn(step string, now int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.steps == nil {
		t.steps = map[string]int64{}
	}
	t.steps[step] = now
}

// turnOf is nil for no step. One that has not had its turn counts from the start of the run.
func (t *Timetable) turnOf(step spec.StepID) *int64 {
	if step == "" {
		return nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	return new(t.steps[string(step)])
}

// noteStart is called just before clients start. A second start of groups keeps the first instant.
func (t *Timetable) noteStart(key clientKey, now int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.clients == nil {
		t.clients = map[clientKey]int64{}
	}
	if _, hasStarted := t.clients[key]; !hasStarted {
		t.clients[key] = now
	}
}

// startOf is the instant of noteStart, or 0.
func (t *Timetable) startOf(key clientKey) int64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.clients[key]
}

// startedAfter reports that clients began only when a disturbance was over. What they have met says nothing about it.
func (t *Timetable) startedAfter(key clientKey, w window) bool {
	return t.startOf(key) > w.end
}

// NoteMeasured adds a window.
func (t *Timetable) NoteMeasured(m Measured) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.measured = append(t.measured, m)
}

// MeasuredOf lists the windows of one load.
func (t *Timetable) MeasuredOf(load string) []Measured {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(t.measured), func(m Measured) bool { return m.Load != load })
}

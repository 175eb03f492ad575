package run

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/ister-mq/ister/internal/leaf/invocation"
	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios/internal/secret"
	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/scenarios/internal/verb"
)

// Pause says when a run stops between its steps and waits for an Order. The
// runner stays, as the owner of the brokers and the load.
type Pause string

// The choices.
const (
	PauseNever     Pause = "never"
	PauseOnFailure Pause = "on-failure" // of a step, a criterion or a guard
	PauseEach      Pause = "each"       // before every step, and on failure
)

// PauseMax is how long a pause lasts by default before the run is ended: brokers
// and load must not stay for ever.
const PauseMax = time.Hour

func (e *engine) saveState(state string, pause *runfile.Pause) error {
	isBeforeFrom := e.options.From != "" && !e.hasReachedFrom
	willPause := state == runfile.StateRunning && (e.mode == PauseEach || isBeforeFrom)
	pause, err := secret.Clean(e.secrets, pause)
	if err != nil {
		return err
	}
	return runfile.SaveState(e.dir, e.record.ID, state, pause, e.left, willPause)
}

// errExpired: nobody gave an order in time.
var errExpired = errors.New("nobody went on with a pause")

// pauseAt pauses at a step, and says what the step would do.
func (e *engine) pauseAt(ctx context.Context, s *spec.Step, p runfile.Pause) (runfile.Order, error) {
	p.Step, p.Use, p.Risk = s.ID, s.Use, string(s.Risk())
	for _, inner := range spec.Flatten(s.Meanwhile) {
		p.Message += "; meanwhile " + inner.ID + " (" + inner.Use + ")"
	}
	if s.Loop != nil {
		for _, inner := range spec.Flatten(s.Loop.Steps) {
			p.Message += "; in each round " + inner.ID + " (" + inner.Use + ")"
		}
	}
	if v, ok := verb.Lookup(s.Use); ok {
		if with, err := e.inputs(s); err == nil { // else the step itself says what is wrong
			if fault, ok := e.lastingOf(s.Undoes); ok {
				with = fault.undoInputs(s.Verb)
			}
			p.Command = commandOf(s, v, with)
		}
	}
	return e.pause(ctx, p)
}

// pause stops the run until it is told how to go on. An error ends the run.
func (e *engine) pause(ctx context.Context, p runfile.Pause) (runfile.Order, error) {
	e.clock.hold()
	defer e.clock.release()
	e.pauses++
	p.Number = e.pauses
	if e.env != nil {
		for _, b := range e.env.Cluster.Brokers() {
			if b.Running {
				p.Bootstrap, p.Admin = append(p.Bootstrap, b.Kafka), append(p.Admin, "http://"+b.Admin)
			}
		}
	}
	if p.Failed {
		p.Evidence, p.Repro = e.evidence(), e.record.Repro
	}
	id := e.record.Name()
	again := "do the next step"
	if p.Failed && p.Step != "" {
		again = "do the failed step again"
	}
	p.Next = []runfile.Way{
		{Command: invocation.Scenario("step", id), Why: again},
		{Command: invocation.Scenario("resume", id), Why: "go on to the end"},
		{Command: invocation.Scenario("stop", id), Why: "end the run and its cluster"},
	}
	if p.Failed && p.Step != "" {
		p.Next[1].Why = "finish the run: cleanup and verdict"
	}
	// The record has what was judged since the last step.
	if err := e.saveRecord(); err != nil {
		return runfile.Order{}, err
	}
	// The state comes before the event: who sees the event may give an order at once.
	if err := e.saveState(runfile.StatePaused, &p); err != nil {
		return runfile.Order{}, err
	}
	e.log.Add(runfile.Event{Kind: runfile.RunPaused, Stage: p.Stage, Text: p.Message, Pause: &p})
	order, err := e.awaitOrder(ctx, p.Number)
	if err != nil {
		return runfile.Order{}, err
	}
	switch order.Do {
	case runfile.DoStep:
		e.mode, e.goTo = PauseEach, order.Until
	default:
		e.mode, e.goTo = PauseOnFailure, ""
	}
	if err := e.saveState(runfile.StateRunning, nil); err != nil {
		return runfile.Order{}, err
	}
	e.log.Add(runfile.Event{Kind: runfile.RunResumed, Text: "going on: " + order.Do})
	return order, nil
}

const orderEvery = 50 * time.Millisecond

func (e *engine) awaitOrder(ctx context.Context, pause int) (runfile.Order, error) {
	limit := e.options.PauseMax
	if limit == 0 {
		limit = PauseMax
	}
	deadline := time.NewTimer(limit)
	defer deadline.Stop()
	ticker := time.NewTicker(orderEvery)
	defer ticker.Stop()
	for {
		if order, given, err := runfile.OrderOf(e.dir, pause); given || err != nil {
			return order, err
		}
		select {
		case <-ticker.C:
		case <-deadline.C:
			return runfile.Order{}, fmt.Errorf("%w for %s", errExpired, limit)
		case <-ctx.Done():
			return runfile.Order{}, ctx.Err()
		}
	}
}

// pausesBefore decides whether the run stops before a step.
func (e *engine) pausesBefore(step *spec.Step) bool {
	if e.options.From == step.ID {
		e.mode, e.goTo = PauseEach, ""
		e.hasReachedFrom = true
	}
	return e.mode == PauseEach && e.goTo == ""
}

// StepIDs lists the steps of a run in their order, those of on_failure and always
// left out: a run does not pause in them.
func StepIDs(s *spec.Scenario, aspects []string) []string {
	var ids []string
	for _, step := range s.Setup {
		ids = append(ids, step.ID)
	}
	for _, stage := range s.Stages(aspects) {
		for _, step := range stage.Aspect.Steps {
			ids = append(ids, step.ID)
		}
	}
	return ids
}

// clock ends a run at its deadline, which a pause puts off.
type clock struct {
	timer *time.Timer
	left  time.Duration
	since time.Time
	end   context.CancelCauseFunc // ends the run earlier, and says why
}

// pastDeadline is why a run's time is up.
type pastDeadline struct{ limit time.Duration }

// Error implements error.
func (p *pastDeadline) Error() string {
	return fmt.Sprintf("the run's deadline of %s has passed", p.limit)
}

// startClock bounds a run. The context's cause says so when the time is up.
func startClock(ctx context.Context, limit time.Duration) (context.Context, *clock, context.CancelFunc) {
	bounded, cancel := context.WithCancelCause(ctx)
	c := &clock{left: limit, since: time.Now(), end: cancel}
	c.timer = time.AfterFunc(limit, func() { cancel(&pastDeadline{limit}) })
	return bounded, c, func() {
		c.timer.Stop()
		cancel(nil)
	}
}

func (c *clock) hold() {
	c.timer.Stop()
	c.left -= time.Since(c.since)
}

func (c *clock) release() {
	c.since = time.Now()
	c.timer.Reset(c.left)
}

package run

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/scenarios/internal/verb"
)

// sideBySide is one attempt of a step together with the steps inside it.
type sideBySide struct {
	engine *engine
	stage  string
	cancel context.CancelCauseFunc

	first  sync.Once
	failed *spec.Step // the step that failed first, and its error; set under first
	err    error
}

// spans has the span of each step in one round of them. It is not written once a step of it runs.
type spans map[*spec.Step]*verb.Span

// together runs a step with its `meanwhile` steps or its rounds, and returns when all have ended. The first failure
// ends the others, and is returned with its step.
func (e *engine) together(ctx context.Context, stage string, step *spec.Step) (*spec.Step, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	s := &sideBySide{engine: e, stage: stage, cancel: cancel}
	s.run(ctx, step, spansOf([]*spec.Step{step}))
	return s.failed, s.err
}

func spansOf(steps []*spec.Step) spans {
	all := spans{}
	for _, step := range slices.Backward(spec.Flatten(steps)) { // The steps inside one come after it.
		all[step] = verb.NewSpan(all[step.Guarded()])
	}
	return all
}

// inOrder runs steps one after the other, and reports whether all were done.
func (s *sideBySide) inOrder(ctx context.Context, steps []*spec.Step, round spans) bool {
	for _, step := range steps {
		if ctx.Err() != nil { // The step is not done, though no other may have failed.
			s.fail(step, because(ctx, errNotBegun))
			return false
		}
		if step.During != "" || !s.engine.skips(ctx, s.stage, step, "") {
			s.run(ctx, step, round)
		}
	}
	return ctx.Err() == nil
}

func (s *sideBySide) run(ctx context.Context, host *spec.Step, round spans) {
	e, began := s.engine, time.Now()
	id := e.beginRound(host)
	if host.Loop != nil {
		s.loop(ctx, host, round)
		return
	}
	span := round[host]
	var beside sync.WaitGroup
	beside.Go(func() {
		<-span.UnderWay()
		s.inOrder(ctx, host.Meanwhile, round)
	})
	err := e.step(verb.WithStep(ctx, id, span), s.stage, host)
	if err != nil {
		s.fail(host, err) // before Close, which would start the others
	}
	span.Close()
	beside.Wait()
	for _, step := range spec.Unlooped(host.Meanwhile) {
		// Rounded up, so that no overlap becomes 0.
		tenths := math.Ceil(span.Overlap(round[step]).Seconds() * 1e4)
		e.addOutput(step.ID, spec.OverlapOutput, tenths/10)
	}
	if err == nil {
		e.judgeStep(s.stage, host, began)
	}
}

// loop runs the rounds of a loop. The first has the spans that the steps around the loop know.
func (s *sideBySide) loop(ctx context.Context, step *spec.Step, round spans) {
	e, began, loop := s.engine, time.Now(), step.Loop
	e.mu.Lock()
	record := e.recordOf(s.stage, step)
	e.mu.Unlock()
	shown := record
	e.log.Add(runfile.Event{Kind: runfile.StepStarted, Stage: s.stage, Step: &shown})
	first, done := round, 0
	items, err := loop.Items(e.proven())
	for _, item := range items {
		e.beginItem(loop, item)
		if !s.inOrder(ctx, loop.Steps, round) {
			err = fmt.Errorf("round %d of %d, with the item %s, did not end", done+1, len(items), spec.Format(item))
			break
		}
		done, round = done+1, spansOf(loop.Steps)
	}
	for _, inner := range spec.Flatten(loop.Steps) {
		first[inner].Close() // A step beside the loop may wait for one that had no round.
	}
	e.mu.Lock()
	record.Note = fmt.Sprintf("rounds %d", done)
	if err == nil {
		e.settleLoop(step, done)
	}
	err = cmp.Or(err, e.endStep(record, began, err))
	e.mu.Unlock()
	if err != nil {
		s.fail(step, err)
	}
}

var errNotBegun = errors.New("it had not begun")

func (s *sideBySide) fail(step *spec.Step, err error) {
	s.first.Do(func() {
		s.failed, s.err = step, err
		s.cancel(errors.New("ended because step " + step.ID + " failed"))
	})
}

// addOutput adds to the outputs of a step, if it has any.
func (e *engine) addOutput(step, name string, value any) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if before, ok := e.values[step].(map[string]any); ok {
		outputs := maps.Clone(before) // Other steps may be reading the old map.
		outputs[name], e.values[step] = value, outputs
	}
}

// known is a copy of the values of the run so far.
func (e *engine) known() spec.Values {
	e.mu.Lock()
	defer e.mu.Unlock()
	return maps.Clone(e.values)
}

package run

import (
	"context"
	"errors"
	"maps"
	"math"
	"sync"

	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/scenarios/internal/verb"
)

// sideBySide is one attempt of a step together with its `meanwhile` steps.
type sideBySide struct {
	engine *engine
	stage  string
	spans  map[*spec.Step]*verb.Span
	cancel context.CancelCauseFunc

	first  sync.Once
	failed *spec.Step // the step that failed first, and its error; set under first
	err    error
}

// together runs a step and its `meanwhile` steps, and returns when all have ended. The first failure ends the others,
// and is returned with its step.
func (e *engine) together(ctx context.Context, stage string, step *spec.Step) (*spec.Step, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	s := &sideBySide{engine: e, stage: stage, spans: map[*spec.Step]*verb.Span{}, cancel: cancel}
	s.makeSpans(step)
	s.run(ctx, step)
	return s.failed, s.err
}

func (s *sideBySide) makeSpans(step *spec.Step) {
	for _, inner := range step.Meanwhile {
		s.makeSpans(inner)
	}
	s.spans[step] = verb.NewSpan(s.spans[step.Guarded()])
}

func (s *sideBySide) run(ctx context.Context, host *spec.Step) {
	span := s.spans[host]
	var beside sync.WaitGroup
	beside.Go(func() {
		<-span.UnderWay()
		for _, step := range host.Meanwhile {
			if ctx.Err() != nil { // The step is not done, though no other may have failed.
				s.fail(step, because(ctx, errNotBegun))
				return
			}
			s.run(ctx, step)
		}
	})
	if err := s.engine.step(verb.WithStep(ctx, host.ID, span), s.stage, host); err != nil {
		s.fail(host, err) // before Close, which would start the others
	}
	span.Close()
	beside.Wait()
	for _, step := range host.Meanwhile {
		// Rounded up, so that no overlap becomes 0.
		tenths := math.Ceil(span.Overlap(s.spans[step]).Seconds() * 1e4)
		s.engine.addOutput(step.ID, spec.OverlapOutput, tenths/10)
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

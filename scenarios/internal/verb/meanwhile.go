package verb

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/setups"
)

// alone are the verbs that set up or tear down what other verbs read without a lock. They neither have nor are
// `meanwhile` steps.
var alone = []string{
	"build.find", "clients.stop_consumers", "clients.switch", "cluster.bandwidth",
	"cluster.racks", "cluster.start", "epochs.check",
	"epochs.watch", "kafka.start", "kafka.stop",
}

// reportUnderWay are the verbs that call underWay themselves, since their effect begins well after they are called.
var reportUnderWay = []string{
	"broker.unload", "brokers.rebalance", "cluster.decommission", "groups.rebalance", "hand.run", "topic.move",
	FollowVerb,
}

// Span is the time in which a step has its effect, which can be much shorter than the step: a rebalance begins when
// the controller has accepted it, and is over before the poll that sees that. It is safe for concurrent use.
type Span struct {
	underWay chan struct{}
	hit      <-chan struct{} // closed once the step that has to overlap with this one is under way; nil: none

	mu         sync.Mutex
	begin, end time.Time // guarded by mu; zero until known
	exact      bool      // guarded by mu: the verb has reported begin
}

// NewSpan returns the span of a step that has not begun. A verb that can hold its effect open does so until guarded
// is under way; guarded may be nil.
func NewSpan(guarded *Span) *Span {
	s := &Span{underWay: make(chan struct{})}
	if guarded != nil {
		s.hit = guarded.underWay
	}
	return s
}

// UnderWay is closed when the effect has begun, at the latest by Close.
func (s *Span) UnderWay() <-chan struct{} { return s.underWay }

// open notes that the effect begins now. The first exact report replaces the runner's assumption.
func (s *Span) open(exact bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now() // The steps that wait for underWay must read a later time.
	if s.begin.IsZero() {
		close(s.underWay)
	} else if s.exact || !exact {
		return
	}
	s.begin, s.exact = now, exact
}

// closeAt notes when the effect ended. The first report counts.
func (s *Span) closeAt(end time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.end.IsZero() {
		s.end = end
	}
}

// Close ends the span with its step. A step that never got under way has an empty span.
func (s *Span) Close() {
	s.closeAt(time.Now())
	s.open(false)
}

// Overlap is how long s went on after other had begun, and 0 when other began outside s. Both must be closed.
func (s *Span) Overlap(other *Span) time.Duration {
	begin, end := s.bounds()
	at, _ := other.bounds()
	if at.Before(begin) {
		return 0
	}
	return max(0, end.Sub(at))
}

func (s *Span) bounds() (begin, end time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.begin, s.end
}

type stepKey struct{}

// runningStep is what a context says about the step that it belongs to.
type runningStep struct {
	id   string
	span *Span
}

// WithStep returns the context for the calls of one step. span may be nil.
func WithStep(ctx context.Context, id string, span *Span) context.Context {
	return context.WithValue(ctx, stepKey{}, runningStep{id, span})
}

// stepOf is the id of the step that ctx belongs to.
func stepOf(ctx context.Context) string {
	step, _ := ctx.Value(stepKey{}).(runningStep)
	return step.id
}

// spanOf is the span of the step that ctx belongs to, or one that nobody reads.
func spanOf(ctx context.Context) *Span {
	if step, _ := ctx.Value(stepKey{}).(runningStep); step.span != nil {
		return step.span
	}
	return NewSpan(nil)
}

// underWay reports that the step's effect begins now, which starts its `meanwhile` steps.
func underWay(ctx context.Context) { spanOf(ctx).open(true) }

// underWayAtOnce reports whether the effect of a verb is taken to begin with its call. That of a verb which acts on
// broker processes or their links begins when it gets its turn.
func (v *Verb) underWayAtOnce() bool {
	takesTurns := v.Risk != spec.ReadOnly &&
		slices.ContainsFunc(v.Needs, func(a setups.Ability) bool { return a != setups.AbilityAdmin })
	return !takesTurns && !slices.Contains(reportUnderWay, v.Name)
}

// operationEnded ends the step's span when the controller ended the operation. Only the duration is taken from the
// controller's clock. It is counted from asked, which is before the operation began, so the span is never too long.
func operationEnded(ctx context.Context, asked time.Time, op *adminv1.Operation) {
	if op.GetStartedAt() != nil && op.GetEndedAt() != nil {
		spanOf(ctx).closeAt(asked.Add(op.GetEndedAt().AsTime().Sub(op.GetStartedAt().AsTime())))
	}
}

// inTurn makes a call to the setup, whose methods may be called from one goroutine at a time.
func (e *ProcessEnv) inTurn(ctx context.Context, call func() error) error {
	e.turn.Lock()
	defer e.turn.Unlock()
	underWay(ctx)
	return call()
}

// hitInTurn is inTurn for a fault that is injected at once. It counts as under way only when that is certain.
func (e *ProcessEnv) hitInTurn(ctx context.Context, inject func() error) error {
	e.turn.Lock()
	defer e.turn.Unlock()
	err := inject()
	if err == nil {
		underWay(ctx)
	}
	return err
}

// valueInTurn is inTurn for a call with a result.
func valueInTurn[T any](ctx context.Context, e *ProcessEnv, call func() (T, error)) (value T, err error) {
	err = e.inTurn(ctx, func() error {
		value, err = call()
		return err
	})
	return value, err
}

func (e *ProcessEnv) killBroker(ctx context.Context, name string) error {
	return e.endProcess(name, func() error {
		return e.hitInTurn(ctx, func() error { return e.Cluster.Kill(ctx, name) })
	})
}

func (e *ProcessEnv) startBroker(ctx context.Context, name string) (*setups.Exit, error) {
	defer e.takeProcesses(name)(false)
	return valueInTurn(ctx, e, func() (*setups.Exit, error) { return e.Cluster.Start(ctx, name) })
}

func (e *ProcessEnv) joinBroker(ctx context.Context, joiner setups.Joiner, how setups.Joining) (setups.Broker, error) {
	return valueInTurn(ctx, e, func() (setups.Broker, error) { return joiner.Join(ctx, how) })
}

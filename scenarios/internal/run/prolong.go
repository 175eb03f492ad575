package run

import (
	"context"
	"slices"
	"time"

	"github.com/ister-mq/ister/internal/leaf/sleep"
)

const (
	// syncWaitMax is how long a disk.slow is kept for its first sync. A broker without replicas may never make one.
	syncWaitMax = 5 * time.Second
	// prolongEvery is how often a fault that is kept is looked at.
	prolongEvery = 5 * time.Millisecond
)

// prolongBefore keeps the faults that a step may undo until they have tested something.
func (e *engine) prolongBefore(ctx context.Context, s *observed) {
	e.prolong(ctx, func(l *lasting) bool {
		return s.Undoes == l.step || s.Undoes == nil && s.Use == l.step.Verb.Undo
	})
}

// prolong waits while one of the faults that are about to end lacks nothing but time. Otherwise the verdict would
// depend on how quick the steps under it were.
func (e *engine) prolong(ctx context.Context, isEnding func(*lasting) bool) {
	began := time.Now()
	// If ctx ends, the caller's next call tells of it.
	_ = sleep.Poll(ctx, prolongEvery, func() (bool, error) {
		e.mu.Lock()
		defer e.mu.Unlock()
		awaitsSyncs := e.hasRunningLoad() && time.Since(began) < syncWaitMax
		return !slices.ContainsFunc(e.lasting, func(l *lasting) bool {
			return l.isUnsettled() && isEnding(l) && (e.isTooYoung(l) || awaitsSyncs && e.lacksSync(l))
		}), nil
	})
}

// isTooYoung reports a fault that counts once it has lasted for faultMin. The caller holds mu.
func (e *engine) isTooYoung(l *lasting) bool {
	return l.hasSeenStep && !l.endsProcesses() && !e.hasLasted(l)
}

// lacksSync reports a disk.slow of a running broker that has yet to delay a sync. The caller holds mu.
func (e *engine) lacksSync(l *lasting) bool {
	number, _ := l.outputs["fault"].(int64)
	return l.hasHitProcess && e.env.DelayedNoSync(number)
}

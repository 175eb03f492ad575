package quorum

import (
	"context"
	"reflect"
	"time"

	"github.com/hashicorp/raft"

	"github.com/ister-mq/ister/internal/leaf/sleep"
)

// await waits for a future within the context, and no longer than raft runs.
func (q *Quorum) await(ctx context.Context, future raft.Future) error {
	endWith(future, q.stop)
	done := make(chan error, 1)
	go func() { done <- future.Error() }() // ends with the future, at the latest when raft has stopped
	select {
	case err := <-done:
		return err
	case <-q.store.failed.Done():
		return q.store.failure()
	case <-ctx.Done():
		return ctx.Err()
	}
}

// endWith makes a future return raft.ErrRaftShutdown once stop is closed. Raft 1.8 stops without an
// answer to what is queued for its state machine, and to questions whether it leads; whoever waits
// for one would wait for ever. Its futures have a field for this, which raft itself sets for a few of
// them only. The types are not exported, so the field is found by its name.
func endWith(future raft.Future, stop chan struct{}) {
	v := reflect.ValueOf(future)
	if v.Kind() != reflect.Pointer || v.Elem().Kind() != reflect.Struct {
		return // an error that is known already
	}
	if field := v.Elem().FieldByName("ShutdownCh"); field.IsValid() && field.CanSet() && field.IsNil() {
		field.Set(reflect.ValueOf(stop))
	}
}

// responsePoll is how often a leader looks whether the responses that it waits for have come.
const responsePoll = 2 * time.Millisecond

// awaitAsLeader waits for a condition, as long as this member leads in a term.
func (q *Quorum) awaitAsLeader(ctx context.Context, term uint64, holds func() bool) error {
	for q.transport.leadsIn(term) {
		if holds() {
			return nil
		}
		if err := sleep.For(ctx, responsePoll); err != nil {
			return err
		}
	}
	return errDeposed
}

package tier

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/ister-mq/ister/internal/objectstore"
)

// pieceBytes is the size of the S3 client's writes. A chunk that its store has taken whole is paced in such pieces too.
const pieceBytes = 64 << 10

// Pace returns when so many more bytes of a chunk may be sent, or with the context's error.
type Pace func(ctx context.Context, bytes int) error

// putPaced uploads a chunk piece by piece. pace may be nil.
func (s *Store) putPaced(ctx context.Context, name string, data []byte, pace Pace) error {
	if pace == nil {
		return s.put(ctx, name, data)
	}
	limited := withPausableTimeout(ctx, timeoutOf(Put, int64(len(data))))
	defer limited.cancel(nil)
	var paced atomic.Int64
	paceEach := func(bytes int) error {
		paced.Add(int64(bytes))
		defer limited.pause()() // To wait for clients is no fault of the store.
		return pace(limited, bytes)
	}
	err := s.cfg.Objects.Put(objectstore.WithPace(limited, paceEach), name, data)
	if err = s.finish(ctx, Put, name, len(data), err); err != nil {
		return err
	}
	// A directory takes an object in one write. Its bytes count all the same, and hold the next chunk back.
	for left := len(data) - int(paced.Load()); left > 0; left -= pieceBytes {
		if err := pace(ctx, min(left, pieceBytes)); err != nil {
			return err
		}
	}
	return nil
}

// pausableTimeout is a context with a timeout whose clock can be stopped.
type pausableTimeout struct {
	context.Context
	cancel context.CancelCauseFunc

	timer    *time.Timer
	began    time.Time
	deadline atomic.Int64 // in nanoseconds since began
}

func withPausableTimeout(ctx context.Context, timeout time.Duration) *pausableTimeout {
	t := &pausableTimeout{began: time.Now()}
	inner, cancel := context.WithCancelCause(ctx)
	t.Context = inner
	t.deadline.Store(int64(timeout))
	t.timer = time.AfterFunc(timeout, func() { cancel(context.DeadlineExceeded) })
	t.cancel = func(cause error) {
		t.timer.Stop()
		cancel(cause)
	}
	return t
}

// Err is context.DeadlineExceeded after the timeout, as with context.WithTimeout.
func (t *pausableTimeout) Err() error {
	if errors.Is(context.Cause(t.Context), context.DeadlineExceeded) {
		return context.DeadlineExceeded
	}
	return t.Context.Err()
}

func (t *pausableTimeout) pause() (resume func()) {
	t.timer.Stop()
	paused := time.Now()
	return func() {
		deadline := time.Duration(t.deadline.Add(int64(time.Since(paused))))
		if t.Err() == nil {
			t.timer.Reset(deadline - time.Since(t.began))
		}
	}
}

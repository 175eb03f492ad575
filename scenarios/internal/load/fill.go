package load

import (
	"context"
	"errors"
	"fmt"
)

// fillWindowBytes bounds the bytes of a fill that wait for their acknowledgement, and so the memory that it takes.
const fillWindowBytes = 32 << 20

// filler is what sets one record apart from its topic's others. A Fill sends them to the sender.
type filler struct {
	size     int         // 0: that of the topic
	due      int64       // 0: it is sent out of turn
	isStored bool        // it is written before the load begins
	done     func(error) // called with the answer; may be nil
}

// Fill makes the load's producer send records of size bytes, as fast as they are acknowledged, until all fills of the
// load have written total bytes. They are in the history like any other record, and the steady records go on between
// them. It returns the bytes of all fills. One Fill runs at a time.
func (l *Load) Fill(ctx context.Context, total int64, size int) (int64, error) {
	if l.crowd != nil {
		return 0, fmt.Errorf("load %s cannot be filled: %w", l.ID(), errCrowd)
	}
	if l.config.Messages > 0 || len(l.config.Holds) > 0 {
		return 0, fmt.Errorf("load %s counts its records: start it without messages and hold_at to fill it", l.ID())
	}
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	// A token in window stands for a record without an answer.
	window := make(chan struct{}, max(fillWindowBytes/size, 1))
	reserve := func() bool {
		select {
		case window <- struct{}{}:
			return ctx.Err() == nil
		case <-ctx.Done():
			return false
		}
	}
	next := filler{size: size, done: func(err error) {
		if err != nil {
			fail(fmt.Errorf("a record of %d bytes was not acknowledged: %w", size, err))
		}
		<-window
	}}
	for l.filled.Load() < total && reserve() {
		select {
		case l.fillers <- next:
			l.filled.Add(int64(size))
		case <-l.sending:
			fail(errors.New("the load has stopped"))
		case <-ctx.Done():
		}
	}
	for range cap(window) { // Every token is ours once all records are answered.
		if !reserve() {
			return l.filled.Load(), fmt.Errorf("fill load %s: %d of %d bytes sent: %w",
				l.ID(), l.filled.Load(), total, context.Cause(ctx))
		}
	}
	return l.filled.Load(), nil
}

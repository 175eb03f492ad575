package client

import (
	"context"
	"errors"
	"time"

	"github.com/ister-mq/ister/admin/adminv1"
)

// Progress is one look at an operation that is waited for.
type Progress struct {
	// Operation as last seen. If it has hundreds of moves and has not ended, its list of moves may be up to ten seconds
	// older than its counts.
	Operation *adminv1.Operation
	Elapsed   time.Duration
	// Remaining is the controller's estimate from the present rate; Known false without one.
	Remaining      time.Duration
	RemainingKnown bool
	// Err is set when this look failed and the wait goes on, such as during a
	// change of controller.
	Err error
}

// The intervals of waiting.
const (
	pollFirst = 50 * time.Millisecond
	pollLast  = 500 * time.Millisecond
	// pollPart is the part of the time so far by which the end of an operation may be seen late.
	pollPart = 20
	// lookFailuresFor is how long looks may fail in a row before the wait gives up.
	lookFailuresFor = 30 * time.Second
)

// WaitOperation waits until an operation has ended, through changes of the
// controller, and returns it as it ended; whether it succeeded is for the caller
// to see. The function progress, which may be nil, is called after each look.
// When ctx ends first, the latest known operation is returned with the context's
// error, which names the refusal if the last look got one: the operation itself goes on.
func (c *Client) WaitOperation(ctx context.Context, id uint64, progress func(Progress)) (*adminv1.Operation, error) {
	var last *adminv1.Operation
	var latest failure // of the latest look that came to an end
	poll := operationPoll{client: c, id: id}
	started, lastGood := time.Now(), time.Now()
	for {
		op, err := poll.next(ctx)
		if ctx.Err() != nil {
			if AsRefusal(err) != nil {
				latest.err = err
			} else if errors.Is(err, ctx.Err()) && latest.err == nil {
				return last, err // It names what earlier attempts of this look were answered.
			}
			return last, latest.before(ctx.Err())
		}
		latest.err = err
		look := Progress{Operation: last, Elapsed: time.Since(started), Err: err}
		if err == nil {
			last, lastGood = op, time.Now()
			look.Operation = last
			look.Remaining, look.RemainingKnown = time.Duration(op.GetSecondsLeft())*time.Second, op.SecondsLeft != nil
		} else if !transient(err) || time.Since(lastGood) > lookFailuresFor {
			return last, err
		}
		if progress != nil {
			progress(look)
		}
		if err == nil && Ended(last.GetState()) {
			return last, nil
		}
		if pauseErr := pause(ctx, min(max(look.Elapsed/pollPart, pollFirst), pollLast)); pauseErr != nil {
			return last, latest.before(pauseErr)
		}
	}
}

// Ended reports a final state.
func Ended(s adminv1.Operation_State) bool {
	return s == adminv1.Operation_SUCCEEDED || s == adminv1.Operation_FAILED || s == adminv1.Operation_CANCELLED
}

// transient reports an error after which the next look may succeed.
func transient(err error) bool {
	if _, ok := errors.AsType[*Unreachable](err); ok {
		return true
	}
	r := AsRefusal(err)
	return r != nil && (r.Kind == adminv1.Refusal_UNAVAILABLE || r.Kind == adminv1.Refusal_REDIRECT || r.Kind == adminv1.Refusal_EXHAUSTED)
}

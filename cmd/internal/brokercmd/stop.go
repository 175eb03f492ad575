package brokercmd

import (
	"context"
	"time"
)

// stopMax is how long a broker may take to end in order. It needs a second or two; only a
// disk that does not answer, or a machine that is much too busy, makes it longer.
const stopMax = 9500 * time.Millisecond

// stopWithin calls give up when the broker has not ended stopMax after ctx. Whoever sent
// the signal can rely on the process's end, and a broker that is cut off loses nothing
// that was acknowledged: its next start looks through the logs. ended is called when the
// broker has ended by itself.
func stopWithin(ctx context.Context, giveUp func()) (ended func()) {
	over, cancel := context.WithCancel(context.Background())
	context.AfterFunc(ctx, func() {
		timer := time.NewTimer(stopMax)
		defer timer.Stop()
		select {
		case <-timer.C:
			giveUp()
		case <-over.Done():
		}
	})
	return cancel
}

package history

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestAStopIsKnownBeforeTheNextHeartbeat(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := NewRecorder()
		defer r.WatchStops()()
		r.BeginSend(Send{})
		time.Sleep(time.Second)
		synctest.Wait()
		r.mu.Lock()
		r.start = r.start.Add(-15 * time.Second) // The clock jumps, as it does for a process that is continued.
		r.mu.Unlock()
		if gap := time.Duration(r.Progress().GapNS); gap != time.Second+heartbeatEvery || len(r.Live().Stops) != 1 {
			t.Errorf("a gap of %s, with the stops %v", gap, r.Stops())
		}
	})
}

package tier

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ister-mq/ister/broker/internal/budget"
)

func TestRunningClusterIsSeenWhateverItsClockSays(t *testing.T) {
	for _, skew := range []time.Duration{-24 * time.Hour, -16 * time.Minute, 0, 24 * time.Hour} {
		synctest.Test(t, func(t *testing.T) {
			objects := &memoryStore{objects: map[string][]byte{}}
			s := Open(t.Context(), Config{Objects: objects, Memory: budget.New(1 << 20)})
			beat := func() {
				h := Heartbeat{At: time.Now().Add(skew), Interval: 5 * time.Second}
				if err := s.WriteHeartbeat(t.Context(), h, Heartbeat{}); err != nil {
					t.Error(err)
				}
			}
			beat()
			defer time.AfterFunc(5*time.Second, beat).Stop()
			for _, want := range []error{ErrAlive, nil} {
				if _, err := s.AwaitSilence(t.Context()); !errors.Is(err, want) {
					t.Errorf("with a clock that is off by %v: got %v, expected %v", skew, err, want)
				}
			}
		})
	}
}

package segment

import (
	"testing"
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
)

func TestFrequentCompactionsKeepFewPointsAndLetTombstonesGo(t *testing.T) {
	const steps = 800 // in the retention, each of a second and an offset
	var state cleanState
	for to := model.Offset(1); to < 3*steps; to++ {
		now := time.Unix(int64(to), 0)
		state = state.advance(to, now, steps*time.Second)
		due, got := max(to-steps, 0), state.before(now, steps*time.Second)
		if got > due || got < due-2*steps/cleanPoints || len(state.Since) > 2*cleanPoints {
			t.Fatalf("at %d, tombstones go below %d, want about %d; there are %d points", to, got, due, len(state.Since))
		}
	}
}

func TestSegmentThatOnlyWaitsForTheLagNeedsNoSync(t *testing.T) {
	l := mustOpen(t, testConfig(newMemory(t)))
	for len(l.Segments()) < 3 {
		mustAppend(t, l, plain(1, 2), 0)
	}
	must(t, l.Close(true))
	l = mustOpen(t, l.cfg)
	if dirt := l.Dirt(l.LogEnd(), time.Hour, time.Hour); dirt.Unsynced || dirt.Dirty > 0 {
		t.Errorf("got %+v, want nothing to sync or compact", dirt)
	}
}

package dataplane

import (
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ister-mq/ister/broker/internal/dataapi"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/vfs"
)

// Node 1 compacts what takes a minute at its rate, and has a replica of another topic.
func TestCompactionExceedsItsRateOnlyWhileWritesAreNoSlower(t *testing.T) {
	for name, each := range map[string]struct {
		other                       []model.NodeID
		isIdle, beginsLate, suffers bool
		wantsFaster                 bool
	}{
		"no writes":             {other: []model.NodeID{1}, isIdle: true, suffers: true, wantsFaster: true},
		"unharmed writes":       {other: []model.NodeID{1}, wantsFaster: true},
		"a slowed leader":       {other: []model.NodeID{1}, suffers: true},
		"a slowed follower":     {other: []model.NodeID{2, 1}, suffers: true},
		"nothing to compare to": {other: []model.NodeID{1}, beginsLate: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, _ := newDistantCluster(t, 2, 0, func(cfg *Config) {
					cfg.CompactionBytesPerSecond, cfg.CompactionMayRise = 4000, true
				})
				other, w := c.topic("other", nil, each.other...), c.newWide(t, 20, 1)
				w.fill()
				var began atomic.Pointer[time.Time]
				c.nodes[0].fs.Delay(func(op vfs.Op, _ string) {
					switch now := time.Now(); {
					case op == vfs.OpRead:
						began.CompareAndSwap(nil, &now)
					case op == vfs.OpSync && each.suffers && began.Load() != nil:
						time.Sleep(3 * time.Millisecond)
					case op == vfs.OpSync:
						time.Sleep(2 * time.Millisecond)
					}
				})
				fillAgain := sync.OnceFunc(w.fill)
				repeat(t, 50*time.Millisecond, func() {
					if each.isIdle || each.beginsLate && began.Load() == nil {
						return
					}
					if each.beginsLate && time.Since(*began.Load()) > 30*time.Second {
						fillAgain() // so that the next round follows at once
					}
					if err := c.leader(other).produce(other, dataapi.AcksAll, batch("x")).Err; err != nil {
						t.Error(err)
					}
				})
				w.compact()
				took := time.Since(*began.Load())
				if each.wantsFaster && took > 10*time.Second || !each.wantsFaster && took < 50*time.Second {
					t.Errorf("compaction took %v", took)
				}
				if each.beginsLate {
					w.expectFastSecondRound()
				}
			})
		})
	}
}

func (w wide) expectFastSecondRound() {
	began := time.Now()
	w.await("the log is compacted again", func(m *testNode, id model.Partition) bool {
		return m.plane.LogOf(id).CleanTo() >= 2*wideRecords
	})
	if took := time.Since(began); took > 10*time.Second {
		w.t.Errorf("the second round took %v, although it has writes to compare with", took)
	}
}

func TestCompactionFallsBackAtOnceAndRisesAgainLater(t *testing.T) {
	var h compactionHarm
	now := time.Now()
	expect := func(span, wait time.Duration, isHarmless bool) {
		t.Helper()
		for range span / paceInterval {
			now = now.Add(paceInterval)
			h.judge(now, wait)
			if h.isHarmless.Load() != isHarmless {
				t.Fatalf("harmless is %v at waits of %v", !isHarmless, wait)
			}
		}
	}
	expect(time.Minute, 4*time.Millisecond, false)
	expect(paceInterval, time.Second, false)
	h.isCompacting.Store(true)
	expect(harmTrial, 5*time.Millisecond, false)
	expect(time.Minute, 5*time.Millisecond, true)
	expect(time.Minute, 6*time.Millisecond, false)
	expect(harmHold, 4*time.Millisecond, false)
	expect(time.Minute, 4*time.Millisecond, true)
}

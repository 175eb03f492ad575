package segment

import (
	"path"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ister-mq/ister/broker/internal/record"
	"github.com/ister-mq/ister/broker/internal/vfs"
)

func TestWhatTheJournalHasTricklesOut(t *testing.T) {
	for name, c := range map[string]struct {
		batchBytes int
		every      time.Duration
		most       int64 // that is left to a checkpoint
	}{
		"much":   {8 << 10, 10 * time.Millisecond, trickleBytes},
		"little": {1 << 10, 100 * time.Millisecond, trickleLeast + int64(trickleAfter/(100*time.Millisecond))*1200},
	} {
		synctest.Test(t, func(t *testing.T) {
			fsys := newMemory(t)
			f, err := NewFlusher(FlusherConfig{FS: fsys, Dir: "data", LogsDir: "data"})
			if err != nil {
				t.Fatal(err)
			}
			l := mustOpen(t, Config{FS: fsys, Dir: "data/p-0"})
			if err := f.Attach(l); err != nil {
				t.Fatal(err)
			}
			defer func() { _, _ = f.Close(), l.Close(false) }()
			for range 400 {
				batch := record.BuildChecked(record.BuildOptions{}, record.Rec{Value: make([]byte, c.batchBytes)})
				if _, _, err := l.AppendLeader(batch, 0); err != nil {
					t.Fatal(err)
				}
				f.Request(l, l.LogEnd(), nil)
				time.Sleep(c.every)
				synctest.Wait()
				if s := l.active(); s.size-s.trickled > c.most || s.synced > segmentHeader || l.Durable() != l.LogEnd() {
					t.Fatalf("%s: of %d bytes %d have trickled out and %d are synced in place", name, s.size, s.trickled, s.synced)
				}
			}
		})
	}
}

func TestCheckpointHurriesOnlyWhenTheJournalFillsUp(t *testing.T) {
	for filled, want := range map[int64]int32{0: 1, minJournalBytes / 2: checkpointParallel} {
		synctest.Test(t, func(t *testing.T) {
			faulty := vfs.NewFaulty(newMemory(t))
			fl := newFleet(t, faulty, 8)
			defer fl.close()
			for i := range fl.logs {
				fl.append(i, i)
			}
			fl.oneRound()
			synctest.Wait()
			var atOnce, most atomic.Int32
			faulty.Delay(func(op vfs.Op, name string) {
				if op == vfs.OpSync && strings.HasSuffix(path.Base(name), segmentSuffix) {
					if n := atOnce.Add(1); n >= want {
						most.Store(n)
					}
					time.Sleep(time.Millisecond)
					atOnce.Add(-1)
				}
			})
			fl.f.journal.filled.Store(filled)
			fl.f.checkpoint(0)
			if most.Load() != want {
				t.Errorf("%d syncs at once with %d bytes in the other file, want %d", most.Load(), filled, want)
			}
			for i, l := range fl.logs {
				if l.settled() != l.LogEnd() || l.LogEnd() == 0 {
					t.Errorf("log %d is in its segments up to %d of %d", i, l.settled(), l.LogEnd())
				}
			}
		})
	}
}

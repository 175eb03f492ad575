package segment

import (
	"bytes"
	"path"
	"syscall"
	"testing"

	"github.com/ister-mq/ister/broker/internal/vfs"
)

// reopenedShorter returns a fleet of one log that was opened again after a failed sync. Only the journal has its last
// batch, of epoch 5. had is what the log held before.
func reopenedShorter(t *testing.T, disk *vfs.Memory) (fl *fleet, had []byte) {
	t.Helper()
	faulty := vfs.NewFaulty(disk)
	fl = newFleet(t, faulty, 1)
	l := fl.logs[0]
	mustAppend(t, l, plain(1, 2), 5)
	must(t, l.Sync())
	kept := l.LogEnd()
	segment := path.Join(l.Dir(), segmentName(0))
	faulty.Fail(func(op vfs.Op, name string) error {
		if op != vfs.OpSync || name != segment {
			return nil
		}
		disk.FailSync(segment)
		return syscall.ENOSPC
	})
	mustAppend(t, l, plain(2, 2), 5)
	had = readAll(t, l)
	fl.settle(0)
	fl.f.Detach(l)
	must(t, l.Close(false))
	faulty.Fail(nil)
	fl.renew(0, mustOpen(t, l.cfg))
	if end := fl.logs[0].LogEnd(); end != kept {
		t.Fatalf("the log ends at %d after the failed sync, want %d", end, kept)
	}
	return fl, had
}

func wantAfterCrash(t *testing.T, disk *vfs.Memory, want []byte) {
	t.Helper()
	for seed := range uint64(8) {
		crashed := newFleet(t, disk.CrashClone(seed), 1)
		if l := crashed.logs[0]; !bytes.Equal(readAll(t, l), want) {
			t.Errorf("seed %d: the log has other batches; it ends at %d with epoch %d", seed, l.LogEnd(), l.LastEpoch())
		}
		crashed.close()
	}
}

func TestJournalDoesNotOverwriteALogThatWasOpenedShorter(t *testing.T) {
	for records := 1; records <= 3; records++ { // fewer than were lost, as many, and more
		for _, isJournalled := range []bool{false, true} {
			disk := newMemory(t)
			fl, _ := reopenedShorter(t, disk)
			l := fl.logs[0]
			mustAppend(t, l, plain(3, records), 6)
			if isJournalled {
				fl.settle(0)
			} else {
				must(t, l.Sync())
			}
			wantAfterCrash(t, disk, readAll(t, l))
			fl.close()
		}
	}
}

func TestJournalKeepsWhatALogLacksUntilItsOffsetsAreReused(t *testing.T) {
	disk := newMemory(t)
	fl, had := reopenedShorter(t, disk)
	wantAfterCrash(t, disk, had)
	fl.close()
	wantAfterCrash(t, disk, had)
}

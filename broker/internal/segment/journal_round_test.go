package segment

import (
	"path"
	"testing"

	"github.com/ister-mq/ister/broker/internal/vfs"
)

// A lost entry is a torn write if only entries of its own round follow, and rot if a later round does.
func TestLostFirstEntryOfAFileIsRotOnlyBeforeALaterRound(t *testing.T) {
	disk := newMemory(t)
	fl := newFleet(t, disk, 4) // A round has an entry of each log but the first.
	defer fl.close()
	round := func() {
		fl.during = func() {
			for i := 1; i < len(fl.logs); i++ {
				fl.append(i, 1)
			}
		}
		fl.mustRound()
	}
	second := path.Join("data", journalName(1))
	for _, err := disk.Stat(second); err != nil; _, err = disk.Stat(second) {
		round()
	}
	for _, isRotten := range []bool{false, true} {
		crashed := disk.CrashClone(0)
		content, err := vfs.ReadFile(crashed, second, maxJournalFile)
		must(t, err)
		first, ok := decodeEntry(content[journalHeader:])
		if !ok || first.Left == 0 {
			t.Fatalf("the file does not begin with a round of several entries: %+v", first)
		}
		clear(content[journalHeader:][:first.size()])
		must(t, vfs.WriteFile(crashed, second, content, true))
		f, err := NewFlusher(flusherConfig(crashed))
		must(t, err)
		if got := f.Replayed(); got.Rotten != isRotten {
			t.Errorf("the replay is %+v, want Rotten to be %v", got, isRotten)
		}
		must(t, f.Close())
		round()
	}
}

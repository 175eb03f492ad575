package segment

import (
	"fmt"
	"path"
	"strings"
	"testing"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
	"github.com/ister-mq/ister/broker/internal/vfs"
)

// removalCrashes collects what a crash could leave of a disk whenever a file of the journal has lost its name.
type removalCrashes struct {
	*vfs.Memory
	disks []*vfs.Memory
}

func (r *removalCrashes) Remove(name string) error {
	defer r.crash(name)
	return r.Memory.Remove(name)
}

func (r *removalCrashes) Rename(from, to string) error {
	defer r.crash(from)
	return r.Memory.Rename(from, to)
}

func (r *removalCrashes) crash(name string) {
	if strings.HasPrefix(path.Base(name), "journal-") {
		for seed := range uint64(40) {
			r.disks = append(r.disks, r.CrashClone(seed))
		}
	}
}

func smallJournal(t *testing.T, disk vfs.FS) *Flusher {
	t.Helper()
	f, err := NewFlusher(FlusherConfig{FS: disk, Dir: "data", LogsDir: "data", JournalBytes: minJournalBytes})
	must(t, err)
	return f
}

// cutAcrossFiles leaves a truncated record of data/orders in one file of the journal, and its cut in the other.
func cutAcrossFiles(t *testing.T, disk vfs.FS, older int) *Flusher {
	f := smallJournal(t, disk)
	busy := mustOpen(t, Config{FS: disk, Dir: "data/busy"})
	orders := mustOpen(t, Config{FS: disk, Dir: "data/orders"})
	must(t, f.Attach(busy), f.Attach(orders))
	write := func(l *Log, epoch model.LeaderEpoch, value string) {
		mustAppend(t, l, record.Build(record.BuildOptions{}, record.Rec{Value: []byte(value)}), epoch)
		done := make(chan error, 1)
		f.Request(l, l.LogEnd(), func(_ model.Offset, err error) { done <- err })
		must(t, <-done)
	}
	fillUntil := func(file int) {
		for f.journal.active != file {
			write(busy, 1, strings.Repeat("x", 500))
		}
	}
	fillUntil(older)
	write(orders, 1, "the first")
	write(orders, 1, "truncated")
	fillUntil(1 - older)
	must(t, orders.TruncateTo(1))
	write(orders, 2, "committed")
	write(orders, 2, "the third")
	return f
}

// Without its cut, a replay would write the truncated batch over the committed one that has taken its offset.
func TestJournalCutOutlivesTheEntriesThatItVoids(t *testing.T) {
	for older := range journalFiles {
		for _, remover := range []string{"a stop", "a replay", "a replay that finds damage"} {
			t.Run(fmt.Sprintf("%s/file %d is older", remover, older), func(t *testing.T) {
				disk := &removalCrashes{Memory: newMemory(t)}
				f := cutAcrossFiles(t, disk, older)
				crashed := disk.CrashClone(1)
				must(t, f.Close())
				if remover == "a replay that finds damage" {
					must(t, vfs.WriteFile(crashed, path.Join("data/busy", damagedName), nil, true))
				}
				if remover != "a stop" {
					disk = &removalCrashes{Memory: crashed}
					must(t, smallJournal(t, disk).Close())
				}
				if len(disk.disks) == 0 {
					t.Fatal("no file of the journal was removed")
				}
				for i, left := range disk.disks {
					must(t, smallJournal(t, left).Close())
					got := valuesOf(t, mustOpen(t, Config{FS: left, Dir: "data/orders"}))
					if len(got) != 3 || got[1] != "committed" {
						t.Fatalf("after crash %d the log has %v", i, got)
					}
				}
			})
		}
	}
}

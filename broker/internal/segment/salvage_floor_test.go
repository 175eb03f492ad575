package segment

import (
	"maps"
	"path"
	"strings"
	"testing"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/vfs"
)

// A log that starts before a hole would show readers an empty batch instead of the records in the remote store.
func TestSalvageBelowTheFloorSurvivesACrashAnywhere(t *testing.T) {
	was := stopAfter(t, "never deleted", true)
	floor := was.segments[len(was.segments)-1].Base
	for _, position := range []string{"oldest", "middle"} {
		for _, damage := range []string{"middle flipped", "end flipped", "cut in half", "removed"} {
			t.Run(position+"/"+damage, func(t *testing.T) {
				disk := cloneDisk(t, was.disk)
				base, _ := offsetOf(harm(t, disk, segmentSuffix, position, damage)[0], segmentSuffix)
				dir := testConfig(disk).Dir
				must(t, disk.Remove(path.Join(dir, indexName(base))), disk.SyncDir(dir))
				faulty := vfs.NewFaulty(disk)
				crashes := crashesDuring(faulty, disk, func() { salvageUnasked(t, faulty, floor) })
				want := mustOpen(t, testConfig(disk))
				if want.LogStart() <= base {
					t.Fatalf("the log starts at %d, before its damage", want.LogStart())
				}
				values, kept := valuesOf(t, want), countKept(t, disk)
				for i, crashed := range crashes {
					salvageUnasked(t, crashed, floor)
					l := mustOpen(t, testConfig(crashed))
					if l.LogStart() != want.LogStart() || !maps.Equal(valuesOf(t, l), values) {
						t.Fatalf("crash %d: the log starts at %d, want %d and the same records",
							i, l.LogStart(), want.LogStart())
					}
					if got := countKept(t, crashed); got < kept-1 || got < kept && !hasSegment(l, base) {
						t.Fatalf("crash %d: %d files are kept, want %d", i, got, kept)
					}
				}
			})
		}
	}
}

// salvageUnasked salvages the log if Open refuses it, and requires that no loss has to be accepted.
func salvageUnasked(t *testing.T, fsys vfs.FS, floor model.Offset) {
	t.Helper()
	l, recovery, err := Open(testConfig(fsys))
	if err == nil {
		must(t, l.Close(false))
		return
	}
	remains, err := Inspect(testConfig(fsys), recovery, absenceEpoch)
	must(t, err)
	if !remains.IsWholeFrom(floor) {
		t.Fatalf("the log is not whole from %d on: %+v", floor, remains)
	}
	must(t, remains.Salvage(floor))
}

func countKept(t *testing.T, fsys vfs.FS) (n int) {
	t.Helper()
	for name := range filesOf(t, fsys) {
		if strings.Contains(name, keptMark) {
			n++
		}
	}
	return n
}

// hasSegment reports whether the log begins with the segment. An Open that finishes the exchange of a rewritten segment
// keeps no copy of the old one.
func hasSegment(l *Log, base model.Offset) bool { return l.Segments()[0].Base == base }

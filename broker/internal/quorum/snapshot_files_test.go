package quorum

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/raft"
)

// installedTwice has two snapshots and an empty log, as a follower has when it stops just after it installed one.
func installedTwice(t *testing.T) (dir, newest string) {
	dir = t.TempDir()
	log, files, err := openOnDisk(dir, slog.New(slog.DiscardHandler))
	mustDo(t, err)
	_, transport := raft.NewInmemTransport("")
	for _, index := range []uint64{9, 20} {
		sink, err := files.Create(raft.SnapshotVersionMax, index, 1, raft.Configuration{}, 1, transport)
		mustDo(t, err)
		mustDo(t, snapshot(func() ([]byte, error) { return []byte("a state"), nil }).Persist(sink))
		newest = filepath.Join(dir, snapshotsName, sink.ID())
	}
	mustDo(t, log.Close())
	return dir, newest
}

// With the older snapshot alone, the member would vote for a candidate that lacks what it has acknowledged.
func TestMemberNeverFallsBackOnAnOlderSnapshotWithoutALog(t *testing.T) {
	for _, file := range []string{"meta.json", "state.bin"} {
		for name, harm := range harms {
			t.Run(file+" "+name+" before the start", func(t *testing.T) {
				dir, newest := installedTwice(t)
				mustDo(t, harm(filepath.Join(newest, file)))
				log, _, err := openOnDisk(dir, slog.New(slog.DiscardHandler))
				if err == nil {
					mustDo(t, log.Close())
				}
				if !errors.Is(err, ErrStateLost) {
					t.Errorf("got %v, expected %v", err, ErrStateLost)
				}
			})
			t.Run(file+" "+name+" before raft reads it", func(t *testing.T) {
				dir, newest := installedTwice(t)
				log, files, err := openOnDisk(dir, slog.New(slog.DiscardHandler))
				mustDo(t, err)
				defer func() { mustDo(t, log.Close()) }()
				mustDo(t, harm(filepath.Join(newest, file)))
				listed, err := files.List()
				if err == nil && (len(listed) == 0 || listed[0].ID != filepath.Base(newest)) {
					t.Error("the list lacks the newest snapshot")
				}
				for _, meta := range listed {
					if checkSnapshot(files, meta.ID) == nil {
						t.Errorf("raft would restore the snapshot at entry %d", meta.Index)
					}
				}
			})
		}
	}
}

// A crash can leave half of a snapshot that was being written or removed.
func TestRemainsOfOtherSnapshotsStopNoStart(t *testing.T) {
	dir, newest := installedTwice(t)
	for _, name := range []string{"1-5-1", "1-20-99999999999999", "1-30-1.tmp", ".DS_Store"} {
		mustDo(t, os.Mkdir(filepath.Join(dir, snapshotsName, name), 0o700))
	}
	log, files, err := openOnDisk(dir, slog.New(slog.DiscardHandler))
	mustDo(t, err)
	defer func() { mustDo(t, log.Close()) }()
	if got := must(files.List())(t)[0].ID; got != filepath.Base(newest) {
		t.Errorf("the newest snapshot is %s, expected %s", got, filepath.Base(newest))
	}
}

// Raft's checksum does not cover meta.json.
func TestSnapshotThatContradictsItsNameIsDamaged(t *testing.T) {
	for _, field := range []string{`"Version":`, `"ID":"`, `"Index":`, `"Term":`} {
		dir, newest := installedTwice(t)
		path := filepath.Join(newest, "meta.json")
		changed := strings.Replace(string(must(os.ReadFile(path))(t)), field, field+"1", 1)
		mustDo(t, os.WriteFile(path, []byte(changed), 0o600))
		log, _, err := openOnDisk(dir, slog.New(slog.DiscardHandler))
		if err == nil {
			mustDo(t, log.Close())
		}
		if !errors.Is(err, ErrStateLost) {
			t.Errorf("with another %s got %v, expected %v", field, err, ErrStateLost)
		}
	}
}

package quorum

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/ister-mq/ister/setups/porttest"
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

// Raft's checksum does not cover meta.json. Whichever bit of it flips, raft is given the newest snapshot as it was
// written, or none. An older snapshot stops nothing.
func TestNoFlippedBitPassesOneSnapshotOffAsAnother(t *testing.T) {
	dir, _ := installedTwice(t)
	log, running, err := openOnDisk(dir, slog.New(slog.DiscardHandler))
	mustDo(t, err)
	defer func() { mustDo(t, log.Close()) }()
	written := must(running.List())(t)
	place := func(m *raft.SnapshotMeta) string { return fmt.Sprintln(m.Version, m.ID, m.Term, m.Index, m.Size) }
	newestOf := func(files raft.SnapshotStore) (string, error) {
		listed, err := files.List()
		if err != nil {
			return "", err
		}
		meta, content, err := files.Open(listed[0].ID)
		if err != nil {
			return "", err
		}
		return place(meta), content.Close()
	}
	for age, harmed := range written {
		home := filepath.Join(dir, snapshotsName, harmed.ID)
		path := filepath.Join(home, "meta.json")
		sound := must(os.ReadFile(path))(t)
		file := must(os.OpenFile(path, os.O_WRONLY, 0))(t)
		for bit := range 8 * len(sound) {
			flipped := bytes.Clone(sound)
			flipped[bit/8] ^= 1 << (bit % 8)
			must(file.WriteAt(flipped, 0))(t)
			judge := func(when, got string, err error) {
				isNoticed := age == 0 && err != nil
				if !isNoticed && (err != nil || got != place(written[0])) {
					t.Errorf("%s, with %s raft is given %q, %v", when, flipped, got, err)
				}
			}
			got, err := newestOf(running)
			judge("while running", got, err)
			started, err := openSnapshots(dir, log.(*store), slog.New(slog.DiscardHandler))
			if age > 0 || !errors.Is(err, ErrStateLost) {
				mustDo(t, err)
				got, err = newestOf(started)
				mustDo(t, err)
				judge("at a start", got, err)
			}
			_ = os.Rename(filepath.Join(dir, "damaged-snapshot-"+harmed.ID), home) // if it was set aside
		}
		must(file.WriteAt(sound, 0))(t)
		mustDo(t, file.Close())
	}
}

// Raft sorts and reaps snapshots by meta.json, where the damaged one stays the newest.
func TestRunningMemberReplacesASnapshotThatClaimsTooMuch(t *testing.T) {
	for _, field := range []string{`"Index":`, `"Term":`} {
		dir := t.TempDir()
		member := startNode(t, 1, dir, porttest.Address(t))
		mustDo(t, member.Bootstrap([]Member{member.member}))
		member.Campaign()
		eventually(t, "it leads", member.Leading)
		propose := func() {
			_, _, err := member.Propose(t.Context(), []byte("an entry"))
			mustDo(t, err)
		}
		propose()
		mustDo(t, member.Snapshot())
		propose()
		harmed := must(member.snapshots.List())(t)[0].ID
		path := filepath.Join(dir, snapshotsName, harmed, "meta.json")
		changed := strings.Replace(string(must(os.ReadFile(path))(t)), field, field+"9", 1)
		mustDo(t, os.WriteFile(path, []byte(changed), 0o600))
		member.Mend()
		if err := member.Damage(); err != nil {
			t.Errorf("with another %s the member says %v", field, err)
		}
		propose()
		mustDo(t, member.Close())

		cfg := member.cfg
		cfg.Existing, cfg.Machine, cfg.Streams = true, newCounter(), listenAnywhere(t)
		again := must(Open(cfg))(t)
		held := newCounter()
		mustDo(t, again.Replay(held))
		mustDo(t, again.Close())
		if len(held.data) != 3 {
			t.Errorf("with another %s the next start has %d entries, expected 3", field, len(held.data))
		}
		if _, err := os.Stat(filepath.Join(dir, "damaged-snapshot-"+harmed)); err != nil {
			t.Errorf("with another %s the snapshot was not set aside: %v", field, err)
		}
	}
}

// Were it left out, whoever reads the list would take the snapshot before it and not know.
func TestDamagedNewestSnapshotIsNeverLeftOutInSilence(t *testing.T) {
	for _, file := range []string{"meta.json", "state.bin"} {
		for name, harm := range harms {
			dir, newest := installedTwice(t)
			files := recentSnapshots{dir: dir} // as for a member that started before it had either snapshot
			mustDo(t, harm(filepath.Join(newest, file)))
			if listed, err := files.List(); err == nil && listed[0].ID != filepath.Base(newest) {
				t.Errorf("with %s %s the newest snapshot is %s, expected %s", file, name, listed[0].ID, newest)
			}
		}
	}
}

func TestOlderSnapshotThatCannotBeSetAsideStopsNoStart(t *testing.T) {
	dir, _ := installedTwice(t)
	older := must(findSnapshots(dir))(t)[1].id
	mustDo(t, os.Truncate(filepath.Join(dir, snapshotsName, older, "meta.json"), 0))
	mustDo(t, os.WriteFile(filepath.Join(dir, "damaged-snapshot-"+older), nil, 0o600))
	log, _, err := openOnDisk(dir, slog.New(slog.DiscardHandler))
	mustDo(t, err)
	mustDo(t, log.Close())
}

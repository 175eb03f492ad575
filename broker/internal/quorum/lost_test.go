package quorum

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/ister-mq/ister/setups/porttest"
)

var harms = map[string]func(path string) error{
	"removed": os.RemoveAll,
	"emptied": func(path string) error { return os.Truncate(path, 0) },
	"overwritten": func(path string) error {
		file, err := os.OpenFile(path, os.O_WRONLY, 0)
		if err != nil {
			return err
		}
		_, err = file.Write(bytes.Repeat([]byte{'x'}, 16))
		return errors.Join(err, file.Close())
	},
}

func TestFaultOfTheMachineIsNoLoss(t *testing.T) {
	for _, cause := range []error{syscall.EIO, syscall.ENOSPC, syscall.EMFILE, syscall.EROFS} {
		fromBadger := errors.New("while opening memtables: " + cause.Error())
		if err := asLoss(fromBadger); errors.Is(err, ErrStateLost) {
			t.Errorf("%v counts as a loss", cause)
		}
	}
}

// Whatever file of a member is harmed, and whenever, the next start has the term and every entry, or is refused with
// ErrStateLost. A member that was running has mended the file, or has said that it cannot.
func TestNoLostFileGoesUnnoticed(t *testing.T) {
	const entries = 3
	sound, address := t.TempDir(), porttest.Address(t)
	first := startNode(t, 1, sound, address)
	mustDo(t, first.Bootstrap([]Member{first.member}))
	first.Campaign()
	eventually(t, "it leads", first.Leading)
	for range entries {
		_, _, err := first.Propose(t.Context(), []byte("an entry"))
		mustDo(t, err)
	}
	mustDo(t, first.Snapshot())
	term := first.Status().Term
	mustDo(t, first.Close())

	// open starts the member on a directory. Only a snapshot that is to be taken needs it to lead.
	open := func(t *testing.T, dir string) (*Quorum, error) {
		cfg := first.cfg
		cfg.Dir, cfg.Existing, cfg.Machine, cfg.Streams = dir, true, newCounter(), listenAnywhere(t)
		return Open(cfg)
	}
	patterns := []string{"log/*.mem"} // A closed store has none.
	mustDo(t, fs.WalkDir(os.DirFS(sound), ".", func(path string, _ fs.DirEntry, err error) error {
		patterns = append(patterns, path)
		return err
	}))
	for _, pattern := range patterns {
		for name, harm := range harms {
			for _, isRunning := range []bool{true, false} {
				info, err := os.Stat(filepath.Join(sound, pattern))
				if isDir := err == nil && info.IsDir(); isDir && name != "removed" || err != nil && !isRunning {
					continue
				}
				t.Run(fmt.Sprintf("%s %s running=%t", pattern, name, isRunning), func(t *testing.T) {
					t.Parallel()
					dir := filepath.Join(t.TempDir(), "raft")
					mustDo(t, os.CopyFS(dir, os.DirFS(sound)))
					hasSnapshot := pattern == "." || strings.HasPrefix(pattern, snapshotsName)
					var q *Quorum
					if isRunning {
						var err error
						q, err = open(t, dir)
						mustDo(t, err)
						if hasSnapshot {
							eventually(t, "it applies an entry", func() bool { return q.Barrier(t.Context()) == nil })
						}
					}
					paths, _ := filepath.Glob(filepath.Join(dir, pattern))
					for _, path := range paths {
						mustDo(t, harm(path))
					}
					mayBeRefused := !isRunning && strings.HasPrefix(pattern, "log") || !isRunning && pattern == "."
					if isRunning {
						q.Mend()
						mayBeRefused = strings.HasSuffix(pattern, tableSuffix) && name != "removed"
						if damage := q.Damage(); (damage != nil) != mayBeRefused {
							t.Errorf("the running member says %v", damage)
						}
						if listed, _ := q.snapshots.List(); len(listed) == 0 {
							t.Error("there is no snapshot")
						}
						if err := q.Close(); err != nil && !mayBeRefused {
							t.Error(err)
						}
					}
					q, err := open(t, dir)
					if mayBeRefused && errors.Is(err, ErrStateLost) {
						return
					}
					mustDo(t, err)
					defer func() { mustDo(t, q.Close()) }()
					held := newCounter()
					mustDo(t, q.Replay(held))
					if got := q.Status().Term; len(held.data) != entries || got < term {
						t.Errorf("it has %d entries and term %d, want %d and %d", len(held.data), got, entries, term)
					}
				})
			}
		}
	}
}

func TestWriteAfterALossIsFoundByTheNextStart(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "log")
	s, err := openStore(dir, slog.New(slog.DiscardHandler))
	mustDo(t, err)
	mustDo(t, s.Set([]byte("before"), []byte("1")))
	mustDo(t, os.RemoveAll(dir))
	mustDo(t, s.Set([]byte("after"), []byte("2")))
	s.isKept, s.hasFailed = false, true // Close then does no more than a kill.
	mustDo(t, s.Close())
	s, err = openStore(dir, s.log)
	mustDo(t, err)
	defer func() { mustDo(t, s.Close()) }()
	for _, key := range []string{"before", "after"} {
		if _, err := s.Get([]byte(key)); err != nil {
			t.Errorf("%s: %v", key, err)
		}
	}
}

func listenAnywhere(t *testing.T) Streams {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	mustDo(t, err)
	t.Cleanup(func() { _ = l.Close() })
	return tcp{l}
}

func mustDo(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

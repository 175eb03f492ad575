package quorum

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/ister-mq/ister/broker/internal/vfs"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

// fillable is a disk that says it is full when the test wants it to. The tests then check that badger makes no file.
type fillable struct {
	isFull atomic.Bool
	asked  chan struct{} // gets a token when somebody is told that it is full
}

func (f *fillable) disk() disk {
	f.asked = make(chan struct{}, 1)
	return disk{space: func(string) (vfs.Space, error) {
		if !f.isFull.Load() {
			return vfs.Space{Free: 1 << 40}, nil
		}
		sleep.Wake(f.asked)
		return vfs.Space{}, nil
	}}
}

func succeed(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func namesIn(t *testing.T, dir string) (names string) {
	for _, entry := range must(os.ReadDir(dir))(t) {
		names += entry.Name() + " "
	}
	return names
}

func storeNumbered(s *store, index uint64) error {
	return s.StoreLog(&raft.Log{Index: index, Term: 1, Data: fmt.Appendf(nil, "%d\x00\x00", index)})
}

// wantNumbered opens a store that must hold the entries of storeNumbered up to last, and closes it.
func wantNumbered(t *testing.T, dir string, last uint64) {
	t.Helper()
	s := must(openStore(dir, quiet()))(t)
	for index := uint64(1); index <= last; index++ {
		var l raft.Log
		if err := s.GetLog(index, &l); err != nil || string(l.Data) != fmt.Sprintf("%d\x00\x00", index) {
			t.Fatalf("entry %d is %q: %v", index, l.Data, err)
		}
	}
	succeed(t, s.Close())
}

func TestFullDiskGetsNoNewFileAtCloseOrOpen(t *testing.T) {
	dir := t.TempDir()
	var f fillable
	s := must(openStoreOn(f.disk(), dir, quiet()))(t)
	f.isFull.Store(true)
	succeed(t, storeNumbered(s, 1))
	succeed(t, s.SetUint64([]byte("CurrentTerm"), 2))
	before := namesIn(t, dir)
	succeed(t, s.Close())
	if _, err := openStoreOn(f.disk(), dir, quiet()); !vfs.IsNoSpace(err) {
		t.Fatalf("opening on a full disk gives %v", err)
	}
	if after := namesIn(t, dir); after != before {
		t.Fatalf("the files were %s, and are %s", before, after)
	}
	if wals := must(s.files(walSuffix))(t); sizeOf(wals) > 1<<20 {
		t.Errorf("the reserve of %d bytes was not given back for the start", sizeOf(wals))
	}
	wantNumbered(t, dir, 1)
}

func TestWriteThatNeedsANewFileWaitsForRoom(t *testing.T) {
	dir := t.TempDir()
	var f fillable
	s := must(openStoreOn(f.disk(), dir, quiet()))(t)
	succeed(t, s.SetUint64([]byte(termKey), 1)) // The first write asks for room for the file of its count.
	f.isFull.Store(true)
	before, entry := namesIn(t, dir), bytes.Repeat([]byte("x"), 3<<20)
	written := make(chan error)
	go func() {
		var err error
		for index := uint64(1); index <= 13 && err == nil; index++ {
			err = s.StoreLog(&raft.Log{Index: index, Term: 1, Data: entry})
		}
		written <- err
	}()
	for range 2 {
		select {
		case <-f.asked:
		case err := <-written:
			t.Fatalf("39 MiB went to a full disk: %v", err)
		}
	}
	if after := namesIn(t, dir); after != before {
		t.Fatalf("the files were %s, and are %s", before, after)
	}
	f.isFull.Store(false)
	succeed(t, <-written)
	succeed(t, s.Close())
}

func TestCloseEndsTheWaitsForRoomWithoutPretending(t *testing.T) {
	var f fillable
	s := must(openStoreOn(f.disk(), t.TempDir(), quiet()))(t)
	s.wal.isReserved = false
	f.isFull.Store(true)
	hasReturned, ended := false, make(chan struct{})
	go func() {
		defer close(ended)
		_ = s.SetUint64([]byte("CurrentTerm"), 2)
		hasReturned = true
	}()
	<-f.asked
	s.interrupt()
	<-ended
	if hasReturned {
		t.Error("raft would panic, or go on with a term that is not stored")
	}
	if err := storeNumbered(s, 1); !errors.Is(err, errClosing) {
		t.Errorf("storing an entry gives %v", err)
	}
	f.isFull.Store(false)
	succeed(t, s.Close())
}

func TestTablesOfManyStartsAreCompacted(t *testing.T) {
	dir := t.TempDir()
	const starts = levelZeroTables + 2
	for index := uint64(1); index <= starts; index++ {
		s := must(openStore(dir, quiet()))(t)
		succeed(t, errors.Join(storeNumbered(s, index), s.SetUint64([]byte("CurrentTerm"), index), s.Close()))
	}
	if names := namesIn(t, dir); strings.Count(names, tableSuffix) > 2 {
		t.Errorf("the files are %s", names)
	}
	wantNumbered(t, dir, starts)
}

func TestHalfMadeFilesDoNotFailAStart(t *testing.T) {
	for _, size := range []int{0, 7} {
		dir := t.TempDir()
		succeed(t, os.WriteFile(filepath.Join(dir, "MANIFEST"), make([]byte, size), 0o600))
		s := must(openStore(dir, quiet()))(t)
		succeed(t, errors.Join(storeNumbered(s, 1), s.Close()))
		for _, name := range strings.Fields("00001.mem 000001.vlog 000002.vlog 000009.sst DISCARD KEYREGISTRY") {
			succeed(t, os.WriteFile(filepath.Join(dir, name), make([]byte, size), 0o600))
		}
		wantNumbered(t, dir, 1)
	}
}

func TestDamageThatTakesEntriesIsRefusedAndNothingIsDeleted(t *testing.T) {
	dir := t.TempDir()
	s := must(openStore(dir, quiet()))(t)
	succeed(t, errors.Join(storeNumbered(s, 1), s.Close()))
	for _, name := range []string{"MANIFEST", "000001.sst"} {
		path := filepath.Join(dir, name)
		whole := must(os.ReadFile(path))(t)
		for _, size := range []int{-1, 0, 5, 8, len(whole) / 2, len(whole) - 1} {
			succeed(t, os.RemoveAll(path))
			if size >= 0 {
				succeed(t, os.WriteFile(path, whole[:size], 0o600))
			}
			if _, err := openStore(dir, quiet()); err == nil || !strings.Contains(err.Error(), name) {
				t.Fatalf("%s with %d of %d bytes gives %v", name, size, len(whole), err)
			}
		}
		succeed(t, os.WriteFile(path, whole, 0o600))
	}
	wantNumbered(t, dir, 1)
}

func TestEveryWriteIsFlushedWhereMsyncIsNotEnough(t *testing.T) {
	d := diskOf("darwin")
	flush, failure := d.flush, error(nil)
	var flushed []byte
	d.flush = func(path string) error {
		file := must(os.Open(path))(t)
		flushed = make([]byte, 4096)
		_, err := file.Read(flushed)
		return errors.Join(err, file.Close(), flush(path), failure)
	}
	s := must(openStoreOn(d, t.TempDir(), quiet()))(t)
	for _, c := range []struct {
		write func() error
		want  string
	}{
		{func() error { return s.StoreLog(&raft.Log{Index: 1, Data: []byte("an entry")}) }, "an entry"},
		{func() error { return s.Set([]byte("LastVoteCand"), []byte("a vote")) }, "a vote"},
		{func() error { return s.DeleteRange(1, 1) }, string(logKey(1))},
	} {
		flushed = nil
		succeed(t, c.write())
		if !bytes.Contains(flushed, []byte(c.want)) {
			t.Errorf("no file with %q was flushed", c.want)
		}
	}
	failure = errors.New("the drive failed")
	if err := storeNumbered(s, 2); !errors.Is(err, failure) {
		t.Errorf("a flush that fails gives %v", err)
	}
	succeed(t, s.Close())
}

func TestStoreWhoseWriteFailedMakesNoFileAtClose(t *testing.T) {
	dir := t.TempDir()
	d := disk{space: vfs.OS{}.Space, flush: func(string) error { return errors.New("read-only file system") }}
	s := must(openStoreOn(d, dir, quiet()))(t)
	if storeNumbered(s, 1) == nil {
		t.Fatal("the write has not failed")
	}
	before := namesIn(t, dir)
	succeed(t, s.Close())
	if after := namesIn(t, dir); after != before {
		t.Errorf("the files were %s, and are %s", before, after)
	}
}

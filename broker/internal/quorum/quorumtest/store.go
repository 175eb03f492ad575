package quorumtest

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// Store is quorum.Store with the optional methods that a member uses.
type Store interface {
	raft.LogStore
	raft.MonotonicLogStore
	raft.StableStore
	SetAll(values map[string][]byte) error
}

// Disk holds the stores of one member. It is empty at first.
type Disk interface {
	// Restart ends the open stores, if there are any, as a crash does. Then it opens them again.
	Restart() (Store, raft.SnapshotStore)
	// Fail lets every write of the open Store fail with err.
	Fail(err error)
}

// TestStores is the contract that the real stores and the simulator's have in common.
func TestStores(t *testing.T, newDisk func(*testing.T) Disk) {
	t.Run("the log has no gap and lasts", func(t *testing.T) { testLog(t, newDisk(t)) })
	t.Run("values last", func(t *testing.T) { testValues(t, newDisk(t)) })
	t.Run("a failed write is an error", func(t *testing.T) { testFailures(t, newDisk(t)) })
	t.Run("the two newest whole snapshots last", func(t *testing.T) { testSnapshots(t, newDisk(t)) })
}

func check(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

var members = raft.Configuration{Servers: []raft.Server{{ID: "a", Address: "a"}}}

// writeSnapshot begins a snapshot whose content is its index.
func writeSnapshot(t *testing.T, snapshots raft.SnapshotStore, index uint64) raft.SnapshotSink {
	_, transport := raft.NewInmemTransport("")
	sink, err := snapshots.Create(raft.SnapshotVersionMax, index, 2, members, 3, transport)
	check(t, err)
	_, err = fmt.Fprint(sink, index)
	check(t, err)
	return sink
}

// startCompactable opens a store whose log may begin anywhere. A start may refuse one that no snapshot leads up to.
func startCompactable(t *testing.T, disk Disk) Store {
	s, snapshots := disk.Restart()
	check(t, writeSnapshot(t, snapshots, 1_000_000).Close())
	return s
}

// testLog makes the same drawn changes to a store and to a slice. Those that would leave a gap must be refused.
func testLog(t *testing.T, disk Disk) {
	const steps, stepsPerStart = 150, 50
	s := startCompactable(t, disk)
	if !s.IsMonotonic() {
		t.Error("the store tells raft that it takes gaps")
	}
	random := rand.New(rand.NewPCG(1, 1))
	var log []*raft.Log
	for step := uint64(1); step <= steps; step++ {
		first, last := span(log)
		var next []*raft.Log
		var err error
		if random.IntN(3) > 0 {
			entries := drawEntries(random, last, step)
			next = slices.Concat(log, entries)
			err = s.StoreLogs(entries)
		} else {
			from := max(first, 2) - 2 + random.Uint64N(last-first+5)
			to := from + random.Uint64N(8)
			next = slices.DeleteFunc(slices.Clone(log), func(l *raft.Log) bool {
				return from <= l.Index && l.Index <= to
			})
			err = s.DeleteRange(from, to)
		}
		if hasGap(next) != (err != nil) {
			t.Fatalf("step %d leaves a gap: %t, and gives %v", step, hasGap(next), err)
		}
		if err == nil {
			log = next
		}
		if step%stepsPerStart == 0 {
			s, _ = disk.Restart()
		}
		wantLog(t, s, log)
	}
	// After a snapshot the log begins anew, anywhere.
	_, last := span(log)
	log = []*raft.Log{{Index: last + 100, Term: steps}}
	check(t, s.DeleteRange(0, last), s.StoreLog(log[0]))
	s, _ = disk.Restart()
	wantLog(t, s, log)
}

// drawEntries mostly continues a log, and now and then repeats or skips an index.
func drawEntries(random *rand.Rand, last, term uint64) (entries []*raft.Log) {
	for range random.IntN(4) {
		last = max(1, last+[]uint64{0, 2, 1, 1, 1, 1, 1, 1}[random.IntN(8)])
		entries = append(entries, &raft.Log{
			Index: last, Term: term, Type: raft.LogType(random.IntN(2)), AppendedAt: time.Unix(int64(term), 1),
			Data: fmt.Append(nil, random.Uint64()), Extensions: make([]byte, random.IntN(2)),
		})
	}
	return entries
}

func span(log []*raft.Log) (first, last uint64) {
	if len(log) == 0 {
		return 0, 0
	}
	return log[0].Index, log[len(log)-1].Index
}

func hasGap(log []*raft.Log) bool {
	for i, l := range log {
		if l.Index != log[0].Index+uint64(i) {
			return true
		}
	}
	return false
}

func wantLog(t *testing.T, s Store, log []*raft.Log) {
	t.Helper()
	first, firstErr := s.FirstIndex()
	last, lastErr := s.LastIndex()
	check(t, firstErr, lastErr)
	if wantFirst, wantLast := span(log); first != wantFirst || last != wantLast {
		t.Fatalf("the log has the entries %d to %d, expected %d to %d", first, last, wantFirst, wantLast)
	}
	text := func(l *raft.Log) string {
		return fmt.Sprintf("%d: %s, %q, %v", l.Index, describe(l), l.Extensions, l.AppendedAt.UTC())
	}
	got := new(raft.Log)
	for _, want := range log {
		if err := s.GetLog(want.Index, got); err != nil || text(got) != text(want) {
			t.Fatalf("got %s and %v, expected %s", text(got), err, text(want))
		}
	}
	for _, outside := range []uint64{first - 1, last + 1} {
		if err := s.GetLog(outside, got); err != raft.ErrLogNotFound { // Raft does not unwrap it.
			t.Fatalf("entry %d beside %d to %d gives %v", outside, first, last, err)
		}
	}
}

func testValues(t *testing.T, disk Disk) {
	s, _ := disk.Restart()
	if _, err := s.GetUint64([]byte("term")); err == nil || err.Error() != "not found" {
		t.Errorf("a missing key gives %v, expected the text that raft looks for", err)
	}
	check(t, s.SetUint64([]byte("term"), 7), s.Set([]byte("a"), []byte("old")))
	check(t, s.SetAll(map[string][]byte{"a": []byte("a"), "b": []byte("b")}))
	s, _ = disk.Restart()
	if term, err := s.GetUint64([]byte("term")); term != 7 {
		t.Errorf("the term is %d, expected 7: %v", term, err)
	}
	for _, key := range []string{"a", "b"} {
		if value, err := s.Get([]byte(key)); string(value) != key {
			t.Errorf("%s is %q: %v", key, value, err)
		}
	}
}

func testFailures(t *testing.T, disk Disk) {
	s := startCompactable(t, disk)
	check(t, s.StoreLogs([]*raft.Log{{Index: 1}, {Index: 2}}))
	failure := errors.New("the disk has failed")
	disk.Fail(failure)
	for write, err := range map[string]error{
		"StoreLog":    s.StoreLog(&raft.Log{Index: 3}),
		"DeleteRange": s.DeleteRange(1, 1),
		"Set":         s.Set([]byte("a"), []byte("a")),
		"SetUint64":   s.SetUint64([]byte("term"), 1),
		"SetAll":      s.SetAll(map[string][]byte{"b": []byte("b")}),
	} {
		if !errors.Is(err, failure) {
			t.Errorf("%s gives %v", write, err)
		}
	}
	if last, err := s.LastIndex(); last != 2 {
		t.Errorf("the log ends at %d, expected 2: %v", last, err)
	}
	// The failed writes may have reached the disk or not. What they did not touch is there.
	s, _ = disk.Restart()
	check(t, s.GetLog(2, new(raft.Log)))
}

func testSnapshots(t *testing.T, disk Disk) {
	_, snapshots := disk.Restart()
	write := func(index uint64) raft.SnapshotSink { return writeSnapshot(t, snapshots, index) }
	check(t, write(8).Close(), write(10).Close(), write(9).Close(), write(11).Cancel())
	write(12) // The crash comes before it is closed.
	_, snapshots = disk.Restart()
	listed, err := snapshots.List()
	if len(listed) != 2 || listed[0].Index != 10 || listed[1].Index != 9 {
		t.Fatalf("got %d snapshots and %v, expected those at 10 and 9", len(listed), err)
	}
	meta, reader, err := snapshots.Open(listed[0].ID)
	check(t, err)
	content, err := io.ReadAll(reader)
	check(t, err, reader.Close())
	hasMembers := meta.ConfigurationIndex == 3 && slices.Equal(meta.Configuration.Servers, members.Servers)
	if string(content) != "10" || meta.Size != 2 || meta.Term != 2 || !hasMembers {
		t.Errorf("the newest snapshot is %+v with %q", meta, content)
	}
}

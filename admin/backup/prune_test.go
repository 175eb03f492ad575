package backup

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

const someTopicID = "0123456789abcdef0123456789abcdef"

func idAt(hour int) string { return time.Date(1999, 1, 1, hour, 0, 0, 0, time.UTC).Format(idLayout) }

// shuffledStore is a store in memory that lists in a random order. With a latency, each call takes a random time, and a
// listing is not atomic: it lacks what is written or deleted while it runs.
type shuffledStore struct {
	latency time.Duration

	mu      sync.Mutex // guards the fields below
	random  *rand.Rand
	objects map[string][]byte
}

func newShuffledStore(seed uint64, latency time.Duration) *shuffledStore {
	return &shuffledStore{latency: latency, random: rand.New(rand.NewPCG(seed, 0)), objects: map[string][]byte{}}
}

// locked runs do after the latency.
func (s *shuffledStore) locked(ctx context.Context, do func()) error {
	s.mu.Lock()
	wait := time.Duration(s.random.Int64N(int64(s.latency) + 1))
	if s.random.IntN(8) > 0 {
		wait /= 50 // Most calls are fast, so that one process gets far while another waits for one call.
	}
	s.mu.Unlock()
	if ctx.Err() != nil || wait > 0 && sleep.For(ctx, wait) != nil {
		return ctx.Err()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	do()
	return nil
}

func (s *shuffledStore) Put(ctx context.Context, name string, data []byte) error {
	return s.locked(ctx, func() { s.objects[name] = slices.Clone(data) })
}

func (s *shuffledStore) Get(ctx context.Context, name string, _ []byte) (data []byte, err error) {
	var ok bool
	if err = s.locked(ctx, func() { data, ok = s.objects[name] }); err == nil && !ok {
		err = fmt.Errorf("%s: %w", name, ErrNotFound)
	}
	return slices.Clone(data), err
}

func (s *shuffledStore) Delete(ctx context.Context, name string) error {
	return s.locked(ctx, func() { delete(s.objects, name) })
}

func (s *shuffledStore) List(ctx context.Context, prefix string) (out []Object, err error) {
	var names []string
	if err := s.locked(ctx, func() { names = slices.Sorted(maps.Keys(s.objects)) }); err != nil {
		return nil, err
	}
	err = s.locked(ctx, func() {
		s.random.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
		for _, name := range names {
			if data, ok := s.objects[name]; ok && strings.HasPrefix(name, prefix) {
				out = append(out, Object{Name: name, Bytes: int64(len(data))})
			}
		}
	})
	return out, err
}

func mustWork(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// putChunks makes a manifest of one partition with a chunk for each of the offsets. Like Create, it builds on the
// chunks that a listing shows.
func putChunks(ctx context.Context, store Store, id string, offsets ...int64) (*Manifest, error) {
	have, err := stored(ctx, store)
	if err != nil {
		return nil, err
	}
	var part Partition
	for _, offset := range offsets {
		c := newChunk(offset, offset+1, -1, nil)
		part.Chunks = append(part.Chunks, c.name())
		if !slices.Contains(have[place(someTopicID, 0)], c) {
			err = errors.Join(err, store.Put(ctx, place(someTopicID, 0)+c.name(), nil))
		}
	}
	topics := []Topic{{ID: someTopicID, Partitions: []Partition{part}}}
	return &Manifest{Format: formatName, Version: formatVersion, ID: id, Cluster: "c", Topics: topics}, err
}

// putBackup stores the backup of an hour, which has a chunk of its own.
func putBackup(t *testing.T, store Store, hour int, changes ...func(*Manifest)) *Manifest {
	t.Helper()
	m, err := putChunks(t.Context(), store, idAt(hour), int64(hour))
	for _, change := range changes {
		change(m)
	}
	mustWork(t, errors.Join(err, m.save(t.Context(), store)))
	return m
}

func readChunks(ctx context.Context, store Store, m *Manifest) (err error) {
	for _, name := range m.Topics[0].Partitions[0].Chunks {
		_, failed := store.Get(ctx, place(someTopicID, 0)+name, nil)
		err = errors.Join(err, failed)
	}
	return err
}

func expectPruned(t *testing.T, store Store, keep int, hours ...int) Pruned {
	t.Helper()
	var want []string
	for _, hour := range hours {
		want = append(want, idAt(hour))
	}
	gone, err := Prune(t.Context(), store, keep)
	if err != nil || !slices.Equal(gone.Backups, want) {
		t.Fatalf("removed %v, expected %v: %v", gone.Backups, want, err)
	}
	return gone
}

func TestNewestBackupStaysInAnyListingOrder(t *testing.T) {
	for seed := range uint64(10) {
		store := newShuffledStore(seed, 0)
		for hour := range 4 {
			putBackup(t, store, hour)
		}
		latest, err := Load(t.Context(), store, "latest")
		if err != nil || latest.ID != idAt(3) {
			t.Fatal("the latest is", latest, err)
		}
		if gone := expectPruned(t, store, 1, 0, 1, 2); gone.Chunks != 3 || len(store.objects) != 2 {
			t.Error("left", slices.Sorted(maps.Keys(store.objects)))
		}
		mustWork(t, readChunks(t.Context(), store, latest))
	}
}

func TestPruneDeletesOnlyWhatIsterWrote(t *testing.T) {
	chunk := newChunk(7, 8, 0, nil).name()
	foreign := []string{
		"notes.txt", "backups/1-router.json", "backups/2024.json", "backups/zzz.json", "backups/.lease-of-the-flat",
		"backups/" + idAt(0) + ".json", "backups/" + idAt(0) + ".json.bak", "backups/old/" + idAt(0) + ".json",
		"records/2025/ledger.csv", "records/2025/0/" + chunk, "records/nested/" + place(someTopicID, 0) + chunk,
		place(someTopicID, 0) + chunk + ".bak", place(someTopicID, 0) + "README",
	}
	for kind, store := range stores(t) {
		t.Run(kind, func(t *testing.T) {
			for _, name := range foreign {
				mustWork(t, store.Put(t.Context(), name, []byte("{}")))
			}
			putBackup(t, store, 1)
			putBackup(t, store, 2)
			if gone := expectPruned(t, store, 1, 1); gone.Chunks != 1 {
				t.Error("removed chunks:", gone.Chunks)
			}
			for _, name := range foreign {
				if _, err := store.Get(t.Context(), name, nil); err != nil {
					t.Error(err)
				}
			}
			if m, err := LoadToRestore(t.Context(), store, idAt(2)); err != nil || m.ID != idAt(2) {
				t.Error(m, err)
			}
			if m, err := Load(t.Context(), store, "latest"); err != nil || m.ID != idAt(2) {
				t.Error("the latest is", m, err)
			}
		})
	}
}

func TestCopiedManifestKeepsItsChunks(t *testing.T) {
	store := newShuffledStore(0, 0)
	putBackup(t, store, 1)
	putBackup(t, store, 2)
	store.objects[manifests+"before-the-upgrade"+suffix] = store.objects[manifests+idAt(1)+suffix]
	expectPruned(t, store, 1, 1)
	m, err := Load(t.Context(), store, "before-the-upgrade")
	mustWork(t, err)
	mustWork(t, errors.Join(checkExists(t.Context(), store, m.ID), readChunks(t.Context(), store, m)))
}

func TestPruneFollowsLinkedFoldersAndRemovesHalfChunks(t *testing.T) {
	root := t.TempDir()
	store := openStore(t, root)
	for _, folder := range []string{"backups", "records"} {
		mustWork(t, os.Symlink(t.TempDir(), filepath.Join(root, folder)))
	}
	putBackup(t, store, 1)
	m := putBackup(t, store, 2)
	unfinished := filepath.Join(root, place(someTopicID, 0), ".unfinished-")
	old, recent := unfinished+"1", unfinished+"2"
	mustWork(t, errors.Join(os.WriteFile(old, nil, 0o600), os.WriteFile(recent, nil, 0o600)))
	mustWork(t, os.Chtimes(old, time.Time{}, time.Now().Add(-2*24*time.Hour)))
	expectPruned(t, store, 1, 1)
	mustWork(t, readChunks(t.Context(), store, m))
	left, _ := filepath.Glob(unfinished + "*")
	if !slices.Equal(left, []string{recent}) {
		t.Error("left", left)
	}
}

func TestBackupsOfSomeTopicsCountApart(t *testing.T) {
	store := newShuffledStore(0, 0)
	for hour, only := range [][]string{nil, nil, {"/default/a"}, {"/default/b"}, {"/default/a"}} {
		putBackup(t, store, hour, func(m *Manifest) { m.Only = only })
	}
	expectPruned(t, store, 1, 0, 2)
}

func TestIncompleteBackupsDoNotPushOutTheLastCompleteOne(t *testing.T) {
	for _, only := range [][]string{nil, {"/default/a"}} {
		store := newShuffledStore(0, 0)
		for hour, lacks := range [][]string{nil, nil, {"a group"}, {"a group"}} {
			putBackup(t, store, hour, func(m *Manifest) {
				m.Only, m.LeftOut, m.Whole = only, lacks, len(only)+len(lacks) == 0
			})
		}
		expectPruned(t, store, 1, 0, 2)
	}
}

func TestLongBackupKeepsItsChunksAndADeadOneDoesNot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := newShuffledStore(0, 0)
		putBackup(t, store, 1)
		l, err := beginBackup(t.Context(), store)
		mustWork(t, err)
		m, err := putChunks(t.Context(), store, l.backup, 1, 2)
		mustWork(t, err)
		putBackup(t, store, 3)
		time.Sleep(10 * leaseFor)
		if gone := expectPruned(t, store, 1, 1); !gone.Postponed || gone.Chunks > 0 {
			t.Errorf("beside a running backup: %+v", gone)
		}
		l.stopRenewing() // as in a laptop that sleeps
		time.Sleep(leaseFor + time.Second)
		if gone := expectPruned(t, store, 1); gone.Chunks != 2 || len(store.objects) != 2 {
			t.Errorf("after the lease expired: %+v, left %v", gone, slices.Collect(maps.Keys(store.objects)))
		}
		defer l.release(t.Context())
		if err := l.commit(t.Context(), m); !client.IsReason(err, ReasonStoreUnavailable) {
			t.Error("a backup without its chunks was committed:", err)
		}
	})
}

// tornStore lets a backup end during the first listing of a sweep, which shows neither its lease nor its manifest.
type tornStore struct {
	Store
	finish func()
}

func (s *tornStore) List(ctx context.Context, prefix string) ([]Object, error) {
	objects, err := s.Store.List(ctx, prefix)
	is := func(kind leaseKind) func(Object) bool {
		return func(o Object) bool { return strings.HasPrefix(o.Name, leases+string(kind)) }
	}
	if s.finish != nil && slices.ContainsFunc(objects, is(leaseSweep)) {
		s.finish()
		s.finish, objects = nil, slices.DeleteFunc(objects, is(leaseBackup))
	}
	return objects, err
}

func TestBackupThatEndsDuringAListingKeepsItsChunks(t *testing.T) {
	store := newShuffledStore(0, 0)
	putBackup(t, store, 1)
	l, err := beginBackup(t.Context(), store)
	mustWork(t, err)
	m, err := putChunks(t.Context(), store, l.backup, 2)
	mustWork(t, err)
	expectPruned(t, &tornStore{Store: store, finish: func() {
		mustWork(t, m.save(t.Context(), store))
		l.release(t.Context())
	}}, 2)
	mustWork(t, errors.Join(checkExists(t.Context(), store, m.ID), readChunks(t.Context(), store, m)))
}

func TestBackupWaitsOnceForASweepThatDied(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := newShuffledStore(0, 0)
		mustWork(t, newLease(store, leaseSweep, "").renew(t.Context()))
		for _, want := range []time.Duration{sweepWait, 0} {
			began := time.Now()
			l, err := beginBackup(t.Context(), store)
			mustWork(t, err)
			l.release(t.Context())
			if time.Since(began) != want {
				t.Errorf("waited %s, expected %s", time.Since(began), want)
			}
		}
	})
}

func TestNewBackupSortsLastThoughTheClockIsBehind(t *testing.T) {
	found := catalog{ids: []string{idAt(5)}}
	if id := found.nextID(time.Unix(0, 0)); id <= idAt(5) {
		t.Error(id)
	}
}

// inflatedStore lists every object as larger than a foreign file that is read as a whole.
type inflatedStore struct{ openedStore }

func (s inflatedStore) List(ctx context.Context, prefix string) ([]Object, error) {
	objects, err := s.openedStore.List(ctx, prefix)
	for i := range objects {
		objects[i].Bytes += renamedBytesMax
	}
	return objects, err
}

func (s inflatedStore) Get(ctx context.Context, name string, buf []byte) ([]byte, error) {
	if name == manifests+"dump"+suffix {
		return nil, errors.New("a large foreign file was read as a whole")
	}
	return s.openedStore.Get(ctx, name, buf)
}

func TestCopyOfALargeManifestKeepsItsChunks(t *testing.T) {
	for kind, opened := range stores(t) {
		t.Run(kind, func(t *testing.T) {
			ctx, store := t.Context(), inflatedStore{opened.(openedStore)}
			putBackup(t, store, 1)
			putBackup(t, store, 2)
			whole, err := store.Get(ctx, manifests+idAt(1)+suffix, nil)
			mustWork(t, err)
			mustWork(t, store.Put(ctx, manifests+"keep"+suffix, whole))
			mustWork(t, store.Put(ctx, manifests+"dump"+suffix, make([]byte, len(whole))))
			expectPruned(t, store, 1, 1)
			mustWork(t, readBackup(ctx, store, "keep"))
			_, err = Load(ctx, store, "keep")
			mustWork(t, err)
		})
	}
}

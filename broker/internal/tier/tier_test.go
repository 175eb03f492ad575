package tier

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ister-mq/ister/broker/internal/budget"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
	"github.com/ister-mq/ister/broker/internal/segment"
	"github.com/ister-mq/ister/broker/internal/tiering"
	"github.com/ister-mq/ister/broker/internal/vfs"
	"github.com/ister-mq/ister/internal/objectstore"
)

// memoryStore is a store without a disk.
type memoryStore struct {
	mu      sync.Mutex
	objects map[string][]byte
}

func (m *memoryStore) Put(_ context.Context, name string, data []byte) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.objects[name] = bytes.Clone(data)
	return nil
}

func (m *memoryStore) Get(_ context.Context, name string, _ []byte) ([]byte, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if data, isThere := m.objects[name]; isThere {
		return bytes.Clone(data), nil
	}
	return nil, objectstore.ErrNotFound
}

func (m *memoryStore) GetRange(ctx context.Context, name string, at, size int64) ([]byte, error) {
	data, err := m.Get(ctx, name, nil)
	if err != nil {
		return nil, err
	}
	if int64(len(data)) < at+size {
		return nil, objectstore.ErrTooShort
	}
	return data[at : at+size], nil
}

func (m *memoryStore) List(_ context.Context, prefix string) (out []objectstore.Object, _ error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for name, data := range m.objects {
		if strings.HasPrefix(name, prefix) {
			out = append(out, objectstore.Object{Name: name, Bytes: int64(len(data))})
		}
	}
	return out, nil
}

func (m *memoryStore) Folders(ctx context.Context, folder string) ([]string, error) {
	objects, err := m.List(ctx, folder)
	return objectstore.FoldersOf(objects, folder), err
}

func (m *memoryStore) Delete(_ context.Context, name string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.objects, name)
	return nil
}

// fixture is a partition whose record at offset n has the timestamp n, and a batch of its own.
type fixture struct {
	*testing.T
	objects *memoryStore
	log     *segment.Log
	store   *Store
	place   Place
	token   string
}

const testChunkBytes = 2 << 10

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func always() bool { return true }

func newFixture(t *testing.T, records int) *fixture {
	t.Parallel()
	log, _, err := segment.Open(segment.Config{FS: vfs.OS{}, Dir: filepath.Join(t.TempDir(), "log"), IndexIntervalBytes: 256})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = log.Close(false) })
	f := &fixture{T: t, objects: &memoryStore{objects: map[string][]byte{}}, log: log}
	f.place = Place{Prefix: "topics/t/0/", Head: &metadata.Head{Epoch: model.NoEpoch}}
	for n := range records {
		batch := record.BuildChecked(record.BuildOptions{}, record.Rec{Timestamp: int64(n), Value: fmt.Appendf(nil, "%0500d", n)})
		if _, _, err := log.AppendLeader(batch, 1); err != nil {
			t.Fatal(err)
		}
	}
	f.reopen(64 << 20)
	for f.extend() { //nolint:revive // All the work is in the condition.
	}
	return f
}

// reopen begins with an empty cache.
func (f *fixture) reopen(memory int64) *budget.Budget {
	ctx, cancel := context.WithCancel(context.Background())
	all := budget.New(memory)
	s := Open(ctx, Config{Objects: f.objects, ChunkBytes: testChunkBytes, Memory: all})
	f.Cleanup(func() { cancel(); s.Close() })
	if f.store = s; f.token == "" {
		f.token = must(s.Claim(ctx, "cluster"))
	}
	if err := s.Reach(ctx, "cluster", f.token); err != nil {
		f.Fatal(err)
	}
	return all
}

// extend does what a leader and the controller do, at the time 1000 for each generation.
func (f *fixture) extend() bool {
	source := Source{Log: f.log, Epoch: 1, UpTo: f.log.LogEnd(), Producers: f.log.ProducersBefore}
	change := must(f.store.Extend(f.Context(), f.place, source))
	if change == nil {
		return false
	}
	change.Head.AtMs, f.place.Head = 1000*int64(change.Head.Generation), &change.Head
	if err := f.store.Delete(f.Context(), change.Garbage); err != nil {
		f.Fatal(err)
	}
	return true
}

func (f *fixture) read(from model.Offset) (found Found, err error) {
	err = Wait(f.Context(), func(wake chan<- struct{}) error {
		end := f.place.Head.End
		found, err = f.store.Read(f.place, Want{From: from, UpTo: end, LocalStart: end, MaxBytes: 100, AtLeastOne: true, Wake: wake})
		return err
	})
	return found, err
}

func (f *fixture) expectRecords(from, to model.Offset) {
	for at := from; at < to; at++ {
		found, err := f.read(at)
		if want := must(f.log.Read(at, 1, at+1, true)); err != nil || !bytes.Equal(found.Records, want) {
			f.Errorf("offset %d: got %d bytes and %v, expected %d bytes", at, len(found.Records), err, len(want))
			return
		}
	}
}

func (f *fixture) names(folder string) (names []string) {
	for _, o := range must(f.objects.List(f.Context(), f.place.Prefix+folder)) {
		names = append(names, o.Name)
	}
	return names
}

func TestPagesAreReadTrimmedAndLeaveNothingBehind(t *testing.T) {
	f := newFixture(t, 2600)
	if pages := f.names(pages); len(pages) < 10 || f.place.Head.End < 2590 {
		t.Fatalf("%d pages, and the head ends at %d", len(pages), f.place.Head.End)
	}
	// The starts lie inside a page, at the end of a chunk, in a later page, and near the end.
	for _, start := range []model.Offset{0, 101, 400, 1500, 2500} {
		head := *f.place.Head
		head.Start, f.place.Head = start, &head
		f.extend()
		f.reopen(64 << 20)
		f.expectRecords(start, head.End)
		checked := must(f.store.Check(t.Context(), f.place, Check{IsDeep: true, BytesMax: 1 << 30, Log: f.log, Committed: head.End}))
		if len(checked.Faults) > 0 || checked.To != head.End || checked.Bytes != f.place.Head.Bytes ||
			checked.Chunks != len(f.names(chunks)) || len(f.names(manifests)) != 1 {
			t.Fatalf("from %d: %+v, with the head %+v and %d chunks", start, checked, f.place.Head, len(f.names(chunks)))
		}
		if found := must(f.store.OffsetForTime(t.Context(), f.place, 450)); found.Offset != max(450, start) {
			t.Errorf("from %d: the time 450 is at offset %d", start, found.Offset)
		}
		if largest := must(f.store.MaxTimestamp(t.Context(), f.place)); largest != int64(head.End-1) {
			t.Errorf("from %d: the largest timestamp is %d", start, largest)
		}
	}
	if left := f.names(pages); len(left) > 2 {
		t.Errorf("left behind: %v", left)
	}
}

func TestRetentionTakesWholeChunksAndNoMoreThanItMay(t *testing.T) {
	f := newFixture(t, 2600)
	each := f.log.Bytes() / 2600
	perRound := model.Offset(chunksPerRound * (testChunkBytes/each + 1))
	for _, c := range []struct {
		rule        tiering.Retention
		least, most model.Offset
	}{
		{tiering.Retention{Bound: tiering.Bound{Ms: -1, Bytes: -1}, ClockMs: 1 << 40}, 0, 0},
		{tiering.Retention{Bound: tiering.Bound{Ms: 5000, Bytes: -1}, ClockMs: 5999}, 0, 0},
		{tiering.Retention{Bound: tiering.Bound{Ms: 5000, Bytes: -1}, ClockMs: 25_000}, 20 * perRound, 20 * perRound},
		{tiering.Retention{Bound: tiering.Bound{Ms: -1, Bytes: 1000 * each}}, 1590, 1600},
		{tiering.Retention{Bound: tiering.Bound{Ms: -1, Bytes: 1000 * each}, PendingBytes: 500 * each}, 2090, 2100},
	} {
		expiry := must(f.store.Expire(t.Context(), f.place, c.rule))
		keepsAll := expiry.To == 0 && !c.rule.Drops(expiry.First, f.place.Head.Bytes)
		if expiry.To < c.least || expiry.To > c.most || keepsAll != (c.most == 0) {
			t.Errorf("%+v: records go up to %d, expected %d to %d", c.rule, expiry.To, c.least, c.most)
		}
	}
}

func TestEveryDamagedByteIsAnError(t *testing.T) {
	f := newFixture(t, 5)
	for _, name := range append(f.names(chunks), f.names(manifests)...) {
		data := f.objects.objects[name]
		for at := 0; at < len(data); at += 7 {
			data[at] ^= 1
			f.reopen(64 << 20)
			var failed error
			for off := range f.place.Head.End {
				_, err := f.read(off)
				failed = errors.Join(failed, err)
			}
			checked := must(f.store.Check(t.Context(), f.place, Check{IsDeep: true, BytesMax: 1 << 30}))
			if !errors.Is(failed, ErrDamaged) || len(checked.Faults) != 1 {
				t.Fatalf("byte %d of %s: reads gave %v, and the check %+v", at, name, failed, checked)
			}
			f.store.blocks.loads.Wait()
			f.store.spots.loads.Wait()
			f.store.indexes.loads.Wait()
			data[at] ^= 1
		}
	}
}

func TestMoreReadersThanFitAllGetOnWithinTheMemory(t *testing.T) {
	f := newFixture(t, 1000)
	memory := f.reopen(256 << 10)
	var readers sync.WaitGroup
	for i := range model.Offset(99) {
		readers.Go(func() { f.expectRecords(10*i, 10*i+10) })
	}
	done := make(chan struct{})
	go func() { readers.Wait(); close(done) }()
	for {
		select {
		case <-done:
			return
		case now := <-time.After(time.Millisecond):
			f.store.Tidy(now)
			if memory.Used() > memory.Limit()/2 {
				t.Fatalf("the cache holds %d of %d bytes", memory.Used(), memory.Limit())
			}
		}
	}
}

func TestSweepKeepsWhatAHeadMayComeToList(t *testing.T) {
	f := newFixture(t, 20)
	generation, listed := f.place.Head.Generation, len(f.names(""))
	goes := map[string]bool{
		writer{generation, 5}.name(chunks): true, writer{generation + 1, 4}.name(manifests): true,
		writer{generation + 1, 5}.name(chunks): false, writer{generation + 2, 6}.name(chunks): false, "notes.txt": false,
	}
	for name := range goes {
		f.objects.objects[f.place.Prefix+name] = nil
	}
	if isDone := must(f.store.Sweep(t.Context(), f.place, 5, always)); isDone || len(f.names("")) != listed+3 {
		t.Errorf("done: %v, with %v", isDone, f.names(""))
	}
	for name, isGarbage := range goes {
		if _, isKept := f.objects.objects[f.place.Prefix+name]; isKept == isGarbage {
			t.Errorf("%s: kept is %v", name, isKept)
		}
	}
	f.objects.objects[f.place.Prefix+writer{generation + 2, 4}.name(manifests)] = nil
	if _, err := f.store.Sweep(t.Context(), f.place, 7, always); err == nil || len(f.names("")) != listed+4 {
		t.Errorf("a store that is newer than the head: %v, with %v", err, f.names(""))
	}
}

package tier

import (
	"bytes"
	"context"
	"errors"
	"maps"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ister-mq/ister/broker/internal/budget"
	"github.com/ister-mq/ister/internal/objectstore"
)

func TestVouchFindsEveryLostObjectAndRepairWritesTheSameBytes(t *testing.T) {
	f := newFixture(t, 100)
	whole := maps.Clone(f.objects.objects)
	for _, name := range f.names("") {
		delete(f.objects.objects, name)
		faults := must(f.store.Vouch(t.Context(), f.place, 0, f.place.Head.End))
		if len(faults) != 1 || faults[0].Object != name {
			t.Fatalf("without %s: %+v", name, faults)
		}
		err := f.store.Repair(t.Context(), faults[0], f.log, f.log.LogEnd())
		if isChunk := strings.Contains(name, "/"+chunks); isChunk != bytes.Equal(f.objects.objects[name], whole[name]) ||
			!isChunk && !errors.Is(err, ErrNoCopy) {
			t.Fatalf("the repair of %s: %v", name, err)
		}
		f.objects.objects[name] = whole[name]
	}
}

// What wakes from a pause lists objects of a history that it knows nothing of.
func TestDeposedWritersDeleteNothing(t *testing.T) {
	f := newFixture(t, 20)
	f.objects.objects[f.place.Prefix+writer{f.place.Head.Generation + 1, 0}.name(chunks)] = nil
	before := len(f.names(""))
	attempt := func(why string, isCurrent func() bool) {
		_, _ = f.store.Sweep(t.Context(), f.place, 5, isCurrent)
		_, _ = f.store.Purge(t.Context(), "topics/t/", isCurrent)
		if left := len(f.names("")); left != before {
			t.Fatalf("%s: %d of %d objects are left", why, left, before)
		}
	}
	attempt("without a lease", func() bool { return false })
	other := Open(t.Context(), Config{Objects: f.objects, Memory: budget.New(1 << 20)})
	must(other.TakeOver(t.Context(), "other"))
	attempt("after a takeover", always)
	if _, err := f.store.Vouch(t.Context(), f.place, 0, 5); err == nil {
		t.Error("the store of another cluster has vouched for records")
	}
}

// pickyStore refuses one kind of request for the objects of topics.
type pickyStore struct {
	*memoryStore
	refused atomic.Value // an Operation
}

func (p *pickyStore) judge(op Operation, name string) error {
	if p.refused.Load() == op && strings.HasPrefix(name, topicsFolder) {
		return &objectstore.Failure{Kind: objectstore.Denied, Cause: errors.New("InvalidObjectState")}
	}
	return nil
}

func (p *pickyStore) Put(ctx context.Context, name string, data []byte) error {
	return errors.Join(p.judge(Put, name), p.memoryStore.Put(ctx, name, data))
}

func (p *pickyStore) Delete(_ context.Context, name string) error { return p.judge(Delete, name) }

func (p *pickyStore) GetRange(_ context.Context, name string, _, _ int64) ([]byte, error) {
	return nil, p.judge(Get, name)
}

func TestFailureForSomeObjectsOutlastsTheProbes(t *testing.T) {
	const name = "topics/t/0/c/x"
	for op, request := range map[Operation]func(*Store) error{
		Put:    func(s *Store) error { return s.put(t.Context(), name, nil) },
		Delete: func(s *Store) error { return s.delete(t.Context(), name) },
		Get:    func(s *Store) error { _, err := s.getRange(t.Context(), name, 0, 1); return err },
	} {
		objects := &pickyStore{memoryStore: &memoryStore{objects: map[string][]byte{name: nil}}}
		s := Open(t.Context(), Config{Objects: objects, Memory: budget.New(1 << 20)})
		token := must(s.Claim(t.Context(), "cluster"))
		for _, refused := range []Operation{op, ""} {
			objects.refused.Store(refused)
			if op != Get || refused == Get { // Nobody has to read again.
				_ = request(s)
			}
			err := s.Reach(t.Context(), "cluster", token)
			s.Recheck(t.Context())
			if status := s.Status(); err != nil || !s.IsUsable() || status.IsReached != (refused == "") ||
				refused != "" && !strings.Contains(status.Problem, "InvalidObjectState") {
				t.Errorf("%s, with %q refused: %v and %+v", op, refused, err, status)
			}
		}
	}
}

// Loads share a link evenly. Whatever its speed, each ends well before its deadline, and a fast link is used fully.
func TestWindowFitsTheLink(t *testing.T) {
	const size, loads, step = 2 << 20, 200, 50 * time.Millisecond
	for _, bytesPerSecond := range []int64{250e3, 2.5e6, 25e6, 1e9} {
		synctest.Test(t, func(t *testing.T) {
			w := window{limit: windowBytesFirst}
			var active, most atomic.Int64
			var all sync.WaitGroup
			for range loads {
				all.Go(func() {
					w.acquire(size)
					began := time.Now()
					most.Store(max(most.Load(), active.Add(1)))
					for left := int64(size); left > 0; left -= bytesPerSecond / int64(time.Second/step) / active.Load() {
						<-time.After(step)
					}
					active.Add(-1)
					if took := time.Since(began); took > deadlines[Get]+size/linkBytesPerSecondMin*time.Second {
						t.Errorf("at %d bytes a second, a load took %v", bytesPerSecond, took)
					}
					w.release(size, time.Since(began))
				})
			}
			all.Wait()
			if bytesPerSecond == 1e9 && most.Load() < loadsMax/2 {
				t.Errorf("a fast link had %d loads at most", most.Load())
			}
		})
	}
}

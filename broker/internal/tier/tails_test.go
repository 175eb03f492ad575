package tier

import (
	"bytes"
	"context"
	"maps"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ister-mq/ister/broker/internal/budget"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
	"github.com/ister-mq/ister/internal/objectstore"
)

// cut appends a record and uploads the backlog. The head stays as it is.
func (f *fixture) cut() *metadata.Head {
	if _, _, err := f.log.AppendLeader(record.BuildChecked(record.BuildOptions{}, record.Rec{Value: []byte("v")}), 1); err != nil {
		f.Fatal(err)
	}
	source := Source{Log: f.log, Epoch: 1, UpTo: f.log.LogEnd(), Producers: f.log.ProducersBefore, CutsTail: true}
	return &must(f.store.Extend(f.Context(), f.place, source)).Head
}

// Each attempt at a backlog leaves a longer chunk with the same generation, epoch and start.
func TestSalvageTakesTheLongestAttemptAtATail(t *testing.T) {
	f := newFixture(t, 0)
	for range 10 {
		f.cut()
		f.cut()
		f.place.Head = f.cut()
	}
	for _, name := range f.names(manifests) {
		delete(f.objects.objects, name)
	}
	f.place.Head = &metadata.Head{Epoch: model.NoEpoch}
	f.place.Head = new(must(f.store.Newest(t.Context(), f.place, Search{MayWrite: true})))
	must(f.store.Sweep(t.Context(), f.place, 2, always))
	if f.place.Head.End != f.log.LogEnd() {
		t.Errorf("the head ends at %d, expected %d", f.place.Head.End, f.log.LogEnd())
	}
	f.expectRecords(0, f.place.Head.End)
}

func TestTailsAreVouchedForAndRepaired(t *testing.T) {
	f := newFixture(t, 0)
	for range 50 {
		f.place.Head = f.cut()
	}
	whole := maps.Clone(f.objects.objects)
	for _, name := range f.names(chunks) {
		delete(f.objects.objects, name)
		faults := must(f.store.Vouch(t.Context(), f.place, 0, f.place.Head.End))
		if len(faults) != 1 || f.store.Repair(t.Context(), faults[0], f.log, f.log.LogEnd()) != nil ||
			!bytes.Equal(f.objects.objects[name], whole[name]) {
			t.Fatalf("without %s: %+v", name, faults)
		}
	}
}

// countingStore counts ranged reads.
type countingStore struct {
	objectstore.Store
	ranges atomic.Int64
}

func (c *countingStore) GetRange(ctx context.Context, name string, at, size int64) ([]byte, error) {
	c.ranges.Add(1)
	return c.Store.GetRange(ctx, name, at, size)
}

func TestReadAheadGoesByBytes(t *testing.T) {
	f := newFixture(t, 0)
	for range 60 {
		f.place.Head = f.cut()
	}
	counted := &countingStore{Store: f.objects}
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	f.store = Open(ctx, Config{Objects: counted, ChunkBytes: testChunkBytes, Memory: budget.New(64 << 20)})
	defer func() { cancel(); f.store.Close() }()
	// A reader that stays at the first record has the footers and blocks of a chunk's worth of small chunks loaded.
	for tails := testChunkBytes / (f.place.Head.Bytes / 60); counted.ranges.Load() < 2*tails; {
		if _, err := f.read(0); err != nil || ctx.Err() != nil {
			t.Fatalf("%d ranges were read, expected %d (%v)", counted.ranges.Load(), 2*tails, err)
		}
	}
}
